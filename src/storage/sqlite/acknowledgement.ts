import { WorkFailed } from "../../errors.ts";
import type { Answer, Fence, FencedSettlement, Settlement } from "../settlement.ts";
import { delayStartOf, isForgotten, needsFreshTimestamp } from "../shared/settle.ts";
import { mayBeOutage } from "../shared/errors.ts";
import type { Acknowledgement, AcknowledgementLimits } from "../storage.ts";
import type { Statement } from "./drivers/client.ts";
import type { Database, OwnTransaction } from "./connection/database.ts";
import { isConstraint, isExpired } from "./drivers/errors.ts";
import { settleAll, settleAllIn } from "./settle.ts";
import { FIRST_SAVEPOINT, SqliteTransaction } from "./transaction.ts";
import { fencesText } from "./values.ts";
import { realTimers } from "../../util/clock.ts";

/** Lets the receiver's own timeout fire first, because that one records the outcome. */
const GRACE_MS = 1_000;

const EXPIRED = "The libSQL server timed out the receiver's transaction and rolled it back; " +
  "do slow work before calling ctx.transaction()";

const ENDED = "Cannot use the receiver's transaction: the attempt has ended; await what is done in it";

/**
 * Opens a receiver's transaction and checks its claims. Returns null if any claim is lost. For a single delivery, the
 * success is written before the work; rolling back to the savepoint undoes both and keeps the write lock. On a server
 * the success is written last instead, which detects a server-side rollback before COMMIT.
 */
export async function openAcknowledgement<Tx>(
  database: Database<Tx>,
  fences: readonly Fence[],
  { timeoutMs, success }: AcknowledgementLimits,
): Promise<InnerAcknowledgement<Tx> | null> {
  const own = await database.begin(`savepoint ${FIRST_SAVEPOINT}`);
  try {
    const outer = SqliteTransaction.own(own.open);
    const isAhead = fences.length === 1 && success && database.location?.kind !== "remote";
    const ahead = isAhead ? { fence: fences[0]!, settlement: success } : null;
    const isHeld = ahead === null
      ? await holdsClaims(database, outer, fences)
      : await writeSuccessAhead(database, outer, ahead);
    if (isHeld) return new OwnAcknowledgement(database, own, outer, fences, timeoutMs, ahead);
    await own.rollback();
    return null;
  } catch (error) {
    await own.rollback();
    throw database.translateError(error);
  }
}

/** Like `openAcknowledgement`, but in a savepoint of an open transaction. */
export async function openAcknowledgementWithin<Tx>(
  database: Database<Tx>,
  fences: readonly Fence[],
  outer: SqliteTransaction<Tx>,
): Promise<InnerAcknowledgement<Tx> | null> {
  if (!(await holdsClaims(database, outer, fences))) return null;
  return new InnerAcknowledgement(database, outer, await outer.beginSavepoint(), fences);
}

async function holdsClaims<Tx>(
  { sql }: Database<Tx>,
  tx: SqliteTransaction<Tx>,
  fences: readonly Fence[],
): Promise<boolean> {
  const [rows] = await tx.run([{ sql: sql.lockFence, args: [fencesText(fences)] }]);
  return rows!.length === fences.length;
}

/** Returns whether the claim was held. The lease stays tracked, because the work may still fail or be abandoned. */
async function writeSuccessAhead<Tx>(
  { sql }: Database<Tx>,
  tx: SqliteTransaction<Tx>,
  success: FencedSettlement,
): Promise<boolean> {
  const write = isForgotten(success) ? sql.forgetAhead : sql.succeedAhead;
  const [rows] = await tx.run([{ sql: write, args: argsOf(success.fence) }]);
  return rows!.length === 1;
}

function argsOf({ id, claimedBy, claimedAt }: Fence): Statement["args"] {
  return [BigInt(id), claimedBy, claimedAt];
}

function isSuccess({ settlement }: FencedSettlement): boolean {
  return settlement.kind === "succeeded";
}

function wereApplied(results: readonly Answer[]): boolean {
  return results.every((result) => result === "applied");
}

