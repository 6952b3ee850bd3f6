import { integer, nullable, text } from "../../sql/columns.ts";
import { type BacklogQueries, COUNTED_QUEUE_ROWS } from "../../sql/backend_queries/relay.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { escapedSql, joinSql, raw } from "../escaped_sql.ts";
import { listedDeliveries } from "./fragments/lists.ts";
import { candidateOf } from "./fragments/order_keys.ts";
import { isOwedTo } from "./fragments/queues.ts";
import { runningAmong } from "./fragments/running.ts";

/** Builds the queries that explain why deliveries wait. */
export function backlogStatements(tables: MysqlTables): MysqlQueries<BacklogQueries> {
  const { deliveries } = tables;
  return {
    /**
     * Counts each receiver's running deliveries without reading its whole backlog. Unordered ones are at the front of
     * the queue. Leased ordered ones have `is_waiting = 0` in their index. `runningAmong` briefly locks expired claims.
     */
    async countClaimed(session, { receiverKeys, now }) {
      if (receiverKeys.length === 0) return [];
      const leasedByReceiver = receiverKeys.map((receiverKey) =>
        escapedSql`
        select *
        from (
          select queued.id, queued.receiver_key, queued.order_key, queued.leased_until, queued.available_at
          from ${deliveries} queued force index (queue)
          where ${isOwedTo("queued", receiverKey)}
          order by queued.queue_at, queued.id
          limit ${COUNTED_QUEUE_ROWS}
        ) front
        where front.order_key is null and front.leased_until is not null
        union all
        select keyed.id, keyed.receiver_key, keyed.order_key, keyed.leased_until, keyed.available_at
        from ${deliveries} keyed force index (ordered)
        where keyed.order_phase = 'owed' and keyed.receiver_key = ${receiverKey} and keyed.is_waiting = 0`
      );
      const leased = joinSql(leasedByReceiver, "union all");
      const source = escapedSql`(${leased}) delivery where true`;
      const isRunning = await runningAmong(session, tables, { source, alias: "delivery", now });
      const rows = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from (${leased}) delivery
          where ${isRunning}
          group by delivery.receiver_key`,
        columns: { receiverKey: text("delivery.receiver_key"), count: integer("count(*)") },
      });
      const counts = new Map(rows.map(({ receiverKey, count }) => [receiverKey, count]));
      return receiverKeys.map((receiverKey) => ({ receiverKey, count: counts.get(receiverKey) ?? 0 }));
    },

    /**
     * Finds what an ordered delivery may be waiting for: the first dead delivery before it that no operator has
     * unblocked, and its key's candidate (the leased delivery, or else the first owed one), if that is another row.
     */
    predecessor(session, { deliveryId }) {
      const candidateId = candidateOf(tables, raw("delivery.receiver_key"), raw("delivery.order_key"));
      return select(session, {
        sql: (columns) => escapedSql`select ${columns} from ${listedDeliveries(tables, "delivery", [deliveryId])}`,
        columns: {
          deadId: nullable(text(escapedSql`(
            select min(dead.id)
            from ${deliveries} dead force index (ordered)
            where dead.order_phase = 'blocking'
              and dead.receiver_key = delivery.receiver_key
              and dead.queue_key = delivery.order_key
              and dead.id < delivery.id
          )`)),
          candidateId: nullable(text(escapedSql`nullif(${candidateId}, delivery.id)`)),
        },
      });
    },
  };
}
