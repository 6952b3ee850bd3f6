import { type Duration, optional } from "../util/duration.ts";
import type { DeliveryContext, DeliveryLog, Tx } from "./context.ts";
import type { ReceiverOptions } from "./receiver_options.ts";
import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";

/** Options of a batch receiver. */
export interface Batching {
  /** Maximum events per call, 1 to 1000. Default 100. */
  readonly max?: number;
  /**
   * How long a partial batch waits for more events, unless other work needs its slot. Default: no wait. A batch
   * larger than a claim (see the setting `batchSize`) needs `linger` to fill.
   */
  readonly linger?: Duration;
}

/** One delivery of a batch. `fire(delivery, event)` records this delivery's event as the new event's cause. */
export type BatchDelivery = Omit<DeliveryContext, "transaction" | "acknowledge">;

/**
 * A batch handler's second argument: the deliveries and their shared transaction. A copy such as `{ ...ctx }` has only
 * the strings.
 */
export interface BatchContext<Client = unknown> {
  /** The outbox's `name`, if it has one. */
  readonly outboxName?: string | undefined;
  /** The receiver's key. */
  readonly receiverKey: string;
  /** A delivery for each event, in the same order. Its `signal` also aborts when its own lease is lost. */
  readonly deliveries: readonly BatchDelivery[];
  /** Aborts when the receiver times out or the relay's shutdown grace period ends. */
  readonly signal: AbortSignal;
  /** A logger that names the receiver on each line. */
  readonly log: DeliveryLog;
  /**
   * Returns the transaction that acknowledges the whole batch, opening it on the first call. Its writes commit together
   * with the outcomes. It rolls back if the receiver throws or fails every delivery.
   *
   * @throws {LeaseLost} if another worker has claimed one of the deliveries; the rest are released without counting an
   * attempt
   */
  transaction(): Promise<Tx<Client>>;
  /**
   * Fails one delivery without affecting the others. Its writes are not rolled back unless you make them in a
   * `savepoint` that throws.
   *
   * Prefer this to throwing an error that would end or reschedule a delivery. Such an error makes each delivery of the
   * batch run again alone, which repeats any work outside the transaction. That uses no attempt, unless
   * `deliverPending` or a single pass was already retrying the delivery.
   *
   * @param index the event's index in the batch
   * @param error whatever a receiver may throw: `RetryAfter`, `PermanentFailure`, `NotYet`, `NoLongerNeeded` or any
   * other error
   * @throws {RangeError} if the index is out of range
   * @throws {TypeError} after the receiver has returned
   */
  fail(index: number, error: unknown): void;
}

/** Validated batch options. */
export interface BatchPolicy {
  /** See {@linkcode Batching.max}. */
  readonly max: number;
  /** See {@linkcode Batching.linger}, in milliseconds. */
  readonly lingerMs: number;
}

/**
 * Validates a receiver's `batch` option. Returns undefined if it is not set.
 *
 * @throws {TypeError | RangeError} naming the receiver, the option and what is allowed
 */
export function resolveBatchPolicy(
  key: string,
  { batch, eager, site }: ReceiverOptions<never> & { readonly batch?: Batching },
): BatchPolicy | undefined {
  if (batch === undefined) return undefined;
  rejectUnknownOptions(batch, ["max", "linger"], `declare receiver "${key}" with its batch`);
  const alone = eager ? "eager" : site === "task" ? 'site "task"' : undefined;
  if (alone !== undefined) {
    throw new TypeError(
      `Cannot declare receiver "${key}": ${alone} runs each delivery by itself, so there is no batch; leave one of them out`,
    );
  }
  const { max = 100, linger } = batch;
  requireInteger(max, 1, 1000, `batch.max of receiver "${key}"`);
  return Object.freeze({ max, lingerMs: optional(linger, `batch.linger of receiver "${key}"`) ?? 0 });
}
