/** Finds the session of a nested transaction among those that wait for an enclosing transaction's locks. */
import type { NestedSession } from "../contract/pool.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import { integer } from "../sql/columns.ts";
import { blockedSessions } from "./exhausted_pool.ts";
import { literal } from "./identifiers.ts";
import * as parameter from "./statements/parameter.ts";
import { prepared, query, runOn, statement } from "./statements/statement.ts";
import { asPostgres } from "./transaction.ts";

/** A transaction otherwise keeps its first view of `pg_stat_activity`. */
const REFRESH_ACTIVITY = prepared("refresh_activity", "select pg_stat_clear_snapshot()::text");

const FIND_SESSION = statement({
  name: "find_nested_session",
  parameters: { applicationName: parameter.text },
  sql: ({ applicationName }, columns) =>
    `select ${columns} from pg_stat_activity where application_name = ${applicationName}`,
  columns: { pid: integer("pid") },
});

/** Does nothing after SET ROLE, when the attempt would abort the transaction that makes it. */
const CANCEL_WAIT = statement({
  name: "cancel_nested_wait",
  parameters: { applicationName: parameter.text },
  sql: ({ applicationName }) => `
    select pg_cancel_backend(pid)::text
    from pg_stat_activity
    where application_name = ${applicationName} and usename = current_user and wait_event_type = 'Lock'`,
});

/**
 * Gives the transaction an `application_name` of its own. A query for its process id would keep it from setting its
 * isolation level, and behind a pooler the driver does not know that id.
 *
 * The checks run in the enclosing transaction, because the pool may have no other connection.
 */
export async function nestedSession(nested: StorageTransaction): Promise<NestedSession> {
  const applicationName = `owed nested ${crypto.randomUUID()}`;
  const setName = prepared("name_nested", `set local application_name = ${literal(applicationName)}`);
  await asPostgres(nested).joined.run(setName, [], false);
  return {
    async waitsFor(outer) {
      const tx = asPostgres(outer);
      if (tx.tracker?.isRunningStatement) return false;
      const blocked = await blockedSessions(tx);
      if (blocked.length === 0) return false;
      const run = runOn(tx.joined, false);
      await run(REFRESH_ACTIVITY, []);
      return (await query(run, FIND_SESSION, { applicationName })).some(({ pid }) => blocked.includes(pid));
    },
    async cancelWait(outer) {
      await query(runOn(asPostgres(outer).joined, false), CANCEL_WAIT, { applicationName });
    },
  };
}
