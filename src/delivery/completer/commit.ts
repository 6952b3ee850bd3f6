/**
 * The step after a handler has ended. It turns the attempt's outcome (what happened) into a settlement (what to write
 * to the delivery's row). If the handler used `ctx.transaction()`, the settlement is written in that transaction, which
 * is why such work commits exactly once. Otherwise `SettlementBatcher` writes it afterwards.
 */
import type { Core, OutboxSetup } from "../../core.ts";
import { DatabaseUnreachable, NoLongerNeeded, WorkFailed } from "../../errors.ts";
import type { TxScope } from "../../firing/transaction.ts";
import { isControlError, isThrown } from "../../retry/control_errors.ts";
import { successSettlement } from "../../retry/decide_settlement.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { decideWithReruns } from "../../retry/reruns.ts";
import type { Answer, Settlement } from "../../storage/contract/settlement.ts";
import { blameOf } from "../../storage/connection/errors.ts";
import { withDelayStart } from "../../storage/sql/settle.ts";
import { withFailureCause } from "../../util/failure_policy.ts";
import { completesWithin } from "../../util/timeout.ts";
import { type Attempt, type AttemptTransaction, retryContextOf } from "../attempt/attempt.ts";
import { withHistoryEntry } from "./attempt_history.ts";
import { timeoutAsOutage } from "../../storage/connection/own_requests.ts";
import { excuseStaleStatement } from "../../retry/stale_statements.ts";
import { confirmBlocked, isAcknowledgementBlocked } from "../attempt/blocked_acknowledgements.ts";
import type { WriteProbe } from "../attempt/write_probe.ts";
import { setAsideSharedError } from "../executor/shared_errors.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** Longer than any healthy commit. The server's own timeouts end a transaction that hangs beyond it. */
const COMMIT_TIMEOUT_MS = 40_000;

/**
 * Decides the settlement and ends the receiver's transaction. A success commits with the receiver's work; a failure is
 * recorded under the same lock after the work is rolled back. Sets `attempt.answer` if the settlement was written.
 * Returns a promise only if the receiver used the database through `ctx`.
 */
export function commit(core: OutboxSetup, attempt: Attempt, writeProbe: WriteProbe): Promise<void> | void {
  const { context, transaction, interruption } = attempt;
  if (interruption) {
    // The handler may be in the middle of a statement, so its connection is dropped and the batcher records the
    // outcome.
    transaction?.abandon().catch(() => {});
    // Time spent waiting for the outbox's database is not the receiver's failure.
    const { kind, reason } = interruption;
    // While commits wait for a standby they keep their locks, which the receiver's statements may need.
    if (kind === "timeout" && transaction && (transaction.isOpening || core.storage.standby.wasWaiting())) {
      attempt.outcome = { kind: "databaseOutage", error: reason };
    }
    if (kind === "timeout" && isAcknowledgementBlocked(attempt)) {
      return confirmBlocked(attempt, writeProbe).then(() => decide(core, attempt));
    }
  } else if (transaction) {
    // The first attempt of a batch commits for all.
    return transaction.committing ??= commitInTime(core, transaction.attempts, transaction);
  } else if (context?.isBusy || context?.acknowledgedElsewhere) {
    return commitInTime(core, [attempt]);
  }
  decide(core, attempt);
}

/** Applies the retry policy to the attempt's outcome. */
function decide(core: OutboxSetup, attempt: Attempt): void {
  // A success skips the retry policy, because collecting its inputs can cost more than a fast handler does.
  if (hasSucceeded(attempt)) {
    // A cancellation with an older snapshot learns of the routing from the router's success; see `isRoutedUnseen`.
    const isRouting = attempt.delivery.receiverKey === ROUTER_KEY;
    attempt.settlement = successSettlement(isRouting ? { keepSettled: true } : core.settings);
    return;
  }
  excuseFailure(core, attempt);
  const context = retryContextOf(core.settings, attempt);
  let settlement = decideWithReruns(core, attempt.fence.id, attempt.outcome!, context);
  if (setAsideSharedError(core, attempt, settlement)) {
    settlement = decideWithReruns(core, attempt.fence.id, attempt.outcome!, context);
  }
  attempt.settlement = settlement &&
    withHistoryEntry(core.registry, attempt, withDelayStart(settlement, core.clock.now()));
}

/** A handler's failure does not count if the database held up `ctx.acknowledge`, or a prepared statement was stale. */
function excuseFailure(core: Pick<Core, "storage" | "clock">, attempt: Attempt): void {
  const { outcome, delivery, batch } = attempt;
  if (outcome?.kind !== "failed" || hasChosenSettlement(attempt)) return;
  const { error } = outcome;
  const call = { who: `receiver ${delivery.receiverKey}`, id: delivery.fence.id, call: batch ?? attempt, error };
  if (isAcknowledgementBlocked(attempt)) attempt.outcome = { kind: "databaseOutage", error };
  else if (excuseStaleStatement(core, call)) attempt.outcome = { kind: "staleStatement", error };
}

/** Keeps an unresponsive connection from holding a slot or delaying shutdown forever. */
async function commitInTime(
  core: OutboxSetup,
  attempts: readonly Attempt[],
  transaction?: AttemptTransaction,
): Promise<void> {
  if (await completesWithin(commitAll(core, attempts, transaction), COMMIT_TIMEOUT_MS)) return;
  transaction?.abandon().catch(() => {});
  const error = withFailureCause(new Error(`No answer to the commit within ${COMMIT_TIMEOUT_MS} ms`), "noReply");
  for (const attempt of attempts) markUnrecorded(attempt, error);
}

