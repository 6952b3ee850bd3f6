import type { Duration } from "../util/duration.ts";
import type { InstantLike } from "../util/instant.ts";
import type { DeliveryContext } from "./context.ts";

/**
 * When a receiver runs and what that guarantees.
 *
 * - `"durable"`: after commit, at least once, retried. The only mode with a row.
 * - `"inline"`: inside the firing transaction. Throwing vetoes the change.
 * - `"on-commit"`: after commit in the firing process, best effort.
 */
export type Mode = "inline" | "on-commit" | "durable";

/** Whether a dead delivery blocks its ordering key; see {@linkcode ReceiverOptions.onDead}. */
export type OnDead = "continue" | "block";

/** Exponential backoff with jitter: each retry delay is random, below a bound that doubles from `base` to `cap`. */
export interface Backoff {
  /** Upper bound of the first delay. Default: the outbox's setting. */
  readonly base?: Duration;
  /** Upper bound of any delay. Default: the outbox's setting. */
  readonly cap?: Duration;
}

/** At most `max` attempts start in any period of length `per`. */
export interface RateLimit {
  /** Attempts per period, at least 1. They may all start at once. */
  readonly max: number;
  /** The length of the sliding period. */
  readonly per: Duration;
}

/** Limits that apply to each of a receiver's targets separately. */
export interface TargetLimits {
  /** Maximum concurrent deliveries per process (batches per relay, with `batch`), 1 to 1000. Default: no limit. */
  readonly concurrency?: number;
  /** Maximum concurrent deliveries across all processes, 1 to 1000. Not with `batch`. Default: no limit. */
  readonly globalConcurrency?: number;
  /** Limits how many attempts start across all processes. Default: no limit. */
  readonly rateLimit?: RateLimit;
}

/** Options of `receiver`. All except `mode` apply only to durable receivers. */
// deno-lint-ignore no-explicit-any -- whatever the event's payload is
export interface ReceiverOptions<Payload = any> {
  /** Default `"durable"`. */
  readonly mode?: Mode;
  /** Attempts before the delivery is dead, 1 to 32767; fixed when the event is fired. Default: the outbox's setting. */
  readonly maxAttempts?: number;
  /** Retry backoff; read when an attempt fails. */
  readonly backoff?: Backoff;
  /** How long a claim lasts without renewal. Default: the outbox's setting. */
  readonly lease?: Duration;
  /**
   * How long an attempt may run. `null` removes the limit, also from `ctx.transaction()`: if the host disappears, its
   * locks remain until the server detects the dead connection. Default: the outbox's setting.
   *
   * Waiting for a free connection of the storage's own pool does not count. During a database outage,
   * `ctx.transaction()` waits for up to this long.
   */
  readonly timeout?: Duration | null;
  /**
   * Attempts delivery in the firing process right after commit, with the relay as fallback. With `ordered`, an event
   * whose key has an earlier delivery owed or running waits for the relay or the next pass. Default false.
   */
  readonly eager?: boolean;
  /** The lane it runs in. Give slow work its own lane so it does not delay other receivers. Default `"default"`. */
  readonly lane?: string;
  /** Maximum concurrent deliveries per process (batches per relay, with `batch`), 1 to 1000. Default: no limit. */
  readonly concurrency?: number;
  /**
   * Maximum concurrent deliveries across all processes, 1 to 1000. Not with `batch`. Default: no limit.
   *
   * With `site: "task"`, it includes the deliveries that wait in the queue.
   */
  readonly globalConcurrency?: number;
  /**
   * Limits how many attempts start across all processes, such as `{ max: 10, per: { seconds: 1 } }`. Retries count, and
   * so does each delivery of a batch. Waiting spends no attempt. Default: no limit.
   *
   * It is accurate to about 50 ms.
   */
  readonly rateLimit?: RateLimit;
  /** Limits for each target, such as `{ concurrency: 2 }`, within the receiver's own. Requires `targets`. */
  readonly perTarget?: TargetLimits;
  /**
   * Delays delivery: a duration after the event is recorded, or a function that returns a duration or an instant. The
   * delivery is written when the event is fired and cannot be claimed until it is due. Default: no delay.
   */
  readonly due?: Duration | DueFunction<Payload>;
  /**
   * Fans out to one delivery per returned string, each with its own attempts and outcome. Runs in the firing
   * transaction (`ctx.transaction()`); if it throws, `fire` fails. Duplicates are dropped, and an empty result creates
   * no delivery. To type the transaction's `client`, annotate `ctx` as `DeliveryContext<YourTransaction>`.
   *
   * That annotation is needed in `due` too, and even with `withTransactionType`. Unlike a handler's annotation, it is
   * not checked against the storage.
   */
  readonly targets?: TargetsFunction<Payload>;
  /**
   * Delivers events with the same key one at a time in delivery id order, across retries and relays. A key waits while
   * its oldest delivery is owed, including during backoff; other keys are unaffected. Each fan-out target is ordered
   * separately. `createOutbox` throws if an event of the receiver has no `key`. See `docs/guides/ordering.md`. Default false.
   */
  readonly ordered?: boolean;
  /**
   * What happens to an ordering key after a dead delivery. `"continue"` (default) proceeds to the next delivery.
   * `"block"` stops the key until the dead delivery is requeued or `unblockKey` is called.
   */
  readonly onDead?: OnDead;
  /**
   * Where the handler runs: in the `"relay"` (default), or as a `"task"` that the relay enqueues on the outbox's task
   * backend. Due times and delivery guarantees are the same for both.
   */
  readonly site?: "relay" | "task";
  /**
   * Limits uncounted deferrals (`RetryAfter` with `counts: false`, or `circuitBreaker`): once a delivery has been owed
   * this long, the next one makes it dead. Default: no limit.
   */
  readonly giveUpAfter?: Duration;
  /**
   * Waits out an outage of the service that the handler calls. A failure then uses an attempt only if other deliveries
   * succeed meanwhile, and never the last attempt while many are failing. After five failed calls in a row, or more if
   * the service has been flaky, a relay suspends the receiver (with `targets`, that target). It then tries one delivery
   * every few seconds, usually the newest, until one succeeds.
   *
   * To skip an event, throw `NoLongerNeeded` instead of returning, which looks like an answer from the service.
   *
   * `RetryAfter` uses an attempt and opens no circuit, because a handler may throw it to poll a healthy service. To end
   * a poll, check `ctx.attempt` and throw `PermanentFailure`. An open circuit does not stop eager attempts.
   *
   * Requires `giveUpAfter`, as in `{ circuitBreaker: true, giveUpAfter: { days: 2 } }`. Not with `site: "task"`.
   * `drainOutbox` ignores it. Default false.
   */
  readonly circuitBreaker?: boolean;
  /**
   * Called after a failure of the handler is recorded, and when a delivery dies for any other reason, such as a payload
   * that the schema rejects. The call is lost if the process crashes first.
   *
   * Runs outside the receiver's transaction, so its writes are not rolled back. Errors it throws are logged.
   */
  readonly onFailure?: (failure: DeliveryFailure) => unknown;
}

