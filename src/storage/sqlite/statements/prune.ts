/**
 * Deletes events with their deliveries. They were chosen without the write lock, so each write checks their deliveries
 * again. `SqliteWrites.deleteEvents` runs them in one transaction.
 */
import type { Tables } from "./tables.ts";
import { type EventDeletion, PARTLY_PRUNED_SECONDS } from "../../sql/backend_queries/writes.ts";
import type { Statement } from "../drivers/client.ts";
import { bound } from "../reads.ts";
import { raw, type Sql, sql } from "../../sql/template.ts";
import { ON_CONFLICT_KEEP_LATEST } from "./successes.ts";

/** Saves each receiver's last success among the deliveries that are about to be deleted. */
export function rememberPruned({ deliveries, successes, eventIndex }: Tables, deletion: EventDeletion): Statement {
  return bound(sql`
    insert into ${raw(successes)} (receiver_key, last_succeeded_at)
    select pruned.receiver_key, max(pruned.completed_at)
    from ${raw(deliveries)} pruned indexed by ${raw(eventIndex)}
    where pruned.event_id in (${deletableIds(deletion)}) and pruned.status = 'succeeded'
    group by pruned.receiver_key
    ${raw(ON_CONFLICT_KEEP_LATEST)}`);
}

/** Deletes the deliveries of those events that are still deletable, or only `part` of them. */
export function pruneDeliveries({ deliveries, eventIndex }: Tables, deletion: EventDeletion): Statement {
  // A negative limit means none.
  return bound(sql`
    delete from ${raw(deliveries)}
    where id in (
      select pruned.id
      from ${raw(deliveries)} pruned indexed by ${raw(eventIndex)}
      where pruned.event_id in (${deletableIds(deletion)})
      limit ${deletion.part ?? -1}
    )`);
}

/** Deletes those of the events that have no deliveries left. One that `pruneDeliveries` skipped is kept. */
export function pruneEmptiedEvents({ events, deliveries, eventIndex }: Tables, { ids }: EventDeletion): Statement {
  return bound(sql`
    delete from ${raw(events)} as event
    where event.id in (select chosen.value from json_each(${JSON.stringify(ids)}) chosen)
      and not exists (
        select 1 from ${raw(deliveries)} delivery indexed by ${raw(eventIndex)} where delivery.event_id = event.id
      )`);
}

/** Marks an event that has lost a part of its deliveries; see `PARTLY_PRUNED_SECONDS`. */
export function markPartlyPruned({ events }: Tables, deletion: EventDeletion): Statement {
  return bound(sql`
    update ${raw(events)}
    set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
    where id in (${deletableIds(deletion)})`);
}

function deletableIds({ ids, isDeletable }: EventDeletion): Sql {
  return sql`select chosen.value from json_each(${JSON.stringify(ids)}) chosen where ${
    isDeletable(raw("chosen.value"))
  }`;
}
