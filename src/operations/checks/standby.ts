import { rejectionScope } from "../../storage/connection/errors.ts";
import {
  describeStandbyWait,
  LOST_MAJORITY,
  MAJORITY_HINT,
  NO_STANDBY,
  STANDBY_HINT,
  type StandbyState,
} from "../../storage/contract/standby.ts";
import { realSleep } from "../../util/clock.ts";
import type { Finding } from "./finding.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** A standby may be reconnecting, or a long statement may have only just begun to commit. */
const CONFIRM_AFTER_MS = 1_000;

/** Applies to a healthy cluster too. */
export const HIDDEN_COMMITS_NOTE: Finding = {
  id: "D012",
  level: "info",
  what:
    "this role cannot see which standbys are connected or whether other roles' commits wait, so that was not checked",
  hint: "If the server has a synchronous standby, grant this role pg_read_all_stats",
};

/** Applies to a healthy group too. */
export const HIDDEN_GROUP_NOTE: Finding = {
  id: "D012",
  level: "info",
  what: "this account cannot see whether the replication group has its majority, so that was not checked",
  hint: "Grant it SELECT on performance_schema.replication_group_members",
};

const GROUP_WITHOUT_MAJORITY: Finding = {
  id: "D011",
  level: "error",
  what: LOST_MAJORITY,
  hint: `${MAJORITY_HINT}. No other checks were run`,
};

const CANCELLED_COMMITS: Finding = {
  id: "D010",
  level: "warning",
  what: "the query_timeout of postgres.js cancels a commit that waits for the synchronous standby",
  hint: "Use statement_timeout instead: your own sql.begin reports such a commit as successful, although a failover " +
    "can lose it",
};

/** Returns one error if commits wait for a synchronous standby or a group, and otherwise what else applies. */
export async function standbyFindings(storage: Backend, signal: AbortSignal | undefined): Promise<Finding[]> {
  let state = await inspect(storage);
  if (state.wait !== null) {
    await realSleep(CONFIRM_AFTER_MS, signal);
    signal?.throwIfAborted();
    state = await inspect(storage);
  }
  const { wait, hidesOtherRoles, cancelsCommits, group } = state;
  if (group === "lacksMajority") return [GROUP_WITHOUT_MAJORITY];
  if (group === "hidden") return [HIDDEN_GROUP_NOTE];
  if (wait !== null) {
    return [{
      id: "D009",
      level: "error",
      what: describeStandbyWait(wait),
      hint: `${STANDBY_HINT}. No other checks were run`,
    }];
  }
  return [...hidesOtherRoles ? [HIDDEN_COMMITS_NOTE] : [], ...cancelsCommits ? [CANCELLED_COMMITS] : []];
}

async function inspect(storage: Backend): Promise<StandbyState> {
  try {
    return await storage.standby.inspect();
  } catch (error) {
    // A hardened server may deny access to its lists of sessions and standbys.
    if (rejectionScope(error) !== undefined) return { ...NO_STANDBY, hidesOtherRoles: true };
    throw error;
  }
}
