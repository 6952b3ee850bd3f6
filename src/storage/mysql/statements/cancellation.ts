/** Cancels deliveries, and tells a relay of it; see `sql/cancellation.ts`. */
import { randomUUID } from "node:crypto";
import type { Now } from "../../sql/backend_queries/query.ts";
import { CANCELLABLE_STATUSES, cancelReasonOf, type CancelResult, type HeldDelivery } from "../../sql/cancellation.ts";
import { flag, instant, nullable, text } from "../../sql/columns.ts";
import { clock, escapedSql, integers, raw, type SqlText, valuesTable } from "../escaped_sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { hasNoLiveLease, isParked } from "./fragments/leases.ts";
import { listedDeliveries } from "./fragments/lists.ts";
import { batchesOf, idsOf, lockRows, updateRows } from "./fragments/rows.ts";

const ID_COLUMN = { id: text("delivery.id") };

/** The arguments of `cancelRound`. */
interface Cancellation {
  readonly deliveryIds: readonly string[];
  readonly reason: string;
  readonly now: Now;
  readonly requestsSkipped: boolean;
  /** Keeps a write that arrives after the end of the caller's transaction from taking effect. */
  readonly isCurrent: SqlText;
}

/** The reason of a request to cancel the row `delivery`, or null. It locks no request, even in a locking read. */
export function cancelReason({ cancellations }: MysqlTables): SqlText {
  return raw(cancelReasonOf(cancellations.text, "delivery.id"));
}

/** A `CancelRound`. */
export async function cancelRound(
  tx: MysqlSession,
  tables: MysqlTables,
  cancellation: Cancellation,
): Promise<CancelResult[]> {
  const { deliveryIds, now, requestsSkipped } = cancellation;
  const isUnleased = hasNoLiveLease("delivery", clock(now));
  const isCancellable = escapedSql`delivery.status in ${raw(CANCELLABLE_STATUSES)}
    and (${isUnleased} or ${cancelReason(tables)} is null)`;
  // Reads without locks first. At REPEATABLE READ, the caller's transaction would otherwise keep a lock on each row
  // that does not match, or on the gap in its place.
  const found = await select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedDeliveries(tables, "delivery", deliveryIds)}
      where ${isCancellable}`,
    columns: ID_COLUMN,
  });
  const results: CancelResult[] = [];
  for (const ids of batchesOf(idsOf(found))) {
    // Without a condition, so that a row that has just ended is not taken for a locked one.
    const locked = await lockRows(tx, {
      table: tables.deliveries,
      alias: "delivery",
      ids,
      columns: {
        ...ID_COLUMN,
        isCancellable: flag(isCancellable),
        isIdle: flag(escapedSql`(${isUnleased} or ${isParked("delivery")})`),
      },
    });
    const cancelledIds = idsOf(locked.filter((row) => row.isCancellable && row.isIdle));
    const requestedIds = idsOf(locked.filter((row) => row.isCancellable && !row.isIdle));
    const skippedIds = [...new Set(ids).difference(new Set(idsOf(locked)))];
    await markCancelled(tx, tables, cancelledIds, cancellation);
    await insertRequests(tx, tables, requestsSkipped ? [...requestedIds, ...skippedIds] : requestedIds, cancellation);
    for (const id of cancelledIds) results.push({ id, action: "cancelled" });
    for (const id of requestedIds) results.push({ id, action: "requested" });
    for (const id of skippedIds) results.push({ id, action: "skipped" });
  }
  return results;
}

/**
 * Clears `claimed_by`, so that a late outcome of an expired claim is classified as lost, and a queued task runs nothing.
 * Keeps `claimed_at`, which the next claim must exceed if the row is reopened. A dead or orphaned delivery is changed as
 * by `dismiss`.
 */
function markCancelled(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  ids: readonly string[],
  { reason, now, isCurrent }: Cancellation,
): Promise<void> {
  const hasEnded = raw("delivery.completed_at is not null");
  return updateRows(tx, {
    table: deliveries,
    alias: "delivery",
    ids,
    // `completed_at` comes after the assignments that read it.
    set: escapedSql`delivery.passed_at = if(${hasEnded}, ${clock(now)}, null),
      delivery.last_error = concat_ws(${"\n"}, if(${hasEnded}, delivery.last_error, null), ${reason}),
      delivery.status = 'cancelled', delivery.completed_at = ${clock(now)},
      delivery.claimed_by = null, delivery.leased_until = null`,
    where: isCurrent,
  });
}

async function insertRequests(
  tx: MysqlSession,
  { cancellations }: MysqlTables,
  ids: readonly string[],
  { reason, isCurrent }: Cancellation,
): Promise<void> {
  if (ids.length === 0) return;
  await tx.execute(escapedSql`
    insert into ${cancellations} (delivery_id, request_id, reason)
    select listed.id, ${randomUUID()}, ${reason}
    from ${valuesTable("listed (id)", integers(ids).map((id) => [id]))}
    where ${isCurrent}`);
}

/**
 * Reads those of the deliveries that a claim holds. Only a locking read can see a lock. It comes first, so that a
 * cancellation that commits between the two reads is seen by the second.
 */
export async function heldDeliveries(
  session: MysqlSession,
  tables: MysqlTables,
  ids: readonly string[],
): Promise<HeldDelivery[]> {
  const listed = listedDeliveries(tables, "delivery", ids);
  const unlocked = await select(session, {
    sql: (columns) => escapedSql`select ${columns} from ${listed} for share of delivery skip locked`,
    columns: ID_COLUMN,
  });
  const held = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listed}
      where delivery.completed_at is null and delivery.leased_until is not null`,
    columns: {
      ...ID_COLUMN,
      claimedBy: nullable(text("delivery.claimed_by")),
      claimedAt: nullable(instant("delivery.claimed_at")),
      cancelReason: nullable(text(cancelReason(tables))),
    },
  });
  const unlockedIds = new Set(idsOf(unlocked));
  return held.map((row) => ({ ...row, isLocked: !unlockedIds.has(row.id) }));
}

/** Deletes the requests that are in both lists. */
export async function deleteCancellations(
  session: MysqlSession,
  { cancellations }: MysqlTables,
  { deliveryIds, requestIds }: { readonly deliveryIds: readonly string[]; readonly requestIds: readonly string[] },
): Promise<void> {
  await session.atomically((tx) =>
    tx.execute(escapedSql`
      delete from ${cancellations}
      where delivery_id in (${integers(deliveryIds)}) and request_id in (${requestIds})`)
  );
}
