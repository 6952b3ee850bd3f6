/** The statements with which an operator requeues, retries or dismisses deliveries, under the write lock. */
import type { RetryableRecord } from "../../contract/operations.ts";
import { idCursor } from "../../contract/keys.ts";
import { isIntact, resetToPending } from "./fragments/deliveries.ts";
import * as parameter from "./parameter.ts";
import { shapeOf } from "./shapes.ts";
import { statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** A list of deliveries, each with the `available_at` that it had when the caller read it. */
const SEEN_DELIVERIES = shapeOf<Pick<RetryableRecord, "id" | "availableAt">>()({
  id: (delivery) => BigInt(idCursor(delivery.id)),
  availableAt: (delivery) => delivery.availableAt,
});

/** Builds the statements. `not indexed` makes each find its rows by id, rather than scan an index for their status. */
export function operationStatements(tables: Tables) {
  const seen = SEEN_DELIVERIES.fieldsOf("listed.value");

  return {
    /** Makes deliveries owed and due now, if they are still dead and their event is intact. Returns a row for each. */
    requeue: statement({
      parameters: { deliveryIds: parameter.ids, now: parameter.clock },
      sql: ({ deliveryIds, now }) => `
        update ${tables.deliveries} as delivery not indexed
        set ${resetToPending(now)}
        where delivery.id in (select value from json_each(${deliveryIds}))
          and delivery.status = 'dead'
          and exists (select 1 from ${tables.events} event where event.id = delivery.event_id and ${isIntact("event")})
        returning 1`,
    }),

    /** Makes waiting deliveries due now, unless they were rescheduled since they were read. Returns a row for each. */
    retry: statement({
      parameters: { deliveries: SEEN_DELIVERIES, now: parameter.clock },
      sql: ({ deliveries, now }) => `
        update ${tables.deliveries} not indexed
        set available_at = ${now}, due_at = min(due_at, ${now})
        where (id, available_at) in (select ${seen.id}, ${seen.availableAt} from json_each(${deliveries}) listed)
          and completed_at is null
          and available_at > ${now}
          -- A row that is not due has a live lease if it was claimed early or waits in a task queue.
          and coalesce(leased_until <= ${now}, true)
        returning 1`,
    }),

    /** Cancels dead and orphaned deliveries, and returns a row for each. */
    dismiss: statement({
      parameters: { deliveryIds: parameter.ids, now: parameter.clock, note: parameter.text },
      sql: ({ deliveryIds, now, note }) => `
        update ${tables.deliveries} as delivery not indexed
        set status = 'cancelled', passed_at = ${now}, completed_at = ${now},
          last_error = coalesce(delivery.last_error || char(10), '') || ${note}
        where delivery.id in (select value from json_each(${deliveryIds})) and delivery.status in ('dead', 'orphaned')
        returning 1`,
    }),
  };
}
