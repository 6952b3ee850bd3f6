import type { Core } from "../../core.ts";
import { isThrown, RetryAfter } from "../../retry/control_errors.ts";
import { isCrashSuspect } from "../../retry/crash_suspect.ts";
import { isDestinationUnavailable, suspensionMs } from "../../retry/decide_settlement.ts";
import { errorClass } from "../../retry/error_text.ts";
import type { ClaimedDelivery } from "../../storage/records.ts";
import { yieldIfDue } from "../../util/event_loop.ts";
import { logger, LogThrottle } from "../../util/log.ts";
import type { Admission, AdmissionOptions } from "../admission/admission.ts";
import type { CircuitBreaker } from "../admission/circuit_breaker.ts";
import type { Hold } from "../admission/hold.ts";
import { type Attempt, retryContextOf } from "../attempt.ts";
import { AttemptSet } from "../attempt_set.ts";
import type { OpenBatches } from "../executor/open_batches.ts";
import type { Capacity, Fetcher } from "../fetcher/fetcher.ts";
import { DeferralWatcher } from "./deferral_watcher.ts";
import { AttemptQueue, QueueEntry, Submission } from "./queue.ts";
import { completesWithin } from "../../util/timeout.ts";
import { deliveryStateOf } from "../state.ts";

const log = logger(["delivery"]);

/** Bounds the wait for a release to be written, so that an outage does not stall the caller. */
const RELEASE_WAIT_MS = 1000;

/** Where attempts go when they leave the queue. Either call must lead to `onFinished`. */
export interface SchedulerOutput {
  readonly batches: OpenBatches;
  start(attempt: Attempt): void;
  /** Gives up the claim; the row is claimable again after `delayMs`. */
  release(attempt: Attempt, delayMs: number): Promise<void>;
  /** Called when a target that was left out of claims may have a slot, or a suspension has ended early. */
  wake(): void;
}

/** When queued attempts stop waiting for a slot and are released to other workers. */
export interface WaitLimits {
  readonly signal?: AbortSignal | undefined;
  /** In milliseconds. Default: no limit. */
  readonly slotWaitTimeoutMs?: number;
  /** Called with each row that is released after that time. */
  readonly onExpired?: (row: ClaimedDelivery) => void;
}

/** Queues claimed attempts, starts each when `Admission` allows it, and tells `Admission` how they end. */
export class Scheduler {
  readonly deferrals: DeferralWatcher;
  readonly #core: Core;
  readonly #options: AdmissionOptions;
  readonly #admission: Admission;
  readonly #output: SchedulerOutput;
  readonly #fetcher: Fetcher;
  readonly #running = new AttemptSet("runningIndex");
  readonly #unfinished = new AttemptSet("unfinishedIndex");
  /** Attempts that will suspend a circuit once recorded. Nothing on that circuit starts meanwhile. */
  readonly #suspending = new Map<Attempt, readonly [CircuitBreaker, string]>();
  readonly #waiters: (() => void)[] = [];
  readonly #logThrottle = new LogThrottle();
  /** The queues that are not empty. */
  #queued: AttemptQueue[] = [];
  #sequence = 0;
  #isDispatching = false;

  constructor(core: Core, options: AdmissionOptions, admission: Admission, fetcher: Fetcher, output: SchedulerOutput) {
    this.#core = core;
    this.#options = options;
    this.#admission = admission;
    this.#fetcher = fetcher;
    this.#output = output;
    this.deferrals = new DeferralWatcher(core, () => output.wake());
  }

  /** Shared slots that are not in use. */
  get freeSlots(): number {
    return this.#admission.slots.free;
  }

  /** How many attempts have started. */
  get started(): number {
    return this.#admission.started;
  }

  /** How many attempts are queued, running or being recorded. */
  get unfinishedCount(): number {
    return this.#unfinished.size;
  }

