/** Finds and reopens the orphaned deliveries of receivers that have returned. */
import type { OperationQueries } from "../../sql/backend_queries/operations.ts";
import { text } from "../../sql/columns.ts";
import { clock, escapedSql } from "../escaped_sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { type Select, select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { listedDeliveries } from "./fragments/lists.ts";
import { batchesOf, idsOf, updateRows } from "./fragments/rows.ts";
import { lockEvents } from "./reopen.ts";

/** Builds the queries for orphans. */
export function orphanQueries(tables: MysqlTables): MysqlQueries<Pick<OperationQueries, "reopenOrphans">> {
  return {
    /**
     * Locks the events first, as a requeue does, and waits for all locks. If it skipped the rows that another process
     * is reopening, its caller could run later ones of their keys.
     */
    reopenOrphans: (session, { deliveryIds, now }) =>
      session.atomically(async (tx) => {
        const selectOrphans = (lock: boolean): Promise<{ id: string; eventId: string }[]> =>
          select(tx, {
            sql: (columns) =>
              escapedSql`
              select ${columns}
              from ${listedDeliveries(tables, "delivery", deliveryIds)}
              where delivery.status = 'orphaned'
              ${lock ? escapedSql`for update of delivery` : escapedSql``}`,
            columns: { id: text("delivery.id"), eventId: text("delivery.event_id") },
          });
        const lockedEventIds = await lockEvents(tx, tables, (await selectOrphans(false)).map(({ eventId }) => eventId));
        // A dismissal locks only the delivery.
        const orphans = (await selectOrphans(true)).filter(({ eventId }) => lockedEventIds.has(eventId));
        for (const ids of batchesOf(idsOf(orphans))) {
          await updateRows(tx, {
            table: tables.deliveries,
            alias: "delivery",
            ids,
            set: escapedSql`delivery.status = 'pending', delivery.completed_at = null,
              delivery.owed_since = ${clock(now)}, delivery.last_error = null, delivery.claimed_by = null`,
          });
        }
        return orphans;
      }),
  };
}

/** Selects those of the receivers that have an orphaned delivery. Locks nothing. */
export function receiversWithOrphans(
  { deliveries }: MysqlTables,
  receiverKeys: readonly string[],
): Select<{ receiverWithOrphans: string | null }> {
  return {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${deliveries} orphan force index (queue)
      where orphan.phase = 'orphaned' and orphan.receiver_key in (${receiverKeys})
      group by orphan.phase, orphan.receiver_key`,
    columns: { receiverWithOrphans: text("orphan.receiver_key") },
  };
}
