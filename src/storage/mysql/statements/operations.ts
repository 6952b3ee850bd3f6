/** Retries, cancels and dismisses deliveries. Each skips locked rows, which are running or being changed. */
import type { RetryableRecord } from "../../contract/operations.ts";
import { isDeliveryId, validIds } from "../../contract/keys.ts";
import { instant, text } from "../../sql/columns.ts";
import type { Now } from "../../sql/backend_queries/query.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { clock, escapedSql, type SqlText } from "../escaped_sql.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { listedDeliveries } from "./fragments/lists.ts";
import { batchesOf, idsOf, lockRows, updateRows } from "./fragments/rows.ts";

/** Makes waiting deliveries due now, unless they were rescheduled since the caller read them. Returns their number. */
export function retry(
  session: MysqlSession,
  tables: MysqlTables,
  seen: readonly Pick<RetryableRecord, "id" | "availableAt">[],
  now: Now,
): Promise<number> {
  const deliveries = { table: tables.deliveries, alias: "delivery" };
  const seenTimes = new Map(seen.filter(({ id }) => isDeliveryId(id)).map((row) => [BigInt(row.id), row.availableAt]));
  // A row that is not due has a live lease if it was claimed early or waits in a task queue.
  const isWaiting = escapedSql`delivery.phase = 'owed'
    and delivery.queue_at > ${clock(now)}
    and ${hasNoLiveLease("delivery", clock(now))}`;

  return session.atomically(async (tx) => {
    let retried = 0;
    for (const ids of batchesOf([...seenTimes.keys()].map(String))) {
      const locked = await lockRows(tx, {
        ...deliveries,
        ids,
        where: isWaiting,
        columns: { id: text("delivery.id"), availableAt: instant("delivery.available_at") },
      });
      const unchanged = locked.filter(({ id, availableAt }) => seenTimes.get(BigInt(id)) === availableAt);
      await updateRows(tx, {
        ...deliveries,
        ids: idsOf(unchanged),
        set: escapedSql`delivery.available_at = ${clock(now)}, delivery.due_at = least(delivery.due_at, ${clock(now)})`,
      });
      retried += unchanged.length;
    }
    return retried;
  });
}

/** The arguments of `cancel`. */
interface Cancellation {
  readonly deliveryIds: readonly string[];
  readonly reason: string;
  readonly now: Now;
  /** The caller's transaction, if any. Its condition keeps a write that arrives after its end from taking effect. */
  readonly caller: { readonly isCurrent: SqlText } | undefined;
}

/**
 * Cancels owed deliveries that have no live lease, and returns their ids.
 *
 * Clears `claimed_by`, so that a late outcome of an expired claim is classified as lost. Keeps `claimed_at`, which the
 * next claim must exceed if the row is reopened.
 */
export function cancel(
  session: MysqlSession,
  tables: MysqlTables,
  { deliveryIds, reason, now, caller }: Cancellation,
): Promise<string[]> {
  const deliveries = { table: tables.deliveries, alias: "delivery" };
  const columns = { id: text("delivery.id") };
  const isCancellable = escapedSql`delivery.completed_at is null and ${hasNoLiveLease("delivery", clock(now))}`;

  return session.atomically(async (tx) => {
    // Reads without locks first. At REPEATABLE READ, the caller's transaction would otherwise keep a lock on each row
    // that does not match, or on the gap in its place.
    const found = await select(tx, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${listedDeliveries(tables, "delivery", deliveryIds)}
        where ${isCancellable}`,
      columns,
    });
    const cancelledIds: string[] = [];
    for (const ids of batchesOf(idsOf(found))) {
      const lockedIds = idsOf(await lockRows(tx, { ...deliveries, ids, where: isCancellable, columns }));
      await updateRows(tx, {
        ...deliveries,
        ids: lockedIds,
        set: escapedSql`delivery.status = 'cancelled', delivery.completed_at = ${
          clock(now)
        }, delivery.last_error = ${reason},
          delivery.claimed_by = null, delivery.leased_until = null`,
        where: caller?.isCurrent ?? escapedSql`true`,
      });
      cancelledIds.push(...lockedIds);
    }
    return cancelledIds;
  });
}

/** Cancels dead and orphaned deliveries, and returns their number. */
export function dismiss(
  session: MysqlSession,
  tables: MysqlTables,
  { deliveryIds, note, now }: { readonly deliveryIds: readonly string[]; readonly note: string; readonly now: Now },
): Promise<number> {
  const deliveries = { table: tables.deliveries, alias: "delivery" };
  const isDeadOrOrphaned = escapedSql`delivery.status in ('dead', 'orphaned')`;

  return session.atomically(async (tx) => {
    let dismissed = 0;
    for (const ids of batchesOf(validIds(deliveryIds))) {
      const locked = await lockRows(tx, {
        ...deliveries,
        ids,
        where: isDeadOrOrphaned,
        columns: { id: text("delivery.id") },
      });
      await updateRows(tx, {
        ...deliveries,
        ids: idsOf(locked),
        set: escapedSql`delivery.status = 'cancelled', delivery.passed_at = ${clock(now)}, delivery.completed_at = ${
          clock(now)
        },
          delivery.last_error = concat_ws(${"\n"}, delivery.last_error, ${note})`,
      });
      dismissed += locked.length;
    }
    return dismissed;
  });
}
