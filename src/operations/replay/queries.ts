import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { NewDelivery, Reopened, Reopening } from "../../storage/contract/records.ts";
import type { Instant } from "../../util/instant.ts";
import { sql } from "../../storage/sql/template.ts";
import { flag, integer, text } from "../../storage/sql/columns.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";

/** Gives stored events deliveries, for a replay or a backfill. */
export function replayQueries(runner: Runner) {
  const db = runner.dialect;
  const deliveryReader = new Reader(runner, "count deliveries");

  return {
    /**
     * Makes deliveries owed again, in one transaction. Settled ones become due now, or later if the request says so,
     * with attempts, lapses and error reset. Missing ones are added. Owed ones and their claims are unchanged. Locks the
     * events in id order to exclude pruning, and skips those that are deleted, erased or being pruned.
     */
    async reopen(events: readonly Reopening[], now?: Instant): Promise<Reopened> {
      const wanted = deliveriesToReopen(events);
      return wanted.length === 0 ? { reopened: 0, added: 0 } : await runner.writes.reopen(wanted, now);
    },

    /** Counts what `reopen` would do, without writing or locking. */
    async countReopen(events: readonly Reopening[]): Promise<Reopened> {
      const deliveries = deliveriesToReopen(events);
      const [counts] = await runner.on("find settled deliveries").run("countReopen", { deliveries });
      return counts!;
    },

    /** Like `reopen`, but leaves settled deliveries unchanged. Returns the number added. */
    addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
      return runner.writes.addMissing(deliveries, now);
    },

    /**
     * Counts a receiver's due and running deliveries, up to `limit`.
     *
     * The order and hidden limit keep the planner on the index.
     */
    async backlog(receiverKey: string, limit: number, now?: Instant): Promise<number> {
      const [due] = await deliveryReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select 1
              from ${db.owed}
                and delivery.receiver_key = ${receiverKey}
                and ${db.queueAt("delivery")} <= ${db.clock(now)}
              order by ${db.queueAt("delivery")} desc
              limit ${db.opaque(limit)}
            ) counted`,
        columns: { count: integer("count(*)") },
      });
      return due!.count;
    },

    /** Returns those of these events that have not been routed, each with whether that is still owed. */
    async unrouted(eventIds: readonly string[]): Promise<Map<string, { readonly isOwed: boolean }>> {
      const rows = await new Reader(runner, "find events to route", "byIndexes").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.unsuccessful({ eventIds })}
              and delivery.receiver_key = ${ROUTER_KEY}
              and delivery.status <> 'succeeded'`,
        columns: { eventId: text("delivery.event_id"), isOwed: flag("delivery.completed_at is null") },
      });
      return new Map(rows.map(({ eventId, isOwed }) => [eventId, { isOwed }]));
    },
  };
}

/** Flattens the deliveries of a `reopen`, keeping the first of any duplicates. */
function deliveriesToReopen(events: readonly Reopening[]): NewDelivery[] {
  const wanted = new Map<string, NewDelivery>();
  for (const { eventId, deliveries } of events) {
    for (const delivery of deliveries) {
      const key = JSON.stringify([eventId, delivery.receiverKey, delivery.target]);
      if (!wanted.has(key)) wanted.set(key, { ...delivery, eventId });
    }
  }
  return [...wanted.values()];
}
