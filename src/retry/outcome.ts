/**
 * How an attempt ended, before the retry policy is applied.
 *
 * - `lost`: another worker holds the row and will record its own outcome.
 * - `unrecorded`: the connection failed, so it is unknown whether the work committed.
 * - `undeclaredEvent`, `newerVersion`: the row needs another release, and has been seen here for `firstSeenAgoMs`.
 * - `removedEvent`: the event was erased, or deleted by hand.
 * - `released`: the claim is given up without an attempt. It has a `reason` if the receiver asked for that.
 * - `enqueued`: the row was enqueued, and the task worker records the outcome.
 * - `databaseOutage`: an outage kept the receiver's transaction from opening or committing.
 */
export type Outcome =
  | { readonly kind: "succeeded" }
  | { readonly kind: "failed"; readonly error: unknown }
  | { readonly kind: "undecodable"; readonly error: unknown }
  | { readonly kind: "unknownReceiver" }
  | { readonly kind: "undeclaredEvent"; readonly firstSeenAgoMs: number }
  | { readonly kind: "newerVersion"; readonly firstSeenAgoMs: number }
  | { readonly kind: "removedEvent"; readonly reason: string }
  | { readonly kind: "lapsedTooOften" }
  | { readonly kind: "enqueued" }
  | { readonly kind: "notEnqueued" }
  | { readonly kind: "databaseOutage"; readonly error: unknown }
  | { readonly kind: "released"; readonly reason?: Error }
  | { readonly kind: "lost" }
  | { readonly kind: "unrecorded"; readonly error: unknown };
