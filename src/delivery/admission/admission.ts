import type { Receiver } from "../../declaration/receiver.ts";
import type { Probe, Suspensions } from "../breaker/suspensions.ts";
import { OutageDetector } from "../breaker/outage_detector.ts";
import { type ReceiverInputs, ReceiverState } from "./receiver_state.ts";
import { SlotPool } from "./slot_pool.ts";
import { SuspectTurns } from "./suspect_turns.ts";
import type { TargetState } from "./target_shares.ts";

/** How long a relay's claimed rows wait for a slot before they are released to other relays. */
export const SLOT_WAIT_TIMEOUT_MS = 250;
/** The largest allowed `batchSize`. Once a receiver's prefetch reaches this, it is treated as unlimited. */
const MAX_CLAIM = 1_000;

/** Options of {@linkcode Admission}. */
export interface AdmissionOptions {
  /** The number of shared slots. */
  readonly concurrency: number;
  /** Whether all deliveries, including publishers', run strictly one after another. */
  readonly serial: boolean;
  /** Whether a receiver's oldest rows are claimed first, whatever their target. Otherwise targets take turns. */
  readonly claimsInDueOrder: boolean;
  /** Whether receivers and targets get equal shares of contended slots. Default false: the oldest delivery is next. */
  readonly isFair?: boolean;
  /** Whether another claim always follows, as in a relay without `passes`. Default false. */
  readonly runsUntilStopped?: boolean;
  /** The most slots kept free for idle receivers, one for each. Default 0, which also reserves none for targets. */
  readonly reservedSlots?: number;
  /** The receivers for which claims are planned. Default: none. */
  readonly receivers?: readonly string[];
  /** Those of lanes and publishers. Without it, deferrals are recorded but suspend nothing. */
  readonly suspensions?: Suspensions;
  /** Whether a suspension lasts until the pipeline ends, as in `deliverPending`. Default false. */
  readonly isSinglePass?: boolean;
  /** Treats receivers as if they had no `circuitBreaker`, so that every failure uses an attempt. Default false. */
  readonly countsEveryFailure?: boolean;
  /** Whether an attempt of the receiver is likely to end before the caller's deadline. Default: always. */
  readonly fitsDeadline?: ((receiverKey: string) => boolean) | undefined;
}

/** What the policy reads from outside. None of it does I/O. */
export interface AdmissionInputs extends ReceiverInputs {
  readonly receivers: Pick<ReadonlyMap<string, Receiver>, "get">;
  isPaused(receiverKey: string, target?: string): boolean;
  hasPausedTarget(receiverKey: string): boolean;
  /** How many more rows fit into the receiver's open batches. Such rows need no slot of their own. */
  batchRoom(receiverKey: string): number;
}

/** The policy's view of a scheduler's queue: the claimed rows of one receiver or target that wait for a slot. */
export interface WaitingRows {
  readonly state: ReceiverState;
  /** Undefined if the receiver has no targets. */
  readonly target: TargetState | undefined;
  /** The row that would start next. */
  readonly firstRow: { readonly target: string };
}

/**
 * The in-memory state from which the [scheduling policy](./policy.ts) decides what to claim and start: the slots in
 * use, the suspensions, and what recent claims have found. Each delivery pipeline has one, and updates it through the
 * `on...` methods.
 *
 * A slot is the right to run one handler. Receivers share `concurrency` slots. A publisher, which is a receiver that
 * sends to a broker, only waits for confirmations, so it has a pool of slots of its own.
 */
export class Admission {
  readonly options: AdmissionOptions;
  readonly inputs: AdmissionInputs;
  readonly slots: SlotPool;
  /** The receivers for which this pipeline plans claims. */
  readonly served: ReceiverState[];
  /**
   * Maps each failed attempt that is still being recorded to the circuit that it will then suspend. Nothing
   * on that circuit starts in the meantime.
   */
  readonly suspending: Map<object, readonly [Suspensions, string]> = new Map();
  readonly outageDetector: OutageDetector;
  /** Whether a delivery that may have crashed a process is running alone, or waiting to. */
  hasCrashSuspect = false;
  readonly suspectTurns: SuspectTurns;
  /**
   * The most rows for the next claim, if the last one returned rows whose lease had lapsed. More such rows usually
   * follow, and the scheduler keeps only a few at a time, so a larger claim would only be released again.
   */
  claimLimitAfterLapse = Infinity;
  /** Whether a target has been left out of a claim for lack of a slot. If so, a freed slot calls for a claim. */
  isTargetWaiting = false;
  readonly #states = new Map<string, ReceiverState>();

  constructor(options: AdmissionOptions, inputs: AdmissionInputs) {
    const { concurrency, reservedSlots = 0, receivers = [], serial } = options;
    const sharing = receivers.filter((key) => serial || !inputs.receivers.get(key)?.policy.publishes);
    this.options = options;
    this.inputs = inputs;
    this.outageDetector = new OutageDetector(options.isSinglePass ?? false);
    this.suspectTurns = new SuspectTurns(inputs.now);
    this.slots = new SlotPool(concurrency, reservedSlots, sharing.length);
    this.served = receivers.map((key) => this.stateOf(key));
  }

