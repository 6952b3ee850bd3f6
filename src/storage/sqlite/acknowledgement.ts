/**
 * An acknowledgement records a delivery's success in the transaction that holds the receiver's own writes, so that both
 * commit or neither does. The transaction locks the whole file, so a claim that holds at its start cannot be taken
 * over.
 *
 * The receiver works in a savepoint. If it fails, its writes are undone and the failure is recorded under the same
 * lock.
 */
import { WorkFailed } from "../../errors.ts";
import type { Answer, Fence, FencedSettlement, Settlement } from "../contract/settlement.ts";
import { wasWritten } from "../sql/cancellation.ts";
import { delayStartOf, isForgotten, needsFreshTimestamp } from "../sql/settle.ts";
import { mayBeOutage } from "../connection/errors.ts";
import type { Acknowledgement, AcknowledgementLimits } from "../contract/backend.ts";
import type { Database, OwnTransaction } from "./connection/database.ts";
import type { Statement } from "./drivers/client.ts";
import { isConstraint, isExpired } from "./drivers/errors.ts";
import { settleAll, settleAllIn } from "./settle.ts";
import { FIRST_SAVEPOINT, SqliteTransaction } from "./transaction.ts";
import { realTimers } from "../../util/clock.ts";

/** Lets the receiver's own timeout fire first, because that one records the outcome. */
const GRACE_MS = 1_000;

const EXPIRED = "The libSQL server timed out the receiver's transaction and rolled it back; " +
  "do slow work before calling ctx.transaction()";

const ENDED = "Cannot use the receiver's transaction: the attempt has ended; await what is done in it";

/**
 * Opens a receiver's transaction and checks its claims. Returns null if any claim is lost.
 *
 * For a single delivery, the check also writes the success, ahead of the work, which saves a statement. If the work
 * fails, the rollback to the savepoint undoes both. On a server the success is written last instead, because that write
 * reveals before COMMIT whether the server has rolled the transaction back.
 */
export async function openAcknowledgement<Tx>(
  database: Database<Tx>,
  fences: readonly Fence[],
  { timeoutMs, success }: AcknowledgementLimits,
): Promise<SavepointAcknowledgement<Tx> | null> {
  const { location } = database.opened ?? await database.ready();
  const writesSuccessFirst = fences.length === 1 && success && location.kind !== "remote";
  const ahead = writesSuccessFirst ? { fence: fences[0]!, settlement: success } : null;
  const query = claimCheck(database, fences, ahead);
  const own = await database.begin({ setUp: [`savepoint ${FIRST_SAVEPOINT}`], query });
  if (own.rows.length !== fences.length) {
    await own.rollback();
    return null;
  }
  return new TransactionAcknowledgement(database, own, SqliteTransaction.own(own.open), fences, timeoutMs, ahead);
}

/** Like `openAcknowledgement`, but in a savepoint of an open transaction. */
export async function openAcknowledgementWithin<Tx>(
  database: Database<Tx>,
  fences: readonly Fence[],
  outer: SqliteTransaction<Tx>,
): Promise<SavepointAcknowledgement<Tx> | null> {
  const [held] = await outer.run([claimCheck(database, fences, null)]);
  if (held!.length !== fences.length) return null;
  return new SavepointAcknowledgement(database, outer, await outer.beginSavepoint(), fences);
}

/**
 * The statement that returns a row for each claim that is still held. Given `ahead`, it also writes that success. The
 * lease stays tracked, because the work may still fail or be abandoned.
 */
function claimCheck<Tx>({ sql }: Database<Tx>, fences: readonly Fence[], ahead: FencedSettlement | null): Statement {
  if (ahead === null) return sql.lockFence.bind({ fences });
  return (isForgotten(ahead) ? sql.forgetAhead : sql.succeedAhead).bind(ahead.fence);
}

function isSuccess({ settlement }: FencedSettlement): boolean {
  return settlement.kind === "succeeded";
}

function wereApplied(results: readonly Answer[]): boolean {
  return results.every(wasWritten);
}

/** Runs the receiver's work in a savepoint, keeps or undoes it, and records the outcome under the same lock. */
class SavepointAcknowledgement<Tx> implements Acknowledgement<Tx> {
  /** The receiver's scope, inside the savepoint. */
  readonly tx: SqliteTransaction<Tx>;
  protected readonly database: Database<Tx>;
  /** The enclosing scope, in which outcomes are recorded. */
  protected readonly outer: SqliteTransaction<Tx>;
  readonly #fences: readonly Fence[];
  readonly #savepoint: string;
  /** The success that was written ahead of the work. */
  readonly #successAhead: FencedSettlement | null;
  readonly #openedAt = performance.now();
  #hasFinished = false;

  constructor(
    database: Database<Tx>,
    outer: SqliteTransaction<Tx>,
    savepoint: string,
    fences: readonly Fence[],
    ahead: FencedSettlement | null = null,
  ) {
    this.database = database;
    this.outer = outer;
    this.#fences = fences;
    this.#savepoint = savepoint;
    this.#successAhead = ahead;
    this.tx = outer.scope(fences);
  }

  async finish(settlement: Settlement): Promise<Answer> {
    const [result] = await this.finishAll([settlement]);
    return result!;
  }

