/**
 * A stranded delivery is one whose event was deleted by hand. It could hold up its ordering key, and the regular prune,
 * which starts from events, would never delete it. No index finds such deliveries, so a search examines a page of
 * `ERASURE_ROWS` deliveries at a time.
 */
import { type Dialect, ORDER_PHASES, type OrderPosition } from "../../storage/sql/dialect.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { joined, raw, type Sql, sql } from "../../storage/sql/template.ts";
import { ERASURE_ROWS } from "../../storage/sql/backend_queries/erasure.ts";
import { flag, integer, text } from "../../storage/sql/columns.ts";
import type { Now } from "../../storage/sql/backend_queries/query.ts";
import { ALL_EVENTS, hasNoLiveLease } from "../../storage/sql/fragments.ts";
import { cutoffOf } from "./retention.ts";
import type { Instant } from "../../util/instant.ts";
import { DELETED_REASON } from "../../storage/contract/erased.ts";

const WHAT = "erase or clean up rows";

/** The position before every ordered delivery. */
export const START_OF_ORDER: OrderPosition = { receiverKey: "", orderKey: "", id: "0" };

/** One page of a search for stranded deliveries. */
export interface StrandedPage {
  /** The rows that were cancelled, deleted or counted. */
  readonly deliveries: number;
  /** The cursor of the next page, or null after the last. */
  readonly next: string | null;
}

/** Selects a page of `prune`. */
export interface StrandedPrune {
  /** Only rows that ended more than this many milliseconds ago. */
  readonly retentionMs: number;
  /** Only events with lower ids. */
  readonly below: string;
  /** The previous page's `next`, or null to start. */
  readonly after: string | null;
  /** Counts the rows without deleting them. */
  readonly dryRun: boolean;
}

