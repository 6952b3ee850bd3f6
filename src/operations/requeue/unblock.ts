import { coreOf, type Outbox } from "../../core.ts";
import { rejectUnknownOptions, requireName } from "../../util/validation.ts";
import { scopeOf } from "../shared/preview.ts";
import { requireCanChange } from "../shared/filters.ts";
import { unmask } from "../shared/references.ts";
import { confirmedCount } from "../shared/unchanged.ts";
import { blockedKeyQueries } from "./blocked_key_queries.ts";

/** Options of {@linkcode unblockKey}. */
export interface UnblockKeyOptions {
  /** Counts matching rows without changing them. */
  readonly dryRun?: boolean;
  /** If already aborted, the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** What {@linkcode unblockKey} did. */
export interface Unblocked {
  /** The number of dead deliveries skipped. */
  readonly passed: number;
}

/**
 * Resumes an ordering key stopped by `onDead: "block"`, for all fan-out targets. Skipped deliveries stay dead. If
 * requeued or replayed later, they run before the key's other owed deliveries.
 *
 * @param receiverKey the key of an ordered receiver
 * @param key the event's key, also as it is shown when masked; the event's id, for an event that has none
 * @returns the number of dead deliveries skipped; 0 if the key was not blocked
 * @throws {RangeError} for a receiver that is not registered, or that is not ordered
 * @throws {TypeError} for an unknown option or an invalid key
 * @throws the database's error if a query fails
 *
 * @example Skip an order's dead deliveries
 * ```ts
 * import { type Outbox, unblockKey } from "@owed/outbox";
 *
 * export async function leaveOut(outbox: Outbox, orderId: number) {
 *   const { passed } = await unblockKey(outbox, "partner.orders", `order-${orderId}`);
 *   console.log(`skipped ${passed} dead deliveries`);
 * }
 * ```
 */
export async function unblockKey(
  outbox: Outbox,
  receiverKey: string,
  key: string,
  options: UnblockKeyOptions = {},
): Promise<Unblocked> {
  const core = coreOf(outbox, "unblock a key");
  rejectUnknownOptions(options, ["dryRun", "signal"], "unblock a key");
  core.registry.requireDurable([receiverKey], "unblock a key of");
  if (!core.registry.orderedKeys.includes(receiverKey)) {
    throw new RangeError(
      `Cannot unblock a key of receiver "${receiverKey}": it is not ordered, so its keys are never blocked`,
    );
  }
  ({ key } = await unmask(core, { key }, "unblock a key"));
  requireName(key, "unblock a key", "the key");
  requireCanChange(core.storage, options, "unblock a key");
  const { record, confirmed } = scopeOf(options);
  const needsRows = record || confirmed || options.dryRun;
  const rows = needsRows ? await core.storage.queries(blockedKeyQueries).blocking(receiverKey, key) : undefined;
  const ids = rows?.filter(({ id, completedAt }) => confirmed?.includes(id, completedAt) ?? true).map(({ id }) => id);
  if (record) ids?.forEach(record);
  if (options.dryRun) return { passed: ids!.length };
  const passed = await core.storage.queries(blockedKeyQueries).unblock(receiverKey, key, core.clock.now(), ids);
  if (passed > 0) core.wake();
  return { passed: await confirmedCount(core.storage, "unblock a key", passed, options) };
}
