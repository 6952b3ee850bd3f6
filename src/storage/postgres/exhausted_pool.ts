import { integer } from "../sql/columns.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { query, runOn, statement } from "./statements/statement.ts";
import { asPostgres, type PostgresTransaction } from "./transaction.ts";

/** The sessions that wait for this session's locks, directly or behind each other. */
const BLOCKED_SESSIONS = statement({
  name: "blocked_sessions",
  sql: (_, columns) => `
    with recursive waiting as materialized (
      select pid, pg_blocking_pids(pid) as blockers from pg_locks where not granted
    ), blocked as (
      select pid from waiting where pg_backend_pid() = any(blockers)
      union
      select waiting.pid from waiting join blocked on blocked.pid = any(waiting.blockers)
    )
    select ${columns} from blocked`,
  columns: { pid: integer("pid") },
});

/**
 * Whether each connection of the work pool is idle in one of these transactions, or waits for the locks of one that is.
 * By default, Postgres never ends such a wait.
 */
export async function isExhaustedBy(
  connections: Connections<unknown>,
  transactions: readonly StorageTransaction[],
): Promise<boolean> {
  const idle = transactions.map(asPostgres).filter(({ tracker }) => !tracker?.isRunningStatement);
  if (idle.length >= connections.capacity) return true;
  // Unless this storage's transactions fill the pool, the wait for a connection has a deadline.
  if (!connections.isFull) return false;
  // The pool has no other connection on which to ask.
  const blocked = new Set((await Promise.all(idle.map(blockedSessions))).flat());
  return idle.length + blocked.size >= connections.capacity;
}

/** The process ids of the sessions that wait for this transaction's locks. */
export async function blockedSessions(tx: PostgresTransaction<unknown>): Promise<number[]> {
  // A transaction without statements has no locks, and a query would keep it from setting its isolation level.
  if (tx.tracker?.hasSentStatements === false) return [];
  return (await query(runOn(tx.joined, false), BLOCKED_SESSIONS, {})).map(({ pid }) => pid);
}
