import { Batch } from "./batch.ts";
import { SLOT_WAIT_TIMEOUT_MS } from "../admission/admission.ts";
import { isFirstTry } from "../breaker/destination.ts";
import type { BatchGroup } from "../admission/target_shares.ts";
import type { Attempt } from "../attempt/attempt.ts";
import type { CancellationCheck } from "../attempt/cancellation_check.ts";
import type { AttemptTimeouts } from "./attempt_timeouts.ts";

const ISOLATION_INTERVAL = 5;

/** Admits the members of a batch that stops accepting others. It may delay the handler by up to `maxWaitMs`. */
type OnClosed = (members: ReadonlySet<Attempt>, maxWaitMs: number) => Promise<void>;

/**
 * The batches of a pipeline that still accept deliveries. The scheduler adds each attempt of a batch receiver here, and
 * only an attempt that opens a new batch takes a slot. A batch closes when it is full, when it has waited `linger` for
 * more members, or when its slot is needed.
 *
 * A receiver has one open batch, or with targets one for each `BatchGroup`, which keeps slow targets apart.
 */
export class OpenBatches {
  readonly #timeouts: AttemptTimeouts;
  readonly #solo: Map<string, true>;
  readonly #onClosed: OnClosed;
  readonly #cancellations: CancellationCheck;
  readonly #open = new Map<unknown, { readonly batch: Batch; readonly receiverKey: string; readonly max: number }>();
  /**
   * The current batch size of each receiver with `circuitBreaker`. It halves with each failed batch, and doubles with
   * each successful one. Otherwise a bad event in every batch would look like an outage, and never be found.
   */
  readonly #slowStart = new Map<string, number>();

  /** @param solo the ids of deliveries that must run alone; see `shared_errors.ts` */
  constructor(
    timeouts: AttemptTimeouts,
    cancellations: CancellationCheck,
    solo: Map<string, true>,
    onClosed: OnClosed,
  ) {
    this.#solo = solo;
    this.#timeouts = timeouts;
    this.#onClosed = onClosed;
    this.#cancellations = cancellations;
  }

  /** Whether the attempt would join an open batch. */
  hasRoomFor(attempt: Attempt, group?: BatchGroup): boolean {
    return this.#open.size > 0 && !this.#needsOwnBatch(attempt) && this.#open.has(keyOf(attempt, group));
  }

  /** How many more deliveries the receiver's open batches take. */
  roomOf(key: string): number {
    let room = 0;
    for (const { batch, receiverKey, max } of this.#open.values()) if (receiverKey === key) room += max - batch.size;
    return room;
  }

  /** Adds a batch receiver's attempt to a batch. Returns whether that batch already existed. */
  join(attempt: Attempt, group?: BatchGroup): boolean {
    const policy = attempt.receiver?.policy;
    if (policy?.batch === undefined) return false;
    const isAlone = this.#needsOwnBatch(attempt);
    this.#solo.delete(attempt.fence.id);
    const key = isAlone ? attempt : keyOf(attempt, group);
    const { rate, perTarget } = policy.limits ?? {};
    const max = this.#open.get(key)?.max ??
      (isAlone ? 1 : Math.min(policy.batch.max, rate?.max ?? Infinity, this.#slowStartSize(attempt)));
    // A rate limit counts a row for one period from its claim. Both waits below are capped at a fraction of that
    // period, so that the handler starts while the row is still counted.
    const periodMs = Math.min(rate?.perMs ?? Infinity, perTarget?.rate?.perMs ?? Infinity);
    const lingerMs = Math.min(policy.batch.lingerMs, periodMs / 2);
    const open = this.#open.get(key)?.batch;
    const batch = open ?? new Batch(this.#timeouts, this.#cancellations, lingerMs, (members) => {
      this.#open.delete(key);
      return this.#onClosed(members, Math.min(SLOT_WAIT_TIMEOUT_MS, periodMs / 8));
    });
    if (open === undefined) this.#open.set(key, { batch, receiverKey: attempt.delivery.receiverKey, max });
    batch.join(attempt);
    if (batch.size === max) batch.close();
    return open !== undefined;
  }

  /** A target's probe is likely to fail, and must not fail other targets' deliveries with it. */
  #needsOwnBatch(attempt: Attempt): boolean {
    return attempt.probesTarget || this.#solo.has(attempt.fence.id) || isIsolatedRetry(attempt);
  }

  #slowStartSize({ receiver, delivery }: Attempt): number {
    const { key, policy } = receiver!;
    // A retry shows that a batch has failed in another pipeline.
    if (policy.circuitBreaker && !this.#slowStart.has(key) && !isFirstTry(delivery)) this.#slowStart.set(key, 1);
    return this.#slowStart.get(key) ?? Infinity;
  }

  /** Adjusts the size of the receiver's next batches to an attempt's outcome. */
  onExecuted({ receiver, batch, outcome, probesTarget }: Attempt): void {
    if (batch === undefined || !receiver!.policy.circuitBreaker) return;
    const { key } = receiver!;
    const size = this.#slowStart.get(key);
    if (outcome?.kind === "succeeded" && size !== undefined) this.#slowStart.set(key, size + 1);
    // A target that is still down says nothing about the other targets' batches.
    if (probesTarget) return;
    if (outcome?.kind === "failed" && batch.running.every((member) => member.outcome?.kind === "failed")) {
      this.#slowStart.set(key, Math.max(1, batch.running.length >> 1));
    }
  }

  /** Starts each batch's `linger` timer. Called when no more attempts are queued. */
  linger(): void {
    for (const { batch } of this.#open.values()) batch.linger();
  }

  /** Closes all batches early, because their slots are needed or the pipeline is draining. */
  close(): void {
    for (const { batch } of this.#open.values()) batch.close();
  }
}

/** Moves the attempts of each batch receiver up behind its first one, so that they start together and share a batch. */
export function groupForBatches(attempts: readonly Attempt[]): readonly Attempt[] {
  if (!attempts.some(isForBatch)) return attempts;
  return [...Map.groupBy(attempts, (one) => isForBatch(one) ? one.receiver : one).values()].flat();
}

function keyOf({ delivery: { receiverKey } }: Attempt, group: BatchGroup | undefined): unknown {
  return typeof group === "string" ? `${receiverKey}\0${group}` : group ?? receiverKey;
}

/**
 * Every fifth attempt runs in its own batch, so that another delivery's error cannot hold it up for long. So does the
 * final retry, whose outcome must be its own.
 */
function isIsolatedRetry({ number, delivery }: Attempt): boolean {
  const isRetry = number > 1 || !isFirstTry(delivery);
  return number % ISOLATION_INTERVAL === 0 || (isRetry && number >= delivery.maxAttempts);
}

function isForBatch({ receiver }: Attempt): boolean {
  return receiver?.policy.batch !== undefined;
}
