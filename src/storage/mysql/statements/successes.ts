/** Keeps each receiver's last success once its row is gone or reopened. */
import type { Instant } from "../../../util/instant.ts";
import type { MysqlSession } from "../session.ts";
import { sql, type SqlText } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";

/** Records one success. Never moves the recorded time backwards. */
export async function rememberSuccess(
  session: MysqlSession,
  tables: MysqlTables,
  receiver: string,
  at: SqlText,
): Promise<void> {
  await session.execute(upsert(tables, [sql`(${receiver}, ${at})`]));
}

/** Records the latest of each receiver's successes. Locks the receivers in order, to avoid deadlocks. */
export async function rememberSuccesses(
  tx: MysqlSession,
  tables: MysqlTables,
  successes: readonly (readonly [receiver: string, at: Instant])[],
): Promise<void> {
  const latest = new Map<string, Instant>();
  for (const [receiver, at] of successes) if (at >= (latest.get(receiver) ?? at)) latest.set(receiver, at);
  if (latest.size === 0) return;
  await tx.execute(upsert(tables, [...latest.keys()].sort().map((key) => sql`(${key}, ${latest.get(key)})`)));
}

function upsert({ successes }: MysqlTables, rows: readonly SqlText[]): SqlText {
  return sql`insert into ${successes} (receiver_key, last_succeeded_at) values ${rows} as n
    on duplicate key update last_succeeded_at = greatest(${successes}.last_succeeded_at, n.last_succeeded_at)`;
}
