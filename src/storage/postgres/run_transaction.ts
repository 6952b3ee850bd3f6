/** Runs callbacks in new transactions on the work pool: the caller's work, and this library's own writes. */
import { cancelTimer, type SharedTimer } from "../../util/shared_timer.ts";
import { CommitUnanswered, IDLE_LIMIT_MS, NoAnswer } from "../connection/deadline.ts";
import type { GuardState } from "../connection/guard.ts";
import { variants } from "../sql/statement.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { OpenSavepoints } from "./connection/open_savepoints.ts";
import type { Statements } from "./statements/statements.ts";
import { PostgresTransaction } from "./transaction.ts";
import { StatementTracker } from "./connection/statement_tracker.ts";
import { TransactionSession } from "./connection/transaction_session.ts";
import { databaseError } from "../connection/errors.ts";
import type { Run, Session, Statement } from "./drivers/client.ts";
import { codeOf, isConnectionLoss } from "./drivers/errors.ts";
import { idleLimit, statementLimit } from "./statements/fragments/session.ts";
import { statement } from "./statements/statement.ts";

const ENDED = "Cannot use this transaction: it has ended; await what is done in it";

/** Equals no error, since the work may throw any value, even undefined. */
const NOTHING_THROWN = Symbol("nothing thrown");

/** Translates an error. `own` is false if it came from the caller's code. */
type TranslateError = (what: string, error: unknown, own: boolean) => Promise<unknown>;

/** Runs the caller's work in a new transaction, and resolves only once the commit is confirmed. */
export async function runTransaction<Tx, R>(
  connections: Connections<Tx>,
  statements: Statements,
  translateError: TranslateError,
  work: (tx: StorageTransaction<Tx>) => Promise<R>,
): Promise<R> {
  const scopes = new OpenSavepoints();
  const tracker = new StatementTracker();
  // Setting `refusal` makes the handle that the work received throw on any further use.
  const state: GuardState = { refusal: null, foreignSavepoints: { wereSet: false }, observer: tracker, scopes };
  let confirmed: Promise<void> | undefined;
  let thrown: unknown = NOTHING_THROWN;
  let hasBegun = false;
  let slowCommit: SharedTimer | undefined;
  const isCallerError = (error: unknown): boolean => error === thrown && !tracker.isOwnError(error);
  try {
    const result = await connections.transaction(async (begun, pool) => {
      hasBegun = true;
      // Fails the work if a silent failover takes its session. Only a consumer turns that check on, so the
      // application's own transactions cause no statements on other connections.
      tracker.session = new TransactionSession(connections, (error) => {
        state.refusal = ENDED;
        scopes.lost(error);
        tracker.lost(error);
        begun.cut?.();
        connections.lost(pool, true);
      });
      try {
        const result = await work(new PostgresTransaction(tracker.track(begun), statements, state, null, [], begun));
        state.refusal = ENDED;
        tracker.timeouts.stop();
        // Returning commits. Throw instead if a write was never awaited, or a savepoint or deferred statement failed.
        tracker.requireRun();
        if (scopes.areOpen) await scopes.end();
        tracker.check();
        // Not awaited here, so that no statement can come between this check and COMMIT.
        if (tracker.isInDoubt) confirmed = begun.confirm?.();
        slowCommit = connections.standby.timeCommit();
        return result;
      } catch (error) {
        thrown = error;
        state.refusal = ENDED;
        await scopes.end().catch(() => {});
        throw error;
      }
    }, { isCallerError, isCommitWaiting: () => tracker.isWaiting });
    await confirmed;
    await tracker.awaitDeferred();
    return result;
  } catch (reason) {
    const error = tracker.reasonOf(reason);
    // After a connection loss the work may still be running; its statements must fail instead of hanging.
    state.refusal = ENDED;
    for (const failure of [error, ...tracker.errors]) connections.failover.onError(failure);
    if (!isCallerError(error)) tracker.timeouts.onError(error);
    // The caller must learn that the commit's outcome is unknown.
    if (error instanceof CommitUnanswered) throw connections.translateError("commit the transaction", error);
    if (error instanceof NoAnswer) throw connections.translateError("use the transaction", error);
    // The error of a statement in the transaction reaches the caller unchanged, unless the connection was lost. Even
    // "read-only" need not be an outage, because the caller may have made the transaction read-only.
    const isOwn = tracker.isOwnError(error) ? isConnectionLoss(error) : !isCallerError(error);
    throw await translateError(hasBegun ? "use the transaction" : "open a transaction", error, isOwn);
  } finally {
    if (slowCommit !== undefined) cancelTimer(slowCommit);
    tracker.session?.unwatch();
  }
}

/**
 * Makes the server cancel a slow statement of this transaction, and end the transaction if its client vanishes. The
 * limits are literals, because an unprepared statement with parameters can cost an extra round trip.
 */
const writeLimits = variants(({ statementMs }: { statementMs: number }): Statement =>
  statement({
    name: "write_limits",
    sql: () => `select ${statementLimit(statementMs)} as statement_limit, ${idleLimit(IDLE_LIMIT_MS)} as idle_limit`,
  })
);

/**
 * Runs an internal write in its own transaction. A bare statement that times out on the client may still execute later,
 * on a slow server or once a connection is free. Here the server times out first, and a late BEGIN runs no work.
 *
 * @throws {DatabaseUnreachable} if nothing was changed
 * @throws {OutcomeUnknown} if COMMIT got no response
 */
export async function runWrite<R>(
  connections: Connections<unknown>,
  what: string,
  work: (on: Session) => Promise<R>,
): Promise<R> {
  try {
    return await connections.transaction(async (begun) => {
      // Shorter than the client's timeout, so that the server cancels the statement (57014) first.
      const statementMs = Math.max(1, Math.floor(connections.longTimeoutMs * 3 / 4));
      // Pipelined with the work's first statement.
      const [, result] = await Promise.all([begun.run(writeLimits({ statementMs }), [], false), work(begun)]);
      return result;
    });
  } catch (error) {
    if (codeOf(error) !== "57014") throw connections.translateError(what, error);
    throw databaseError(what, connections.address, error, { cause: "serverTimeout", code: "57014" });
  }
}

/** Runs work in a transaction with planner settings, so that stale statistics cannot cause a bad plan. */
export async function withSettings<R>(
  connections: Connections<unknown>,
  settings: Statement,
  what: string,
  work: (run: Run) => Promise<R>,
): Promise<R> {
  return await runWrite(connections, what, async (on) => {
    const run: Run = (statement, parameters) => on.run(statement, parameters, false);
    // Pipelined with the work's first statement.
    const [, result] = await Promise.all([run(settings, []), work(run)]);
    return result;
  });
}
