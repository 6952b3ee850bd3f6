/**
 * Counts the blocked ordering keys. With `onDead: "block"`, a dead delivery holds back the later deliveries of its key
 * until it is owed again, or an operator lets them pass it, which sets its `passed_at`. Until then its generated column
 * `order_phase` is `blocking`, and `queue_key` is the indexed copy of its `order_key`.
 *
 * A row's `order_key` is its event's key. If the receiver fans out, `#` and the target's digest in hexadecimal follow.
 */
import { integer, text } from "../../sql/columns.ts";
import { TARGET_SUFFIX_LENGTH } from "../../sql/dialect.ts";
import type { OperationQueries } from "../../sql/backend_queries/operations.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { escapedSql } from "../escaped_sql.ts";

/** Builds the queries for blocked keys. */
export function blockedKeyStatements(
  tables: MysqlTables,
): MysqlQueries<Pick<OperationQueries, "blocked">> {
  return {
    /**
     * Counts each receiver's keys on which an owed delivery waits behind a dead one, and names the first few. Locks
     * nothing. It reads at least one key of each receiver, because the keys' rows carry the count.
     */
    async blocked(session, { receiverKeys, maxNamed }) {
      const rows = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from (
            select first_dead.receiver_key, first_dead.id,
              count(*) over (partition by first_dead.receiver_key) as key_count,
              row_number() over (partition by first_dead.receiver_key order by first_dead.queue_key) as position
            from (
              select dead.receiver_key, dead.queue_key, min(dead.id) as id
              from ${tables.deliveries} dead force index (ordered)
              where dead.order_phase = 'blocking' and dead.receiver_key in (${receiverKeys})
              group by dead.receiver_key, dead.queue_key
            ) first_dead
            where (
              select 1
              from ${tables.deliveries} waiting force index (ordered)
              where waiting.order_phase = 'owed'
                and waiting.receiver_key = first_dead.receiver_key
                and waiting.queue_key = first_dead.queue_key
                and waiting.id > first_dead.id
              limit 1
            ) is not null
          ) blocked
          straight_join ${tables.deliveries} delivery force index (primary) on delivery.id = blocked.id
          where blocked.position <= ${Math.max(maxNamed, 1)}
          order by blocked.receiver_key, blocked.position`,
        columns: {
          receiverKey: text("blocked.receiver_key"),
          keyCount: integer("blocked.key_count"),
          eventKey: text(`if(
            delivery.target_digest = '',
            delivery.order_key,
            left(delivery.order_key, char_length(delivery.order_key) - ${TARGET_SUFFIX_LENGTH})
          )`),
        },
      });
      return [...Map.groupBy(rows, (row) => row.receiverKey)].map(([receiverKey, keys]) => ({
        receiverKey,
        keys: keys[0]!.keyCount,
        first: [...new Set(keys.slice(0, maxNamed).map(({ eventKey }) => eventKey))],
      }));
    },
  };
}
