import { systemClock } from "../../util/clock.ts";
import { withFailureCause } from "../../util/failure_policy.ts";
import { withTimeout } from "../../util/timeout.ts";

/**
 * The time limits on a broker's connection, in milliseconds. With the longest wait between retries, they let work
 * resume within a minute of the broker's return. Tests shorten them.
 */
export const timeouts = {
  /** How often a connection that is waiting for messages or confirms is tested. */
  pingMs: 5_000,
  /** A connection that takes longer to open, or to answer a ping, is replaced. */
  silenceMs: 20_000,
  /** A node that answers, but gets no work done for this long, is left for another. Longer than an election takes. */
  stallMs: 15_000,
  redisReplyMs: 8_000,
  /** A NATS pull is lost with its connection, and is repeated only when it expires. */
  natsPullMs: 30_000,
  /** How long a publisher relies on the settings that it has read from the server. */
  serverStateMs: 1_000,
};

/** Settles like `reply`, or rejects with the cause `noReply` after `ms`. `request` names it in the error. */
export function replyWithin<T>(ms: number, request: string, reply: Promise<T>): Promise<T> {
  // A misused client, such as a Redis pipeline, may return something other than a promise.
  return withTimeout(Promise.resolve(reply), ms, () => {
    throw withFailureCause(new Error(`no answer to ${request} within ${ms / 1000} seconds`), "noReply");
  });
}

/** Calls `ping` at intervals until the signal aborts, and rejects with its first error before that. */
export async function keepPinging(ping: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
  for (;;) {
    await systemClock.sleep(timeouts.pingMs, signal);
    if (signal.aborted) return;
    try {
      await ping();
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }
}
