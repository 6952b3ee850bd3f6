import { describeDuration } from "../../util/duration.ts";
import { logger } from "../../util/log.ts";
import { timeouts } from "../shared/timeouts.ts";

const log = logger(["publishing"]);

/**
 * Finds the topics whose messages one channel has stopped confirming, although it answers pings. A quorum queue without
 * the majority of its nodes neither confirms nor rejects a message, however long that lasts.
 */
export class StalledTopics {
  readonly #broker: string;
  /** The topics without a confirm since a ping found one of their messages waiting, at the monotonic time `since`. */
  readonly #unconfirmed = new Map<string, { readonly since: number; isLogged: boolean }>();

  constructor(broker: string) {
    this.#broker = broker;
  }

  onConfirmed(topic: string): void {
    this.#unconfirmed.delete(topic);
  }

  /**
   * Call after an answered ping, for each message that is still waiting. Logs once per stall.
   *
   * @returns whether the topic is stalled
   */
  checkWaiting(topic: string): boolean {
    const now = performance.now();
    const state = this.#unconfirmed.get(topic) ?? { since: now, isLogged: false };
    this.#unconfirmed.set(topic, state);
    if (now - state.since < timeouts.silenceMs) return false;
    if (!state.isLogged) {
      const forMs = now - state.since;
      log.warn(
        "{broker} answers, but has confirmed no message of topic {topic} for {duration}. A queue may have lost the " +
          "majority of its nodes; find the missing ones with rabbitmqctl cluster_status",
        { broker: this.#broker, topic, seconds: Math.round(forMs / 1000), duration: describeDuration(forMs) },
      );
    }
    state.isLogged = true;
    return true;
  }
}
