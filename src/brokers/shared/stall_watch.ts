import { describeDuration } from "../../util/duration.ts";
import type { Logger } from "../../util/log.ts";
import { timeouts } from "./timeouts.ts";

/** Work that a node did not do, although a node with a majority would have. */
export interface Setback {
  /** What the node did instead. It is logged, so it must contain no secret or payload. */
  readonly reason: string;
  /** When the work was requested, by `performance.now()`. Default: now. */
  readonly since?: number;
}

/**
 * Decides when a client must try another node. A node that is cut off from its cluster keeps its connections and
 * answers pings, so no client leaves it by itself, and only the lack of progress gives it away.
 *
 * Each kind of work, such as `publishing to topic "a"`, is judged separately, because a node may still do the others.
 * An idle client reports no setback, so it never moves.
 */
export class StallWatch {
  readonly #broker: string;
  readonly #log: Logger;
  /** Each kind of work that has had a setback and no progress after it. Times are monotonic milliseconds. */
  readonly #stalls = new Map<string, { readonly since: number; isLogged: boolean }>();
  #movedAt = -Infinity;

  constructor(broker: string, log: Logger) {
    this.#broker = broker;
    this.#log = log;
  }

  onProgress(work: string): void {
    this.#stalls.delete(work);
  }

  /**
   * Records a setback. Each node gets `timeouts.stallMs` to make progress, so a client whose whole cluster is down
   * goes round its nodes at that pace. Only the first move of a stall is a warning.
   *
   * @returns true if the caller must now leave its node
   */
  onSetback(work: string, { reason, since = performance.now() }: Setback): boolean {
    const now = performance.now();
    const stall = this.#stalls.get(work) ?? { since, isLogged: false };
    this.#stalls.set(work, stall);
    if (now - Math.max(stall.since, this.#movedAt) < timeouts.stallMs) return false;
    this.#log[stall.isLogged ? "debug" : "warn"](
      "{work} has made no progress on {broker} for {duration} ({reason}); its node may be cut off from the majority, " +
        "so trying another",
      { work, broker: this.#broker, duration: describeDuration(now - stall.since), reason },
    );
    stall.isLogged = true;
    this.#movedAt = now;
    return true;
  }
}
