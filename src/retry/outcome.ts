/**
 * How an attempt ended, before the retry policy is applied. `decideSettlement` turns it into a change to the row.
 *
 * - `undecodable`: this release refuses the payload. It has waited `waitedMs` for another; undefined the first time.
 * - `unknownReceiver`: this process does not list the receiver as a durable one.
 * - `lapsedTooOften`: more than `maxLapses` claims expired without an outcome, so the handler was not run again.
 * - `lost`: another worker holds the row and will record its own outcome.
 * - `unrecorded`: the connection failed, so it is unknown whether the work committed.
 * - `undeclaredEvent`, `newerVersion`: the row needs another release, and has been seen here for `firstSeenAgoMs`.
 * - `removedEvent`: the event was erased, or deleted by hand.
 * - `cancelled`: the delivery was cancelled after a claim, so the handler was not run.
 * - `released`: the claim is given up without an attempt. It has a `reason` if the receiver asked for that.
 * - `enqueued`: the row was sent to the task queue, whose worker records the outcome.
 * - `notEnqueued`: it could not be sent there, and will be claimed again.
 * - `databaseOutage`: an outage kept the receiver's transaction from opening or committing.
 * - `staleStatement`: the handler sent a statement that was prepared before its table changed.
 * - `sharedError`: its whole batch failed with an error that may concern another delivery, so it must run again alone.
 */
export type Outcome =
  | { readonly kind: "succeeded" }
  | { readonly kind: "failed"; readonly error: unknown }
  | { readonly kind: "undecodable"; readonly error: unknown; readonly waitedMs?: number | undefined }
  | { readonly kind: "unknownReceiver" }
  | { readonly kind: "undeclaredEvent"; readonly firstSeenAgoMs: number }
  | { readonly kind: "newerVersion"; readonly firstSeenAgoMs: number }
  | { readonly kind: "removedEvent"; readonly reason: string }
  | { readonly kind: "cancelled"; readonly reason: string }
  | { readonly kind: "lapsedTooOften" }
  | { readonly kind: "enqueued" }
  | { readonly kind: "notEnqueued" }
  | { readonly kind: "databaseOutage"; readonly error: unknown }
  | { readonly kind: "staleStatement"; readonly error: unknown }
  | { readonly kind: "sharedError"; readonly error: unknown }
  | { readonly kind: "released"; readonly reason?: Error }
  | { readonly kind: "lost" }
  | { readonly kind: "unrecorded"; readonly error: unknown };
