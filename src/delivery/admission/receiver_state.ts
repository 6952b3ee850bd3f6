import type { Receiver } from "../../declaration/receiver.ts";
import { circuitOf, type Suspensions } from "../breaker/suspensions.ts";
import { Share, type SlotPool } from "./slot_pool.ts";
import { TargetShares } from "./target_shares.ts";

/** A receiver's place in the round-robin of claims. */
export interface Turn {
  /** The sequence number of its latest start. The receiver with the lowest is next. */
  lastStart: number;
  /** Whether its latest claim found rows. */
  hadRows: boolean;
}

/**
 * Keeps the round-robin order, by giving each start of a delivery the next sequence number. It belongs to the outbox,
 * so that turns continue across `deliverPending` calls.
 */
export class Rotation {
  readonly #turns = new Map<string, Turn>();
  #last = 0;

  next(): number {
    return ++this.#last;
  }

  turnOf(receiverKey: string): Turn {
    let turn = this.#turns.get(receiverKey);
    if (turn === undefined) this.#turns.set(receiverKey, turn = { lastStart: 0, hadRows: false });
    return turn;
  }
}

/** What the states of all receivers share. */
export interface ReceiverInputs {
  readonly fairLanes: ReadonlySet<string>;
  readonly rotation: Rotation;
  /** Monotonic milliseconds. */
  now(): number;
}

/**
 * What the scheduling policy knows about one receiver in one pipeline: its running and queued deliveries, its turn, and
 * how far ahead to claim for it. `Admission` and the scheduler update it, and `policy.ts` reads it.
 */
export class ReceiverState extends Share {
  readonly key: string;
  /** Undefined when this process does not list it as a durable receiver; its rows then run no handler. */
  readonly receiver: Receiver | undefined;
  /** The group with which it is suspended: its lane, or itself if it is a publisher. */
  readonly circuit: string | undefined;
  /** Where its handlers get their slots. */
  readonly pool: SlotPool;
  readonly turn: Turn;
  /** Whether its lane's receivers take turns, instead of being served oldest row first. */
  readonly isInFairLane: boolean;
  /** A batch receiver fills a slot with a whole batch. */
  readonly rowsPerSlot: number;
  /** Divides its slots among its fan-out targets. Undefined if it has none. */
  readonly targets: TargetShares | undefined;
  /** Suspends single targets, and is created when first needed. Rows without a target use the circuit `""`. */
  targetSuspensions: Suspensions | undefined;
  /** Claimed rows that have not started. */
  queued = 0;
  /** Attempts that have given up their slot so far. */
  ended = 0;
  /**
   * How many rows may be claimed beyond the free slots. A fast receiver gets a whole batch. A slow one gets only as
   * many as start in time, so that its rows do not wait here while another relay could run them.
   */
  prefetch = Infinity;
  /** The pool's `freedCount` when this receiver's rows last timed out in the queue. Shows if a slot was freed since. */
  freedCountAtTimeout = 0;
  /** Whether a target with due rows has been left out for lack of a slot since the last claim. */
  hasSkippedTarget = false;

  constructor(
    key: string,
    receiver: Receiver | undefined,
    pool: SlotPool,
    { rotation, fairLanes, now }: ReceiverInputs,
  ) {
    const { limits, targets, batch } = receiver?.policy ?? {};
    super(Math.min(limits?.concurrency ?? Infinity, limits?.globalConcurrency ?? Infinity), targets !== undefined);
    this.key = key;
    this.receiver = receiver;
    this.circuit = receiver && circuitOf(receiver);
    this.pool = pool;
    this.turn = rotation.turnOf(key);
    this.isInFairLane = receiver !== undefined && fairLanes.has(receiver.policy.lane);
    this.rowsPerSlot = batch?.max ?? 1;
    this.targets = targets && new TargetShares(pool, this, now, limits?.perTarget?.concurrency);
  }

  /** The row's circuit in `targetSuspensions`. Old rows may have a target although the receiver no longer has any. */
  targetOf({ target }: { readonly target: string }): string {
    return this.hasTargets ? target : "";
  }

  /**
   * Lowers how many requests a publisher, or one of its targets, sends at once. Otherwise each successful probe would
   * be followed by a whole `batch`, of which a rate limiter refuses most.
   */
  onRefused(target: string, slots: number): void {
    const sender = this.targets?.get(target) ?? this;
    sender.throttledCap = Math.max(1, Math.min(sender.throttledCap, this.pool.size) - slots);
  }

  /** Gives back one of the slots that refusals have taken. */
  onAccepted(target: string): void {
    (this.targets?.get(target) ?? this).throttledCap++;
  }

  /** Whether each of its batches holds one target's deliveries, so that it can count against that target's limit. */
  get hasBatchPerTarget(): boolean {
    return this.rowsPerSlot > 1 && this.receiver!.policy.limits?.perTarget?.concurrency !== undefined;
  }

  get lastStart(): number {
    return this.turn.lastStart;
  }

  /** How many more slots it may take now. */
  get available(): number {
    return this.pool.availableTo(this);
  }
}
