import { logger } from "../../util/log.ts";
import { describeCause, type FailureCause } from "../../util/failure_policy.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { timeouts } from "../shared/timeouts.ts";
import { causeOf, rejectionOf } from "./errors.ts";

/** A stall has ended after this many times `timeouts.stallMs` without a setback. A relay retries recent events sooner. */
const QUIET_PERIODS = 4;
/** A node that is cut off may name leaders that are gone. */
const NODE_FAILURES: readonly FailureCause[] = ["noReply", "unreachable", "connectionLost"];

/**
 * Tells when a producer must ask another node. A node that is cut off keeps naming the leaders that it last knew, and
 * the partitions whose leaders have not changed keep working. So a successful send does not end its topic's stall.
 */
export class TopicStalls {
  readonly #watch: StallWatch;
  /** Each topic's latest setback, in monotonic milliseconds, and whether a send has succeeded since. */
  readonly #setbacks = new Map<string, { readonly at: number; hasSent: boolean }>();

  constructor(broker: string) {
    this.#watch = new StallWatch(broker, logger(["publishing"]));
  }

  /**
   * Records the results of a send, and returns true if the producer must now be replaced.
   *
   * @param since when the send began, by `performance.now()`
   */
  record(topic: string, errors: readonly unknown[], since: number): boolean {
    const previous = this.#setbacks.get(topic);
    const reason = errors.values().map(setbackIn).find((found) => found !== undefined);
    if (reason === undefined) {
      if (previous && errors.includes(undefined)) previous.hasSent = true;
      return false;
    }
    const work = `publishing to topic "${topic}"`;
    if (previous?.hasSent && since - previous.at > QUIET_PERIODS * timeouts.stallMs) this.#watch.onProgress(work);
    this.#setbacks.set(topic, { at: performance.now(), hasSent: false });
    return this.#watch.onSetback(work, { reason, since });
  }
}

/** Describes a failure that another node might not have. */
function setbackIn(error: unknown): string | undefined {
  if (error === undefined) return undefined;
  const rejection = rejectionOf(error);
  if (rejection) return rejection.dependsOnNode ? rejection.reason : undefined;
  const cause = causeOf(error);
  return NODE_FAILURES.includes(cause) ? describeCause(cause) : undefined;
}
