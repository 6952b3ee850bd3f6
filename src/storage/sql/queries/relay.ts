import type { NoArguments } from "../statement.ts";
import type { List, Now, Query } from "./query.ts";

/** Queries of `StorageBacklog`, `StorageLimits`, `StoragePauses`, `StorageHeartbeats` and `StorageTargets`. */
export interface RelayQueries {
  /** receiver, deliveries */
  countClaimed: [receivers: List, now: Now];
  /** the id of the dead row ahead, and that of the key's candidate if it is another row */
  predecessor: [id: string];

  /** JSON: receiver, version, starts, now in milliseconds, holders as [id, is lapsed] */
  readLimits: [receivers: List, now: Now];
  /** count. Holders and starts are JSON text. */
  writeLimits: [receiver: string, version: string, holders: string, starts: string];
  /** key. Takes the JSON text of {key: {version, holders, starts, expires}}. */
  writeTargetLimits: [records: string];

  /** Returns a row if the table of pauses exists. */
  hasPauses: Query<NoArguments>;
  /** Writes a pause if it is new or still has the expected version, and then returns a row. `state` is JSON text. */
  writePause: Query<{ scope: string; name: string; expectedVersion: number; state: string }>;

  /** Stores a relay's heartbeat, and deletes those that are older than `keepMs`. */
  writeHeartbeat: Query<{ worker: string; report: string; keepMs: number; now: Now }>;
  removeHeartbeat: Query<{ worker: string }>;

  /** One row if the indexes exist. */
  hasTargetIndexes: [];
  /** JSON: the fields of `RecentDelivery`. Takes the JSON text of [{k: key, o: ordered, b: blocks, ms: lookback}]. */
  recentTargets: [now: Now, receivers: string, window: number];
  /** JSON: the fields of a `DueTarget`, or the cursor as a string if the window was full */
  sweepTargets: [now: Now, receiver: string, after: string, window: number, isOrdered: boolean, blocksOnDead: boolean];
}
