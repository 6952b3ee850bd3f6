import { dateOrNull, type InstantLike, instantOf } from "../../util/instant.ts";
import { type Core, coreOf, type Outbox } from "../../core.ts";
import { rejectUnknownOptions } from "../../util/validation.ts";
import type { BlockedKeys } from "../../storage/contract/ordered.ts";
import type { ReceiverHealthRecord } from "../../storage/contract/records.ts";
import { type HealthRecord, monitorQueries } from "./queries.ts";
import { maskBlockedKeys } from "../inspect/masks.ts";

/** Delivery counts for one receiver. */
export interface ReceiverHealth {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** Due or running. */
  readonly owed: number;
  /** Owed, but scheduled for later. */
  readonly scheduled: number;
  /** Owed and running: under a live lease, or held by an open transaction. */
  readonly claimed: number;
  /** Owed under a lease that has lapsed: its worker died, or could not renew it. */
  readonly lapsed: number;
  /** Out of attempts. */
  readonly dead: number;
  /** Addressed to a receiver that no process registers. */
  readonly orphaned: number;
  /** When the oldest owed delivery became owed, or null. */
  readonly oldestOwedSince: Date | null;
  /** Ordering keys blocked by a dead delivery under `onDead: "block"`; see `unblockKey`. */
  readonly blockedKeys: number;
  /** Up to ten blocked keys, for `unblockKey`, with private values masked. An event without a key is listed by its id. */
  readonly firstBlockedKeys: readonly string[];
}

/** Delivery counts, in total and per receiver. */
export interface OutboxHealth extends Omit<ReceiverHealth, "receiverKey" | "firstBlockedKeys"> {
  /** Receivers with anything owed, dead or orphaned, most owed first. */
  readonly receivers: readonly ReceiverHealth[];
}

/** Options of {@linkcode outboxHealth}. */
export interface OutboxHealthOptions {
  /** The reference time. Default: the database's clock. */
  readonly now?: InstantLike;
  /** If already aborted, the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/**
 * Reports the backlog and failures. Alert on both the age of `oldestOwedSince` and `dead`: a receiver whose deliveries
 * all die has no backlog.
 *
 * @throws the database's error if a query fails
 *
 * @example An alert
 * ```ts
 * import { type Outbox, outboxHealth } from "@owed/outbox";
 *
 * export async function isBehind(outbox: Outbox): Promise<boolean> {
 *   const { dead, oldestOwedSince } = await outboxHealth(outbox);
 *   return dead > 0 || (oldestOwedSince !== null && Date.now() - oldestOwedSince.getTime() > 60_000);
 * }
 * ```
 */
export async function outboxHealth(
  outbox: Outbox,
  options: OutboxHealthOptions = {},
): Promise<OutboxHealth> {
  const core = coreOf(outbox, "read the outbox's health");
  rejectUnknownOptions(options, ["now", "signal"], "read the outbox's health");
  options.signal?.throwIfAborted();
  const now = options.now === undefined ? core.clock.now() : instantOf(options.now, "the option now");
  const health: HealthRecord = await core.storage.queries(monitorQueries).health(now);
  const blocked = await blockedKeys(core);
  return {
    ...health,
    oldestOwedSince: dateOrNull(health.oldestOwedSince),
    blockedKeys: blocked.values().reduce((sum, { keys }) => sum + keys, 0),
    receivers: await Array.fromAsync(health.receivers, async (one: ReceiverHealthRecord) => ({
      ...one,
      oldestOwedSince: dateOrNull(one.oldestOwedSince),
      blockedKeys: blocked.get(one.receiverKey)?.keys ?? 0,
      firstBlockedKeys: await maskBlockedKeys(core, one.receiverKey, blocked.get(one.receiverKey)?.first ?? []),
    })),
  };
}

/** Keys listed per receiver; few enough to fit on a line. */
export const MAX_LISTED_KEYS = 10;

/**
 * Returns each receiver's keys that are blocked by a dead delivery. The database does not store `onDead`, so the
 * registry selects the receivers.
 */
export async function blockedKeys(
  core: Pick<Core, "storage" | "registry">,
  maxNamed: number = MAX_LISTED_KEYS,
): Promise<ReadonlyMap<string, BlockedKeys>> {
  const { orderedKeys, receivers } = core.registry;
  const blocking = orderedKeys.filter((key) => receivers.get(key)!.policy.onDead === "block");
  if (blocking.length === 0) return new Map();
  const counted = await core.storage.queries(monitorQueries).blocked(blocking, maxNamed);
  return new Map(counted.map((one) => [one.receiverKey, one]));
}