  /** The targets that are suspended or at a limit. */
  *heldTargets(): Iterable<{ readonly receiverKey: string; readonly target: string; readonly hold: Hold }> {
    for (const held of this.#admission.suspendedTargets()) yield { ...held, hold: "suspended" };
    yield* this.#fetcher.limiter?.heldTargets() ?? [];
  }

  /** Called after each claim. Slots that were kept for a receiver without rows go to the others. */
  onClaimed(capacity: Capacity, rows: readonly ClaimedDelivery[]): void {
    const { backlogged } = this.#admission.slots;
    const before = backlogged.size;
    this.#admission.onClaimed(capacity, rows);
    if (backlogged.size < before) this.#onSlotAvailable();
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
    this.#admission.recoveryLimit = Infinity;
    if (!attempts.some(({ delivery, receiver }) => delivery.lapses > 0 && receiver)) {
      return await this.#enqueue(attempts, limits);
    }
    // If one of these crashes the process again, every claim held here lapses with it. So hold few, and a suspect alone.
    const { concurrency } = this.#options;
    const suspect = attempts.find(({ delivery }) => this.isSuspect(delivery));
    // A claim is made of several queries, so younger rows may precede the suspect. They must not take its turn.
    const ahead = suspect === undefined
      ? attempts
      : attempts.slice(0, attempts.indexOf(suspect)).filter(({ delivery }) => isOlder(delivery, suspect.delivery));
    const kept = ahead.length > 0 ? ahead.slice(0, concurrency) : [suspect!];
    this.#admission.recoveryLimit = suspect ? 1 : concurrency;
    // The relay may move on during the release, and its shutdown must wait for these too. It always awaits a suspect.
    if (ahead.length > 0) kept.forEach((attempt) => this.#unfinished.add(attempt));
    await this.#releaseAll(attempts.filter((attempt) => !kept.includes(attempt)));
    if (ahead.length > 0) return await this.#enqueue(kept, limits);

    const { signal } = limits;
    this.#admission.hasSuspect = true;
    await this.idle(signal);
    const started = await this.#enqueue(kept, { signal });
    await this.idle(signal);
    this.#admission.hasSuspect = false;
    return started;
  }

  async #enqueue(attempts: readonly Attempt[], { signal, slotWaitTimeoutMs, onExpired }: WaitLimits): Promise<number> {
    if (attempts.length === 0 || signal?.aborted) {
      await this.#releaseAll(attempts);
      return 0;
    }
    const submission = new Submission(attempts.length);
    const queues = new Map(this.#queued.map((queue) => [queue.target ?? queue.state, queue]));
    for (const attempt of attempts) {
      const state = this.#admission.stateOf(attempt.delivery.receiverKey);
      const target = state.targets?.get(attempt.delivery.target);
      let queue = queues.get(target ?? state);
      if (queue === undefined) {
        this.#queued.push(queue = new AttemptQueue(state, target));
        queues.set(target ?? state, queue);
      }
      queue.entries.push(new QueueEntry(attempt, submission, this.#sequence++));
      this.#admission.onQueued(state, target, 1);
      this.#unfinished.add(attempt);
    }
    const withdraw = (): void => void this.#withdraw(submission);
    signal?.addEventListener("abort", withdraw);
    if (this.#isDispatching) this.#notify();
    else void this.#dispatch();
    const timer = slotWaitTimeoutMs === undefined || submission.remaining === 0
      ? undefined
      : this.#expireAfter(submission, slotWaitTimeoutMs, onExpired);
    await submission.done.promise;
    clearTimeout(timer);
    signal?.removeEventListener("abort", withdraw);
    return submission.started;
  }

  /** Withdraws the submission after `ms`, and lowers each late receiver's prefetch to what it finished in that time. */
  #expireAfter(submission: Submission, ms: number, onExpired: WaitLimits["onExpired"]): ReturnType<typeof setTimeout> {
    const endedBefore = new Map(this.#queued.map(({ state }) => [state, state.ended]));
    return setTimeout(() => {
      for (const { state, target } of this.#withdraw(submission, onExpired)) {
        this.#admission.onExpired(state, target, state.ended - endedBefore.get(state)!);
      }
    }, ms);
  }

  // A loop of its own, so that an attempt does not inherit the async context of the one whose slot it gets.
  async #dispatch(): Promise<void> {
    this.#isDispatching = true;
    let isRefreshed = false;
    while (this.#queued.length > 0) {
      const yielding = yieldIfDue();
      if (yielding) await yielding;
      const queue = this.#nextEligible();
      if (queue !== undefined) {
        // The row may have been claimed long ago, before a pause.
        const refreshing: Promise<void> | undefined = isRefreshed ? undefined : this.#fetcher.pauses.refreshForStart();
        isRefreshed = refreshing !== undefined;
        if (refreshing) await refreshing;
        else this.#startNext(queue);
      } else {
        for (const { state, target } of this.#queued) this.#admission.onWaiting(state, target);
        this.#output.batches.close();
        await this.#nextChange();
        isRefreshed = false;
      }
    }
    this.#output.batches.linger();
    this.#isDispatching = false;
  }

  /** The queue with the lowest rank that may start, and among equals the oldest. */
  #nextEligible(): AttemptQueue | undefined {
    let next: AttemptQueue | undefined;
    let lowest = Infinity;
    let oldest = Infinity;
    for (const queue of this.#queued) {
      const { state, target } = queue;
      const { attempt, sequence } = queue.entries[0]!;
      const rank = this.#admission.rankOf(state, target);
      if (rank > lowest || (rank === lowest && sequence > oldest) || this.#isSuspending(queue)) continue;
      const needsSlot = this.#admission.slotHoldOf(state, target) !== undefined;
      if (needsSlot && !this.#output.batches.hasRoomFor(attempt, queue.batchGroup)) continue;
      next = queue;
      lowest = rank;
      oldest = sequence;
    }
    return next;
  }

  #isSuspending({ state, entries }: AttemptQueue): boolean {
    if (this.#suspending.size === 0) return false;
    const target = state.targetOf(entries[0]!.attempt.delivery);
    return [...this.#suspending.values()].some(([breaker, circuit]) =>
      breaker === this.#options.breaker
        ? circuit === state.circuit
        : breaker === state.targetBreaker && circuit === target
    );
  }

  #startNext(queue: AttemptQueue): void {
    const { state, target, entries, batchGroup } = queue;
    const { attempt, submission } = entries.shift()!;
    this.#admission.onQueued(state, target, -1);
    submission.started++;
    if (--submission.remaining === 0) submission.done.resolve();
    if (entries.length === 0) {
      this.#queued.splice(this.#queued.indexOf(queue), 1);
      this.#notify();
    }

    if (this.#admission.refusalOf(state, attempt.delivery.target)) return void this.#output.release(attempt, 0);
    if (state.receiver?.policy.ordered && deliveryStateOf(this.#core).orderingKeys.isBlocked(attempt.delivery)) {
      return void this.#output.release(attempt, this.#core.settings.pollMs);
    }
    attempt.probes = this.#admission.onStarted(state, state.targetOf(attempt.delivery));
    this.#running.add(attempt);
    if (!this.#output.batches.join(attempt, batchGroup)) state.pool.acquire(state);
    if (target) {
      const holder = attempt.batch ?? attempt;
      holder.slot = state.targets!.acquire(target, holder.slot, batchGroup);
      if (this.#output.batches.hasRoomFor(attempt, batchGroup)) holder.slot.since = Infinity;
    }
    this.#output.start(attempt);
  }

  /** Releases a submission's queued attempts, and returns their queues. */
  #withdraw(submission: Submission, onWithdrawn?: WaitLimits["onExpired"]): AttemptQueue[] {
    const isWithdrawn = (entry: QueueEntry): boolean => entry.submission === submission;
    const affected = this.#queued.filter((queue) => queue.entries.some(isWithdrawn));
    const entries = affected.flatMap((queue) => queue.entries.filter(isWithdrawn));
    for (const queue of affected) {
      const kept = queue.entries.filter((entry) => !isWithdrawn(entry));
      this.#admission.onQueued(queue.state, queue.target, kept.length - queue.entries.length);
      queue.entries = kept;
    }
    this.#queued = this.#queued.filter((queue) => queue.entries.length > 0);
    for (const { attempt } of entries) onWithdrawn?.(attempt.delivery);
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
      deliveryStateOf(this.#core).orderingKeys.block(attempt.delivery, running, attempt.timeoutMs ?? attempt.leaseMs);
    }
    if (!this.#options.breaker || outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core, attempt);
    if (isDestinationUnavailable(outcome, retry) || suspensionMs(outcome, retry) !== undefined) {
      const state = this.#admission.stateOf(attempt.delivery.receiverKey);
      const pausesTarget = isThrown(outcome.error, RetryAfter) && outcome.error.pausesTarget === true;
      this.#suspending.set(attempt, this.#admission.circuitFor(state, state.targetOf(attempt.delivery), pausesTarget));
    }
  }

  /** Frees the attempt's slot, if it has one. A batch's slot is freed by its last attempt. */
  freeSlot(attempt: Attempt): void {
    if (!this.#running.delete(attempt)) return;
    const state = this.#admission.stateOf(attempt.delivery.receiverKey);
    state.ended++;
    if (attempt.batch?.leave(attempt) === false) return;
    state.pool.release(state);
    state.targets?.release((attempt.batch ?? attempt).slot!, attempt.interruption?.kind === "timeout");
    this.#onSlotAvailable();
  }

  #onSlotAvailable(): void {
    if (this.#admission.takeTargetWaiting()) this.#output.wake();
    this.#notify();
  }

  /** Updates the circuits. Only a recorded attempt that reached its handler shows the destination's state. */
  onSettled(attempt: Attempt): void {
    const isConclusive = attempt.wasRecorded && attempt.context !== undefined;
    const suspending = this.#suspending.get(attempt);
    if (suspending && isConclusive) this.#suspend(attempt, ...suspending);
    for (const probe of attempt.probes ?? []) probe.breaker.endProbe(probe, isConclusive);
    attempt.probes = undefined;
    if (this.#suspending.delete(attempt)) this.#notify();
  }

  #suspend(attempt: Attempt, breaker: CircuitBreaker, circuit: string): void {
    const { outcome, delivery: { receiverKey } } = attempt;
    if (outcome?.kind !== "failed") return;
    const requestedMs = suspensionMs(outcome, retryContextOf(this.#core, attempt));
    if (requestedMs !== undefined) {
      const isWaiting = attempt.settlement?.kind === "deferredUntil";
      if (isWaiting) this.deferrals.add(attempt.delivery.fence.id, breaker, circuit, requestedMs);
      return breaker.suspend(circuit, requestedMs, receiverKey);
    }
    const ms = breaker.trip(circuit, undefined, receiverKey);
    if (ms === undefined) return;
    const properties = { receiver: receiverKey, error: errorClass(outcome.error), seconds: Math.round(ms / 100) / 10 };
    if (breaker === this.#options.breaker) {
      return log.warn(
        "destination of receiver {receiver} is unavailable ({error}); retrying in {seconds} s",
        properties,
      );
    }
    // A target's name may be a URL or personal data, so its delivery identifies it. Thousands can be down at once.
    log[this.#logThrottle.level(receiverKey, "warn")](
      "the target of delivery {delivery} of receiver {receiver} is unavailable ({error}); retrying it in {seconds} s",
      { ...properties, delivery: attempt.delivery.fence.id },
    );
  }

  /** Called last for every attempt, including one that skipped the calls above. */
  onFinished(attempt: Attempt): void {
    this.freeSlot(attempt);
    if (attempt.probes || this.#suspending.size > 0) this.onSettled(attempt);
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
  async idle(signal?: AbortSignal): Promise<void> {
    await this.waitUntil(() => {
      // No further claim will fill a lingering batch.
      if (this.#queued.length === 0) this.#output.batches.close();
      return this.#unfinished.size === 0;
    }, signal);
    if (!signal?.aborted) await this.#fetcher.limiter?.flushed;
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
}

function isOlder(one: ClaimedDelivery, other: ClaimedDelivery): boolean {
  if (one.availableAt !== other.availableAt) return one.availableAt < other.availableAt;
  return BigInt(one.fence.id) < BigInt(other.fence.id);
}

/** Counts attempts by receiver for a log line, such as `mail (3), stock (1)`. */
export function summarizeByReceiver(attempts: readonly Attempt[]): string {
  const byKey = Map.groupBy(attempts, ({ delivery }) => delivery.receiverKey);
  return [...byKey].map(([key, { length }]) => `${key} (${length})`).join(", ");
}
