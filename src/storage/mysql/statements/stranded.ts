/**
 * The queries for stranded deliveries, whose event was deleted by hand. Such a delivery could hold up its ordering key,
 * and the regular prune, which starts from events, would never delete it. `StrandedDeliveryQueries` explains the
 * paging.
 */
import { DELETED_REASON } from "../../contract/erased.ts";
import { flag, instant, integer, text } from "../../sql/columns.ts";
import { ERASURE_ROWS } from "../../sql/erasure.ts";
import type { StrandedDeliveryQueries } from "../../sql/backend_queries/erasure.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, escapedSql, micros, raw, type SqlText } from "../escaped_sql.ts";
import { cancelWithReason } from "./erasure.ts";
import { lockFirst } from "./fragments/index_search.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { deleteIds, idsOf, lockRows, updateRows } from "./fragments/rows.ts";
import { rememberSuccesses } from "./successes.ts";

/** Implements `StrandedDeliveryQueries`. */
export function strandedQueries(tables: MysqlTables): MysqlQueries<StrandedDeliveryQueries> {
  const { deliveries } = tables;
  return {
    /**
     * Searches a page of the ordered deliveries that can hold up their key. Locks nothing. The page merges two ranges
     * of the index `ordered`: the owed rows, and the dead ones that block their key. In both, `queue_key` is the
     * ordering key.
     *
     * `is_waiting = 1` leaves out leased rows, which the index sorts first and so out of id order. Once such a lease
     * lapses, the next claim cancels the row.
     */
    async strandedInOrder(session, { receiverKey, orderKey, id }) {
      const pageOf = (phase: "owed" | "blocking"): SqlText =>
        escapedSql`
        select delivery.receiver_key, delivery.order_key, delivery.id, delivery.event_id
        from ${deliveries} delivery force index (ordered)
        where delivery.order_phase = ${phase}
          and delivery.is_waiting = 1
          and (delivery.receiver_key > ${receiverKey} or delivery.receiver_key = ${receiverKey} and (
            delivery.queue_key > ${orderKey} or delivery.queue_key = ${orderKey} and delivery.id > ${BigInt(id)}
          ))
        order by delivery.receiver_key, delivery.queue_key, delivery.is_waiting, delivery.id
        limit ${ERASURE_ROWS}`;
      const page = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ((${pageOf("owed")}) union all (${pageOf("blocking")})) page
          order by page.receiver_key, page.order_key, page.id
          limit ${ERASURE_ROWS}`,
        columns: {
          receiverKey: text("page.receiver_key"),
          orderKey: text("page.order_key"),
          id: text("page.id"),
          isStranded: flag(isEventMissing(tables, "page.event_id")),
        },
      });
      return page
        .map((delivery, index) => ({ ...delivery, endsFullPage: index === ERASURE_ROWS - 1 }))
        .filter(({ isStranded, endsFullPage }) => isStranded || endsFullPage);
    },

    /** Cancels the deliveries that `strandedInOrder` found. Skips those that are locked or have a live lease. */
    cancelStranded: (session, { ids, now }) =>
      session.atomically(async (tx) => {
        const isCancellable = escapedSql`delivery.status in ('pending', 'failed', 'dead')
          and ${hasNoLiveLease("delivery", clock(now))}`;
        const locked = await lockRows(tx, {
          table: deliveries,
          alias: "delivery",
          ids,
          where: isCancellable,
          columns: { id: text("delivery.id") },
        });
        await updateRows(tx, {
          table: deliveries,
          alias: "delivery",
          ids: idsOf(locked),
          set: cancelWithReason("delivery", DELETED_REASON, now),
        });
        return locked;
      }),

    /**
     * Searches a page of deliveries, in the order of their event ids. Locks nothing. A page may end among one event's
     * rows, so a deleted event's expired rows are counted in the table rather than in the page.
     */
    async strandedEvents(session, { above, below, retentionMs, now }) {
      const events = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from (
            select page.event_id, count(*) as rows_in_page
            from (
              select delivery.event_id
              from ${deliveries} delivery force index (event)
              where delivery.event_id > ${above} and delivery.event_id < ${below}
              order by delivery.event_id
              limit ${ERASURE_ROWS}
            ) page
            group by page.event_id
          ) page_event
          order by page_event.event_id`,
        columns: {
          eventId: text("page_event.event_id"),
          expiredDeliveries: integer(escapedSql`
            case when ${isEventMissing(tables, "page_event.event_id")} then (
              select count(*)
              from ${deliveries} expired force index (event)
              where expired.event_id = page_event.event_id
                and expired.completed_at < ${clock(now)} - ${micros(retentionMs)}
            ) else 0 end`),
          rowsInPage: integer("page_event.rows_in_page"),
        },
      });
      const isPageFull = events.reduce((sum, { rowsInPage }) => sum + rowsInPage, 0) === ERASURE_ROWS;
      return events
        .map((event) => ({ ...event, endsFullPage: isPageFull && event === events.at(-1) }))
        .filter(({ expiredDeliveries, endsFullPage }) => expiredDeliveries > 0 || endsFullPage);
    },

    /**
     * Deletes a batch of expired deliveries of the events that `strandedEvents` found. Skips locked rows. First saves
     * when each receiver last succeeded, which would be lost with its deliveries.
     */
    pruneStranded: (session, { eventIds, retentionMs, now }) =>
      session.atomically(async (tx) => {
        const expired = await lockFirst(tx, {
          table: deliveries,
          alias: "delivery",
          index: "event",
          where: escapedSql`delivery.event_id in (${eventIds})
            and delivery.completed_at < ${clock(now)} - ${micros(retentionMs)}`,
          orderBy: "delivery.event_id",
          limit: ERASURE_ROWS,
          columns: {
            id: text("delivery.id"),
            status: text("delivery.status"),
            receiverKey: text("delivery.receiver_key"),
            completedAt: instant("delivery.completed_at"),
          },
        });
        const successes = expired
          .filter(({ status }) => status === "succeeded")
          .map(({ receiverKey, completedAt }) => ({ receiverKey, succeededAt: completedAt }));
        await rememberSuccesses(tx, tables, successes);
        await deleteIds(tx, deliveries, idsOf(expired));
        return expired;
      }),
  };
}

/** Whether no event has the id in this column. */
export function isEventMissing({ events }: MysqlTables, eventId: string): SqlText {
  return escapedSql`(select 1 from ${events} event where event.id = ${raw(eventId)}) is null`;
}