/** Runs the receiver's work in a savepoint, keeps or undoes it, and records the outcome under the same lock. */
class InnerAcknowledgement<Tx> implements Acknowledgement<Tx> {
  readonly tx: SqliteTransaction<Tx>;
  protected readonly database: Database<Tx>;
  protected readonly outer: SqliteTransaction<Tx>;
  readonly #fences: readonly Fence[];
  readonly #savepoint: string;
  /** The success that was written ahead of the work. */
  readonly #ahead: FencedSettlement | null;
  readonly #openedAt = performance.now();
  #isOver = false;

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
    this.#ahead = ahead;
    this.tx = outer.scope(fences);
  }

  async finish(settlement: Settlement): Promise<Answer> {
    const [result] = await this.finishAll([settlement]);
    return result!;
  }

  async finishAll(settlements: readonly Settlement[]): Promise<Answer[]> {
    if (this.#isOver) return settlements.map(() => "lost");
    const results = await this.record(this.fenced(settlements));
    this.tx.state.invalidate(ENDED);
    this.#isOver = true;
    if (wereApplied(results)) await this.outer.releaseSavepoint(this.#savepoint);
    else await this.outer.undoSavepoint(this.#savepoint);
    return results;
  }

  async abandon(): Promise<void> {
    this.tx.state.invalidate(ENDED);
    if (this.#isOver) return;
    this.#isOver = true;
    await this.outer.undoSavepoint(this.#savepoint);
  }

  protected fenced(settlements: readonly Settlement[]): FencedSettlement[] {
    return this.#fences.map((fence, index) => ({ fence, settlement: settlements[index]! }));
  }

  /** Rolls the work back unless a delivery succeeded, then settles. A batch is settled entirely or not at all. */
  protected async record(fenced: readonly FencedSettlement[]): Promise<Answer[]> {
    if (fenced.some(isSuccess)) {
      const { failure } = this.tx.state;
      if (failure) throw new WorkFailed(failure.cause);
      if (this.tx.isDoomed) throw new WorkFailed(new Error("What was fired in the receiver's transaction was refused"));
      if (this.#ahead !== null) {
        const { fence } = this.#ahead;
        if (!isForgotten(this.#ahead) && needsFreshTimestamp(this.#openedAt)) {
          await this.outer.run([{ sql: this.database.sql.stampSuccess, args: argsOf(fence) }]);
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

class OwnAcknowledgement<Tx> extends InnerAcknowledgement<Tx> {
  readonly #own: OwnTransaction<Tx>;
  readonly #timeout: ReturnType<typeof setTimeout>;
  /** Why the transaction ended; undefined while it is open. */
  #ended: string | undefined;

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
    this.#timeout = realTimers.setTimeout(() => void this.#end(reason), limitMs);
  }

  override async finishAll(settlements: readonly Settlement[]): Promise<Answer[]> {
    const fenced = this.fenced(settlements);
    const failure = this.#ended === undefined && this.database.translateError(this.tx.databaseFailure);
    if (!this.#own.open.isOpen) {
      await this.#end("Cannot use the receiver's transaction: a failed statement has ended it");
    }
    if (mayBeOutage(failure)) {
      await this.#end(ENDED);
      throw failure;
    }
    if (this.#ended !== undefined) return await this.#finishAfterRollback(fenced, this.#ended);
    try {
      const results = await this.record(fenced);
      this.tx.state.invalidate(ENDED);
      if (!wereApplied(results)) {
        await this.#end(ENDED);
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
      await this.#end(isExpired(error) ? EXPIRED : ENDED);
      if (isExpired(error)) return await this.#finishAfterRollback(fenced, EXPIRED);
      throw this.database.translateError(error);
    }
  }

  override async abandon(): Promise<void> {
    await this.#end(ENDED);
  }

  /** After a rollback only a failure can be recorded, provided the claim is still held. */
  async #finishAfterRollback(fenced: readonly FencedSettlement[], reason: string): Promise<Answer[]> {
    if (fenced.some(isSuccess)) throw new WorkFailed(this.tx.state.failure?.cause ?? new Error(reason));
    return await settleAll(this.database, fenced, delayStartOf(fenced) ?? null);
  }

  async #end(reason: string): Promise<void> {
    if (this.#ended !== undefined) return;
    this.#markEnded(reason);
    await this.#own.rollback();
  }

  #markEnded(reason: string): void {
    realTimers.clearTimeout(this.#timeout);
    this.#ended = reason;
    this.outer.state.invalidate(reason);
  }
}
