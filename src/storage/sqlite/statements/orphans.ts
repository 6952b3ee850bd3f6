/** Finds and reopens the orphaned deliveries of receivers that have returned. */
import { HAS_ENDED, isIntact } from "./fragments/deliveries.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Builds the statements for orphans. */
export function orphanStatements({ events, deliveries }: Tables) {
  return {
    reopenOrphans: statement({
      parameters: { deliveryIds: parameter.ids, now: parameter.clock },
      sql: ({ deliveryIds, now }) => `
        update ${deliveries} as orphan not indexed -- Finds the rows by their ids.
        set status = 'pending', completed_at = null, owed_since = ${now}, last_error = null, claimed_by = null
        where orphan.id in (select value from json_each(${deliveryIds}))
          and orphan.status = 'orphaned'
          and exists (select 1 from ${events} event where event.id = orphan.event_id and ${isIntact("event")})
        returning 1`,
    }),
  } satisfies SomeStatements;
}

/** Whether a receiver has an orphaned delivery. */
export function hasOrphans({ deliveries, endedIndex }: Tables, receiverKey: string): string {
  return `exists (
    select 1 from ${deliveries} ended indexed by ${endedIndex}
    where ${HAS_ENDED} and ended.receiver_key = ${receiverKey} and ended.status = 'orphaned'
  )`;
}
