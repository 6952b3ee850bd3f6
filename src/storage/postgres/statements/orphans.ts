/** Finds and reopens the orphaned deliveries of receivers that have returned. */
import { isIntact } from "./fragments/deliveries.ts";
import { equalsByIndex } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the statements for orphans. `owed` is the schema's quoted name. */
export function orphanStatements(owed: string) {
  return {
    /**
     * Locks the events first and in id order, as a requeue does, which excludes pruning and erasure. It waits for the
     * locks. If it skipped the rows that another process is reopening, its caller could run later ones of their keys.
     */
    reopenOrphans: statement({
      name: "reopen_orphans",
      parameters: { deliveryIds: parameter.array("bigint"), now: parameter.clock },
      sql: ({ deliveryIds, now }) => `
        with locked_events as materialized (
          select event.id
          from ${owed}.events event
          where event.id = any(array(
              select delivery.event_id from ${owed}.deliveries delivery where delivery.id = any(${deliveryIds})
            ))
            and ${isIntact("event")}
          order by event.id
          for no key update
        ),
        locked as materialized (
          select orphan.id
          from ${owed}.deliveries orphan
          where orphan.id = any(${deliveryIds})
            and orphan.status = 'orphaned'
            and orphan.event_id = any(array(select locked_events.id from locked_events))
          order by orphan.id
          for no key update
        )
        update ${owed}.deliveries delivery
        set status = 'pending', completed_at = null, owed_since = ${now}, last_error = null, claimed_by = null
        where delivery.id = any(array(select locked.id from locked))
        returning 1`,
    }),
  } satisfies SomeStatements;
}

/** Whether a receiver has an orphaned delivery. The order keeps the lookup on the index `deliveries_ended`. */
export function hasOrphans(owed: string, receiverKey: string): string {
  return `(
    select true
    from ${owed}.deliveries orphan
    where ${equalsByIndex("orphan.receiver_key", receiverKey)}
      and ${equalsByIndex("orphan.status", "'orphaned'")}
      and orphan.completed_at is not null
    order by orphan.receiver_key, orphan.status, orphan.id
    limit 1
  ) is not null`;
}
