import type { PruneArm } from "../../operations.ts";
import type { NewDelivery } from "../../records.ts";
import type { List, Now, Optional } from "./query.ts";

/** Queries of `StorageOperations`. */
export interface OperationQueries {
  /** reopened, added */
  countReopen: [deliveries: readonly NewDelivery[]];
  /** events, deliveries */
  countPrunable: [now: Now, retentionMs: number, limit: Optional<number>, stopping: Optional<List>];
  /** receiver, last success or null. The first row has no receiver, and holds the time of the query. */
  lastSuccesses: [receivers: List, now: Now];
  rememberSuccess: [receiver: string, now: Now];
  /** receiver, keys, the first keys as JSON text */
  blocked: [receivers: List, named: number];
  /** id, completed at */
  blocking: [receiver: string, key: string];
  /** count */
  unblock: [receiver: string, key: string, now: Now, ids: Optional<List>];
  /** event */
  causedBy: [eventId: string, limit: number];
  /** event */
  latestEvents: [name: Optional<string>, limit: number];
  /** id */
  unknownEvents: [ids: List];
  /** id */
  unknownDeliveries: [ids: List];
}

/** The scan for events to prune. Its cursor has a format of the backend's own. */
export interface PruneQueries {
  /** id, cursor, deliveries or null */
  prunable: [
    after: string,
    maxEvents: number,
    maxRows: number,
    stopping: Optional<List>,
    now: Now,
    retentionMs: number,
    arm: PruneArm,
  ];
}