  /** The states that have been created, by receiver key. */
  get states(): ReadonlyMap<string, ReceiverState> {
    return this.#states;
  }

  /** Plans claims for one more receiver, unless it does already. No slot is reserved for it. */
  serve(key: string): void {
    const state = this.stateOf(key);
    if (!this.served.includes(state)) this.served.push(state);
  }

  /** Returns the receiver's state, which is created on first use. */
  stateOf(key: string): ReceiverState {
    let state = this.#states.get(key);
    if (state !== undefined) return state;
    const listed = this.inputs.receivers.get(key);
    const receiver = listed?.policy.mode === "durable" ? listed : undefined;
    const atOnce = this.options.serial ? undefined : receiver?.policy.publishes?.atOnce;
    const pool = atOnce === undefined ? this.slots : new SlotPool(atOnce, this.slots.reserved, 1);
    this.#states.set(key, state = new ReceiverState(key, receiver, pool, this.inputs));
    return state;
  }

  /**
   * How many of the receiver's rows may be claimed, ignoring slots and limits. It is 0 if the receiver is paused,
   * suspended, too slow for the caller's deadline or between two crash suspects, 1 if a suspension calls for a trial
   * delivery (a probe), and otherwise Infinity.
   */
  allowanceOf({ key, circuit, hasTargets, targetSuspensions }: ReceiverState): number {
    const { suspensions, fitsDeadline } = this.options;
    if (this.inputs.isPaused(key) || fitsDeadline?.(key) === false || this.suspectTurns.heldMs(key, "") > 0) return 0;
    const own = hasTargets ? undefined : targetSuspensions?.allowance("");
    return Math.min(suspensions?.allowance(circuit!, key) ?? Infinity, own ?? Infinity);
  }

  /** Whether an outcome that is being recorded will suspend the queue's first row. */
  isSuspending(queue: WaitingRows): boolean {
    if (this.suspending.size === 0) return false;
    const { state, firstRow } = queue;
    const target = state.targetOf(firstRow);
    return this.suspending.values().some(([suspensions, circuit]) =>
      suspensions === this.options.suspensions
        ? circuit === state.circuit
        : suspensions === state.targetSuspensions && circuit === target
    );
  }

  /**
   * Called when a delivery starts. Moves its receiver and its target, called `name`, to the back of the round-robin. If
   * it is the first delivery after a suspension, returns a probe for each circuit that it tests.
   */
  onStarted(state: ReceiverState, name: string, target: TargetState | undefined): readonly Probe[] | undefined {
    state.turn.lastStart = this.inputs.rotation.next();
    if (target) target.lastStart = state.turn.lastStart;
    const shared = state.circuit === undefined
      ? undefined
      : this.options.suspensions?.startProbe(state.circuit, state.key, state.hasTargets);
    const own = state.targetSuspensions?.startProbe(name);
    return (shared || own) && [shared, own].filter((probe) => probe !== undefined);
  }

  /**
   * Called when claimed rows are released because no slot became free in time. Makes the next claims smaller. `ended`
   * is how many attempts the receiver finished during the wait, and so how many rows are worth claiming ahead.
   */
  onSlotWaitTimeout(state: ReceiverState, target: TargetState | undefined, ended: number): void {
    if (target && this.options.isFair) state.targets!.onSlotWaitTimeout(target);
    else state.prefetch = ended;
    state.freedCountAtTimeout = state.pool.freedCount;
    this.#markBacklogged(state);
  }

  /**
   * Called after a claim for the receivers in `asked`. Lets their prefetch grow again by a quarter. A receiver that had
   * no rows, or may not be claimed, stops counting as backlogged, so no share of the slots is kept for it.
   */
  onClaimed(asked: ReadonlySet<string>, rows: readonly { readonly receiverKey: string }[]): void {
    const withRows = new Set<string>();
    for (const { receiverKey } of rows) withRows.add(receiverKey);
    for (const state of this.served) {
      const { key, pool, turn, hasSkippedTarget } = state;
      state.hasSkippedTarget = false;
      if (asked.has(key)) {
        turn.hadRows = withRows.has(key);
        state.prefetch += state.prefetch >= MAX_CLAIM ? Infinity : Math.max(1, state.prefetch >> 2);
        if (!turn.hadRows && !hasSkippedTarget && state.queued === 0) pool.backlogged.delete(state);
      } else if (pool.backlogged.has(state) && this.allowanceOf(state) === 0) {
        pool.backlogged.delete(state);
      }
    }
  }

  /** Called when a target with due rows is left out of a claim for lack of a slot. */
  onTargetSkipped(state: ReceiverState, name: string): void {
    const target = state.targets!.peek(name);
    this.isTargetWaiting = true;
    if (state.targets!.isAtCap(target)) return;
    state.hasSkippedTarget = true;
    state.targets!.onWaiting(target, this.inputs.now());
    this.#markBacklogged(state);
  }

  #markBacklogged(state: ReceiverState): void {
    if (this.options.isFair && state.receiver) state.pool.backlogged.add(state);
  }
}
