/**
 * Records the outcomes of deliveries, and renews their leases. Only the claim that holds a delivery may do either. The
 * SQL is in `statements/settle.ts`.
 *
 * A MySQL update cannot return the rows that it changed. So each write first locks its rows and reads their claims,
 * then compares those with the caller's fences, and changes the rows that match. The locks keep other claims out
 * meanwhile.
 */
import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import type { Answer, Fence, FencedSettlement } from "../contract/settlement.ts";
import { isDeliveryId } from "../contract/keys.ts";
import { isForgotten, latestClaims } from "../sql/settle.ts";
import type { Renewal } from "../contract/backend.ts";
import type { MysqlTables } from "./identifiers.ts";
import type { MysqlSession } from "./session.ts";
import { micros, raw, type SqlText } from "./escaped_sql.ts";
import { writeRows } from "./statements/fragments/rows.ts";
import {
  CLAIM_COLUMNS,
  deleteSucceeded,
  deliveryColumns,
  markSucceeded,
  readDeliveries,
  renewalColumns,
  type StoredClaim,
  type StoredDelivery,
  valuesAfter,
} from "./statements/settle.ts";

/** Delays between retries of locked rows; a concurrent claim locks rows briefly while checking them. */
const RESEND_MS: readonly number[] = [1, 5, 20];

/** How settlements are written in an open transaction. */
export interface SettleOptions {
  readonly now?: Instant | undefined;
  /** What to do about a row that another transaction has locked. A skipped row's answer is `busy`. */
  readonly ifLocked: "wait" | "skip";
  /** The condition that a joined transaction is still open. Each write includes it; see `JoinedTransaction`. */
  readonly isCurrent?: SqlText;
}

/** Records settlements in a new transaction, retrying those whose rows are locked. */
export async function settle(
  session: MysqlSession,
  tables: MysqlTables,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  const answers = settlements.map((): Answer => "busy");
  for (const delayMs of [0, ...RESEND_MS]) {
    const busyIndexes = [...answers.keys()].filter((index) => answers[index] === "busy");
    if (busyIndexes.length === 0) break;
    if (delayMs > 0) await realSleep(delayMs);
    const unrecorded = busyIndexes.map((index) => settlements[index]!);
    const results = await session.atomically((tx) => settleIn(tx, tables, unrecorded, { now, ifLocked: "skip" }));
    busyIndexes.forEach((index, position) => answers[index] = results[position]!);
  }
  return answers;
}

/** Locks the rows, compares their fences, and writes the outcomes of those that match. */
export async function settleIn(
  tx: MysqlSession,
  tables: MysqlTables,
  settlements: readonly FencedSettlement[],
  { now, ifLocked, isCurrent = raw("true") }: SettleOptions,
): Promise<Answer[]> {
  const ids = deliveryIdsOf(settlements);
  if (ids.length === 0) return settlements.map(() => "gone");
  const allSucceeded = settlements.every(({ settlement }) => settlement.kind === "succeeded");
  const locked = await readDeliveries<StoredClaim>(tx, tables, ids, {
    columns: allSucceeded ? CLAIM_COLUMNS : deliveryColumns(tables, now),
    lock: ifLocked === "wait" ? "for update" : "for update skip locked",
  });
  // A read without a lock tells the rows that were skipped from those that no longer exist.
  const missingIds = ifLocked === "wait" ? [] : ids.filter((id) => !locked.has(id));
  const skipped = await readDeliveries(tx, tables, missingIds, { columns: CLAIM_COLUMNS });

  const applied = new Map<string, FencedSettlement>();
  const answers = settlements.map((fenced): Answer => {
    const { fence } = fenced;
    if (isHeld(locked.get(fence.id), fence) && !applied.has(fence.id)) {
      applied.set(fence.id, fenced);
      const { kind } = fenced.settlement;
      if (kind === "succeeded" || kind === "cancelled") return "applied";
      return (locked.get(fence.id) as StoredDelivery).cancelReason === null ? "applied" : "cancelled";
    }
    if (isHeld(skipped.get(fence.id), fence)) return "busy";
    const row = locked.get(fence.id) ?? skipped.get(fence.id);
    if (row === undefined) return "gone";
    return isSameClaim(row, fence) ? "already" : "lost";
  });

  const { keptSuccesses = [], deletedSuccesses = [], otherOutcomes = [] } = Object.groupBy(applied.values(), groupOf);
  await markSucceeded(tx, tables, deliveryIdsOf(keptSuccesses), now, isCurrent);
  if (deletedSuccesses.length > 0) await deleteSucceeded(tx, tables, deliveryIdsOf(deletedSuccesses), isCurrent);
  // If there are other outcomes, the rows were read with `deliveryColumns`.
  const rows = otherOutcomes.map(({ fence, settlement }) =>
    valuesAfter(settlement, locked.get(fence.id) as StoredDelivery)
  );
  await writeRows(tx, { table: tables.deliveries, rows, where: isCurrent });
  return answers;
}

