import type { Core } from "../../core.ts";
import { isCrashSuspect } from "../../retry/crash_suspect.ts";
import { isDestinationUnavailable, suspensionMs } from "../../retry/decide_settlement.ts";
import { errorClass } from "../../retry/error_text.ts";
import type { ClaimedDelivery } from "../../storage/records.ts";
import { yieldIfDue } from "../../util/event_loop.ts";
import { logger } from "../../util/log.ts";
import type { Hold } from "../admission/hold.ts";
import { type Attempt, retryContextOf } from "../attempt.ts";
import { AttemptSet } from "../attempt_set.ts";
import type { OpenBatches } from "../executor/open_batches.ts";
import type { Capacity, Fetcher } from "../fetcher/fetcher.ts";
import type { CircuitBreaker } from "./circuit_breaker.ts";
import { QueueEntry, ReceiverState, Submission } from "./receiver_state.ts";
import { SlotPool, type SlotPoolOptions } from "./slot_pool.ts";
import { completesWithin } from "../../util/timeout.ts";

const log = logger(["delivery"]);

/** Bounds the wait for a release to be written, so that an outage does not stall the caller. */
const RELEASE_WAIT_MS = 1000;

/** Options of {@linkcode Scheduler}. */
export interface SchedulerOptions extends SlotPoolOptions {
  /** The receivers that `capacity` considers. Default: none. */
  readonly receivers?: readonly string[];
  /** Without a breaker, deferrals are recorded but suspend nothing. */
  readonly breaker?: CircuitBreaker;
  /** Whether an attempt of the receiver is likely to end before the caller's deadline. Default: always. */
  readonly fitsDeadline?: ((receiverKey: string) => boolean) | undefined;
}

/** Where attempts go when they leave the queue. Either call must lead to `onFinished`. */
export interface SchedulerOutput {
  readonly batches: OpenBatches;
  start(attempt: Attempt): void;
  /** Gives up the claim; the row is claimable again after `delayMs`. */
  release(attempt: Attempt, delayMs: number): Promise<void>;
}

type PauseReader = Pick<Fetcher, "pauses" | "isPaused">;

/** When queued attempts stop waiting for a slot and are released to other workers. */
export interface WaitLimits {
  readonly signal?: AbortSignal | undefined;
  /** In milliseconds. Default: no limit. */
  readonly slotWaitTimeoutMs?: number;
}

/** Decides what may be claimed and when it starts. Each receiver has a queue, and the oldest eligible attempt is next. */
export class Scheduler {
  /** How many attempts have started. */
  started = 0;
  readonly #core: Core;
  readonly #options: SchedulerOptions;
  readonly #output: SchedulerOutput;
  readonly #fetcher: PauseReader;
  readonly #slots: SlotPool;
  readonly #states = new Map<string, ReceiverState>();
  readonly #served: readonly ReceiverState[];
  readonly #running = new AttemptSet("runningIndex");
  readonly #unfinished = new AttemptSet("unfinishedIndex");
  /** Attempts that will suspend their circuit once recorded. Nothing on that circuit starts meanwhile. */
  readonly #suspending = new Set<Attempt>();
  readonly #waiters: (() => void)[] = [];
  /** Receivers whose queue is not empty. */
  #queued: ReceiverState[] = [];
  #sequence = 0;
  #isDispatching = false;
  /** Caps the next claim after lapsed rows. They come in runs, and surplus rows would only be released again. */
  #recoveryLimit = Infinity;

  constructor(core: Core, options: SchedulerOptions, fetcher: PauseReader, output: SchedulerOutput) {
    this.#fetcher = fetcher;
    this.#core = core;
    this.#options = options;
    this.#output = output;
    this.#served = (options.receivers ?? []).map((key) => this.#stateOf(key));
    this.#slots = new SlotPool(options, this.#served);
  }

