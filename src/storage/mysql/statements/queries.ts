import type { OutboxQueries } from "../../sql/queries/outbox.ts";
import type { MysqlQueries, TextRow } from "../session.ts";
import { clock, columns, micros, raw, sql, when } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { EVENT_COLUMNS, lockRows, updateRows, writeRows } from "./fragments.ts";
import { deleteRows, listedEvents } from "./lists.ts";

const ANNOUNCEMENT_RETENTION_MS = 90 * 86_400_000;

/** Sorts rows of `EVENT_COLUMNS` in firing order. The server would copy their payloads to sort them. */
export function inFiringOrder(rows: TextRow[]): TextRow[] {
  return rows.sort((a, b) => Number(BigInt(a.at(-1)!) - BigInt(b.at(-1)!)) || (a[0]! < b[0]! ? -1 : 1));
}

/** The queries of `Storage` itself. */
export function outboxQueries(tables: MysqlTables): MysqlQueries<OutboxQueries> {
  const { events, deliveries, receivers } = tables;
  const queue = sql`${deliveries} d force index (queue)`;

  return {
    async findEvents(session, name, ids) {
      return inFiringOrder(
        await session.query(sql`select ${EVENT_COLUMNS} from ${ids ? listedEvents(tables, ids) : sql`${events} e`}
          where ${when(name, (name) => sql`e.name = ${name}`)}`),
      );
    },

    // A loose index scan: one step for each receiver with owed rows.
    async strangers(session, known, graceMs, now) {
      const since = sql`${clock(now)} - ${micros(graceMs)}`;
      const rows = await session.query(sql`select ${columns("q.receiver_key")} from (
        select d.phase, d.receiver_key, min(d.queue_at) as first_at from ${queue}
        where d.phase = 'owed' group by d.phase, d.receiver_key) q
      where q.first_at <= ${since} and not exists (
        select 1 from ${receivers} r where r.receiver_key = q.receiver_key and r.last_seen > ${since})
      order by q.receiver_key`);
      const isKnown = new Set(known);
      return rows.filter(([key]) => !isKnown.has(key!));
    },

    announce: (session, keys, app, release, now) =>
      session.atomically(async (tx) => {
        // Sorted, so that concurrent announcements cannot deadlock.
        const rows = [...new Set(keys)].sort().map((key) => sql`(${key}, ${app}, ${release}, ${clock(now)})`);
        if (rows.length > 0) {
          await tx.execute(sql`insert into ${receivers} (receiver_key, app, \`release\`, last_seen) values ${rows} as n
            on duplicate key update last_seen = greatest(${receivers}.last_seen, n.last_seen)`);
        }
        const isStale = sql`r.app = ${app} and r.release <> ${release}
          and r.last_seen < ${clock(now)} - ${micros(ANNOUNCEMENT_RETENTION_MS)}`;
        const stale = sql`select ${columns("r.receiver_key", "r.app", "r.release")}
          from ${receivers} r where ${isStale}`;
        if ((await tx.query(stale)).length === 0) return [];
        const locked = await tx.query(sql`${stale} for update skip locked`);
        await deleteRows(tx, receivers, "receiver_key, app, `release`", locked);
        return [];
      }),

    // Must compute the same key as `orderKeyOf`.
    async giveOrder(session, { receivers: keys, limit }) {
      const lacksOrder = raw("d.phase = 'owed' and d.order_key is null");
      const found = await session.query(sql`select ${columns("d.id")} from ${queue}
        where ${lacksOrder} and d.receiver_key in (${keys}) limit ${limit}`);
      if (found.length === 0) return [];
      const key = sql`coalesce((select e.key from ${events} e where e.id = d.event_id), d.event_id)`;
      return await session.atomically(async (tx) => {
        const fields = columns("d.id", key, "d.target_digest");
        const rows = await lockRows(tx, deliveries, found.map(([id]) => id!), fields, lacksOrder);
        const keyed = rows.map(([id, key, digest]) => ({
          id: BigInt(id!),
          order_key: digest ? `${key}#${digest}` : key,
        }));
        await writeRows(tx, deliveries, keyed);
        return rows;
      });
    },

    // A parked row's queue position is after its claim.
    async releaseUnknown(session, { worker, heldIds }) {
      const isClaimed = sql`d.phase = 'owed' and d.claimed_by = ${worker} and d.leased_until is not null
        and d.available_at <= d.claimed_at`;
      const isHeld = new Set(heldIds);
      const found = await session.query(sql`select ${columns("d.id")} from ${queue} where ${isClaimed}`);
      const unknown = found.map(([id]) => id!).filter((id) => !isHeld.has(id));
      if (unknown.length === 0) return [];
      return await session.atomically(async (tx) => {
        const rows = await lockRows(tx, deliveries, unknown, columns("d.id"), isClaimed);
        await updateRows(tx, deliveries, rows.map(([id]) => id!), raw("d.leased_until = null, d.claimed_by = null"));
        return rows;
      });
    },
  };
}
