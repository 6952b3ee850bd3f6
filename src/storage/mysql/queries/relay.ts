import type { RelayQueries } from "../../sql/queries.ts";
import { DUPLICATE_KEY, errnoOf, NO_SUCH_TABLE } from "../connection/errors.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, columns, joinSql, micros, raw, sql } from "../sql.ts";
import type { MysqlTables } from "../tables.ts";
import { candidateOf } from "./fragments.ts";
import { limitQueries } from "./limits.ts";
import { listedDeliveries } from "./lists.ts";

/** How many of a receiver's unordered rows `countClaimed` reads. Claims are made at the front of the queue. */
const COUNTED_ROWS = 1000;

type OfTargets = "hasTargetIndexes" | "recentTargets" | "sweepTargets" | "firstUntargeted" | "countTarget";

/** The queries of the backlog, limits, pauses and heartbeats. */
export function relayQueries(tables: MysqlTables): MysqlQueries<Omit<RelayQueries, OfTargets>> {
  const { deliveries, pauses, heartbeats } = tables;

  return {
    ...limitQueries(tables),

    async countClaimed(session, receivers, now) {
      if (receivers.length === 0) return [];
      const counts = receivers.map((key) => {
        const unordered = sql`(select count(*) from (
          select d.order_key, d.leased_until from ${deliveries} d force index (queue)
          where d.phase = 'owed' and d.receiver_key = ${key} order by d.queue_at, d.id limit ${COUNTED_ROWS}) q
          where q.order_key is null and q.leased_until > ${clock(now)})`;
        const ordered = sql`(select count(*) from ${deliveries} d force index (ordered)
          where d.order_phase = 'owed' and d.receiver_key = ${key} and d.is_waiting = 0
            and d.leased_until > ${clock(now)})`;
        return sql`select ${columns(sql`${key}`, sql`${unordered} + ${ordered}`)}`;
      });
      return await session.query(joinSql(counts, "union all"));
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

    async readPauses(session, now) {
      const rows = await session.query(sql`
        select ${columns(sql`${clock(now)} div 1000`, "p.scope", "p.name", "p.version", "p.state")}
        from (select 1) one left join ${pauses} p on true`);
      const records = rows.filter(([, scope]) => scope !== null)
        .map(([, scope, name, version, state]) => [scope, name, Number(version), JSON.parse(state!)]);
      return [[JSON.stringify([Number(rows[0]![0]), records])]];
    },

    // The version always changes, so matched and changed rows are the same.
    async writePause(session, scope, name, version, state) {
      const expected = BigInt(version);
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

    async writeHeartbeat(session, worker, report, keepMs, now) {
      await session.execute(sql`insert into ${heartbeats} (worker, seen_at, report)
        values (${worker}, ${clock(now)}, ${report}) as n
        on duplicate key update seen_at = n.seen_at, report = n.report`);
      const isExpired = sql`seen_at < ${clock(now)} - ${micros(keepMs)}`;
      const rows = await session.query(sql`select ${columns("worker")} from ${heartbeats} where ${isExpired}`);
      for (const [expired] of rows) {
        await session.execute(sql`delete from ${heartbeats} where worker = ${expired} and ${isExpired}`);
      }
      return [];
    },

    async removeHeartbeat(session, worker) {
      await session.execute(sql`delete from ${heartbeats} where worker = ${worker}`);
      return [];
    },

    readHeartbeats: (session, now) =>
      session.query(sql`select ${columns("h.worker", sql`(${clock(now)} - h.seen_at) div 1000`, "h.report")}
        from ${heartbeats} h force index (primary) order by h.worker`),
  };
}
