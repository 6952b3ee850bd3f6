/**
 * Tells running deliveries from lapsed ones. A receiver's transaction locks its row, which prevents renewals and claims
 * alike, so an expired lease has lapsed only if the row is not locked.
 */
import type { Now } from "../../sql/queries/query.ts";
import type { Sql } from "../../sql/template.ts";
import type { MysqlSession } from "../session.ts";
import { clock, columns, integers, sql, type SqlText } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { listedDeliveries } from "./lists.ts";

/**
 * Returns the condition that owed row `d` is running, for the deliveries of `source`: a `from` clause and its `where`.
 *
 * Without further privileges, only a locking read can see a lock. This one waits for nothing, touches only expired
 * claims, and is a statement of its own, so that a long search holds no lock.
 */
export async function runningAmong(
  session: MysqlSession,
  tables: MysqlTables,
  source: Sql,
  now: Now,
): Promise<SqlText> {
  // A row that is parked for a task queue has no transaction.
  const [time, ...rows] = (await session.query(sql`select ${columns("null", clock(now))} union all
    select ${columns("d.id", "null")} from ${source}
      and d.leased_until <= ${clock(now)} and d.leased_until <> d.available_at`))
    .sort(([a], [b]) => Number(b === null) - Number(a === null));
  const locked = new Set(rows.map(([id]) => id!));
  if (locked.size > 0) {
    const free = await session.query(
      sql`select ${columns("d.id")} from ${listedDeliveries(tables, [...locked])} for share of d skip locked`,
    );
    for (const [id] of free) locked.delete(id!);
  }
  // A lease that expires after the search has not been examined, and counts as live. No delivery has the id 0.
  return sql`(d.leased_until > ${BigInt(time![1]!)} or d.leased_until is not null and d.id in (${
    integers(["0", ...locked])
  }))`;
}
