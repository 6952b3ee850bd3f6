import type { Instant } from "../../../util/instant.ts";
import type { BlockedKeys } from "../../contract/ordered.ts";
import type { NewDelivery, Reopened } from "../../contract/records.ts";
import type { List, Now, Query } from "./query.ts";

/** Queries of replays and of monitoring. */
export interface OperationQueries {
  /** Counts, in one row, the deliveries that a replay would reopen and add. */
  countReopen: Query<{ deliveries: readonly NewDelivery[] }, Reopened>;

  /**
   * Finds when each receiver last succeeded. One that never has is left out, or has a null time. One more row, whose
   * receiver is null, has the current time.
   */
  lastSuccesses: Query<{ receiverKeys: List; now: Now }, { receiverKey: string | null; at: Instant | null }>;
  /** Records that a receiver has succeeded now, unless a later success is recorded. */
  rememberSuccess: Query<{ receiverKey: string; now: Now }>;

  /** Counts each receiver's keys on which a delivery waits behind a dead one, and names up to `maxNamed` of them. */
  blocked: Query<{ receiverKeys: List; maxNamed: number }, BlockedKeys>;
}
