/**
 * The statements for stranded deliveries, whose event was deleted by hand. Such a delivery could hold up its ordering
 * key, and the regular prune, which starts from events, would never delete it. `StrandedDeliveryQueries` explains the
 * paging.
 */
import { DELETED_REASON } from "../../contract/erased.ts";
import { flag, integer, text } from "../../sql/columns.ts";
import { ERASURE_ROWS } from "../../sql/erasure.ts";
import { cancelWithReason } from "./erasure.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import { rememberFrom } from "./successes.ts";

const RETENTION_PARAMETERS = { retentionMs: parameter.duration, now: parameter.clock };

/** Builds the statements for stranded deliveries. `owed` is the schema's quoted name. */
export function strandedStatements(owed: string) {
  return {
    /**
     * Searches a page of the ordered deliveries that can hold up their key. Locks nothing. The page merges two indexes:
     * `deliveries_ordered` has the owed rows, and `deliveries_blocking` the dead ones that their key has not passed.
     */
    strandedInOrder: statement({
      name: "stranded_in_order",
      parameters: { receiverKey: parameter.text, orderKey: parameter.text, id: parameter.bigint },
      sql: (after, columns) => {
        const pageWhere = (indexPredicate: string): string => `
          select receiver_key, order_key, id, event_id
          from ${owed}.deliveries
          where ${indexPredicate}
            and order_key is not null
            and (receiver_key, order_key, id) > (${after.receiverKey}, ${after.orderKey}, ${after.id})
          order by receiver_key, order_key, id
          limit ${ERASURE_ROWS}`;
        return `
          with page as materialized (
            select delivery.*,
              row_number() over () = ${ERASURE_ROWS} as ends_full_page,
              ${isEventMissing(owed, "delivery.event_id")} as is_stranded
            from (
              (${pageWhere("completed_at is null")})
              union all
              (${pageWhere("status = 'dead' and passed_at is null")})
              order by receiver_key, order_key, id
              limit ${ERASURE_ROWS}
            ) delivery
          )
          select ${columns}
          from page
          where page.is_stranded or page.ends_full_page`;
      },
      columns: {
        receiverKey: text("page.receiver_key"),
        orderKey: text("page.order_key"),
        id: text("page.id"),
        isStranded: flag("page.is_stranded"),
        endsFullPage: flag("page.ends_full_page"),
      },
    }),

    /** Cancels the deliveries that `strandedInOrder` found. Skips those that are locked or have a live lease. */
    cancelStranded: statement({
      name: "cancel_stranded",
      parameters: { ids: parameter.array("bigint"), now: parameter.clock },
      sql: ({ ids, now }) => `
        update ${owed}.deliveries delivery
        set ${cancelWithReason("delivery", DELETED_REASON, now)}
        where delivery.id = any(array(
          select stranded.id
          from ${owed}.deliveries stranded
          where stranded.id = any(${ids})
            and stranded.status in ('pending', 'failed', 'dead')
            and ${hasNoLiveLease("stranded", now)}
          for no key update skip locked
        ))
        returning 1`,
    }),

    /**
     * Searches a page of `deliveries` and `history`, in the order of their event ids. Locks nothing. A page may end
     * among one event's rows, so a deleted event's expired rows are counted in the tables rather than in the page.
     */
    strandedEvents: statement({
      name: "stranded_events",
      parameters: { above: parameter.uuid, below: parameter.uuid, ...RETENTION_PARAMETERS },
      sql: ({ above, below }, columns) => {
        const pageOf = (table: string): string => `
          select event_id
          from ${owed}.${table}
          where event_id > ${above} and event_id < ${below}
          order by event_id
          limit ${ERASURE_ROWS}`;
        return `
          with page as materialized (
            select merged.event_id, row_number() over () as position
            from (
              (${pageOf("deliveries")})
              union all
              (${pageOf("history")})
              order by event_id
              limit ${ERASURE_ROWS}
            ) merged
          ),
          page_event as materialized (
            select page.event_id,
              max(page.position) = ${ERASURE_ROWS} as ends_full_page,
              ${isEventMissing(owed, "page.event_id")} as is_missing
            from page
            group by page.event_id
          )
          select ${columns}
          from page_event
          where page_event.is_missing or page_event.ends_full_page`;
      },
      columns: (retention) => ({
        eventId: text("page_event.event_id"),
        expiredDeliveries: integer(`
          case when page_event.is_missing then (
            select count(*)
            from ${owed}.deliveries delivery
            where delivery.event_id = page_event.event_id and ${isPastRetention("delivery.completed_at", retention)}
          ) + (
            select count(*)
            from ${owed}.history success
            where success.event_id = page_event.event_id and ${isPastRetention("success.succeeded_at", retention)}
          ) else 0 end`),
        endsFullPage: flag("page_event.ends_full_page"),
      }),
    }),

    pruneStranded: [
      /** Saves when each receiver last succeeded, which would be lost with its rows in `history`. */
      statement({
        name: "remember_stranded",
        parameters: { eventIds: parameter.array("uuid") },
        sql: ({ eventIds }) => `
          with stranded as (
            select * from ${owed}.history success where success.event_id = any(${eventIds})
          )
          ${rememberFrom(owed, "stranded")}`,
      }),

      /**
       * Deletes a batch of expired rows of the events that `strandedEvents` found. Skips locked rows of `deliveries`.
       */
      statement({
        name: "prune_stranded",
        parameters: { eventIds: parameter.array("uuid"), ...RETENTION_PARAMETERS },
        sql: ({ eventIds, ...retention }) => `
          with deleted_deliveries as (
            delete from ${owed}.deliveries delivery
            where delivery.id = any(array(
              select expired.id
              from ${owed}.deliveries expired
              where expired.event_id = any(${eventIds}) and ${isPastRetention("expired.completed_at", retention)}
              limit ${ERASURE_ROWS}
              for update skip locked
            ))
            returning 1
          ),
          deleted_successes as (
            delete from ${owed}.history success
            where success.ctid = any(array(
              select expired.ctid
              from ${owed}.history expired
              where expired.event_id = any(${eventIds}) and ${isPastRetention("expired.succeeded_at", retention)}
              limit ${ERASURE_ROWS}
            ))
            returning 1
          )
          select * from deleted_deliveries
          union all
          select * from deleted_successes`,
      }),
    ],
  } satisfies SomeStatements;
}

/** Whether no event has this id. `offset 0` forces an index lookup for each id. */
export function isEventMissing(owed: string, eventId: string): string {
  return `not exists (select from ${owed}.events event where event.id = ${eventId} offset 0)`;
}

/** Whether a delivery ended longer ago than the retention. COALESCE keeps the planner off any index on that time. */
function isPastRetention(endedAt: string, { retentionMs, now }: { retentionMs: string; now: string }): string {
  return `coalesce(${endedAt}, 'infinity') < ${now} - ${retentionMs}`;
}
