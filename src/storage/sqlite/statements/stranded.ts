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
import type { Tables } from "./tables.ts";

const RETENTION_PARAMETERS = { retentionMs: parameter.duration, now: parameter.clock };

/** Builds the statements for stranded deliveries. */
export function strandedStatements({ events, deliveries, successes, eventIndex, orderedIndex, blockingIndex }: Tables) {
  return {
    /**
     * Searches a page of the ordered deliveries that can hold up their key. The page merges two indexes: one has the
     * owed rows, and the other the dead ones that their key has not passed.
     */
    strandedInOrder: statement({
      parameters: { receiverKey: parameter.text, orderKey: parameter.text, id: parameter.integer },
      sql: (after, columns) => {
        const rowsOf = (index: string, indexPredicate: string): string => `
          select receiver_key, order_key, id, event_id
          from ${deliveries} indexed by ${index}
          where ${indexPredicate}
            and order_key is not null
            and (receiver_key, order_key, id) > (${after.receiverKey}, ${after.orderKey}, ${after.id})`;
        return `
          with page as materialized (
            select delivery.*,
              row_number() over () = ${ERASURE_ROWS} as ends_full_page,
              not exists (select 1 from ${events} event where event.id = delivery.event_id) as is_stranded
            from (
              ${rowsOf(orderedIndex, "completed_at is null")}
              union all
              ${rowsOf(blockingIndex, "status = 'dead' and passed_at is null")}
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

    /** Cancels the deliveries that `strandedInOrder` found, unless they have a live lease. */
    cancelStranded: statement({
      parameters: { ids: parameter.list, now: parameter.clock },
      sql: ({ ids, now }) => `
        update ${deliveries} as delivery not indexed -- Finds the rows by their ids.
        set ${cancelWithReason("delivery", DELETED_REASON, now)}
        where delivery.id in (select value from json_each(${ids}))
          and delivery.status in ('pending', 'failed', 'dead')
          and ${hasNoLiveLease("delivery", now)}
        returning 1`,
    }),

    /**
     * Searches a page of deliveries, in the order of their event ids. A page may end among one event's rows, so a
     * deleted event's expired rows are counted in the table rather than in the page.
     */
    strandedEvents: statement({
      parameters: { above: parameter.text, below: parameter.text, ...RETENTION_PARAMETERS },
      sql: ({ above, below }, columns) => `
        with page as materialized (
          select event_id, row_number() over () as position
          from (
            select delivery.event_id
            from ${deliveries} delivery indexed by ${eventIndex}
            where delivery.event_id > ${above} and delivery.event_id < ${below}
            order by delivery.event_id
            limit ${ERASURE_ROWS}
          )
        ),
        page_event as materialized (
          select page.event_id,
            max(page.position) = ${ERASURE_ROWS} as ends_full_page,
            not exists (select 1 from ${events} event where event.id = page.event_id) as is_missing
          from page
          group by page.event_id
        )
        select ${columns}
        from page_event
        where page_event.is_missing or page_event.ends_full_page`,
      columns: ({ retentionMs, now }) => ({
        eventId: text("page_event.event_id"),
        expiredDeliveries: integer(`
          case when page_event.is_missing then (
            select count(*)
            from ${deliveries} expired indexed by ${eventIndex}
            where expired.event_id = page_event.event_id and expired.completed_at < ${now} - ${retentionMs}
          ) else 0 end`),
        endsFullPage: flag("page_event.ends_full_page"),
      }),
    }),

    pruneStranded: [
      /** Saves when each receiver last succeeded, which would be lost with its deliveries. */
      statement({
        parameters: { eventIds: parameter.list },
        sql: ({ eventIds }) => `
          insert into ${successes} (receiver_key, last_succeeded_at)
          select delivery.receiver_key, max(delivery.completed_at)
          from ${deliveries} delivery indexed by ${eventIndex}
          where delivery.event_id in (select value from json_each(${eventIds})) and delivery.status = 'succeeded'
          group by delivery.receiver_key
          on conflict (receiver_key) do update
          set last_succeeded_at = max(last_succeeded_at, excluded.last_succeeded_at)`,
      }),

      /** Deletes a batch of expired deliveries of the events that `strandedEvents` found. */
      statement({
        parameters: { eventIds: parameter.list, ...RETENTION_PARAMETERS },
        sql: ({ eventIds, retentionMs, now }) => `
          delete from ${deliveries}
          where id in (
            select expired.id
            from ${deliveries} expired indexed by ${eventIndex}
            where expired.event_id in (select value from json_each(${eventIds}))
              and expired.completed_at < ${now} - ${retentionMs}
            limit ${ERASURE_ROWS}
          )
          returning 1`,
      }),
    ],
  } satisfies SomeStatements;
}
