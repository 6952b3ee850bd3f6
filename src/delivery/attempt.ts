import type { Core } from "../core.ts";
import type { DeliveryContext } from "../declaration/context.ts";
import type { Receiver } from "../declaration/receiver.ts";
import { LeaseLost } from "../errors.ts";
import type { AfterCommit } from "../firing/after_commit.ts";
import type { Ambient, AmbientTransaction } from "../firing/ambient.ts";
import type { TxScope } from "../firing/transaction.ts";
import type { RetryContext } from "../retry/decide_settlement.ts";
import type { Outcome } from "../retry/outcome.ts";
import type { Masked } from "../retry/private_values.ts";
import type { ClaimedDelivery } from "../storage/records.ts";
import type { Answer, Fence, Settlement } from "../storage/settlement.ts";
import { waitingSince } from "../storage/shared/claimed.ts";
import type { Acknowledgement, AcknowledgementLimits, StorageTransaction } from "../storage/storage.ts";
import { type Isolate, isolate } from "../util/async_context.ts";
import type { Probe } from "./admission/circuit_breaker.ts";
import type { TargetSlot } from "./admission/target_shares.ts";

/** Why an attempt was ended before its handler returned. */
export type Interruption = { readonly kind: "timeout" | "lost" | "released"; readonly reason: unknown };

/** The index of an attempt that is not in an `AttemptSet`. */
export const NOT_IN_SET = -1;

const NO_WORK: readonly AfterCommit[] = [];

/** One attempt at a claimed delivery. Each pipeline component fills in its own fields. */
export class Attempt {
  readonly delivery: ClaimedDelivery;
  /** Undefined when this process does not list the receiver. */
  readonly receiver: Receiver | undefined;
  readonly leaseMs: number;
  readonly timeoutMs: number | null;
  /** How long the row may wait for a process that can run it. */
  readonly graceMs: number;
  /** Enters the async context in which the attempt's callbacks start. */
  readonly isolate: Isolate;
  /** Set only while the outbox has observers. */
  timing: Timing | undefined;

  // Lease renewer; see `HeldLease`
  renewedAt = 0;
  isParked = false;

  // Scheduler
  /** Set when this attempt tests whether a suspended lane or target has recovered. */
  probes: readonly Probe[] | undefined;
  /** Set while it runs, if its receiver has targets. */
  slot: TargetSlot | undefined;

  // Executor
  payload: unknown;
  decoding: Promise<void> | "done" | undefined;
  context: AttemptContext | undefined;
  batch: AttemptBatch | undefined;
  /** The handler's promise, which can outlive an interrupted attempt. */
  running: Promise<unknown> | undefined;
  /** Monotonic time at which the attempt started. */
  startedAt: number | undefined;
  /** Monotonic time at which the attempt times out. */
  endsAt = Infinity;
  /** Monotonic time since which the timeout is paused. */
  pausedAt: number | undefined;
  interruption: Interruption | undefined;
  /** Ends the executor's current wait. */
  onInterrupt: ((interruption: Interruption, attempt: Attempt) => void) | undefined;
  /** Called once, when the handler ends or is interrupted. */
  ended: (() => void) | undefined;
  outcome: Outcome | undefined;

  // Completer
  /** What to record; null records nothing. */
  settlement: Masked<Settlement> | null | undefined;
  /** The database's result for the settlement. */
  answer: Answer | undefined;
  /** After-commit work for events fired in the receiver's transaction. */
  firedInside: readonly AfterCommit[] = NO_WORK;

  // Positions in the `AttemptSet`s that contain this attempt.
  runningIndex = NOT_IN_SET;
  unfinishedIndex = NOT_IN_SET;
  leaseIndex = NOT_IN_SET;
  timeoutIndex = NOT_IN_SET;
  /** Paused time that does not count towards `giveUpAfter`, in milliseconds. */
  pausedMs = 0;

  constructor(
    core: Core,
    delivery: ClaimedDelivery,
    graceMs: number = core.settings.orphanAfterMs,
    inContext: Isolate = isolate,
  ) {
    this.delivery = delivery;
    this.receiver = core.registry.receivers.get(delivery.receiverKey);
    this.graceMs = graceMs;
    this.isolate = inContext;
    this.leaseMs = leaseOf(core, this.receiver);
    this.timeoutMs = timeoutOf(core, this.receiver);
  }

  /** The attempt's number, starting at 1. */
  get number(): number {
    return this.delivery.attempts + 1;
  }

  get fence(): Fence {
    return this.delivery.fence;
  }

  /** Whether the receiver's transaction has locked the row. */
  get isLocked(): boolean {
    return this.context?.hasTransaction ?? false;
  }