  /** Whose rows the next claim may take, and how many, up to `batchSize`. */
  capacity(batchSize: number): Capacity {
    const { breaker, fitsDeadline } = this.#options;
    const receivers: string[] = [];
    const probes = new Map<string, string[]>();
    let limit = Math.min(batchSize, this.#recoveryLimit);
    for (const state of this.#withRoom()) {
      if (fitsDeadline?.(state.key) === false) continue;
      const circuit = state.circuit!;
      const allowance = breaker?.allowance(circuit) ?? Infinity;
      if (allowance === 1) probes.set(circuit, [...probes.get(circuit) ?? [], state.key]);
      if (allowance !== Infinity) continue;
      receivers.push(state.key);
      // A batch receiver fills a slot with a whole batch.
      const rowsPerSlot = state.receiver!.policy.batch?.max ?? 1;
      limit = Math.min(limit, (this.#slots.availableTo(state) + Math.ceil(state.prefetch / rowsPerSlot)) * rowsPerSlot);
    }
    return { receivers, limit, separate: [...probes.values()].map((receivers) => ({ receivers, limit: 1 })) };
  }

  /** Shared slots that are not in use. */
  get freeSlots(): number {
    return this.#slots.free;
  }

  /** The rule that would keep a delivery of the receiver from starting now. */
  holdOf(key: string, _target?: string): Hold | undefined {
    const state = this.#stateOf(key);
    if (this.#fetcher.isPaused(key)) return "paused";
    if (this.#options.breaker?.isSuspended(state.circuit!)) return "suspended";
    return this.#slots.availableTo(state) > 0 ? undefined : "slots";
  }

  /** How many of the receiver's rows could start now. At least one, or it would starve while others fill the queue. */
  startable(key: string): number {
    const state = this.#stateOf(key);
    return Math.max(1, this.#slots.availableTo(state)) * (state.receiver?.policy.batch?.max ?? 1);
  }

  /** Whether every receiver is too busy to take more rows. */
  get isSaturated(): boolean {
    return this.#served.length > 0 && this.#withRoom().length === 0;
  }

  #withRoom(): readonly ReceiverState[] {
    const slots = this.#slots;
    const hasRoom = (state: ReceiverState): boolean =>
      state.queue.length === 0 && slots.availableTo(state) + state.prefetch > 0;
    // With no shared slot free, prefetching for only some receivers would let their rows overtake older ones.
    const isSharedFull = slots.free === 0 && this.#served.some((state) => slots.isShared(state) && !hasRoom(state));
    return this.#served.filter((state) => hasRoom(state) && !(isSharedFull && slots.isShared(state)));
  }

  /** Raises the prefetch of receivers that were part of a claim. A timeout in the queue lowers it again. */
  growPrefetch({ receivers }: Capacity): void {
    for (const key of receivers) {
      const state = this.#stateOf(key);
      state.prefetch += Math.max(1, Math.floor(state.prefetch / 4));
    }
  }

  /** Whether the delivery may have crashed a process before, and must therefore run alone. */
  isSuspect({ lapses, receiverKey }: ClaimedDelivery): boolean {
    const { settings: { maxLapses }, registry } = this.#core;
    // Without a receiver, no handler runs.
    return isCrashSuspect(lapses, maxLapses) && registry.receivers.has(receiverKey);
  }

  /**
   * Starts each attempt as soon as it has a slot. Resolves once all have started or been released, and after a suspect
   * only when it has finished.
   *
   * @returns how many got a slot within the limits
   */
  async schedule(attempts: readonly Attempt[], limits: WaitLimits): Promise<number> {
    this.#recoveryLimit = Infinity;
    if (!attempts.some(({ delivery, receiver }) => delivery.lapses > 0 && receiver)) {
      return await this.#enqueue(attempts, limits);
    }
    // If one of these crashes the process again, every claim held here lapses with it. So hold few, and a suspect alone.
    const { concurrency } = this.#options;
    const index = attempts.findIndex(({ delivery }) => this.isSuspect(delivery));
    const kept = attempts.slice(0, index < 0 ? concurrency : Math.max(1, Math.min(index, concurrency)));
    this.#recoveryLimit = index < 0 ? concurrency : 1;
    // The relay may move on during the release, and its shutdown must wait for these too. It always awaits a suspect.
    if (index !== 0) kept.forEach((attempt) => this.#unfinished.add(attempt));
    await this.#releaseAll(attempts.slice(kept.length));
    if (index !== 0) return await this.#enqueue(kept, limits);

    const { signal } = limits;
    await this.idle(signal);
    const started = await this.#enqueue(kept, { signal });
    await this.idle(signal);
    return started;
  }

  async #enqueue(attempts: readonly Attempt[], { signal, slotWaitTimeoutMs }: WaitLimits): Promise<number> {
    if (attempts.length === 0 || signal?.aborted) {
      await this.#releaseAll(attempts);
      return 0;
    }
    const submission = new Submission(attempts.length);
    for (const attempt of attempts) {
      const state = this.#stateOf(attempt.delivery.receiverKey);
      if (state.queue.push(new QueueEntry(attempt, submission, this.#sequence++)) === 1) this.#queued.push(state);
      this.#unfinished.add(attempt);
    }
    const withdraw = (): void => void this.#withdraw(submission);
    signal?.addEventListener("abort", withdraw);
    if (this.#isDispatching) this.#notify();
    else void this.#dispatch();
    const timer = slotWaitTimeoutMs === undefined || submission.remaining === 0
      ? undefined
      : this.#expireAfter(submission, slotWaitTimeoutMs);
    await submission.done.promise;
    clearTimeout(timer);
    signal?.removeEventListener("abort", withdraw);
    return submission.started;
  }

  /** Withdraws the submission after `ms`, and lowers each late receiver's prefetch to what it finished in that time. */
  #expireAfter(submission: Submission, ms: number): ReturnType<typeof setTimeout> {
    const endedBefore = new Map(this.#queued.map((state) => [state, state.ended]));
    return setTimeout(() => {
      for (const state of this.#withdraw(submission)) state.prefetch = state.ended - endedBefore.get(state)!;
    }, ms);
  }

  // A loop of its own, so that an attempt does not inherit the async context of the one whose slot it gets.
  async #dispatch(): Promise<void> {
    this.#isDispatching = true;
    let isRefreshed = false;
    while (this.#queued.length > 0) {
      const yielding = yieldIfDue();
      if (yielding) await yielding;
      const state = this.#oldestEligible();
      if (state !== undefined) {
        // The row may have been claimed long ago, before a pause.
        const refreshing: Promise<void> | undefined = isRefreshed ? undefined : this.#fetcher.pauses.refreshForStart();
        isRefreshed = refreshing !== undefined;
        if (refreshing) await refreshing;
        else this.#startNext(state);
      } else {
        this.#output.batches.close();
        await this.#nextChange();
        isRefreshed = false;
      }
    }
    this.#output.batches.linger();
    this.#isDispatching = false;
  }

  #oldestEligible(): ReceiverState | undefined {
    let oldest: ReceiverState | undefined;
    let oldestSequence = Infinity;
    for (const state of this.#queued) {
      const { attempt, sequence } = state.queue[0]!;
      if (sequence > oldestSequence || this.#isSuspending(state)) continue;
      if (this.#slots.availableTo(state) === 0 && !this.#output.batches.hasRoomFor(attempt)) continue;
      oldest = state;
      oldestSequence = sequence;
    }
    return oldest;
  }

  #isSuspending({ circuit }: ReceiverState): boolean {
    return this.#suspending.size > 0 &&
      [...this.#suspending].some(({ delivery }) => this.#stateOf(delivery.receiverKey).circuit === circuit);
  }

  #startNext(state: ReceiverState): void {
    const { attempt, submission } = state.queue.shift()!;
    submission.started++;
    if (--submission.remaining === 0) submission.done.resolve();
    if (state.queue.length === 0) {
      this.#queued.splice(this.#queued.indexOf(state), 1);
      this.#notify();
    }

    const { breaker, fitsDeadline } = this.#options;
    const { circuit } = state;
    if (this.#fetcher.isPaused(state.key)) return void this.#output.release(attempt, 0);
    if (fitsDeadline?.(state.key) === false || (circuit !== undefined && breaker?.isSuspended(circuit))) {
      return void this.#output.release(attempt, 0);
    }
    if (state.receiver?.policy.ordered && this.#core.delivery.orderingKeys.isBlocked(attempt.delivery)) {
      return void this.#output.release(attempt, this.#core.settings.pollMs);
    }
    if (circuit !== undefined) attempt.probe = breaker?.startProbe(circuit);
    this.started++;
    this.#running.add(attempt);
    if (!this.#output.batches.join(attempt)) this.#slots.acquire(state);
    this.#output.start(attempt);
  }

  /** Releases a submission's queued attempts, and returns their receivers. */
  #withdraw(submission: Submission): ReceiverState[] {
    const isWithdrawn = (entry: QueueEntry): boolean => entry.submission === submission;
    const affected = this.#queued.filter(({ queue }) => queue.some(isWithdrawn));
    const entries = affected.flatMap(({ queue }) => queue.filter(isWithdrawn));
    for (const state of affected) {
      state.queue = state.queue.filter((entry) => !isWithdrawn(entry));
    }
    this.#queued = this.#queued.filter(({ queue }) => queue.length > 0);
    // A claim sent before the release is written would skip these rows and overtake them.
    submission.done.resolve(this.#releaseAll(entries.map(({ attempt }) => attempt)));
    this.#notify();
    return affected;
  }

  async #releaseAll(attempts: readonly Attempt[]): Promise<void> {
    if (attempts.length === 0) return;
    for (const attempt of attempts) this.#unfinished.add(attempt);
    const releases = attempts.map((attempt) => this.#output.release(attempt, 0));
    await completesWithin(Promise.all(releases).then(() => {}), RELEASE_WAIT_MS);
  }

  /** Called when the attempt has an outcome that is not recorded yet. */
  onExecuted(attempt: Attempt): void {
    const { outcome, running, interruption, receiver } = attempt;
    if (running && interruption && receiver?.policy.ordered) {
      this.#core.delivery.orderingKeys.block(attempt.delivery, running, attempt.timeoutMs ?? attempt.leaseMs);
    }
    if (!this.#options.breaker || outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core, attempt);
    if (isDestinationUnavailable(outcome, retry) || suspensionMs(outcome, retry) !== undefined) {
      this.#suspending.add(attempt);
    }
  }

  /** Frees the attempt's slot, if it has one. A batch's slot is freed by its last attempt. */
  freeSlot(attempt: Attempt): void {
    if (!this.#running.delete(attempt)) return;
    const state = this.#stateOf(attempt.delivery.receiverKey);
    state.ended++;
    if (attempt.batch?.leave(attempt) !== false) this.#slots.release(state);
    this.#notify();
  }

  /** Updates the circuit breaker. Only a recorded attempt that reached its handler shows the destination's state. */
  onSettled(attempt: Attempt): void {
    const { breaker } = this.#options;
    const isConclusive = attempt.wasRecorded && attempt.context !== undefined;
    const wasSuspending = this.#suspending.delete(attempt);
    const hasSuspended = wasSuspending && isConclusive && this.#suspend(attempt, breaker!);
    if (attempt.probe) breaker!.endProbe(attempt.probe, isConclusive && !hasSuspended);
    attempt.probe = undefined;
    if (wasSuspending) this.#notify();
  }

  #suspend(attempt: Attempt, breaker: CircuitBreaker): boolean {
    const { outcome, delivery: { receiverKey } } = attempt;
    if (outcome?.kind !== "failed") return false;
    const circuit = this.#stateOf(receiverKey).circuit!;
    const requestedMs = suspensionMs(outcome, retryContextOf(this.#core, attempt));
    if (requestedMs !== undefined) {
      breaker.suspend(circuit, requestedMs);
      return true;
    }
    const ms = breaker.trip(circuit);
    if (ms !== undefined) {
      log.warn("destination of receiver {receiver} is unavailable ({error}); retrying in {seconds} s", {
        receiver: receiverKey,
        error: errorClass(outcome.error),
        seconds: Math.round(ms / 100) / 10,
      });
    }
    return true;
  }

  /** Called last for every attempt, including one that skipped the calls above. */
  onFinished(attempt: Attempt): void {
    this.freeSlot(attempt);
    if (attempt.probe || this.#suspending.size > 0) this.onSettled(attempt);
    this.#unfinished.delete(attempt);
    this.#notify();
  }

  /** Attempts that hold a slot. */
  get running(): Attempt[] {
    return [...this.#running];
  }

  /** Attempts that are queued, running or being recorded. */
  get unfinished(): Attempt[] {
    return [...this.#unfinished];
  }

  /** Resolves when every attempt has finished, or the signal aborts. */
  idle(signal?: AbortSignal): Promise<void> {
    return this.waitUntil(() => {
      // No further claim will fill a lingering batch.
      if (this.#queued.length === 0) this.#output.batches.close();
      return this.#unfinished.size === 0;
    }, signal);
  }

  /** Resolves when the condition holds or the signal aborts. It is checked whenever slots or queues change. */
  async waitUntil(condition: () => boolean, signal?: AbortSignal): Promise<void> {
    const notify = (): void => this.#notify();
    signal?.addEventListener("abort", notify);
    while (!signal?.aborted && !condition()) await this.#nextChange();
    signal?.removeEventListener("abort", notify);
  }

  #nextChange(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  #notify(): void {
    if (this.#waiters.length === 0) return;
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  #stateOf(key: string): ReceiverState {
    let state = this.#states.get(key);
    if (state === undefined) {
      this.#states.set(key, state = new ReceiverState(key, this.#core.registry.receivers.get(key)));
    }
    return state;
  }
}

/** Counts attempts by receiver for a log line, such as `mail (3), stock (1)`. */
export function summarizeByReceiver(attempts: readonly Attempt[]): string {
  const byKey = Map.groupBy(attempts, ({ delivery }) => delivery.receiverKey);
  return [...byKey].map(([key, { length }]) => `${key} (${length})`).join(", ");
}
