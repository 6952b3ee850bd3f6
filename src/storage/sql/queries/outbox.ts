import type { List, Now, Optional, Query } from "./query.ts";

/** Queries of `Storage` itself. */
export interface OutboxQueries {
  /** event */
  findEvents: [name: Optional<string>, ids: Optional<List>];
  /** receiver */
  strangers: [known: List, graceMs: number, now: Now];
  /** Also deletes the app's announcements of other releases that were not seen for 90 days. */
  announce: [receivers: List, app: string, release: string, now: Now];
  /**
   * Fills in the ordering key of owed deliveries that were fired before their receiver became ordered. Returns one row
   * for each. On Postgres, `limit` applies to each receiver.
   */
  giveOrder: Query<{ receivers: List; limit: number }>;

  /**
   * Releases a worker's claims other than `heldIds`, and returns one row for each. After a lost connection, a claim may
   * have committed although the worker never got its result.
   */
  releaseUnknown: Query<{ worker: string; heldIds: List }>;
}