  /** Ends the attempt because another worker may hold its row. */
  onLost(): void {
    this.interrupt({ kind: "lost", reason: new LeaseLost(this.delivery.receiverKey, this.fence.id) });
  }

  /** Whether the database holds this attempt's settlement. */
  get wasRecorded(): boolean {
    return this.answer === "applied" || this.answer === "already";
  }

  /** Ends the attempt early. Does nothing if it was already interrupted or has an outcome. */
  interrupt(interruption: Interruption): void {
    if (this.interruption || this.outcome) return;
    this.interruption = interruption;
    // One timer interrupts many attempts, and this runs their abort listeners and failure hooks.
    if (this.onInterrupt) this.isolate(this.onInterrupt, interruption, this);
  }

  /** A queued attempt often reaches V8's old generation, where it would retain these until a full collection. */
  dropReferences(): void {
    // A batch's context needs its attempts' contexts to reject late calls.
    if (this.batch !== undefined) return;
    this.payload = undefined;
    this.context = undefined;
    this.running = undefined;
    this.ended = undefined;
    this.firedInside = NO_WORK;
  }
}

/** Monotonic timestamps of an attempt, for metrics. */
export class Timing {
  readonly claimedAt: number;
  endedAt: number | undefined;

  constructor(claimedAt: number) {
    this.claimedAt = claimedAt;
  }
}

/** The transaction that a receiver opened with `ctx.transaction()`. */
export interface ReceiverTransaction {
  readonly acknowledgement: Acknowledgement;
  readonly scope: TxScope;
  /** Monotonic time just before it was opened. */
  readonly openedAt: number;
}

/** The pipeline's view of a receiver's `ctx`. Implemented and documented in `executor/context.ts`. */
export interface AttemptContext extends DeliveryContext {
  readonly core: Core;
  readonly ambient: Ambient & { readonly transaction: AmbientTransaction };
  readonly used: boolean;
  readonly busy: boolean;
  readonly hasTransaction: boolean;
  readonly isOpening: boolean;
  readonly unreachable: boolean;
  readonly acknowledgedElsewhere: boolean;
  abort(reason: unknown): void;
  share(transaction: Promise<ReceiverTransaction>): void;
  end(): void;
  close(): Promise<ReceiverTransaction | undefined>;
  closeAfterFailure(): Promise<ReceiverTransaction | undefined>;
  abandon(): void;
}

/** The pipeline's view of the batch that an attempt belongs to. Implemented and documented in `executor/batch.ts`. */
export interface AttemptBatch {
  readonly isForming: boolean;
  readonly isOpening: boolean;
  readonly running: readonly Attempt[];
  readonly transaction: Promise<ReceiverTransaction> | undefined;
  committing: Promise<void> | undefined;
  slot: TargetSlot | undefined;
  enter(attempt: Attempt): Promise<void>;
  leave(attempt: Attempt): boolean;
  openTransaction(
    by: AttemptContext,
    limits: AcknowledgementLimits,
    within?: StorageTransaction,
  ): Promise<ReceiverTransaction>;
}

/** How long the receiver's claims last without renewal, in milliseconds. */
export function leaseOf({ settings }: Core, receiver: Receiver | undefined): number {
  return receiver?.policy.leaseMs ?? settings.leaseMs;
}

/** How long the receiver's attempts may run, in milliseconds; null for no limit. */
export function timeoutOf({ settings }: Core, receiver: Receiver | undefined): number | null {
  const own = receiver?.policy.timeoutMs;
  return own === undefined ? settings.timeoutMs : own;
}

/** Collects the inputs of the retry decision. The backoff is the running release's, so changes apply to owed rows. */
export function retryContextOf(core: Core, attempt: Attempt): RetryContext {
  const { delivery, receiver } = attempt;
  const { settings } = core;
  const baseMs = receiver?.policy.backoffBaseMs ?? settings.backoffBaseMs;
  const owedSince = waitingSince(delivery);
  return {
    receiverKey: delivery.receiverKey,
    who: `Receiver "${delivery.receiverKey}"`,
    publishes: receiver?.policy.publishes !== undefined,
    eventName: delivery.event.name,
    version: delivery.event.version,
    attempt: attempt.number,
    maxAttempts: delivery.maxAttempts,
    lapses: delivery.lapses,
    // A receiver's base delay may exceed the default cap; it then acts as the cap.
    curve: { baseMs, capMs: receiver?.policy.backoffCapMs ?? Math.max(settings.backoffCapMs, baseMs) },
    owedSince,
    owedForMs: Number(delivery.claimedNow - owedSince) / 1000 - attempt.pausedMs,
    graceMs: attempt.graceMs,
    giveUpAfterMs: receiver?.policy.giveUpAfterMs,
    maxRetryAfterMs: settings.maxRetryAfterMs,
    keepSettled: settings.keepSettled,
  };
}
