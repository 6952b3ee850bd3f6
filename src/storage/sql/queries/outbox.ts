import type { List, Now, Optional } from "./query.ts";

/** Queries of `Storage` itself. */
export interface OutboxQueries {
  /** event */
  findEvents: [name: Optional<string>, ids: Optional<List>];
  /** receiver */
  strangers: [known: List, graceMs: number, now: Now];
  /** Also deletes the app's announcements of other releases that were not seen for 90 days. */
  announce: [receivers: List, app: string, release: string, now: Now];
  /** count */
  giveOrder: [receivers: List, limit: number];
  /** count */
  releaseUnknown: [worker: string, held: List];
}
