/** The statements that cancel deliveries, and that tell a relay of it; see `sql/cancellation.ts`. */
import { CANCELLABLE_STATUSES, cancelReasonOf, type CancelResult } from "../../sql/cancellation.ts";
import { flag, instant, nullable, text } from "../../sql/columns.ts";
import { hasNoLiveLease, isLockedByTransaction, isParked } from "./fragments/leases.ts";
import { isNullWithoutIndex } from "./fragments/planner.ts";
import { isInMarkedTransaction, MARK } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Builds the statements. `owed` is the schema's quoted name. */
export function cancellationStatements(owed: string) {
  const cancelReason = cancelReasonOf(`${owed}.cancellations`, "delivery.id");
  return {
    /**
     * A `CancelRound`. If the application's transaction has already ended, it changes nothing and returns one null id.
     *
     * Clears `claimed_by`, so that a late outcome of an expired claim is classified as lost, and a queued task runs
     * nothing. Keeps `claimed_at`, which the next claim must exceed if the row is reopened. A dead or orphaned delivery
     * is changed as by `dismiss`.
     */
    cancel: statement({
      name: "cancel",
      parameters: {
        deliveryIds: parameter.array("bigint"),
        now: parameter.clock,
        reason: parameter.text,
        requestId: parameter.text,
        requestsSkipped: parameter.boolean,
        mark: MARK,
      },
      sql: ({ deliveryIds, now, reason, requestId, requestsSkipped, mark }, columns) => {
        const isCancellable = `delivery.id = any(${deliveryIds})
          -- With a test of completed_at, the planner could scan a whole partial index.
          and delivery.status in ${CANCELLABLE_STATUSES}
          and (${hasNoLiveLease("delivery", now)} or ${cancelReason} is null)
          and ${isInMarkedTransaction(mark)}`;
        return `
          with locked as materialized (
            select delivery.id, ${hasNoLiveLease("delivery", now)} or ${isParked("delivery")} as is_idle
            from ${owed}.deliveries delivery
            where ${isCancellable}
            order by delivery.id
            for no key update skip locked
          ),
          results as materialized (
            select locked.id, case when locked.is_idle then 'cancelled' else 'requested' end as action
            from locked
            union all
            select delivery.id, 'skipped'
            from ${owed}.deliveries delivery
            where ${isCancellable} and delivery.id not in (select locked.id from locked)
          ),
          cancelled as (
            update ${owed}.deliveries delivery
            set status = 'cancelled', completed_at = ${now}, claimed_by = null, leased_until = null,
              passed_at = case when delivery.completed_at is not null then ${now} end,
              last_error = concat_ws(
                chr(10), case when delivery.completed_at is not null then delivery.last_error end, ${reason}
              )
            where delivery.id = any(array(select results.id from results where results.action = 'cancelled'))
          ),
          requested as (
            insert into ${owed}.cancellations (delivery_id, request_id, reason)
            select results.id, ${requestId}, ${reason}
            from results
            where results.action = 'requested' or results.action = 'skipped' and ${requestsSkipped}
          )
          select ${columns} from results
          union all
          select null, null where not ${isInMarkedTransaction(mark)}`;
      },
      columns: { id: nullable(text("results.id")), action: text<CancelResult["action"]>("results.action") },
    }),

    /**
     * Reads those of the deliveries that a claim holds, and writes nothing. A cancellation that commits after this
     * statement's snapshot still counts as locking its rows.
     */
    heldDeliveries: statement({
      name: "held_deliveries",
      plan: "each execution",
      parameters: { deliveryIds: parameter.array("bigint") },
      sql: ({ deliveryIds }, columns) => `
        select ${columns}
        from ${owed}.deliveries delivery
        where delivery.id = any(${deliveryIds})
          and ${isNullWithoutIndex("delivery.completed_at")}
          and delivery.leased_until is not null`,
      columns: {
        id: text("delivery.id"),
        claimedBy: nullable(text("delivery.claimed_by")),
        claimedAt: nullable(instant("delivery.claimed_at")),
        isLocked: flag(isLockedByTransaction("delivery")),
        cancelReason: nullable(text(cancelReason)),
      },
    }),

    deleteCancellations: statement({
      name: "delete_cancellations",
      parameters: { deliveryIds: parameter.array("bigint"), requestIds: parameter.array("text") },
      sql: ({ deliveryIds, requestIds }) => `
        delete from ${owed}.cancellations request
        where request.delivery_id = any(${deliveryIds}) and request.request_id = any(${requestIds})`,
    }),
  };
}
