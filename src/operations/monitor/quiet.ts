import { coreOf, type Outbox } from "../../core.ts";
import { eventsNamedBy } from "../../declaration/receiver.ts";
import { rejectUnknownOptions } from "../../util/validation.ts";
import { type Duration, longDuration } from "../../util/duration.ts";
import { dateOf, type InstantLike, instantOf } from "../../util/instant.ts";
import { successQueries } from "../../storage/sql/queries/successes.ts";

/** A receiver with no recent success. */
export interface QuietReceiver {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The events it receives; empty if it receives all events. */
  readonly eventNames: readonly string[];
  /** The time of its last success, or null if it has none. */
  readonly lastSucceededAt: Date | null;
}

/** Options of {@linkcode quietReceivers}. */
export interface QuietReceiversOptions {
  /** A receiver that has succeeded within this time is not quiet. Default: the setting `retention`. */
  readonly within?: Duration;
  /** The reference time, for tests. Default: the database's clock. */
  readonly now?: InstantLike;
  /** If already aborted, the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/**
 * Finds registered durable receivers with no recent success, including those that never ran. Typical causes are a
 * rename, an event that is no longer fired, or constant failure. Replay and pruning do not affect the result.
 *
 * @returns the quiet receivers, in registration order
 * @throws {TypeError | RangeError} for an option out of range, naming it
 * @throws the database's error if a query fails
 *
 * @example Receivers with no success for a week
 * ```ts
 * import { type Outbox, quietReceivers } from "@owed/outbox";
 *
 * export async function idle(outbox: Outbox) {
 *   for (const { receiverKey, lastSucceededAt } of await quietReceivers(outbox, { within: { days: 7 } })) {
 *     console.log(receiverKey, lastSucceededAt?.toISOString() ?? "never");
 *   }
 * }
 * ```
 */
export async function quietReceivers(outbox: Outbox, options: QuietReceiversOptions = {}): Promise<QuietReceiver[]> {
  rejectUnknownOptions(options, ["within", "now", "signal"], "list quiet receivers");
  const { registry, settings, storage, clock } = coreOf(outbox, "list quiet receivers");
  const { within, signal } = options;
  const withinMs = within === undefined ? settings.retentionMs : longDuration(within, 1, "the option within");
  const asked = options.now === undefined ? clock.now() : instantOf(options.now, "the option now");
  signal?.throwIfAborted();
  const { now, successes } = await storage.queries(successQueries).lastSuccesses(registry.durableKeys, asked);
  const since = now - BigInt(Math.round(withinMs * 1000));
  const last = new Map(successes.map(({ receiverKey, succeededAt }) => [receiverKey, succeededAt]));
  return registry.durableKeys.flatMap((receiverKey) => {
    const at = last.get(receiverKey);
    if (at !== undefined && at >= since) return [];
    return [{
      receiverKey,
      eventNames: eventsNamedBy(registry.receivers.get(receiverKey)!).map(({ name }) => name),
      lastSucceededAt: at === undefined ? null : dateOf(at),
    }];
  });
}
