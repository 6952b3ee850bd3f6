import type { Core } from "../../core.ts";
import { LeaseLost } from "../../errors.ts";
import { isAnyOpen } from "../../firing/ambient.ts";
import { TxScope } from "../../firing/transaction.ts";
import { successSettlement } from "../../retry/decide_settlement.ts";
import type { Answer, Settlement } from "../../storage/contract/settlement.ts";
import { mayBeOutage } from "../../storage/connection/errors.ts";
import type { Acknowledgement } from "../../storage/contract/backend.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { realSleep } from "../../util/clock.ts";
import { UNLIMITED_MS } from "../../util/duration.ts";
import { failureCauseOf } from "../../util/failure_policy.ts";
import type { WriteOutage } from "../../util/write_outage.ts";
import type { Attempt, AttemptTransaction } from "../attempt/attempt.ts";
import type { AttemptTimeouts } from "./attempt_timeouts.ts";
import { type Release, transactionSlotsOf } from "./transaction_slots.ts";
import { openingError, type RequestWatch } from "../../storage/connection/own_requests.ts";
import type { WriteProbe } from "../attempt/write_probe.ts";

/** Options of {@linkcode ReceiverTransaction}. */
export interface ReceiverTransactionOptions {
  /** A caller's transaction, in which receivers' transactions become savepoints. */
  readonly within: StorageTransaction | undefined;
  /** Retries an opening that fails, and reports that to the relay. */
  readonly openingOutage: WriteOutage;
  readonly openings: RequestWatch;
  readonly writeProbe: WriteProbe;
  readonly timeouts: AttemptTimeouts;
  /** Receivers whose transaction once lasted more than half their lease. */
  readonly longTransactions: Set<string>;
}

/**
 * The transaction behind `ctx.transaction()`. It commits a receiver's work together with the new status of its
 * delivery, or of a whole batch.
 *
 * Opening it waits for a free connection (see `TransactionSlots`). The storage's `acknowledge` then begins a
 * transaction and locks the delivery's row, provided that this worker still holds the claim. `completer/commit.ts` ends
 * it with `finish` or `abandon`.
 */
export class ReceiverTransaction implements AttemptTransaction {
  readonly attempts: readonly Attempt[];
  /** Resolves as soon as the storage has a connection for it. Rejects if a claim was lost or an attempt interrupted. */
  readonly opened: Promise<TxScope>;
  isOpening = true;
  /** Set once it has opened. */
  scope: TxScope | undefined;
  /** The commit, once the first of its attempts has started it. */
  committing: Promise<void> | undefined;
  readonly #core: Core;
  readonly #first: Attempt;
  readonly #options: ReceiverTransactionOptions;
  readonly #ambient: { open: boolean; held?: StorageTransaction | undefined };
  #acknowledgement: Acknowledgement | null = null;
  #abandoning: Promise<void> | undefined;
  #releaseSlot: Release | undefined;
  #openedAt = 0;
  #wasUnanswered = false;

  constructor(core: Core, attempts: readonly Attempt[], options: ReceiverTransactionOptions) {
    this.attempts = attempts;
    this.#core = core;
    this.#first = attempts[0]!;
    this.#options = options;
    this.#ambient = this.#first.context!.ambient.transaction;
    this.opened = this.#open();
  }

  /** Records one settlement per attempt and ends the transaction. If it throws, call it again or abandon. */
  async finish(settlements: readonly Settlement[]): Promise<Answer[]> {
    const held = this.#acknowledgement!;
    const answers = this.#first.batch ? await held.finishAll(settlements) : [await held.finish(settlements[0]!)];
    this.#onEnded();
    return answers;
  }

