import type { OperationQueries } from "../../sql/queries/operations.ts";
import { countPrunable } from "./prune.ts";
import { countReopen } from "../reopen.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, columns, sql, type SqlText, when } from "../sql.ts";
import { rememberSuccess } from "./successes.ts";
import type { MysqlTables } from "../identifiers.ts";
import { EVENT_COLUMNS, isFree, updateRows } from "./fragments.ts";
import { batchesOf, listedDeliveries, listedEvents, textList } from "./lists.ts";
import { inFiringOrder } from "./queries.ts";

/** Whether row `d` waits for its time. The lease excludes rows claimed early or parked with a task backend. */
export function isWaiting(now: SqlText): SqlText {
  return sql`d.phase = 'owed' and d.queue_at > ${now} and ${isFree(now)}`;
}

/** The queries of `StorageOperations`. */
export function operationQueries(tables: MysqlTables): MysqlQueries<OperationQueries> {
  const { events, deliveries, successes } = tables;
  const queue = sql`${deliveries} d force index (queue)`;
  // A fan-out's order keys are the key, `#` and a digest. `$` is the character after `#`. Plain literals would have the
  // connection's collation, which conflicts with the key's.
  const blocking = (receiver: string, key: string): SqlText =>
    sql`${deliveries} d force index (ordered) where d.order_phase = 'blocking' and d.receiver_key = ${receiver}
      and (d.queue_key = ${key} or d.queue_key > ${`${key}#`} and d.queue_key < ${`${key}$`})
      and d.order_key = concat(${key}, if(d.target_digest = '', ${""}, ${"#"}), d.target_digest)`;

  return {
    async countReopen(session, wanted) {
      const { reopened, added } = await countReopen(session, tables, wanted);
      return [[reopened, added]];
    },

    countPrunable: (session, ...args) => session.query(countPrunable(tables, ...args)),

    // Sorts by the whole index; see `candidateOf`.
    async lastSuccesses(session, receivers, now) {
      const ofRows = sql`(select d.queue_at from ${queue} where d.phase = 'succeeded' and d.receiver_key = v.item
        order by d.phase desc, d.receiver_key desc, d.queue_at desc limit 1)`;
      const ofRecord = sql`(select s.last_succeeded_at from ${successes} s where s.receiver_key = v.item)`;
      const rows = await session.query(sql`select ${columns("null", clock(now), "null")}
        union all select ${columns("v.item", ofRows, ofRecord)} from ${textList(receivers)}`);
      return rows.map(([key, stored, remembered]) => {
        const isStoredLater = !remembered || !!stored && BigInt(stored) > BigInt(remembered);
        return [key, isStoredLater ? stored : remembered];
      });
    },

    async rememberSuccess(session, receiver, now) {
      await rememberSuccess(session, tables, receiver, clock(now));
      return [];
    },

    // Names the event's key: the order key without the digest that stands for a target.
    async blocked(session, receivers, named) {
      const key = "if(d.target_digest = '', d.order_key, left(d.order_key, char_length(d.order_key) - 65))";
      const rows = await session.query(sql`select ${columns("w.receiver_key", "w.total", key)} from (
        select b.receiver_key, b.id, count(*) over (partition by b.receiver_key) as total,
          row_number() over (partition by b.receiver_key order by b.queue_key) as position
        from (
          select z.receiver_key, z.queue_key, min(z.id) as id from ${deliveries} z force index (ordered)
          where z.order_phase = 'blocking' and z.receiver_key in (${receivers}) group by z.receiver_key, z.queue_key) b
        where (select 1 from ${deliveries} o force index (ordered) where o.order_phase = 'owed'
          and o.receiver_key = b.receiver_key and o.queue_key = b.queue_key and o.id > b.id limit 1) is not null) w
      straight_join ${deliveries} d force index (primary) on d.id = w.id
      where w.position <= ${Math.max(named, 1)} order by w.receiver_key, w.position`);
      return [...Map.groupBy(rows, ([receiver]) => receiver)].map(([receiver, keys]) => {
        const first = new Set(keys.slice(0, named).map(([, , key]) => key));
        return [receiver, keys[0]![1], JSON.stringify([...first])];
      });
    },

    blocking: (session, receiver, key) =>
      session.query(sql`select ${columns("d.id", "d.completed_at")} from ${blocking(receiver, key)}`),

    // Waits for locks, which only brief transactions hold on dead rows.
    unblock: (session, receiver, key, now, ids) =>
      session.atomically(async (tx) => {
        const only = ids && new Set(ids.map(BigInt));
        const found = await tx.query(sql`select ${columns("d.id")} from ${blocking(receiver, key)} order by d.id`);
        const wanted = found.map(([id]) => id!).filter((id) => only?.has(BigInt(id)) ?? true);
        const rows = await tx.query(sql`select ${columns("d.id")} from ${listedDeliveries(tables, wanted)}
          where d.order_phase = 'blocking' for update of d`);
        for (const batch of batchesOf(rows)) {
          await updateRows(tx, deliveries, batch.map(([id]) => id!), sql`d.passed_at = ${clock(now)}`);
        }
        return rows;
      }),

    async causedBy(session, eventId, limit) {
      return inFiringOrder(
        await session.query(sql`select ${EVENT_COLUMNS} from (
          select c.id from ${events} c force index (causation) where c.causation_id = ${eventId}
          order by c.recorded_at, c.id limit ${limit}) p
          straight_join ${events} e force index (primary) on e.id = p.id`),
      );
    },

    // `name` is not indexed, so a rare name can scan the whole table.
    latestEvents: (session, name, limit) =>
      session.query(sql`select ${EVENT_COLUMNS} from ${events} e force index (primary)
        where ${when(name, (name) => sql`e.name = ${name}`)} order by e.id desc limit ${limit}`),

    async unknownEvents(session, ids) {
      const known = new Set(
        (await session.query(sql`select ${columns("e.id")} from ${listedEvents(tables, ids)}`)).flat(),
      );
      return ids.filter((id) => !known.has(id)).map((id) => [id]);
    },

    async unknownDeliveries(session, ids) {
      const rows = await session.query(sql`select ${columns("d.id")} from ${listedDeliveries(tables, ids)}`);
      const known = new Set(rows.map(([id]) => BigInt(id!)));
      return ids.filter((id) => !known.has(BigInt(id))).map((id) => [id]);
    },
  };
}
