/**
 * Tells running deliveries from lapsed ones. A receiver's transaction locks its row, which prevents renewals and claims
 * alike, so an expired lease has lapsed only if the row is not locked.
 */
import { instant, nullable, text } from "../../../sql/columns.ts";
import type { Now } from "../../../sql/backend_queries/query.ts";
import type { Sql } from "../../../sql/template.ts";
import type { MysqlTables } from "../../identifiers.ts";
import { select, selectUnion } from "../../select.ts";
import type { MysqlSession } from "../../session.ts";
import { clock, escapedSql, integers, raw, type SqlText } from "../../escaped_sql.ts";
import { isParked } from "./leases.ts";
import { listedDeliveries } from "./lists.ts";

/** The owed deliveries to examine. */
export interface LeaseSearch {
  /** What follows `from`: the tables, and a `where` clause. */
  readonly source: Sql;
  /** What `source` and the returned condition call a delivery. */
  readonly alias: string;
  readonly now: Now;
}

/**
 * Finds the deliveries whose leases have expired but whose rows are locked. Returns the condition that a delivery is
 * running: its lease is live, or it is one of those.
 */
export async function runningAmong(
  session: MysqlSession,
  tables: MysqlTables,
  { source, alias, now }: LeaseSearch,
): Promise<SqlText> {
  const delivery = raw(alias);
  const rows = await selectUnion(session, [
    // This row reports the time even if no lease has expired.
    {
      sql: (columns) => escapedSql`select ${columns}`,
      columns: { expiredId: nullable(text("null")), searchedAt: instant(clock(now)) },
    },
    // A parked row has no transaction, so it need not be examined.
    {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${source}
          and ${delivery}.leased_until <= ${clock(now)}
          and not ${isParked(alias)}`,
      columns: { expiredId: nullable(text(`${alias}.id`)), searchedAt: instant(clock(now)) },
    },
  ]);
  const { searchedAt } = rows[0]!;
  const lockedIds = await lockedAmong(session, tables, rows.flatMap(({ expiredId }) => expiredId ?? []));
  // A lease that expires after the search has not been examined, and counts as live. The id 0, which no delivery has,
  // keeps the list from being empty.
  return escapedSql`(${delivery}.leased_until > ${searchedAt}
    or ${delivery}.leased_until is not null and ${delivery}.id in (${integers(["0", ...lockedIds])}))`;
}

/**
 * The deliveries that another transaction has locked. Without further privileges, only a locking read can see a lock.
 * This one waits for nothing, and is separate from the search, so that a long search holds no lock.
 */
async function lockedAmong(session: MysqlSession, tables: MysqlTables, ids: readonly string[]): Promise<Set<string>> {
  const locked = new Set(ids);
  if (locked.size === 0) return locked;
  const unlocked = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedDeliveries(tables, "delivery", ids)}
      for share of delivery skip locked`,
    columns: { id: text("delivery.id") },
  });
  for (const { id } of unlocked) locked.delete(id);
  return locked;
}
