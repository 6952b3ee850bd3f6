/** The constants and JSON formats that both backends' target statements share. */
import type { ClaimTargetsRequest, RecentDelivery, StorageTargets, SweptTargets } from "../targets.ts";

/** How many rows that are not due yet `recent` returns per receiver. */
export const UPCOMING_ROWS = 16;

/** How many of a target's order keys a sweep checks. A target with more is assumed to have a due head. */
export const SWEPT_KEYS = 32;

/** How many limit records one `prune` deletes. */
export const PRUNED_LIMITS = 1000;

/** Encodes the receivers of `recentTargets`. */
export function recentReceiversText(receivers: Parameters<StorageTargets["recent"]>[0]): string {
  return JSON.stringify(receivers.map((r) => ({ k: r.key, o: r.isOrdered, b: r.blocksOnDead, ms: r.lookbackMs })));
}

/** Parses a row of `recentTargets`. */
export function recentDeliveryOf(json: unknown): RecentDelivery {
  const [id, receiverKey, target, orderKey, availableAt, isDue, waitMs] = JSON.parse(String(json));
  return { id, receiverKey, target, orderKey, availableAt: BigInt(availableAt), isDue: Boolean(isDue), waitMs };
}

/** Parses the rows of `sweepTargets`: an array per due target, and the cursor as a string if the window was full. */
export function sweptTargetsOf(rows: readonly unknown[]): SweptTargets {
  const values = rows.map((json): string | [string, string, boolean | 0 | 1] => JSON.parse(String(json)));
  return {
    targets: values.filter((value) => typeof value !== "string")
      .map(([target, at, hasMore]) => ({ target, availableAt: BigInt(at), hasMore: Boolean(hasMore) })),
    next: values.find((value) => typeof value === "string") ?? null,
  };
}

/** An order key that had a due head or ended the window. `position` counts from 1 in the scan, and is 0 for a named key. */
export type ScannedKey = readonly [quotaIndex: number, orderKey: string, position: number];

/**
 * Computes `ClaimedTargets.next`.
 *
 * @param isCutShort whether the claim ended early, so that no scan is known to be complete
 */
export function nextOrderKeys(
  { quotas, window }: ClaimTargetsRequest,
  scanned: readonly ScannedKey[],
  isCutShort: boolean,
): Map<string, string> {
  const byQuota = Map.groupBy(scanned.toSorted((a, b) => a[2] - b[2]), ([index]) => index);
  const next = new Map<string, string>();
  for (const [index, { target, limit, after = "" }] of quotas.entries()) {
    const keys = byQuota.get(index) ?? [];
    const [, orderKey, position] = keys.at(-1) ?? [index, after, 0];
    if (isCutShort || keys.length === limit || position === window) next.set(target, position > 0 ? orderKey : after);
  }
  return next;
}
