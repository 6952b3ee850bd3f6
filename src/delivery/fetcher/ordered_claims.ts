/**
 * Claims for ordered receivers, whose deliveries with the same ordering key must run one at a time and in order. The
 * storage enforces that rule. This module walks through the keys, a window at a time, until some can be claimed.
 */
import type { OutboxSetup } from "../../core.ts";
import type { Instant } from "../../util/instant.ts";
import type { OrderedReceiver } from "../../storage/contract/ordered.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import type { ClaimSize } from "../../storage/sql/claimed.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { leaseOf } from "../attempt/attempt.ts";
import type { HeadLookup } from "./head_lookup.ts";
import type { KeyCursor } from "./key_cursor.ts";
import { assignSkippedOrderKeys } from "./missing_order_keys.ts";
import type { Registry } from "../../declaration/registry.ts";

/** The minimum number of keys that a claim scans per receiver. */
const WINDOW = 128;
/** How long an idle relay scans blocked keys per poll. */
const SCAN_BUDGET_MS = 50;

/** Describes the ordered receivers among `keys` for the storage. */
export function orderedReceiversOf(registry: Registry, keys: readonly string[]): OrderedReceiver[] {
  const { receivers } = registry;
  return keys.flatMap((key) => {
    const policy = receivers.get(key)?.policy;
    return policy?.ordered ? [{ key, blocksOnDead: policy.onDead === "block" }] : [];
  });
}

/** Options of {@linkcode claimHeads}. */
export interface HeadsClaim extends ClaimSize {
  readonly worker: string;
  readonly cursor: KeyCursor;
  readonly ignoreBackoff: boolean;
  /** Scans every key before returning an empty claim, however long that takes. */
  readonly exhaustive: boolean;
  readonly now: Instant | undefined;
  /** A cheaper query that finds the receivers with nothing to claim, so that their keys need no scan. */
  readonly lookup: HeadLookup | undefined;
  /** Whether rows were just claimed or written. If so, `lookup` is used only after the first window was empty. */
  readonly expectsRows: boolean;
}

/**
 * Claims the first owed delivery (the head) of ordering keys. Resumes the previous scan, so that no key starves.
 * A storage may fill the claim in the order of `keys`.
 */
export async function claimHeads(
  core: OutboxSetup,
  keys: readonly string[],
  { worker, cursor, limit, maxBytes, ignoreBackoff, exhaustive, now, lookup, expectsRows }: HeadsClaim,
  within?: StorageTransaction,
): Promise<ClaimedDelivery[]> {
  const window = Math.max(WINDOW, limit);
  let startedAt = performance.now();
  // Each scan runs to the last key, wraps around, and stops where it started.
  let scans = keys.map((key) => ({ key, from: cursor.positions.get(key), hasWrapped: false }));
  for (let round = 0;; round++) {
    if (lookup && round === (expectsRows ? 1 : 0)) {
      const idle = await lookup.findIdle(scans.map(({ key }) => key), now);
      scans = scans.filter(({ key }) => !idle.has(key));
      if (scans.length === 0) return [];
      startedAt = performance.now();
    }
    if (!within) await assignSkippedOrderKeys(core);
    const receivers = orderedReceiversOf(core.registry, scans.map(({ key }) => key)).map((one) => ({
      ...one,
      leaseMs: leaseOf(core.settings, core.registry.receivers.get(one.key)),
      after: cursor.positions.get(one.key),
      keys: cursor.revisited(one.key),
      scanOnly: cursor.isScanOverdue(one.key),
    }));
    const { rows, next } = await core.storage.claimOrdered(
      { worker, receivers, limit, maxBytes, window, ignoreBackoff, now },
      within,
    );
    cursor.onClaimed(rows);
    // Keep the scans that have keys left to visit. An undefined position means that the last key was reached.
    scans = scans.flatMap((one) => {
      const position = next.get(one.key) ?? undefined;
      const isUnchanged = position === cursor.positions.get(one.key);
      cursor.moveTo(one.key, position);
      if (position === undefined) return one.from === undefined || one.hasWrapped ? [] : [{ ...one, hasWrapped: true }];
      return isUnchanged || one.hasWrapped && position >= one.from! ? [] : [one];
    });
    if (rows.length > 0 || scans.length === 0) return rows;
    if (!exhaustive && performance.now() - startedAt > SCAN_BUDGET_MS) return rows;
  }
}
