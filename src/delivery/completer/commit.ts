import type { Core } from "../../core.ts";
import { DatabaseUnreachable, WorkFailed } from "../../errors.ts";
import type { TxScope } from "../../firing/transaction.ts";
import { decideSettlement } from "../../retry/decide_settlement.ts";
import type { Settlement } from "../../storage/settlement.ts";
import { withDelayStart } from "../../storage/shared/settle.ts";
import { completesWithin } from "../../util/timeout.ts";
import { type Attempt, type AttemptBatch, type ReceiverTransaction, retryContextOf } from "../attempt.ts";
import { withHistoryEntry } from "./attempt_history.ts";
import { deliveryStateOf } from "../state.ts";

/** Longer than any healthy commit. The server's own timeouts end a transaction that hangs beyond it. */
const COMMIT_TIMEOUT_MS = 40_000;

/** Applies the retry policy to the attempt's outcome. */
export function decide(core: Core, attempt: Attempt): void {
  const settlement = decideSettlement(attempt.outcome!, retryContextOf(core, attempt), Math.random());
  attempt.settlement = settlement && withHistoryEntry(core, attempt, withDelayStart(settlement, core.clock.now()));
}

/**
 * Decides the settlement and ends the receiver's transaction. A success commits with the receiver's work; a failure is
 * recorded under the same lock after the work is rolled back. Sets `attempt.answer` if the settlement was written.
 */
export function commitReceiverWork(core: Core, attempt: Attempt): Promise<void> {
  const { batch } = attempt;
  // The first attempt of a batch commits for all.
  if (batch?.transaction && !attempt.interruption) return batch.committing ??= commitBatch(core, batch);
  return withCommitTimeout([attempt], commitOne(core, attempt));
}

async function commitOne(core: Core, attempt: Attempt): Promise<void> {
  const context = attempt.context!;
  if (attempt.interruption) {
    // The handler may be in the middle of a statement, so its connection is dropped and the batcher records the outcome.
    context.abandon();
    // Time spent waiting for the outbox's database is not the receiver's failure.
    if (attempt.interruption.kind === "timeout" && context.isOpening) attempt.outcome = { kind: "notOpened" };
    return decide(core, attempt);
  }
  const transaction = await closeContext(attempt);
  // A database outage must not use up the attempts of healthy deliveries.
  if (attempt.outcome?.kind === "failed" && context.unreachable) attempt.outcome = { kind: "notOpened" };
  if (hasSucceeded(attempt) && context.acknowledgedElsewhere) await confirmAcknowledgement(core, attempt);
  decide(core, attempt);
  if (!transaction) return;

  const { acknowledgement, scope, openedAt } = transaction;
  try {
    if (!hasSucceeded(attempt)) await scope.fail();
    const answer = await finish(core, [attempt], () => acknowledgement.finish(settlementOf(attempt)));
    attempt.firedInside = scope.afterCommit;
    // A concurrent renewal can lock the row briefly; the batcher then records the outcome.
    attempt.answer = answer === "busy" ? undefined : answer;
  } catch (error) {
    markUnrecorded(attempt, error);
    await acknowledgement.abandon();
  } finally {
    context.ambient.transaction.open = false;
    if (performance.now() - openedAt >= attempt.leaseMs / 2) {
      deliveryStateOf(core).longTransactions.add(context.receiverKey);
    }
  }
}

async function closeContext(attempt: Attempt): Promise<ReceiverTransaction | undefined> {
  const context = attempt.context!;
  if (!hasSucceeded(attempt)) return await context.closeAfterFailure();
  try {
    const transaction = await context.close();
    // Throws a veto that the receiver caught, or the error of a fire that it did not await.
    await transaction?.scope.finish();
    return transaction;
  } catch (error) {
    attempt.outcome = attempt.interruption ? { kind: "lost" } : { kind: "failed", error };
    return await context.closeAfterFailure();
  }
}

/** Checks that the transaction passed to `ctx.acknowledge` really committed. */
async function confirmAcknowledgement(core: Core, attempt: Attempt): Promise<void> {
  const [row] = await core.storage.findDeliveries({ deliveryId: attempt.delivery.fence.id });
  if (row === undefined || row.status === "succeeded") {
    attempt.answer = "applied";
    return;
  }
  attempt.outcome = {
    kind: "failed",
    error: new Error("The transaction in which the receiver acknowledged its delivery did not commit"),
  };
}

async function commitBatch(core: Core, { running, transaction }: AttemptBatch): Promise<void> {
  // The other attempts get their outcomes in the microtasks that follow the first one's.
  await null;
  try {
    await withCommitTimeout(running, commitAll(core, running, transaction!));
  } finally {
    running[0]!.context!.ambient.transaction.open = false;
  }
}

/** Deliveries that the receiver failed individually keep their own error and are recorded in the same commit. */
async function commitAll(
  core: Core,
  attempts: readonly Attempt[],
  opening: Promise<ReceiverTransaction>,
): Promise<void> {
  let isUnreachable = false;
  const transaction = await opening.catch((error) => void (isUnreachable = error instanceof DatabaseUnreachable));
  await closeContexts(attempts, transaction?.scope);
  for (const attempt of attempts) {
    if (isUnreachable && attempt.outcome?.kind === "failed") attempt.outcome = { kind: "notOpened" };
    decide(core, attempt);
  }
  if (!transaction) return;

  const { acknowledgement, scope } = transaction;
  try {
    const answers = await finish(core, attempts, () => acknowledgement.finishAll(attempts.map(settlementOf)));
    for (const [index, attempt] of attempts.entries()) attempt.answer = answers[index];
    const first = attempts.find(hasSucceeded);
    if (first) first.firedInside = scope.afterCommit;
  } catch (error) {
    for (const attempt of attempts) markUnrecorded(attempt, error);
    await acknowledgement.abandon();
  }
}

/** Waits for work that the receiver left running. A veto, or a failed fire that was not awaited, fails the batch. */
async function closeContexts(attempts: readonly Attempt[], scope: TxScope | undefined): Promise<void> {
  for (const { context } of attempts) context!.end();
  try {
    for (const { context } of attempts) if (context!.busy) await context!.close();
    if (attempts.some(hasSucceeded)) await scope?.finish();
    else await scope?.fail();
  } catch (error) {
    failSuccesses(attempts, error);
    await scope?.fail();
  }
}

/** Writes the settlements. If the receiver's work cannot be committed, writes failures instead. */
async function finish<R>(core: Core, attempts: readonly Attempt[], write: () => Promise<R>): Promise<R> {
  try {
    return await write();
  } catch (error) {
    if (!(error instanceof WorkFailed)) throw error;
    failSuccesses(attempts, error.cause ?? error);
    for (const attempt of attempts) decide(core, attempt);
    return await write();
  }
}

/** Keeps an unresponsive connection from holding a slot or delaying shutdown forever. */
async function withCommitTimeout(attempts: readonly Attempt[], committing: Promise<void>): Promise<void> {
  if (await completesWithin(committing, COMMIT_TIMEOUT_MS)) return;
  const error = new Error(`No answer to the commit within ${COMMIT_TIMEOUT_MS} ms`);
  for (const attempt of attempts) {
    attempt.context!.abandon();
    markUnrecorded(attempt, error);
  }
}

/** The commit's result is unknown. If it succeeded the row is settled; otherwise its lease lapses. */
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