// In the next two types, the first signature checks the payload. The second is a method's, whose parameters are
// bivariant, so an annotation can narrow `ctx` to a driver's transaction. Inferring that type would break casts such as
// `client as Sql`, and another type parameter would change which overload of `receiver` explicit type arguments select.
// Without `NoInfer`, a function that accepts a wider payload would widen the inferred one.

/** Returns when a delivery is due; see {@linkcode ReceiverOptions.due}. */
export type DueFunction<Payload> =
  & ((payload: Payload, ctx: never) => Duration | InstantLike | Promise<Duration | InstantLike>)
  & {
    due(payload: NoInfer<Payload>, ctx: DeliveryContext): Duration | InstantLike | Promise<Duration | InstantLike>;
  }["due"];

/** Returns the targets of a fan-out; see {@linkcode ReceiverOptions.targets}. */
export type TargetsFunction<Payload> =
  & ((payload: Payload, ctx: never) => Iterable<string> | Promise<Iterable<string>>)
  & {
    targets(payload: NoInfer<Payload>, ctx: DeliveryContext): Iterable<string> | Promise<Iterable<string>>;
  }["targets"];

/** The argument of `onFailure`. It is a snapshot: another worker may already have claimed the delivery. */
export interface DeliveryFailure {
  /** The delivery's id. */
  readonly deliveryId: string;
  /** The event's id. */
  readonly eventId: string;
  /** The event's name. */
  readonly eventName: string;
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** Number of the attempt that failed, from 1. */
  readonly attempt: number;
  /** `failed` while it will be tried again, `dead` once it will not. */
  readonly status: "failed" | "dead";
  /** The error's class, message and causes. Unlike the stored text, it may quote private values. */
  readonly error: string;
  /** The thrown value, if any, for an error tracker. Not enumerable, like an error's `cause`. */
  readonly cause?: unknown;
}
