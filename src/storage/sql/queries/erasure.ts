import type { List, Now } from "./query.ts";

/** Queries of `StorageErasure`. Reads return JSON. Messages are the JSON text of `MessageReference`s. */
export interface ErasureQueries {
  erasedEvents: [mark: string, after: string, limit: number, now: Now];
  effectsOfErased: [eventIds: List];
  countErasure: [eventIds: List, now: Now];
  /** Marks the events, and clears a batch of their deliveries. For each of those: 1 if it was cancelled, else 0. */
  eraseEvents: [eventIds: List, now: Now, mark: string];
  finishErasure: [eventIds: List, mark: string, key: string | null, actor: string | null];
  eraseMessages: [messages: string, now: Now];
  eraseRanks: [key: string, consumers: List];
  /** position (receiver, order key, id), 1 if it is stranded, 1 if it ends a full page */
  strandedInOrder: [receiver: string, orderKey: string, id: string];
  /** count */
  cancelStranded: [ids: List, now: Now];
  /** event id, its stranded deliveries, 1 if it ends a full page */
  strandedEvents: [above: string, below: string, retentionMs: number, now: Now];
  /** count. Saves the receivers' last successes first. */
  pruneStranded: [eventIds: List, retentionMs: number, now: Now];
}
