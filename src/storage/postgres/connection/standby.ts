/** Asks Postgres whether commits wait for a synchronous standby; see `StandbyWatch`. */
import { flag, text } from "../../sql/columns.ts";
import { NO_STANDBY, type StandbyState } from "../../standby.ts";
import type { Run, Statement } from "../drivers/client.ts";
import { isPostgresJsClient } from "../drivers/postgresjs/adapter.ts";
import { isVersion4 } from "../drivers/postgresjs/versions.ts";
import { HAS_SYNCHRONOUS_STANDBY } from "../statements/fragments/session.ts";
import { query, statement } from "../statements/statement.ts";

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
    where ${HAS_SYNCHRONOUS_STANDBY}
      and current_setting('synchronous_commit') not in ('off', 'local')
      and not pg_is_in_recovery()`,
  columns: {
    standbyNames: text("current_setting('synchronous_standby_names')"),
    isConnected: flag(`exists (
      select
      from pg_stat_replication standby
      where standby.sync_state is null or standby.sync_state in ('sync', 'quorum')
    )`),
    // On a busy server, some commit is always waiting for a moment.
    hasSlowCommit: flag(`exists (
      select
      from pg_stat_activity activity
      where activity.wait_event = 'SyncRep' and activity.query_start < clock_timestamp() - interval '5 seconds'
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
  const { standbyNames, isConnected, hasSlowCommit, seesOtherRoles } = server;
  const setting = `synchronous_standby_names = '${standbyNames}'`;
  return {
    wait: hasSlowCommit || !isConnected ? { setting, isDisconnected: !isConnected } : null,
    hidesOtherRoles: !seesOtherRoles,
    cancelsCommits: cancelsSlowCommits(driver()),
  };
}

/** Whether one of this library's own statements may have something to commit. */
export function mayWrite({ text }: Statement): boolean {
  return WRITE.test(text);
}

/** The `query_timeout` of postgres.js 4 sends a cancel request, even for COMMIT. That of `pg` only stops waiting. */
function cancelsSlowCommits(driver: unknown): boolean {
  return isPostgresJsClient(driver) && isVersion4(driver) && driver.options.query_timeout > 0;
}
