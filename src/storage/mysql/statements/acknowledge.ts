/**
 * The SQL that only a receiver's transaction needs; `../acknowledgement.ts` explains its two strategies. The savepoint
 * strategy locks its rows and records their outcomes with the statements of `settle.ts`.
 */
import type { FencedSettlement } from "../../contract/settlement.ts";
import { isForgotten } from "../../sql/settle.ts";
import type { MysqlTables } from "../identifiers.ts";
import type { MysqlSession } from "../session.ts";
import { DATABASE_CLOCK, escapedSql, integers } from "../escaped_sql.ts";
import { isHeldByClaim } from "./fragments/leases.ts";
import { updateRows } from "./fragments/rows.ts";
import { successAssignments } from "./settle.ts";

const ER_CANNOT_CONVERT_STRING = 3854;

/**
 * Writes a success before the work, which locks the row. Returns false if the lease is lost, expired or has lapsed
 * before.
 */
export async function writeSuccessFirst(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  success: FencedSettlement,
): Promise<boolean> {
  const isSafelyHeld = escapedSql`${isHeldByClaim("delivery", success.fence)}
    and delivery.leased_until > ${DATABASE_CLOCK}
    and delivery.lapses = 0`;
  const write = isForgotten(success)
    ? escapedSql`
      delete delivery
      from ${deliveries} delivery force index (primary)
      where ${isSafelyHeld}`
    : escapedSql`
      update ${deliveries} delivery force index (primary)
      set ${successAssignments("delivery")}
      where ${isSafelyHeld}`;
  return await tx.execute(write) > 0;
}

/** Moves the time of a success that was written first to the end of the receiver's work. */
export function refreshCompletionTime(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  ids: readonly string[],
): Promise<void> {
  return updateRows(tx, {
    table: deliveries,
    alias: "delivery",
    ids,
    set: escapedSql`delivery.completed_at = ${DATABASE_CLOCK}`,
  });
}

/** Whether the id names another session that uses our account and is running a statement. */
export async function isOwnBusySession(session: MysqlSession, threadId: number): Promise<boolean> {
  const lookup = escapedSql`
    select 1
    from information_schema.processlist
    where id = ${threadId}
      and id <> connection_id()
      and command <> 'Sleep'
      and user = substring_index(user(), '@', 1)`;
  const busy = await session.tryQuery(lookup, ER_CANNOT_CONVERT_STRING);
  if (busy !== null) return busy.length > 0;

  // MySQL 9 cannot read that table while any session's statement contains a character outside utf8mb3, such as an
  // emoji. SHOW still works, but is only the fallback, because `sql_select_limit` can cut its list short.
  const accounts = await session.query(escapedSql`select substring_index(user(), '@', 1)`);
  const ownUser = accounts[0]![0];
  const sessions = await session.query(escapedSql`show processlist`);
  // The last condition skips the session that is running this SHOW.
  return sessions.some(([id, user, _host, _database, command, _time, _state, statement]) =>
    Number(id) === threadId && user === ownUser && command !== "Sleep" && statement !== "show processlist"
  );
}

/** Ends another session, without waiting for its rollback. */
export function kill(session: MysqlSession, threadId: number): Promise<unknown> {
  return session.query(escapedSql`kill ${threadId}`);
}

/** Waits until no other transaction has these deliveries locked, or fails after `timeoutMs`. */
export function waitForLocks(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  ids: readonly string[],
  timeoutMs: number,
): Promise<unknown> {
  return session.query(escapedSql`
      select /*+ max_execution_time(${timeoutMs}) */ 1
      from ${deliveries} delivery force index (primary)
      where delivery.id in (${integers(ids)})
      for share`);
}
