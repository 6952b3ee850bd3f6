import type { Logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { isDenied } from "./causes.ts";
import { callWithTimeout, describeRedisError, type RedisClient, textOf } from "./client.ts";
import { isWorking, onlineReplicas } from "./info.ts";

/** What a {@linkcode SentinelWatch} judges. */
export interface WatchedWork {
  readonly broker: string;
  readonly log: Logger;
  readonly work: "publishing" | "consuming";
  /** How many replicas the primary needs for a message to be confirmed. */
  readonly replicas: number;
}

/**
 * Decides when a client must ask another Sentinel for the primary. A primary that is cut off together with a Sentinel
 * serves its clients as before, and neither learns that it has been replaced. All that shows is its lack of replicas.
 */
export class SentinelWatch {
  readonly #watched: WatchedWork;
  readonly #stalls: StallWatch;
  #isProbing = false;

  constructor(watched: WatchedWork) {
    this.#watched = watched;
    this.#stalls = new StallWatch(watched.broker, watched.log);
  }

  onProgress(): void {
    this.#stalls.onProgress(this.#watched.work);
  }

  /** @returns true if the client must now ask another Sentinel */
  onSetback(reason: string): boolean {
    return this.#stalls.onSetback(this.#watched.work, { reason });
  }

  /**
   * Asks each client's primary about its replicas, unless a probe is under way. Never rejects.
   *
   * @param isActive whether work is getting through. That excuses a lack of replicas, unless only some clients meet it:
   * ioredis reconnects each through its own next Sentinel, so they can end up with different primaries
   * @returns true if the clients must now ask another Sentinel
   */
  async probe(clients: readonly RedisClient[], isActive = false): Promise<boolean> {
    if (this.#isProbing) return false;
    this.#isProbing = true;
    try {
      const { replicas } = this.#watched;
      const lacking = (await Promise.all(clients.map(countWorkingReplicas))).filter((count) => count < replicas);
      if (lacking.length === 0 || (isActive && lacking.length === clients.length)) this.onProgress();
      else return this.onSetback(`the primary has ${lacking[0]} of ${replicas} working replicas`);
    } catch (error) {
      // The work itself meets and reports any other failure.
      if (isDenied(error)) this.#warnOfDenial(error);
    } finally {
      this.#isProbing = false;
    }
    return false;
  }

  #warnOfDenial(error: unknown): void {
    const { broker, log, work } = this.#watched;
    warnOnce(this, "denied", "INFO", () => {
      log.warn("cannot read INFO on {broker} ({error}), so {work} would stay with a primary that is cut off", {
        broker,
        error: describeRedisError(error),
        work,
      });
    });
  }
}

async function countWorkingReplicas(client: RedisClient): Promise<number> {
  return onlineReplicas(textOf(await callWithTimeout(client, "INFO", "replication"))).filter(isWorking).length;
}
