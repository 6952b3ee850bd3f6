import type { BatchContext } from "../../declaration/batch.ts";
import { NO_SCOPE, runWithAmbient } from "../../firing/ambient.ts";
import { requireSuccess } from "../../retry/returned_value.ts";
import type { TargetSlot } from "../admission/target_shares.ts";
import type { Attempt, AttemptBatch } from "../attempt/attempt.ts";
import type { CancellationCheck } from "../attempt/cancellation_check.ts";
import { DurableBatchContext } from "./batch_context.ts";
import type { AttemptTimeouts } from "./attempt_timeouts.ts";

type BatchHandler = (payloads: unknown[], ctx: BatchContext) => unknown;
/** Called when a batch stops accepting members. Its handler waits for the result. */
type OnClose = (members: ReadonlySet<Attempt>) => Promise<void>;

/**
 * Deliveries passed to a receiver in one call. Each has its own lease, middleware, outcome and settlement; they wait
 * for each other at the point where a single attempt would call its handler.
 *
 * 1. `join`: the scheduler adds attempts as it starts them.
 * 2. `enter`: each attempt arrives after its decoding and middleware, and waits.
 * 3. `close`: the batch is full, or its `linger` time is over. Once all members have entered, the handler runs.
 * 4. `leave`: each attempt leaves when it has ended. The last one frees the slot that they shared.
 */
export class Batch implements AttemptBatch {
  /** The slot that its members share, if the receiver has targets. */
  slot: TargetSlot | undefined;
  readonly #timeouts: AttemptTimeouts;
  readonly #cancellations: CancellationCheck;
  readonly #lingerMs: number;
  readonly #onClose: OnClose;
  /** In claim order. */
  readonly #members = new Set<Attempt>();
  /** Members that are ready for the handler, each with the promise of its outcome. */
  readonly #results = new Map<Attempt, PromiseWithResolvers<void>>();
  /** Resolves when the batch is closed and all members have entered. */
  readonly #gathered = Promise.withResolvers<void>();
  /** Members that the handler passed to `ctx.fail` before it returned. */
  readonly #failedAlone = new Set<Attempt>();
  #lingering: ReturnType<typeof setTimeout> | undefined;
  #closed: Promise<void> | undefined;
  #isClosed = false;
  #running: readonly Attempt[] = [];

  constructor(timeouts: AttemptTimeouts, cancellations: CancellationCheck, lingerMs: number, onClose: OnClose) {
    this.#timeouts = timeouts;
    this.#cancellations = cancellations;
    this.#lingerMs = lingerMs;
    this.#onClose = onClose;
    void this.#run();
  }

  get size(): number {
    return this.#members.size;
  }

  /** Adds an attempt that is about to start. */
  join(attempt: Attempt): void {
    attempt.batch = this;
    this.#members.add(attempt);
  }

  /** Closes when the receiver's `linger` is over. */
  linger(): void {
    if (this.#lingerMs === 0) this.close();
    else this.#lingering ??= setTimeout(() => this.close(), this.#lingerMs);
  }

  /** Stops accepting members. The handler runs once all have entered. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#lingering);
    this.#closed = this.#onClose(this.#members);
    this.#checkGathered();
  }

  /** Marks the attempt as ready for the handler. Resolves or rejects with its individual outcome. */
  enter(attempt: Attempt): Promise<void> {
    const result = Promise.withResolvers<void>();
    this.#results.set(attempt, result);
    // Waiting for other members does not count towards the timeout.
    this.#timeouts.delete(attempt);
    this.#checkGathered();
    return result.promise;
  }

  /** Removes an ended attempt, whether or not it ran. Returns whether it was the last member. */
  leave(attempt: Attempt): boolean {
    this.#members.delete(attempt);
    if (this.isForming) this.#results.get(attempt)?.resolve();
    this.#results.delete(attempt);
    const isLast = this.#members.size === 0;
    // The batch's slot is now free, so later attempts must start a new batch.
    if (isLast) this.close();
    this.#checkGathered();
    return isLast;
  }

  /** Whether the handler has not been called yet. */
  get isForming(): boolean {
    return this.#running.length === 0;
  }

  /** The attempts passed to the receiver; empty until it is called. */
  get running(): readonly Attempt[] {
    return this.#running;
  }

  /** Whether the attempt's outcome is that of a call for several deliveries, and not one of its own. */
  sharesOutcome(attempt: Attempt): boolean {
    return this.#running.length > 1 && this.#running.includes(attempt) && !this.#failedAlone.has(attempt);
  }

  #checkGathered(): void {
    if (this.#isClosed && this.#results.size === this.#members.size) this.#gathered.resolve();
  }

  async #run(): Promise<void> {
    await this.#gathered.promise;
    await this.#closed;
    for (let checking; (checking = this.#cancellations.checkAll(this.#members));) await checking;
    const attempts = [...this.#members].filter(({ outcome }) => outcome === undefined);
    const [first] = attempts;
    if (first === undefined) return;
    this.#running = attempts;
    const results = attempts.map((attempt) => this.#results.get(attempt)!);
    const now = performance.now();
    for (const attempt of attempts) {
      this.#timeouts.add(attempt, now);
      attempt.startedAt = now;
    }
    const context = new DurableBatchContext(attempts);
    // A batch has no single causing event; only events fired through one of its deliveries have a cause.
    const ambient = { cause: undefined, scope: NO_SCOPE, transaction: first.context!.ambient.transaction };
    ambient.transaction.deliveryIds = attempts.map(({ fence }) => fence.id);
    const handler = first.receiver!.handler as unknown as BatchHandler;
    try {
      // The handler serves all members, so it must not inherit the async context of any one's middleware.
      const returned = first.isolate(() =>
        runWithAmbient(ambient, handler, attempts.map(({ payload }) => payload), context)
      );
      await requireSuccess(returned, `receiver "${first.delivery.receiverKey}"`);
      const failures = context.end();
      for (const index of failures.keys()) this.#failedAlone.add(attempts[index]!);
      for (const [index, result] of results.entries()) {
        if (failures.has(index)) result.reject(failures.get(index));
        else result.resolve();
      }
    } catch (error) {
      context.end();
      for (const result of results) result.reject(error);
    }
  }
}