  /** Rolls back as soon as it has opened, without waiting for a handler that may still be using it. */
  abandon(): Promise<void> {
    return this.#abandoning ??= this.opened.then((scope) => {
      void scope.fail();
      return this.#acknowledgement!.abandon().finally(() => this.#onEnded());
    }, () => {});
  }

  async #open(): Promise<TxScope> {
    const { receiverKey, ambient } = this.#first.context!;
    try {
      // A savepoint needs no connection, and a delivery nested in a transaction could wait for its own caller's slot.
      if (!this.#options.within && !isAnyOpen(ambient.transaction.outer)) {
        const slots = transactionSlotsOf(this.#core);
        const target = targetOf(this.#first);
        // The wait needs no timeout of its own, because each handler that holds a slot has one.
        this.#releaseSlot = slots.tryAcquire(receiverKey, target) ??
          await this.#untimed(slots.wait(receiverKey, this.#first.context!.signal, target));
      }
      this.#acknowledgement = await this.#tryToOpen().catch((error) => this.#retryDuringOutage(error));
      if (this.#acknowledgement === null) throw this.#interruptAll();
      this.#ambient.open = true;
      if (!this.#options.within) this.#ambient.held = this.#acknowledgement.tx;
      return this.scope = new TxScope(this.#core, this.#acknowledgement.tx);
    } catch (error) {
      this.#releaseSlot?.();
      throw error;
    } finally {
      this.isOpening = false;
    }
  }

  /**
   * None of the receiver's statements has run yet, so a failure is an outage, unless it is in a caller's transaction.
   */
  async #tryToOpen(): Promise<Acknowledgement | null> {
    const { within, openings, writeProbe } = this.#options;
    try {
      // An unanswered try may still wait for a lock on the server. More of them would use up its connections.
      if (this.#wasUnanswered) await openings.follow(writeProbe.run());
      return await openings.follow(this.#acknowledge());
    } catch (error) {
      this.#wasUnanswered ||= failureCauseOf(error) === "noReply";
      throw within ? error : openingError(this.#core.storage, error);
    }
  }

  /** Resolves to null if a claim was lost or an attempt interrupted. */
  async #acknowledge(): Promise<Acknowledgement | null> {
    // The handler's work covers all attempts. Committing it without one would let the next claim repeat that one's
    // part.
    if (this.attempts.some(({ interruption }) => interruption)) return null;
    const { storage, settings } = this.#core;
    const { within, longTransactions } = this.#options;
    const { batch, receiver, delivery, timeoutMs } = this.#first;
    const limits = { timeoutMs: timeoutMs ?? UNLIMITED_MS };
    this.#openedAt = performance.now();
    if (batch) return await storage.acknowledgeAll(this.attempts.map(({ fence }) => fence), limits, within);
    // Writing the success before the work also locks the row, which saves locking it separately. Two cases cannot do
    // so. For an ordered receiver, the key's next row would look claimable inside the transaction. And a failure has to
    // roll that write back, after which only the lease protects the row, and a long transaction may have outlived it.
    const writesSuccessFirst = !receiver?.policy.ordered && !longTransactions.has(delivery.receiverKey);
    const success = writesSuccessFirst && { success: successSettlement(settings) };
    return await storage.acknowledge(delivery.fence, { ...limits, ...success }, within);
  }

  /**
   * Opens the transaction once the database allows it, because giving up would repeat what the handler has done so far.
   * The wait may be as long as the attempts' timeout. Outside a relay, a caller is waiting for the result, so only a
   * connection limit is waited for.
   */
  #retryDuringOutage(error: unknown): Promise<Acknowledgement | null> {
    const first = this.#first;
    const { within, openingOutage } = this.#options;
    const until = performance.now() + (first.timeoutMs ?? Infinity);
    const shouldRetry = (error: unknown): boolean =>
      !within && !first.outcome && performance.now() < until &&
      (openingOutage.waits ? mayBeOutage(error) : failureCauseOf(error) === "connectionLimit");
    const what = `open the transaction of receiver ${first.delivery.receiverKey}`;
    return this.#untimed(
      openingOutage.retry(() => this.#tryToOpen(), error, { what, shouldRetry, sleep: realSleep }),
    );
  }

  /** Waiting for the outbox's database does not count toward the receiver's timeout. */
  #untimed<R>(wait: Promise<R>): Promise<R> {
    return this.#options.timeouts.excluding(this.attempts, wait);
  }

  /** Ends the attempts of a transaction that may not open, and returns the reason. */
  #interruptAll(): unknown {
    const { batch, delivery, fence, interruption } = this.#first;
    if (interruption && !batch) return interruption.reason;
    const reason = new LeaseLost(delivery.receiverKey, batch ? `${fence.id} or another one of its batch` : fence.id);
    // Which member was lost is unknown. Releasing it too is harmless: the fence prevents the write.
    for (const attempt of this.attempts) attempt.interrupt({ kind: batch ? "released" : "lost", reason });
    return reason;
  }

  #onEnded(): void {
    const { delivery, leaseMs } = this.#first;
    this.#ambient.open = false;
    this.#ambient.held = undefined;
    this.#releaseSlot?.();
    if (performance.now() - this.#openedAt >= leaseMs / 2) this.#options.longTransactions.add(delivery.receiverKey);
  }
}

function targetOf({ receiver, delivery }: Attempt): string | undefined {
  return receiver?.policy.targets && delivery.target;
}