/**
 * Waits for the receiver's pending work, decides each attempt's settlement, and commits them with that work.
 *
 * Deliveries that a batch receiver failed individually keep their own error and are recorded in the same commit.
 */
async function commitAll(
  core: OutboxSetup,
  attempts: readonly Attempt[],
  transaction?: AttemptTransaction,
): Promise<void> {
  let openingError: unknown;
  // The other members of a batch reach `commit` during this wait, even if the transaction is open.
  await transaction?.opened.catch((error) => openingError = error);
  await finishWork(attempts, transaction?.scope);
  for (const attempt of attempts) {
    markOutageIfNotOpened(attempt, openingError);
    if (attempt.context!.acknowledgedElsewhere) await confirmAcknowledgement(core.storage, attempt);
    decide(core, attempt);
  }
  if (!transaction?.scope) return;

  try {
    const answers = await writeSettlements(core, transaction);
    // A concurrent renewal can lock a row briefly; the batcher then records the outcome.
    for (const [i, attempt] of attempts.entries()) attempt.answer = answers[i] === "busy" ? undefined : answers[i];
  } catch (error) {
    for (const attempt of attempts) onCommitFailed(core, attempt, error);
    await transaction.abandon();
  }
}

/**
 * Waits for database work that the handler left running. The attempt fails, although the handler returned, if work that
 * it did not await fails, or if it caught an error that forbids the commit, such as an inline receiver's.
 */
async function finishWork(attempts: readonly Attempt[], scope: TxScope | undefined): Promise<void> {
  const fail = (error: unknown): void => failSuccesses(attempts, error);
  for (const { context } of attempts) if (context!.isBusy) await context!.finish().catch(fail);
  if (attempts.some(hasSucceeded)) await scope?.finish().catch(fail);
  if (!attempts.some(hasSucceeded)) await scope?.fail();
}

/** Checks whether the transaction passed to `ctx.acknowledge` really committed. If so, it is too late to cancel. */
async function confirmAcknowledgement(storage: Backend, attempt: Attempt): Promise<void> {
  const { outcome } = attempt;
  const isCancelling = outcome?.kind === "failed" && isThrown(outcome.error, NoLongerNeeded);
  if (!hasSucceeded(attempt) && !isCancelling) return;
  const [row] = await storage.findDeliveries({ deliveryId: attempt.delivery.fence.id });
  if (row === undefined || row.status === "succeeded") {
    attempt.outcome = { kind: "succeeded" };
    attempt.answer = "applied";
  } else {
    failSuccesses(
      [attempt],
      new Error("The transaction in which the receiver acknowledged its delivery did not commit"),
    );
  }
}

/** Writes the settlements and commits. If the receiver's work cannot be committed, writes failures instead. */
async function writeSettlements(core: OutboxSetup, transaction: AttemptTransaction): Promise<Answer[]> {
  const { attempts } = transaction;
  try {
    return await transaction.finish(attempts.map(settlementOf));
  } catch (error) {
    if (!(error instanceof WorkFailed)) throw error;
    failSuccesses(attempts, error.cause ?? error);
    for (const attempt of attempts) decide(core, attempt);
    return await transaction.finish(attempts.map(settlementOf));
  }
}

/** If the transaction could not be opened, none of the receiver's statements ran, so the attempt must not count. */
function markOutageIfNotOpened(attempt: Attempt, error: unknown): void {
  if (attempt.outcome?.kind === "failed" && error instanceof DatabaseUnreachable) {
    attempt.outcome = { kind: "databaseOutage", error };
  }
}

/**
 * Applies the failure policy to a transaction that the database failed. The batcher then writes the new settlement,
 * which the fence rejects if the commit went through after all.
 */
function onCommitFailed(core: OutboxSetup, attempt: Attempt, thrown: unknown): void {
  const error = timeoutAsOutage(core.storage, "record an outcome", thrown);
  // Only the write timed out. That undoes a success, but changes nothing about a failure.
  if (error !== thrown && !hasSucceeded(attempt)) return;
  const blame = blameOf(error) ?? "either";
  // The cause may be this delivery or an outage, so the lease is left to lapse. The next claim counts that lapse
  // against the row, and it can do so only when the database is working.
  if (blame === "either") return markUnrecorded(attempt, error);
  if (!hasChosenSettlement(attempt)) {
    attempt.outcome = { kind: blame === "outage" ? "databaseOutage" : "failed", error };
  }
  decide(core, attempt);
}

/** Whether the receiver threw a control error. Any other error may merely follow from the database's. */
function hasChosenSettlement({ outcome }: Attempt): boolean {
  return outcome?.kind === "failed" && isControlError(outcome.error);
}

/** The commit's result is unknown. If it succeeded the outcome is recorded; otherwise the lease lapses. */
function markUnrecorded(attempt: Attempt, error: unknown): void {
  attempt.outcome = { kind: "unrecorded", error };
  attempt.settlement = null;
}

function settlementOf({ settlement }: Attempt): Settlement {
  return settlement ?? { kind: "released" };
}

function hasSucceeded({ outcome }: Attempt): boolean {
  return outcome?.kind === "succeeded";
}

function failSuccesses(attempts: readonly Attempt[], error: unknown): void {
  for (const attempt of attempts) if (hasSucceeded(attempt)) attempt.outcome = { kind: "failed", error };
}