/** Cancels and deletes stranded deliveries. */
export function strandedQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, WHAT, "byIndexes");

  /** Returns the stranded deliveries of a page of those that can hold up their key, and the end of a full page. */
  function searchInOrder(
    after: OrderPosition,
  ): Promise<(OrderPosition & { isStranded: boolean; endsPage: boolean })[]> {
    const pages = ORDER_PHASES.map((phase) =>
      sql`
        select * from (
          select delivery.receiver_key, delivery.order_key, delivery.id, delivery.event_id
          from ${db.inKeyQueues(phase, after)}
          limit ${ERASURE_ROWS}
        ) of_phase`
    );
    const isStranded = isEventMissing(db, "page.event_id");
    const endsPage = sql`page.position = ${ERASURE_ROWS}`;
    return reader.rows({
      sql: (columns) =>
        sql`
          select ${columns}
          from (
            select merged.*, row_number() over (order by merged.receiver_key, merged.order_key, merged.id) as position
            from (${joined(pages, " union all ")}) merged
          ) page
          where page.position <= ${ERASURE_ROWS} and (${endsPage} or ${isStranded})`,
      columns: {
        receiverKey: text("page.receiver_key"),
        orderKey: text("page.order_key"),
        id: text("page.id"),
        isStranded: flag(isStranded),
        endsPage: flag(endsPage),
      },
    });
  }

  /**
   * Returns the deleted events of a page of deliveries, in the order of their event ids, and the end of a full page. A
   * page may end among one event's rows, so a deleted event's expired rows are counted in the tables instead.
   */
  function searchByEvent(
    { retentionMs, below, after }: StrandedPrune,
    now: Now,
  ): Promise<{ eventId: string; expiredDeliveries: number; endsPage: boolean }[]> {
    const pages = db.deliveryTables.map(({ byEvent }) =>
      sql`
        select * from (
          select delivery.event_id
          from ${byEvent}
          where delivery.event_id > ${db.uuid(after ?? ALL_EVENTS.above)} and delivery.event_id < ${db.uuid(below)}
          order by delivery.event_id
          limit ${ERASURE_ROWS}
        ) of_table`
    );
    // CASE keeps the planner off any index on the time.
    const expiredCounts = db.deliveryTables.map(({ byEvent, endedAt }) =>
      sql`(
        select count(case when ${endedAt} < ${cutoffOf(db, { now, retentionMs })} then 1 end)
        from ${byEvent}
        where delivery.event_id = page_event.event_id
      )`
    );
    const isMissing = isEventMissing(db, "page_event.event_id");
    const endsPage = sql`page_event.last_position = ${ERASURE_ROWS}`;
    return reader.rows({
      sql: (columns) =>
        sql`
          select ${columns}
          from (
            select page.event_id, max(page.position) as last_position
            from (
              select merged.event_id, row_number() over (order by merged.event_id) as position
              from (${joined(pages, " union all ")}) merged
            ) page
            where page.position <= ${ERASURE_ROWS}
            group by page.event_id
          ) page_event
          where ${endsPage} or ${isMissing}`,
      columns: {
        eventId: text("page_event.event_id"),
        expiredDeliveries: integer(sql`case when ${isMissing} then ${joined(expiredCounts, " + ")} else 0 end`),
        endsPage: flag(endsPage),
      },
    });
  }

  return {
    /**
     * Scans a page of ordered deliveries that are owed or dead. Cancels those that have no event and are not running, so
     * that they no longer hold up their key.
     */
    async cancel(after: string | null, now?: Instant): Promise<StrandedPage> {
      const page = await searchInOrder(decodeCursor(after));
      const deliveries = await runner.writes.update(WHAT, {
        table: "deliveries",
        ids: page.filter(({ isStranded }) => isStranded).map(({ id }) => id),
        where: sql`delivery.status in ('pending', 'failed', 'dead') and ${hasNoLiveLease(db, "delivery", now)}`,
        set: {
          // An owed delivery loses its worker, so that one whose lease has expired learns that it lost the claim.
          claimed_by: sql`case when delivery.completed_at is not null then delivery.claimed_by end`,
          leased_until: null,
          completed_at: sql`coalesce(delivery.completed_at, ${db.clock(now)})`,
          status: "cancelled",
          last_error: DELETED_REASON,
        },
        ifLocked: "skip",
      });
      const last = page.find(({ endsPage }) => endsPage);
      return { deliveries, next: last ? encodeCursor(last) : null };
    },

    /** Scans a page of deliveries by event id, and deletes the ended ones that have no event. */
    async prune(request: StrandedPrune, now?: Instant): Promise<StrandedPage> {
      const { retentionMs, dryRun } = request;
      const page = await searchByEvent(request, now);
      const next = page.find(({ endsPage }) => endsPage)?.eventId ?? null;
      if (dryRun) return { deliveries: page.reduce((sum, { expiredDeliveries }) => sum + expiredDeliveries, 0), next };

      // The event that ends the page may still exist. Its count is then 0, and its deliveries must stay.
      const eventIds = page.filter(({ expiredDeliveries }) => expiredDeliveries > 0).map(({ eventId }) => eventId);
      let deliveries = 0;
      for (let hasMore = eventIds.length > 0; hasMore;) {
        const deleted = await runner.on(WHAT).run("pruneStranded", { eventIds, retentionMs, now });
        deliveries += deleted.length;
        hasMore = deleted.length >= ERASURE_ROWS;
      }
      return { deliveries, next };
    },
  };
}

/** Whether no event has the id in this column. The scalar subquery forces an index lookup for each id. */
export function isEventMissing(db: Dialect, eventId: string): Sql {
  return sql`(select 1 from ${db.table("events")} event where event.id = ${raw(eventId)}) is null`;
}

function encodeCursor({ receiverKey, orderKey, id }: OrderPosition): string {
  return JSON.stringify([receiverKey, orderKey, id]);
}

function decodeCursor(cursor: string | null): OrderPosition {
  if (cursor === null) return START_OF_ORDER;
  const [receiverKey, orderKey, id] = JSON.parse(cursor);
  return { receiverKey, orderKey, id };
}
