import type { Core } from "../../core.ts";
import { runAfterCommit } from "../../firing/after_commit.ts";
import type { TxScope } from "../../firing/transaction.ts";
import { successSettlement } from "../../retry/decide_settlement.ts";
import type { Answer, FencedSettlement } from "../../storage/settlement.ts";
import { columnsOf } from "../../storage/shared/settle.ts";
import type { Instant } from "../../util/instant.ts";
import { LogThrottle } from "../../util/log.ts";
import type { Attempt } from "../attempt.ts";
import { reportOf } from "./attempt_report.ts";
import { commitReceiverWork, decide } from "./commit.ts";
import { reportFailure } from "./failure_reporter.ts";
import { SettlementBatcher, type SettlementBatcherOptions, type WriteResult } from "./settlement_batcher.ts";

/** How many attempts ended in each status. Statuses with a count of zero are omitted. */
export interface DeliveryCounts {
  /** Rescheduled by `NotYet`. */
  pending?: number;
  /** Delivered. */
  succeeded?: number;
  /** Failed, and will be retried. */
  failed?: number;
  /** Out of attempts, undecodable, or claimed too often without an outcome. */
  dead?: number;
  /** Addressed to a receiver that no process lists. */
  orphaned?: number;
  /** Not run, because the event was erased or deleted by hand. */
  cancelled?: number;
}

/** Options of {@linkcode Completer}; see `DeliveryPipelineOptions`. */
export interface CompleterOptions extends SettlementBatcherOptions {
  readonly within?: TxScope | undefined;
  readonly settleNow?: Instant | undefined;
}

/** Turns outcomes into settlements, records them and reports them. */
export class Completer {
  readonly counts: DeliveryCounts = {};
  readonly #core: Core;
  readonly #within: TxScope | undefined;
  readonly #batcher: SettlementBatcher;
  readonly #logThrottle = new LogThrottle();
  #hasFailed = false;

  constructor(core: Core, options: CompleterOptions) {
    const { within, settleNow } = options;
    this.#core = core;
    this.#within = within;
    this.#batcher = new SettlementBatcher(
      (group) => this.#write(group, settleNow ?? core.clock.now()),
      (ms) => core.clock.sleep(ms),
      options,
    );
  }

  /** Whether the caller's transaction has failed, so that nothing more can be recorded. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** The permanent errors with which the database has rejected outcomes. */
  get rejections(): Readonly<Pick<SettlementBatcher, "blockedBy" | "failed" | "firstRejection">> {
    return this.#batcher;
  }

  /** Decides the settlement. If the receiver opened a transaction, records the settlement there and ends it. */
  commit(attempt: Attempt): Promise<void> | void {
    if (attempt.context?.used) return commitReceiverWork(this.#core, attempt);
    attempt.context?.end();
    decide(this.#core, attempt);
  }

  /** Records a settlement that `commit` did not, in one statement with those of other attempts. */
  async record(attempt: Attempt): Promise<void> {
    if (attempt.answer !== undefined || !attempt.settlement) return;
    attempt.answer = await this.#batcher.settle(attempt.delivery.fence, attempt.settlement);
  }

  /** `commit` and `record` without promises, for a success that opened no transaction. */
  recordSuccess(attempt: Attempt, onRecorded: (attempt: Attempt) => void): void {
    attempt.context!.end();
    attempt.settlement = successSettlement(this.#core.settings);
    this.#batcher.send(attempt.delivery.fence, attempt.settlement, (answer) => {
      attempt.answer = answer;
      onRecorded(attempt);
    });
  }

  /** Gives up a claim without recording an attempt. The row is claimable again after `delayMs`. */
  release({ delivery }: Attempt, delayMs: number): Promise<WriteResult> {
    return this.#batcher.settle(delivery.fence, delayMs > 0 ? { kind: "postponed", delayMs } : { kind: "released" });
  }

  /** Updates counts and metrics. */
  count(attempt: Attempt): void {
    const core = this.#core;
    if (attempt.timing) core.observers.current?.attempted?.(reportOf(attempt, attempt.timing));
    if (!attempt.settlement || !attempt.wasRecorded) return;
    const { status } = columnsOf(attempt.settlement);
    if (status !== null) this.counts[status] = (this.counts[status] ?? 0) + 1;
    // `quietReceivers` needs to know of successes that leave no row. A caller's transaction may still roll back.
    if (status === "succeeded" && !core.settings.keepSettled && !this.#within) {
      core.rememberSuccess(attempt.delivery.receiverKey);
    }
  }

  /** Logs a failure and calls `onFailure`, or runs the after-commit work of events that the receiver fired. */
  async report(attempt: Attempt): Promise<void> {
    if (attempt.settlement?.kind !== "succeeded" || !attempt.wasRecorded) {
      await reportFailure(this.#core, attempt, this.#logThrottle);
    } else if (this.#within) {
      this.#within.afterCommit.push(...attempt.firedInside);
    } else {
      await runAfterCommit(this.#core, attempt.firedInside);
    }
  }

  /** Stops retrying writes that fail. The affected leases lapse. */
  stopRetrying(): void {
    this.#batcher.giveUp();
  }

  async #write(group: readonly FencedSettlement[], now: Instant | undefined): Promise<Answer[]> {
    const within = this.#within;
    if (!within) return await this.#core.storage.settle(group, now);
    try {
      return await this.#core.storage.settle(group, now, within.storageTx);
    } catch (error) {
      // A failed transaction rejects every later statement and must not commit, so retrying would never end.
      this.#hasFailed = true;
      await within.doom(error);
      return [];
    }
  }
}
