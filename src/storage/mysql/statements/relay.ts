import type { RelayQueries } from "../../sql/queries/relay.ts";
import { DUPLICATE_KEY, errnoOf, NO_SUCH_TABLE } from "../drivers/errors.ts";
import { text } from "../../sql/columns.ts";
import { select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, columns, joinSql, micros, raw, sql } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { candidateOf } from "./fragments.ts";
import { limitQueries } from "./limits.ts";
import { listedDeliveries } from "./lists.ts";
import { runningAmong } from "./running.ts";

/** How many of a receiver's unordered rows `countClaimed` reads. Claims are made at the front of the queue. */
const COUNTED_ROWS = 1000;
const LEASE_COLUMNS = raw("d.id, d.receiver_key, d.order_key, d.leased_until, d.available_at");

type OfTargets = "hasTargetIndexes" | "recentTargets" | "sweepTargets";

/** The queries of the backlog, limits, pauses and heartbeats. */
export function relayQueries(tables: MysqlTables): MysqlQueries<Omit<RelayQueries, OfTargets>> {
  const { deliveries, pauses, heartbeats } = tables;

  return {
    ...limitQueries(tables),

    async countClaimed(session, receivers, now) {
      if (receivers.length === 0) return [];
      const candidates = receivers.flatMap((key) => [
        sql`select * from (select ${LEASE_COLUMNS} from ${deliveries} d force index (queue)
          where d.phase = 'owed' and d.receiver_key = ${key} order by d.queue_at, d.id limit ${COUNTED_ROWS}) q
          where q.order_key is null and q.leased_until is not null`,
        sql`select ${LEASE_COLUMNS} from ${deliveries} d force index (ordered)
          where d.order_phase = 'owed' and d.receiver_key = ${key} and d.is_waiting = 0`,
      ]);
      const source = sql`(${joinSql(candidates, "union all")}) d where true`;
      const counts = await session.query(sql`select ${columns("d.receiver_key", "count(*)")} from ${source}
        and ${await runningAmong(session, tables, source, now)} group by d.receiver_key`);
      const byKey = new Map(counts.map(([key, count]) => [key, count]));
      return receivers.map((key) => [key, byKey.get(key) ?? "0"]);
    },

    predecessor(session, id) {
      const dead = sql`(select min(z.id) from ${deliveries} z force index (ordered) where z.order_phase = 'blocking'
        and z.receiver_key = d.receiver_key and z.queue_key = d.order_key and z.id < d.id)`;
      const candidate = sql`nullif(${candidateOf(tables, raw("d.receiver_key"), raw("d.order_key"))}, d.id)`;
      return session.query(sql`select ${columns(dead, candidate)} from ${listedDeliveries(tables, [id])}`);
    },

    // The catalogue would also hide a table that this user may not read, and its pauses would be ignored.
    async hasPauses(session) {
      return await session.tryQuery(sql`select ${columns("1")} from ${pauses} limit 0`, NO_SUCH_TABLE) ? [["1"]] : [];
    },

    // The version always changes, so matched and changed rows are the same.
    async writePause(session, { scope, name, expectedVersion, state }) {
      const expected = BigInt(expectedVersion);
      try {
        await session.atomically(async (tx) => {
          const changed = await tx.execute(sql`update ${pauses} set version = version + 1, state = ${state}
            where scope = ${scope} and name = ${name} and version = ${expected}`);
          if (changed > 0) return;
          await tx.execute(sql`insert into ${pauses} (scope, name, version, state)
            values (${scope}, ${name}, ${expected + 1n}, ${state})`);
        });
        return [["1"]];
      } catch (error) {
        if (errnoOf(error) === DUPLICATE_KEY) return [];
        throw error;
      }
    },

    async writeHeartbeat(session, { worker, report, keepMs, now }) {
      await session.execute(sql`insert into ${heartbeats} (worker, seen_at, report)
        values (${worker}, ${clock(now)}, ${report}) as n
        on duplicate key update seen_at = n.seen_at, report = n.report`);
      const isExpired = sql`seen_at < ${clock(now)} - ${micros(keepMs)}`;
      const rows = await select(session, {
        sql: (columns) => sql`select ${columns} from ${heartbeats} where ${isExpired}`,
        columns: { worker: text("worker") },
      });
      for (const expired of rows) {
        await session.execute(sql`delete from ${heartbeats} where worker = ${expired.worker} and ${isExpired}`);
      }
      return [];
    },

    async removeHeartbeat(session, { worker }) {
      await session.execute(sql`delete from ${heartbeats} where worker = ${worker}`);
      return [];
    },
  };
}
