/** Retries and dismisses deliveries. Each skips locked rows, which are running or being changed. */
import type { RetryableRecord } from "../../contract/operations.ts";
import { isDeliveryId, validIds } from "../../contract/keys.ts";
import { instant, text } from "../../sql/columns.ts";
import type { Now } from "../../sql/backend_queries/query.ts";
import type { MysqlTables } from "../identifiers.ts";
import type { MysqlSession } from "../session.ts";
import { clock, escapedSql } from "../escaped_sql.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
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