/** Locks the rows of these claims, waiting if necessary, and returns whether all are still held. */
export async function lockClaims(tx: MysqlSession, tables: MysqlTables, fences: readonly Fence[]): Promise<boolean> {
  const ids = fences.map(({ id }) => id);
  const locked = await readDeliveries(tx, tables, ids, { columns: CLAIM_COLUMNS, lock: "for update" });
  return fences.every((fence) => isHeld(locked.get(fence.id), fence));
}

/** Extends leases, and returns the ids of those that it extended. Never shortens one, and skips locked rows. */
export async function renew(
  session: MysqlSession,
  tables: MysqlTables,
  renewals: readonly Renewal[],
  now: Instant | undefined,
  onBusy?: (id: string) => void,
): Promise<Set<string>> {
  const latest = latestClaims(renewals);
  // Check without a lock first. Locking the row of a lost claim would make its new holder's renewal skip it.
  const seen = await readDeliveries(session, tables, deliveryIdsOf(latest), { columns: CLAIM_COLUMNS });
  const seenHeld = latest.filter(({ fence }) => isHeld(seen.get(fence.id), fence));
  if (seenHeld.length === 0) return new Set();
  return await session.atomically(async (tx) => {
    const locked = await readDeliveries(tx, tables, deliveryIdsOf(seenHeld), {
      columns: renewalColumns(now),
      lock: "for update skip locked",
    });
    for (const { fence } of seenHeld) if (!locked.has(fence.id)) onBusy?.(fence.id);
    const stillHeld = seenHeld.filter(({ fence }) => isHeld(locked.get(fence.id), fence));
    const rows = stillHeld.map(({ fence, leaseMs, parked }) => {
      const row = locked.get(fence.id)!;
      const requestedEnd = row.now + micros(leaseMs);
      const leaseEnd = requestedEnd > row.leasedUntil! ? requestedEnd : row.leasedUntil!;
      // Equal times mark the row as waiting in a task queue; see `isParked`.
      return { id: BigInt(fence.id), leased_until: leaseEnd, available_at: parked ? leaseEnd : row.availableAt };
    });
    await writeRows(tx, { table: tables.deliveries, rows });
    return new Set(deliveryIdsOf(stillHeld));
  });
}

/** Each group of settlements is written by one statement. */
function groupOf(fenced: FencedSettlement): "keptSuccesses" | "deletedSuccesses" | "otherOutcomes" {
  if (fenced.settlement.kind !== "succeeded") return "otherOutcomes";
  return isForgotten(fenced) ? "deletedSuccesses" : "keptSuccesses";
}

/** Whether the fence's claim still holds the row. `isHeldByClaim` is the same test in SQL. */
function isHeld(row: StoredClaim | undefined, fence: Fence): boolean {
  return row !== undefined && isSameClaim(row, fence) && row.leasedUntil !== null;
}

function isSameClaim({ claimedBy, claimedAt }: StoredClaim, fence: Fence): boolean {
  return claimedBy === fence.claimedBy && claimedAt === fence.claimedAt;
}

/** Omits malformed ids, which match no row. */
function deliveryIdsOf(items: readonly { readonly fence: Fence }[]): string[] {
  return items.map(({ fence }) => fence.id).filter(isDeliveryId);
}
