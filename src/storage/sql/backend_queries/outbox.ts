import type { Declaration } from "../../contract/applications.ts";
import type { EventRecord } from "../../contract/records.ts";
import type { List, Now, Optional, Query } from "./query.ts";

/** How long the announcements of an app's other releases are kept after they were last seen. */
export const ANNOUNCEMENT_RETENTION_DAYS = 90;

/** Queries of `Backend` itself. */
export interface OutboxQueries {
  /** The events that match every given filter, in firing order. */
  findEvents: Query<{ name: Optional<string>; ids: Optional<List> }, EventRecord>;

  /**
   * The receivers that seem to have been removed from the application: they are not `known` to this process, no process
   * has announced them within `graceMs`, and one of their deliveries has been due for at least that long.
   */
  unlistedReceivers: Query<{ known: List; graceMs: number; now: Now }, { receiverKey: string }>;

  /**
   * Records that a release of an app lists these receivers, and deletes its other releases' expired announcements. With
   * `findsOrphans`, returns those that have orphaned deliveries, and possibly nulls.
   */
  announce: Query<
    { receivers: List; app: string; release: string; findsOrphans: boolean; now: Now },
    { receiverWithOrphans: string | null }
  >;

  /** Stores an app's declarations, in place of those with the same kind and name. */
  declare: Query<{ app: string; declarations: readonly Declaration[]; now: Now }>;

  /**
   * Fills in the ordering key of owed deliveries that were fired before their receiver became ordered. Returns one row
   * for each. On Postgres, `limit` applies to each receiver.
   */
  assignOrderKeys: Query<{ receivers: List; limit: number }>;

  /**
   * Releases a worker's claims other than `heldIds`, and returns one row for each. After a lost connection, a claim may
   * have committed although the worker never got its result.
   */
  releaseUnknown: Query<{ worker: string; heldIds: List }>;
}
