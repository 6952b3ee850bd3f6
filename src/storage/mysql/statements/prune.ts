import { instant, nullable, text } from "../../sql/columns.ts";
import { type DeletedRows, type EventDeletion, PARTLY_PRUNED_SECONDS } from "../../sql/backend_queries/writes.ts";
import { deleteDedupeKeys, lockEventsAndKeys } from "../event_locks.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { escapedSql, raw } from "../escaped_sql.ts";
import { deliveriesOfEvents, listedEvents } from "./fragments/lists.ts";
import { deleteIds, deleteRows, idsOf } from "./fragments/rows.ts";
import { rememberSuccesses } from "./successes.ts";

/** Implements `LockingWrites.deleteEvents`. */
export function deleteEvents(
  session: MysqlSession,
  tables: MysqlTables,
  { ids, isDeletable, part }: EventDeletion,
): Promise<DeletedRows> {
  return session.atomically(async (tx) => {
    const lockedIds = await lockEventsAndKeys(tx, tables, ids);
    // A replay or requeue locks its event until it commits, so this read sees every delivery that it made owed.
    const events = await select(tx, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${listedEvents(tables, "event", lockedIds)}
        where ${isDeletable(raw("event.id"))}`,
      columns: { id: text("event.id") },
    });
    if (events.length === 0) return { events: 0, deliveries: 0 };

    const deliveries = await select(tx, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${deliveriesOfEvents(tables, "delivery", idsOf(events))}
        ${part === null ? raw("") : escapedSql`limit ${part}`}`,
      columns: {
        id: text("delivery.id"),
        receiverKey: text("delivery.receiver_key"),
        succeededAt: nullable(instant("if(delivery.status = 'succeeded', delivery.completed_at, null)")),
      },
    });
    await deleteIds(tx, tables.deliveries, idsOf(deliveries));
    if (part === null) {
      await deleteDedupeKeys(tx, tables, idsOf(events));
      await deleteRows(tx, tables.events, events);
    } else {
      await tx.execute(escapedSql`
        update ${tables.events}
        set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
        where id = ${events[0]!.id}`);
    }
    // This comes last, because relays write the same rows and would wait for their locks.
    await rememberSuccesses(tx, tables, deliveries);
    return { events: part === null ? events.length : 0, deliveries: deliveries.length };
  });
}
