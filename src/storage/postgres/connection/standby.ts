/** Asks Postgres whether commits wait for a synchronous standby; see `StandbyWatch`. */
import { logger } from "../../../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../../../util/once.ts";
import { flag, integer, text } from "../../sql/columns.ts";
import { NO_STANDBY, type StandbyState } from "../../contract/standby.ts";
import type { Run, Statement } from "../drivers/client.ts";
import { isPostgresJsClient } from "../drivers/postgresjs/adapter.ts";
import { isVersion4 } from "../drivers/postgresjs/versions.ts";
import { COMMITS_NEED_STANDBY } from "../statements/fragments/session.ts";
import { query, statement } from "../statements/statement.ts";

const log = logger(["storage", "postgres"]);

const ADMIN_SHUTDOWN = "57P01";

/**
 * Returns a row if this session's commits need a standby. Takes no locks.
 *
 * Without `pg_read_all_stats`, the wait events of other roles and the state of each standby are null. Any connected
 * standby may then be the synchronous one.
 */
const STANDBY_STATE = statement({
  name: "standby_state",
  sql: (_, columns) => `
    select ${columns}
    where ${COMMITS_NEED_STANDBY}`,
  columns: {
    standbyNames: text("current_setting('synchronous_standby_names')"),
    connectedStandbys: integer(`(
      select count(*)::int
      from pg_stat_replication standby
      where standby.sync_state is null or standby.sync_state in ('sync', 'quorum')
    )`),
    // On a busy server, some commit is always waiting for a moment.
    hasSlowCommit: flag(`exists (
      select
      from pg_stat_activity activity
      where activity.datname = current_database()
        and activity.wait_event = 'SyncRep'
        and activity.query_start < clock_timestamp() - interval '5 seconds'
    )`),
    seesOtherRoles: flag("pg_has_role('pg_read_all_stats', 'usage')"),
  },
});

/** `update` also matches a row lock, whose transaction waits for the standby like any other. */
const WRITE = /\b(insert into|update|delete from)\b/;

/** Implements `StorageStandby.inspect`. `driver` returns the driver's client, which may be created by the first query. */
export async function inspectStandby(run: Run, driver: () => unknown): Promise<StandbyState> {
  const [server] = await query(run, STANDBY_STATE, {});
  if (server === undefined) return NO_STANDBY;
  const { standbyNames, connectedStandbys, hasSlowCommit, seesOtherRoles } = server;
  const isConnected = connectedStandbys >= requiredStandbys(standbyNames);
  const setting = `synchronous_standby_names = '${standbyNames}'`;
  return {
    wait: hasSlowCommit || !isConnected ? { setting, isDisconnected: !isConnected } : null,
    hidesOtherRoles: !seesOtherRoles,
    cancelsCommits: cancelsSlowCommits(driver()),
  };
}

/** Reads the number in `2 (a, b, c)`, `FIRST 2 (...)` or `ANY 2 (...)`. A plain list needs one standby. */
function requiredStandbys(standbyNames: string): number {
  return Number(/^\s*(?:any|first)?\s*(\d+)\s*\(/i.exec(standbyNames)?.[1] ?? 1);
}

/**
 * A commit whose wait was cancelled succeeds, and only this notice says that the standby may not have it. A shutdown
 * sends one too, but then closes the connection, so the commit fails with an unknown outcome.
 */
export function warnIfWaitCancelled(notice: unknown): void {
  const { routine, code } = (notice ?? {}) as { readonly routine?: unknown; readonly code?: unknown };
  if (routine !== "SyncRepWaitForLSN" || code === ADMIN_SHUTDOWN) return;
  warnOnce(THIS_PROCESS, "standby wait cancelled", null, () => {
    log.warn(
      "a commit was cancelled while it waited for the synchronous standby. It is visible, but a failover can lose it. " +
        "Do not cancel such commits, and replace the query_timeout of postgres.js with statement_timeout",
    );
  });
}

/** Whether one of this library's own statements may have something to commit. */
export function mayWrite({ text }: Statement): boolean {
  return WRITE.test(text);
}

/** The `query_timeout` of postgres.js 4 sends a cancel request, even for COMMIT. That of `pg` only stops waiting. */
function cancelsSlowCommits(driver: unknown): boolean {
  return isPostgresJsClient(driver) && isVersion4(driver) && driver.options.query_timeout > 0;
}
