/**
 * The statements of a replay, which makes settled deliveries owed again. One write transaction runs `rememberReopened`,
 * `reopen`, and then `appendMissing` from `fire.ts`, which adds the deliveries that have no row.
 */
import { countIf } from "../../sql/columns.ts";
import { dueTimeOf, isIntact, NEW_DELIVERIES, resetToPending } from "./fragments/deliveries.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import { ON_CONFLICT_KEEP_LATEST } from "./successes.ts";
import type { Tables } from "./tables.ts";

/** Builds the statements for `reopen`. */
export function reopenStatements(tables: Tables) {
  const wanted = NEW_DELIVERIES.fieldsOf("wanted.value");

  return {
    /** Saves each receiver's last success among the deliveries, before `reopen` clears their `completed_at`. */
    rememberReopened: statement({
      parameters: { deliveries: NEW_DELIVERIES },
      sql: ({ deliveries }) => `
        insert into ${tables.successes} (receiver_key, last_succeeded_at)
        select delivery.receiver_key, max(delivery.completed_at)
        from json_each(${deliveries}) wanted
        cross join ${tables.deliveries} delivery indexed by ${tables.eventIndex}
          on ${isSameDelivery("delivery", wanted)} and ${intactEventExists(tables, "delivery.event_id")}
        where delivery.status = 'succeeded'
        group by delivery.receiver_key
        ${ON_CONFLICT_KEEP_LATEST}`,
    }),

    /**
     * Makes the settled deliveries owed again, and returns a row for each. Owed rows and their claims are unchanged.
     */
    reopen: statement({
      parameters: { deliveries: NEW_DELIVERIES, now: parameter.clock },
      sql: ({ deliveries, now }) => `
        update ${tables.deliveries} as delivery indexed by ${tables.eventIndex}
        set max_attempts = ${wanted.maxAttempts},
          order_key = ${wanted.orderKey},
          ${resetToPending(now, dueTimeOf(wanted, now))}
        from json_each(${deliveries}) wanted
        where ${isSameDelivery("delivery", wanted)}
          and ${intactEventExists(tables, "delivery.event_id")}
          and delivery.completed_at is not null
        returning 1`,
    }),

    /** Counts what `reopen` and `appendMissing` would do, without the write lock. A missing delivery has no state. */
    countReopen: statement({
      parameters: { deliveries: NEW_DELIVERIES },
      sql: ({ deliveries }, columns) => `
        select ${columns}
        from (
          select (
            select iif(delivery.completed_at is null, 'owed', 'settled')
            from ${tables.deliveries} delivery indexed by ${tables.eventIndex}
            where ${isSameDelivery("delivery", wanted)} and ${intactEventExists(tables, "delivery.event_id")}
          ) as state
          from json_each(${deliveries}) wanted
          where ${intactEventExists(tables, wanted.eventId)}
        ) request`,
      columns: { reopened: countIf("request.state = 'settled'"), added: countIf("request.state is null") },
    }),
  } satisfies SomeStatements;
}

/** Whether a row is the wanted delivery. Compares the target's digest, because the target itself is not indexed. */
function isSameDelivery(row: string, wanted: { eventId: string; receiverKey: string; targetDigest: string }): string {
  return `${row}.event_id = (${wanted.eventId})
    and ${row}.receiver_key = (${wanted.receiverKey})
    and ${row}.target_digest = unhex(${wanted.targetDigest})`;
}

function intactEventExists(tables: Tables, eventId: string): string {
  return `exists (select 1 from ${tables.events} event where event.id = (${eventId}) and ${isIntact("event")})`;
}
