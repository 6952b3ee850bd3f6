/** The statements with which an operator requeues, retries or dismisses deliveries. */
import type { RetryableRecord } from "../../contract/operations.ts";
import { text } from "../../sql/columns.ts";
import { stamp } from "../timestamps.ts";
import { isIntact, resetToPending } from "./fragments/deliveries.ts";
import { isNullWithoutIndex, LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Deliveries as JSON records, each with the `available_at` that it had when the caller read it. */
const SEEN_DELIVERIES: parameter.Type<readonly Pick<RetryableRecord, "id" | "availableAt">[]> = parameter.json(
  (deliveries) => deliveries.map(({ id, availableAt }) => ({ id, available_at: stamp(availableAt) })),
);

/** Builds the statements. `owed` is the schema's quoted name. */
export function operationStatements(owed: string) {
  return {
    /**
     * Locks the events of dead deliveries, so that they cannot be pruned during a requeue. Waits for the locks. Replays
     * and prunes also lock events in id order, so they cannot deadlock with this.
     */
    lockDead: statement({
      name: "lock_dead",
      parameters: { deliveryIds: parameter.array("bigint") },
      sql: ({ deliveryIds }, columns) => `
        select ${columns}
        from ${owed}.events event
        where event.id = any(array(
            select delivery.event_id
            from ${owed}.deliveries delivery
            where delivery.id = any(${deliveryIds}) and delivery.status = 'dead'
          ))
          and ${isIntact("event")}
        order by event.id
        for no key update`,
      columns: { eventId: text("event.id") },
    }),

    /**
     * Makes dead deliveries owed and due now, and returns a row for each. Runs after `lockDead`, and locks the
     * deliveries too. Skips those that have been reopened since, and those that have only just died, whose event is not
     * locked.
     */
    requeue: statement({
      name: "requeue",
      parameters: {
        deliveryIds: parameter.array("bigint"),
        now: parameter.clock,
        lockedEventIds: parameter.array("uuid"),
      },
      sql: ({ deliveryIds, now, lockedEventIds }) => `
        with locked as materialized (
          select delivery.id
          from ${owed}.deliveries delivery
          where delivery.id = any(${deliveryIds})
            and delivery.status = 'dead'
            and delivery.event_id = any(${lockedEventIds})
          order by delivery.id
          for no key update
        )
        update ${owed}.deliveries delivery
        set ${resetToPending(now)}
        where delivery.id = any(array(select locked.id from locked)) and delivery.status = 'dead'
        returning 1`,
    }),

    /**
     * Makes waiting deliveries due now, and returns a row for each. Skips those that were rescheduled since the caller
     * read them, and locked ones, which are running or being cancelled. The new time is recent enough that no relay's
     * claim cursor skips it.
     */
    retry: statement({
      name: "retry",
      parameters: { deliveries: SEEN_DELIVERIES, now: parameter.clock },
      sql: ({ deliveries, now }) => `
        with locked as materialized (
          select waiting.id
          from (
            select * from json_to_recordset(${deliveries}) as listed(id bigint, available_at timestamptz)
            ${LOW_ROW_ESTIMATE}
          ) seen
          cross join lateral (
            select delivery.id
            from ${owed}.deliveries delivery
            where delivery.id = seen.id
              and delivery.available_at = seen.available_at
              and ${isNullWithoutIndex("delivery.completed_at")}
              and delivery.available_at > ${now}
              -- A row that is not due has a live lease if it was claimed early or waits in a task queue.
              and coalesce(delivery.leased_until <= ${now}, true)
            limit 1
            for no key update skip locked
          ) waiting
        )
        update ${owed}.deliveries delivery
        set available_at = ${now},
          due_at = case when delivery.due_at > ${now} then ${now} else delivery.due_at end
        where delivery.id = any(array(select locked.id from locked))
        returning 1`,
    }),

    /**
     * Cancels dead and orphaned deliveries, and returns a row for each. Skips locked rows, which are being reopened,
     * erased or pruned.
     */
    dismiss: statement({
      name: "dismiss",
      parameters: { deliveryIds: parameter.array("bigint"), now: parameter.clock, note: parameter.text },
      sql: ({ deliveryIds, now, note }) => `
        with locked as materialized (
          select delivery.id
          from ${owed}.deliveries delivery
          where delivery.id = any(${deliveryIds}) and delivery.status in ('dead', 'orphaned')
          for no key update skip locked
        )
        update ${owed}.deliveries delivery
        set status = 'cancelled', passed_at = ${now}, completed_at = ${now},
          last_error = concat_ws(chr(10), delivery.last_error, ${note})
        where delivery.id = any(array(select locked.id from locked))
        returning 1`,
    }),
  };
}
