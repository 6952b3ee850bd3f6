/**
 * The data structures in which `Scheduler` keeps claimed deliveries until a slot is free to run them. The rows of one
 * claim form a `Submission`, and are spread over one `AttemptQueue` for each receiver or target.
 */
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import type { WaitingRows } from "../admission/admission.ts";
import type { ReceiverState } from "../admission/receiver_state.ts";
import type { BatchGroup, TargetState } from "../admission/target_shares.ts";
import type { Attempt } from "../attempt/attempt.ts";

/** The progress of one claim's attempts through the queues. */
export class Submission {
  /** Attempts that are still queued. */
  remaining: number;
  /** Attempts that got a slot. */
  started = 0;
  /** Resolves when none remains. */
  readonly done: PromiseWithResolvers<void> = Promise.withResolvers();

  constructor(size: number) {
    this.remaining = size;
  }
}

/** An attempt that waits for a slot. */
export class QueueEntry {
  readonly attempt: Attempt;
  readonly submission: Submission;
  /** The order of arrival across all receivers. */
  readonly sequence: number;
  /** Whether its circuit has opened since the claim, so that it will be released instead of started. */
  yieldsToProbe = false;

  constructor(attempt: Attempt, submission: Submission, sequence: number) {
    this.attempt = attempt;
    this.submission = submission;
    this.sequence = sequence;
  }
}

/** The claimed attempts of one receiver, or of one of its targets, that have not started. */
export class AttemptQueue implements WaitingRows {
  readonly state: ReceiverState;
  readonly target: TargetState | undefined;
  /** Oldest first. */
  entries: QueueEntry[] = [];

  constructor(state: ReceiverState, target: TargetState | undefined) {
    this.state = state;
    this.target = target;
  }

  get firstRow(): ClaimedDelivery {
    return this.entries[0]!.attempt.delivery;
  }

  /** The first entry's place in the order of arrival. */
  get sequence(): number {
    return this.entries[0]!.sequence;
  }

  /** Updates the counts of queued rows that the policy reads. Call it whenever entries are added or removed. */
  count(change: number): void {
    this.state.queued += change;
    if (this.target) this.target.queued += change;
  }

  /** Whether the first entry would start as the probe of a suspended target, and its receiver has `circuitBreaker`. */
  get probesTarget(): boolean {
    const { hasTargets, receiver, targetSuspensions } = this.state;
    if (!hasTargets || !receiver?.policy.circuitBreaker) return false;
    return targetSuspensions?.allowance(this.firstRow.target) === 1;
  }

  /** Which batches these attempts may join. Undefined unless the receiver has both batches and targets. */
  get batchGroup(): BatchGroup | undefined {
    const { state, target } = this;
    return target && state.receiver?.policy.batch && state.targets!.batchGroupOf(target);
  }
}