  async finishAll(settlements: readonly Settlement[]): Promise<Answer[]> {
    if (this.#hasFinished) return settlements.map(() => "lost");
    const results = await this.record(this.withFences(settlements));
    this.tx.state.invalidate(ENDED);
    this.#hasFinished = true;
    if (wereApplied(results)) await this.outer.releaseSavepoint(this.#savepoint);
    else await this.outer.undoSavepoint(this.#savepoint);
    return results;
  }

  async abandon(): Promise<void> {
    this.tx.state.invalidate(ENDED);
    if (this.#hasFinished) return;
    this.#hasFinished = true;
    await this.outer.undoSavepoint(this.#savepoint);
  }

  protected withFences(settlements: readonly Settlement[]): FencedSettlement[] {
    return this.#fences.map((fence, index) => ({ fence, settlement: settlements[index]! }));
  }

  /** Rolls the work back unless a delivery succeeded, then settles. A batch is settled entirely or not at all. */
  protected async record(fenced: readonly FencedSettlement[]): Promise<Answer[]> {
    if (fenced.some(isSuccess)) {
      const { failure } = this.tx.state;
      if (failure) throw new WorkFailed(failure.cause);
      if (this.tx.isRollbackOnly) {
        throw new WorkFailed(new Error("What was fired in the receiver's transaction was refused"));
      }
      if (this.#successAhead !== null) {
        const { fence } = this.#successAhead;
        if (!isForgotten(this.#successAhead) && needsFreshTimestamp(this.#openedAt)) {
          await this.outer.run([this.database.sql.stampSuccess.bind(fence)]);
        }
        this.database.leases.ended(fence);
        return ["applied"];
      }
    } else {
      this.tx.state.invalidate(ENDED);
      await this.outer.returnToSavepoint(this.#savepoint);
    }
    const results = await settleAllIn(this.database, this.outer, fenced, delayStartOf(fenced) ?? null);
    return results.length === 1 || wereApplied(results) ? results : results.map(() => "lost");
  }
}

/** An acknowledgement that also owns the transaction around its savepoint: it commits it, and limits its duration. */
class TransactionAcknowledgement<Tx> extends SavepointAcknowledgement<Tx> {
  readonly #own: OwnTransaction<Tx>;
  readonly #timeout: ReturnType<typeof setTimeout>;
  /** Why the transaction ended; undefined while it is open. */
  #endReason: string | undefined;

  constructor(
    database: Database<Tx>,
    own: OwnTransaction<Tx>,
    outer: SqliteTransaction<Tx>,
    fences: readonly Fence[],
    timeoutMs: number,
    ahead: FencedSettlement | null,
  ) {
    super(database, outer, FIRST_SAVEPOINT, fences, ahead);
    this.#own = own;
    // A hung receiver blocks every writer of the file, so the transaction has a hard time limit.
    const limitMs = timeoutMs + GRACE_MS;
    const reason = `Cannot use the receiver's transaction: it was rolled back after ${limitMs} ms`;
    // In real time, so that fake timers cannot let a hung receiver hold the lock forever.
    this.#timeout = realTimers.setTimeout(() => void this.#rollBack(reason), limitMs);
  }

  override async finishAll(settlements: readonly Settlement[]): Promise<Answer[]> {
    const fenced = this.withFences(settlements);
    const failure = this.#endReason === undefined && this.database.translateError(this.tx.databaseFailure);
    if (!this.#own.open.isOpen) {
      await this.#rollBack("Cannot use the receiver's transaction: a failed statement has ended it");
    }
    // A failure of the database, such as a full disk, is not recorded as the receiver's.
    if (mayBeOutage(failure)) {
      await this.#rollBack(ENDED);
      throw failure;
    }
    if (this.#endReason !== undefined) return await this.#finishAfterRollback(fenced, this.#endReason);
    try {
      const results = await this.record(fenced);
      this.tx.state.invalidate(ENDED);
      if (!wereApplied(results)) {
        await this.#rollBack(ENDED);
        return results;
      }
      realTimers.clearTimeout(this.#timeout);
      await this.#own.commit();
      this.#markEnded(ENDED);
      return results;
    } catch (error) {
      if (error instanceof WorkFailed) throw error;
      // A deferred constraint violation is the receiver's failure, and leaves the transaction open.
      if (fenced.some(isSuccess) && isConstraint(error) && this.#own.open.isOpen) throw new WorkFailed(error);
      await this.#rollBack(isExpired(error) ? EXPIRED : ENDED);
      if (isExpired(error)) return await this.#finishAfterRollback(fenced, EXPIRED);
      throw this.database.translateError(error);
    }
  }

  override async abandon(): Promise<void> {
    await this.#rollBack(ENDED);
  }

  /** After a rollback only a failure can be recorded, provided the claim is still held. */
  async #finishAfterRollback(fenced: readonly FencedSettlement[], reason: string): Promise<Answer[]> {
    if (fenced.some(isSuccess)) throw new WorkFailed(this.tx.state.failure?.cause ?? new Error(reason));
    return await settleAll(this.database, fenced, delayStartOf(fenced) ?? null);
  }

  async #rollBack(reason: string): Promise<void> {
    if (this.#endReason !== undefined) return;
    this.#markEnded(reason);
    await this.#own.rollback();
  }

  #markEnded(reason: string): void {
    realTimers.clearTimeout(this.#timeout);
    this.#endReason = reason;
    this.outer.state.invalidate(reason);
  }
}
