/**
 * Tracks when each receiver last succeeded. An index finds that among the stored deliveries. The time of a success
 * whose row is deleted or reopened is saved in `receiver_successes`.
 */
import type { Instant } from "../../../util/instant.ts";
import { instant, nullable, text } from "../../sql/columns.ts";
import type { OperationQueries } from "../../sql/backend_queries/operations.ts";
import type { MysqlTables } from "../identifiers.ts";
import { selectUnion } from "../select.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, escapedSql, type SqlText } from "../escaped_sql.ts";
import { textList } from "./fragments/lists.ts";

/** Builds the queries for last successes. */
export function successStatements(
  tables: MysqlTables,
): MysqlQueries<Pick<OperationQueries, "lastSuccesses" | "rememberSuccess">> {
  return {
    /**
     * Finds each receiver's last success. One more row, without a receiver, has the current time. Locks nothing.
     *
     * A success's `queue_at` is its `completed_at`. The subquery sorts by the whole index, because MySQL does not treat
     * a correlated column as a constant, and would otherwise sort all of the receiver's successes.
     */
    async lastSuccesses(session, { receiverKeys, now }) {
      const rows = await selectUnion(session, [{
        sql: (columns) => escapedSql`select ${columns}`,
        columns: {
          receiverKey: nullable(text("null")),
          at: nullable(instant(clock(now))),
          savedAt: nullable(instant("null")),
        },
      }, {
        sql: (columns) => escapedSql`select ${columns} from ${textList("receiver", receiverKeys)}`,
        columns: {
          receiverKey: nullable(text("receiver.item")),
          at: nullable(instant(escapedSql`(
            select delivery.queue_at
            from ${tables.deliveries} delivery force index (queue)
            where delivery.phase = 'succeeded' and delivery.receiver_key = receiver.item
            order by delivery.phase desc, delivery.receiver_key desc, delivery.queue_at desc
            limit 1
          )`)),
          savedAt: nullable(instant(escapedSql`(
            select saved.last_succeeded_at from ${tables.successes} saved where saved.receiver_key = receiver.item
          )`)),
        },
      }]);
      return rows.map(({ receiverKey, at, savedAt }) => ({ receiverKey, at: laterOf(at, savedAt) }));
    },

    /** Saves the time of a success whose row is not kept. Locks the receiver's row. */
    async rememberSuccess(session, { receiverKey, now }) {
      await session.execute(upsert(tables, [escapedSql`(${receiverKey}, ${clock(now)})`]));
      return [];
    },
  };
}

/**
 * Saves each receiver's last success among deliveries that are being deleted or reopened. Locks the receivers' rows in
 * key order, to avoid deadlocks.
 */
export async function rememberSuccesses(
  tx: MysqlSession,
  tables: MysqlTables,
  deliveries: readonly { readonly receiverKey: string; readonly succeededAt: Instant | null }[],
): Promise<void> {
  const latest = new Map<string, Instant>();
  for (const { receiverKey, succeededAt } of deliveries) {
    const at = laterOf(succeededAt, latest.get(receiverKey) ?? null);
    if (at !== null) latest.set(receiverKey, at);
  }
  if (latest.size === 0) return;
  await tx.execute(upsert(tables, [...latest.keys()].sort().map((key) => escapedSql`(${key}, ${latest.get(key)})`)));
}

/** Never moves a receiver's time backwards. */
function upsert({ successes }: MysqlTables, rows: readonly SqlText[]): SqlText {
  return escapedSql`
    insert into ${successes} (receiver_key, last_succeeded_at)
    values ${rows} as incoming
    on duplicate key update last_succeeded_at = greatest(${successes}.last_succeeded_at, incoming.last_succeeded_at)`;
}

function laterOf(first: Instant | null, second: Instant | null): Instant | null {
  if (first === null || second === null) return first ?? second;
  return first > second ? first : second;
}
