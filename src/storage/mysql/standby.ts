/** Asks MySQL whether commits wait for a semi-synchronous replica, or for its group; see `StandbyWatch`. */
import { realSleep } from "../../util/clock.ts";
import { NO_STANDBY, type StandbyState } from "../contract/standby.ts";
import { ACCESS_TO_TABLE_DENIED } from "./drivers/errors.ts";
import type { MysqlSession } from "./session.ts";
import { escapedSql, type SqlText } from "./escaped_sql.ts";

/** On a busy server, some commit is always waiting for a moment. */
const SAMPLE_GAP_MS = 2_000;

/**
 * Identifies the server if semi-synchronous replication is on, and is null otherwise. Its variables exist only while a
 * plugin is loaded, so they are read from a table, which any account may read. Group Replication needs no such care:
 * the majority has a transaction before any member commits it.
 */
export const STANDBY_SERVER: SqlText = escapedSql`(
  select @@server_uuid
  from performance_schema.global_variables
  where variable_name in ('rpl_semi_sync_source_enabled', 'rpl_semi_sync_master_enabled') and variable_value = 'ON'
  limit 1
)`;

/** The counters of semi-synchronous replication, which any account may read. */
interface Counters {
  /** The start of the names of its variables. The older plugin says `master` instead of `source`. */
  readonly prefix: string;
  readonly confirmedCommits: string;
  readonly isDisconnected: boolean;
}

/** Implements `StorageStandby.inspect`. Commits wait if they do so in two samples, and none was confirmed in between. */
export async function inspectStandby(session: MysqlSession): Promise<StandbyState> {
  const first = await countersIfWaiting(session);
  if (first === null) return { ...NO_STANDBY, group: await groupState(session) };
  await realSleep(SAMPLE_GAP_MS);
  const second = await countersIfWaiting(session);
  if (second?.confirmedCommits !== first.confirmedCommits) return NO_STANDBY;
  return { ...NO_STANDBY, wait: { setting: `${second.prefix}_enabled = ON`, isDisconnected: second.isDisconnected } };
}

/** A member that cannot reach more than half of its group keeps every commit waiting. */
async function groupState(session: MysqlSession): Promise<StandbyState["group"]> {
  const [groupName] = await session.query(escapedSql`show global variables like 'group_replication_group_name'`);
  if (!groupName?.[1]) return undefined;
  const members = await session.tryQuery(
    escapedSql`select member_state from performance_schema.replication_group_members`,
    ACCESS_TO_TABLE_DENIED,
  );
  if (members === null) return "hidden";
  const unreachable = members.filter(([state]) => state === "UNREACHABLE").length;
  return unreachable > 0 && 2 * unreachable >= members.length ? "lacksMajority" : undefined;
}

async function countersIfWaiting(session: MysqlSession): Promise<Counters | null> {
  const rows = await session.query(escapedSql`show global status like 'Rpl_semi_sync_%'`);
  const status = new Map(rows.map(([name, value]) => [name!.toLowerCase(), value!]));
  const prefix = ["rpl_semi_sync_source", "rpl_semi_sync_master"]
    .find((prefix) => Number(status.get(`${prefix}_wait_sessions`)) > 0);
  if (prefix === undefined) return null;
  return {
    prefix,
    confirmedCommits: status.get(`${prefix}_yes_tx`)!,
    isDisconnected: status.get(`${prefix}_clients`) === "0",
  };
}
