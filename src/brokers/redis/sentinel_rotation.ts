import { systemClock } from "../../util/clock.ts";
import { logger } from "../../util/log.ts";
import { timeouts } from "../shared/timeouts.ts";
import { describeRedisError, type RedisClient } from "./client.ts";
import { copySkippingSentinels } from "./ioredis.ts";
import { SentinelWatch } from "./sentinel_watch.ts";

const log = logger(["consuming"]);

interface Connection extends RedisClient {
  disconnect(): void;
  on?(event: "error", listener: () => void): unknown;
}

/**
 * Chooses the Sentinel that a subscription's connections ask first. Each new client would start with the same one, even
 * if that one is cut off and names a former primary, whose streams merely look idle.
 */
export class SentinelRotation {
  readonly #watch = new SentinelWatch({ broker: "Redis", log, work: "consuming", replicas: 1 });
  #skipped = 0;

  /** Returns a new connection, or closes it and returns a copy that starts with the chosen Sentinel. */
  redirect<T extends Connection>(connection: T): T {
    const copy = copySkippingSentinels(connection, this.#skipped);
    if (copy === undefined) return connection;
    connection.on?.("error", () => {});
    connection.disconnect();
    return copy;
  }

  onFailure(error: unknown): void {
    if (this.#watch.onSetback(describeRedisError(error))) this.#skipped++;
  }

  /**
   * Resolves when the connections must be replaced, or the signal aborts.
   *
   * @param takeActivity whether any message has been in flight since its last call
   */
  async untilCutOff(
    connections: readonly RedisClient[],
    takeActivity: () => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    while (!signal.aborted) {
      if (await this.#watch.probe(connections, takeActivity())) return void this.#skipped++;
      await systemClock.sleep(timeouts.pingMs, signal);
    }
  }
}
