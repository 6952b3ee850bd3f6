/**
 * Deletes events with their deliveries. In one transaction, `lockEvents` locks the chosen events, and `deleteWhole` or
 * `deletePart` checks their deliveries again and deletes.
 */
import type { Read, ReadSession } from "../../sql/runner.ts";
import { type DeletedRows, type EventDeletion, PARTLY_PRUNED_SECONDS } from "../../sql/backend_queries/writes.ts";
import type { List } from "../../sql/backend_queries/query.ts";
import { raw, sql } from "../../sql/template.ts";
import { isOneOf } from "./fragments/planner.ts";
import { integer, text } from "../../sql/columns.ts";
import { rememberFrom } from "./successes.ts";
import { isIntact } from "./fragments/deliveries.ts";

/** Implements `LockingWrites.deleteEvents` in an open transaction. `schema` is the schema's quoted name. */
export async function deleteEvents(tx: ReadSession, schema: string, deletion: EventDeletion): Promise<DeletedRows> {
  const lockedIds = (await tx.select(lockEvents(schema, deletion.ids))).map(({ id }) => id);
  if (lockedIds.length === 0) return { events: 0, deliveries: 0 };
  const statement = deletion.part === null ? deleteWhole : deletePart;
  const [deleted] = await tx.select(statement(schema, { ...deletion, ids: lockedIds }));
  return deleted!;
}

const DELETED_DELIVERIES = "(select count(*) from deleted_successes) + (select count(*) from deleted_deliveries)";

/**
 * Locks events for deletion, without waiting. A transaction that reopens a delivery locks its event until it commits.
 * So either that event is skipped here, or the next statement's newer snapshot sees the delivery as owed.
 */
function lockEvents(schema: string, ids: List): Read<{ id: string }> {
  return {
    sql: (columns) =>
      sql`
        select ${columns}
        from ${raw(schema)}.events event
        where ${isOneOf("event.id", ids, "uuid")}
        order by event.id
        for update skip locked`,
    columns: { id: text("event.id") },
  };
}

/** Deletes those of the locked events that are still deletable, as many as fit in `maxRows` with their deliveries. */
function deleteWhole(schema: string, { ids, isDeletable, maxRows }: EventDeletion): Read<DeletedRows> {
  const owed = raw(schema);
  return {
    sql: (columns) =>
      sql`
        with locked_events as materialized (
          select listed.id::uuid as id from json_array_elements_text(${JSON.stringify(ids)}::json) listed(id)
        ),
        deletable as materialized (
          select locked.id,
            (select count(*) from ${owed}.history success where success.event_id = locked.id)
              + (select count(*) from ${owed}.deliveries delivery where delivery.event_id = locked.id) as delivery_count
          from locked_events locked
          where ${isDeletable(raw("locked.id"))}
        ),
        batch as materialized (
          select counted.id
          from (
            select deletable.id, sum(deletable.delivery_count + 1) over (order by deletable.id) as rows_so_far
            from deletable
          ) counted
          where counted.rows_so_far <= ${maxRows}
        ),
        deleted_successes as (
          delete from ${owed}.history success
          where success.event_id = any(array(select batch.id from batch))
          returning success.receiver_key, success.succeeded_at
        ),
        deleted_deliveries as (
          delete from ${owed}.deliveries delivery
          where delivery.event_id = any(array(select batch.id from batch))
          returning 1
        ),
        deleted_events as (
          delete from ${owed}.events event
          where event.id = any(array(select batch.id from batch))
          returning 1
        ),
        remembered as (${raw(rememberFrom(schema, "deleted_successes"))})
        select ${columns}`,
    columns: { events: integer("(select count(*) from deleted_events)"), deliveries: integer(DELETED_DELIVERIES) },
  };
}

/**
 * Deletes `part` deliveries of a locked event that is too large for one batch, if it is still deletable, and marks it
 * as partly pruned. The rows' `ctid`s are stable while the event is locked.
 */
function deletePart(schema: string, { ids: [eventId], isDeletable, part }: EventDeletion): Read<DeletedRows> {
  const owed = raw(schema);
  return {
    sql: (columns) =>
      sql`
        with large_event as materialized (
          select locked.id
          from (select ${eventId}::uuid as id) locked
          where ${isDeletable(raw("locked.id"))}
        ),
        chosen_successes as materialized (
          select success.ctid
          from ${owed}.history success
          where success.event_id = any(array(select large_event.id from large_event))
          limit ${part}
        ),
        chosen_deliveries as materialized (
          select delivery.ctid
          from ${owed}.deliveries delivery
          where delivery.event_id = any(array(select large_event.id from large_event))
          limit ${part} - (select count(*) from chosen_successes)
        ),
        deleted_successes as (
          delete from ${owed}.history success
          where success.ctid = any(array(select chosen.ctid from chosen_successes chosen))
          returning success.receiver_key, success.succeeded_at
        ),
        deleted_deliveries as (
          delete from ${owed}.deliveries delivery
          where delivery.ctid = any(array(select chosen.ctid from chosen_deliveries chosen))
          returning 1
        ),
        marked as (
          update ${owed}.events event
          set retention_seconds = ${raw(String(PARTLY_PRUNED_SECONDS))}, delete_when = null
          where event.id = any(array(select large_event.id from large_event)) and ${raw(isIntact("event"))}
        ),
        remembered as (${raw(rememberFrom(schema, "deleted_successes"))})
        select ${columns}`,
    columns: { events: integer("0"), deliveries: integer(DELETED_DELIVERIES) },
  };
}
