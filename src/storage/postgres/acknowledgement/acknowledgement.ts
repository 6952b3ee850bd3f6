import { WorkFailed } from "../../../errors.ts";
import { blameFor } from "../../../util/failure_policy.ts";
import { cancelTimer, sharedTimers } from "../../../util/shared_timer.ts";
import { completesWithin } from "../../../util/timeout.ts";
import type { Answer, Settlement } from "../../contract/settlement.ts";
import { NoAnswer } from "../../connection/deadline.ts";
import { databaseError, leavesNoConnection } from "../../connection/errors.ts";
import type { Acknowledgement } from "../../contract/backend.ts";
import { settlesWithin } from "../drivers/timers.ts";
import { TransactionSession } from "../connection/transaction_session.ts";
import { failureOf } from "../drivers/errors.ts";
import { PostgresTransaction } from "../transaction.ts";
import { type AcknowledgementContext, allLost, type OwnTransaction, type Strategy } from "./strategy.ts";

/** How long each step of ending a hung transaction may take: rollback, cancel, terminate, disconnect. */
const ABORT_STEP_TIMEOUT_MS = 500;

/**
 * An open acknowledgement. Its strategy sends the statements. This class checks that the handler's work is complete,
 * translates errors, and makes sure that the transaction ends in a bounded time even if the connection hangs.
 */
export class PostgresAcknowledgement<Tx> implements Acknowledgement<Tx> {
  readonly tx: PostgresTransaction<Tx>;
  readonly #context: AcknowledgementContext<Tx>;
  readonly #strategy: Strategy<Tx>;
  /** Rejects when we stop waiting for the server's reply. */
  readonly #givenUp = Promise.withResolvers<never>();

  constructor(strategy: Strategy<Tx>) {
    const { host, fences, transaction, scope, work } = strategy.context;
    this.#context = strategy.context;
    this.#strategy = strategy;
    this.#givenUp.promise.catch(() => {});
    if (transaction.owner === "library") this.#watchSession(transaction);
    const acknowledges = [...transaction.owner === "application" ? transaction.within.acknowledges : [], ...fences];
    this.tx = new PostgresTransaction(strategy.handlerSession, host.plans.statements, work.guard, null, acknowledges);
    scope.ended.then((reason) => work.onTransactionEnded(reason));
  }

  async finish(settlement: Settlement): Promise<Answer> {
    const [answer] = await this.finishAll([settlement]);
    return answer!;
  }

  async finishAll(settlements: readonly Settlement[]): Promise<Answer[]> {
    const { host: { connections }, transaction, work: { tracker } } = this.#context;
    const what = "commit a receiver's transaction";
    tracker.timeouts.stop();
    // From here on, a session that is gone may have committed.
    tracker.session?.unwatch();
    if (tracker.session?.goneWith) throw connections.translateError(what, tracker.databaseFailure);
    const slowCommit = connections.standby.timeCommit();
    try {
      return await this.#finish(settlements);
    } catch (error) {
      if (transaction.owner === "application" || error instanceof WorkFailed) throw error;
      tracker.timeouts.onError(error);
      const reason = tracker.timeouts.error ?? error;
      const failure = failureOf(reason);
      if (!leavesNoConnection(failure?.cause) || blameFor(failure!.cause) !== "outage") {
        throw connections.translateError(what, reason);
      }
      // This session was connected, so a refusal to connect came from another server, such as that of a foreign table.
      throw databaseError(what, connections.address, reason, { ...failure!, cause: "unknown" });
    } finally {
      cancelTimer(slowCommit);
    }
  }

  async abandon(): Promise<void> {
    const { work } = this.#context;
    work.tracker.session?.unwatch();
    work.onHandlerReturned();
    work.savepoints.cut();
    await this.#forceEnd();
  }

  /** Notices if the session disappears without closing its socket, as in a failover. */
  #watchSession(
    { begun, pool, requestedAt, session: { pid, idleTimeout, transactionTimeout } }: OwnTransaction<Tx>,
  ): void {
    const { host: { connections }, work } = this.#context;
    work.tracker.timeouts.set(idleTimeout, transactionTimeout, requestedAt);
    const session = work.tracker.session = new TransactionSession(connections, (error) => {
      work.onTransactionEnded(error);
      begun.cut?.();
      connections.lost(pool, true);
    });
    session.pid = String(pid);
    session.watch();
  }

  async #finish(settlements: readonly Settlement[]): Promise<Answer[]> {
    const { fences, transaction, work } = this.#context;
    const strategy = this.#strategy;
    const keepsWork = settlements.some(({ kind }) => kind === "succeeded");
    work.onHandlerReturned();
    // If the database made the handler fail, report that instead of recording a failed attempt.
    const databaseFailure = !keepsWork && transaction.owner === "library" && work.tracker.databaseFailure;
    if (databaseFailure) throw databaseFailure;
    try {
      if (keepsWork) work.tracker.requireRun();
      if (work.savepoints.areOpen) await work.savepoints.end();
    } catch (error) {
      // Work that the handler did not await may be missing from the transaction.
      if (keepsWork && !strategy.isAbandoned) throw new WorkFailed(error);
    }
    const outcomes = fences.map((fence, index) => ({ fence, settlement: settlements[index]! }));
    if (strategy.isAbandoned) return allLost(outcomes);
    return await this.#withDeadline(keepsWork ? strategy.commit(outcomes) : strategy.rollBackAndRecord(outcomes));
  }

  /** Waits for the strategy's answers, and forces the transaction to end if they are overdue. */
  async #withDeadline(finishing: Promise<Answer[]>): Promise<Answer[]> {
    const { host: { connections }, work } = this.#context;
    const answered = Promise.race([finishing, this.#givenUp.promise]);
    while (!await completesWithin(answered, connections.deadlineMs, sharedTimers)) {
      // A handler's statement that is queued before COMMIT has its own timeout.
      if (work.tracker.isWaiting) continue;
      await this.#forceEnd();
      // A query that postgres.js dropped never settles, even after the rollback.
      if (!await settlesWithin(answered, ABORT_STEP_TIMEOUT_MS)) this.#givenUp.reject(new NoAnswer());
      break;
    }
    return await answered;
  }

  /** Rolls back, escalating to closing the connection. Returns within a bounded time even if every step hangs. */
  async #forceEnd(): Promise<void> {
    const { host: { connections, plans: { statements } }, transaction, scope } = this.#context;
    const ending = this.#strategy.abandon();
    if (await settlesWithin(ending, ABORT_STEP_TIMEOUT_MS)) return;
    // The server keeps running a statement, and locking its row, after the client disconnects, so stop it there first.
    // Prefer cancelling: after a termination, postgres.js passes the error to the connection's next user.
    if (transaction.owner === "library") {
      const { cancelBackend, terminateBackend } = statements;
      const session = { ...transaction.session, isCommitSent: scope.isKept };
      for (const stop of [cancelBackend, terminateBackend]) {
        const request = connections.onRelayPool("end a hung session", stop, stop.bind(session));
        await settlesWithin(request, ABORT_STEP_TIMEOUT_MS);
        if (await settlesWithin(ending, ABORT_STEP_TIMEOUT_MS)) return;
      }
      connections.endLater(terminateBackend, terminateBackend.bind(session));
      if (scope.isKept) connections.standby.onUnanswered();
      transaction.begun.cut?.();
    }
    await settlesWithin(ending, ABORT_STEP_TIMEOUT_MS);
    this.#givenUp.reject(new NoAnswer());
    // The server never responded, so the pool's other connections may be dead too.
    if (transaction.owner === "library") connections.lost(transaction.pool, true);
  }
}
