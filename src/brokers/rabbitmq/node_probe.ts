/**
 * Tells an idle queue from a node that is cut off from the majority. Such a node keeps its consumers, answers their
 * pings and delivers nothing. No probe here can take a message, which could change the order of delivery.
 * @module
 */
import { describeClientError } from "../shared/errors.ts";
import type { StallWatch } from "../shared/stall_watch.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";
import { closeChannel, hasConnectionToItself, isAtLeastVersion, openProbe } from "./amqplib.ts";

/** The routing key of a binding that never exists. */
const NO_BINDING = "owed-probe";

/** Watches the node behind one channel that consumes these queues. */
export class NodeProbe {
  readonly #channel: object;
  readonly #queues: readonly string[];
  readonly #stalls: StallWatch;
  readonly #work: string;
  #hasDelivered = false;
  #progressAt = performance.now();
  #asking: Promise<string | undefined> | undefined;
  #mayWrite = true;

  constructor(channel: object, queues: readonly string[], stalls: StallWatch) {
    this.#channel = channel;
    this.#queues = queues;
    this.#stalls = stalls;
    this.#work = `consuming queue "${queues[0]}"${queues.length > 1 ? ` and ${queues.length - 1} more` : ""}`;
  }

  onDelivery(): void {
    this.#hasDelivered = true;
  }

  /** Call at intervals. Resolves with the reason if the consumer must leave the node. A busy one sends no request. */
  async check(): Promise<string | undefined> {
    const since = performance.now();
    if (!this.#hasDelivered) {
      if (since - this.#progressAt < timeouts.stallMs) return undefined;
      this.#asking ??= this.#ask().finally(() => this.#asking = undefined);
      const reason = await replyWithin(timeouts.pingMs, "a request that needs a majority", this.#asking)
        .catch(describeClientError);
      if (reason !== undefined) return this.#stalls.onSetback(this.#work, { reason, since }) ? reason : undefined;
    }
    this.#hasDelivered = false;
    this.#progressAt = since;
    this.#stalls.onProgress(this.#work);
    return undefined;
  }

  /** Resolves with the reason if the node lacks a majority. Uses another channel, because a request blocks its own. */
  async #ask(): Promise<string | undefined> {
    // Since 4.2, every change of a binding needs a majority, even one without effect. Before that, it waits for all
    // nodes. If it times out, the server closes the connection, so that must not be shared.
    const writes = this.#mayWrite && isAtLeastVersion(this.#channel, 4, 2) && hasConnectionToItself(this.#channel);
    const probe = await openProbe(this.#channel);
    if (probe === undefined) return undefined;
    try {
      for (const queue of this.#queues) {
        // A node that cannot reach a queue's leader counts no consumers, not even this one.
        if ((await probe.checkQueue(queue)).consumerCount === 0) continue;
        // A leader that is cut off still counts them.
        if (writes) await probe.unbindQueue(queue, queue, NO_BINDING);
        return undefined;
      }
      return "its node reaches no queue's leader";
    } catch (error) {
      if (!/ACCESS.REFUSED/.test(String(error))) throw error;
      this.#mayWrite = false;
      return undefined;
    } finally {
      closeChannel(probe);
    }
  }
}
