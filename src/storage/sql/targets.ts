import { targetDigest } from "../shared/keys.ts";
import type { ClaimTargetsRequest, StorageTargets } from "../targets.ts";
import { countIf, instant } from "./columns.ts";
import { hasNoLiveLease, isScheduled } from "./fragments.ts";
import { Reader } from "./reader.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";
import { sql } from "./template.ts";

/** How many rows that are not due yet `recent` returns per receiver. */
export const UPCOMING_ROWS = 16;

/** How many of a target's order keys a sweep checks. A target with more is assumed to have a due head. */
export const SWEPT_KEYS = 32;

/** How many limit records one `prune` deletes. */
export const PRUNED_LIMITS = 1000;

/** Encodes the receivers of `recentTargets`. */
export function recentReceiversText(receivers: Parameters<StorageTargets["recent"]>[0]): string {
  return JSON.stringify(
    receivers.map((r) => ({ k: r.key, o: r.isOrdered, b: r.blocksOnDead, ms: r.lookbackMs, ahead: r.lookaheadMs })),
  );
}

type RecentRow = [string, string, string, string | null, string, boolean | 0 | 1, number];

/** A due target, or the cursor if the window was full. */
type SweptRow = [target: string, availableAt: string, hasMore: boolean | 0 | 1] | string;

/** Implements the reads of `StorageTargets`. */
export function targetsOn(runner: Runner): Omit<StorageTargets, "claim" | "prune"> {
  const what = "find due targets";
  const db = runner.dialect;
  let isIndexed = false;
  return {
    async isIndexed(within) {
      return isIndexed ||= (await runner.on(what, within).values("hasTargetIndexes")).length > 0;
    },
    async recent(receivers, window, now, within) {
      const rows = runner.on(what, within).values("recentTargets", now, recentReceiversText(receivers), window);
      return (await parsed<RecentRow>(rows)).map(([id, receiverKey, target, orderKey, at, isDue, waitMs]) => (
        { id, receiverKey, target, orderKey, availableAt: BigInt(at), isDue: Boolean(isDue), waitMs }
      ));
    },
    async sweep({ key, isOrdered, blocksOnDead }, after, window, now, within) {
      const on = runner.on(what, within);
      const rows = await parsed<SweptRow>(on.values("sweepTargets", now, key, after, window, isOrdered, blocksOnDead));
      return {
        targets: rows.filter((row) => typeof row !== "string")
          .map(([target, at, hasMore]) => ({ target, availableAt: BigInt(at), hasMore: Boolean(hasMore) })),
        next: rows.find((row) => typeof row === "string") ?? null,
      };
    },
    /** Walks the receiver's queue in claim order, because the target indexes omit rows without a target. */
    async firstUntargeted(receiverKey, now, within) {
      const [first] = await new Reader(runner, "find deliveries without a target", "background", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.owed}
              and delivery.receiver_key = ${receiverKey}
              and delivery.target = ''
              and ${db.queueAt("delivery")} <= ${db.clock(now)}
              and ${hasNoLiveLease(db, "delivery", now)}
            order by ${db.queueAt("delivery")}, delivery.id
            limit 1`,
        columns: { availableAt: instant(db.queueAt("delivery")) },
      });
      return first?.availableAt ?? null;
    },
    /** Counts one target's owed deliveries, except those scheduled for later, and its running ones. */
    async count(receiverKey, target, now) {
      const reader = new Reader(runner, "count deliveries", "background");
      const source = db.owedToTarget(receiverKey, targetDigest(target));
      const [counts] = await reader.withRunning({
        source,
        now,
        read: (isRunning) =>
          reader.rows({
            sql: (columns) => sql`select ${columns} from ${source}`,
            columns: { owed: countIf(sql`not ${isScheduled(db, "delivery", now)}`), claimed: countIf(isRunning) },
          }),
      });
      return counts!;
    },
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
