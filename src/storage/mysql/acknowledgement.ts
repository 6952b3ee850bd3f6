/**
 * A receiver's transaction, in which its work and the record of its success commit together. There are two strategies:
 *
 * - **Success first.** One statement checks the claim, locks the row and writes the success, which then commits with
 *   the work. After a failure everything is rolled back, and only the lease protects the row until the failure is
 *   recorded. This saves round trips in the usual case: a single delivery, whose lease is live and has never lapsed.
 * - **Savepoint.** The rows are locked, and the receiver runs in a savepoint. Rolling that back keeps the locks, so no
 *   other worker can claim the rows before the failure is recorded.
 */
import { WorkFailed } from "../../errors.ts";
import { sharedTimers } from "../../util/shared_timer.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { Answer, Fence, FencedSettlement, Settlement } from "../contract/settlement.ts";
import { wasWritten } from "../sql/cancellation.ts";
import { delayStartOf, isForgotten, needsFreshTimestamp } from "../sql/settle.ts";
import type { Acknowledgement, AcknowledgementLimits } from "../contract/backend.ts";
import type { Connections } from "./connection/connections.ts";
import type { ManagedTransaction } from "./connection/managed_transaction.ts";
import { lockClaims, settle, settleIn } from "./settle.ts";
import {
  isOwnBusySession,
  kill,
  refreshCompletionTime,
  waitForLocks,
  writeSuccessFirst,
} from "./statements/acknowledge.ts";
import { idsOf } from "./statements/fragments/rows.ts";
import { type MysqlSavepoint, MysqlTransaction } from "./transaction.ts";

const OPENING = "open a receiver's transaction";
const ENDED = "Cannot use the receiver's transaction: its receiver has returned; await what is done in it";

/** How long an abandoned transaction may take to roll back before its session is killed. */
const ROLLBACK_TIMEOUT_MS = 500;
/** How long to wait for a killed session to release its locks. */
const KILL_TIMEOUT_MS = 2000;

/** Opens a receiver's transaction, or a savepoint if `within` is given. Returns null if a claim is lost. */
export async function acknowledge<Tx>(
  connections: Connections,
  fences: readonly Fence[],
  { timeoutMs, success }: AcknowledgementLimits,
  within: MysqlTransaction<Tx> | undefined,
): Promise<Acknowledgement<Tx> | null> {
  const { tables } = connections;
  const begin = () => connections.begin(OPENING, timeoutMs);
  const own = within === undefined ? await connections.standby.guard(OPENING, begin) : undefined;
  own?.watch(connections);
  const outer = within ?? new MysqlTransaction<Tx>(connections, own!, {});
  const session = outer.sessionFor(OPENING);
  let opened: Acknowledgement<Tx> | null = null;
  try {
    const mayWriteSuccessFirst = own !== undefined && fences.length === 1 && success !== undefined;
    if (mayWriteSuccessFirst && await writeSuccessFirst(session, tables, { fence: fences[0]!, settlement: success })) {
      opened = new MysqlAcknowledgement(connections, fences, outer, own);
      return opened;
    }
    if (!await lockClaims(session, tables, fences)) return null;
    opened = new MysqlAcknowledgement(connections, fences, outer, own, await outer.beginSavepoint(fences));
    return opened;
  } finally {
    if (opened === null && own !== undefined) {
      await own.rollback();
      connections.recordTransactionEnd();
    }
  }
}

class MysqlAcknowledgement<Tx> implements Acknowledgement<Tx> {
  /** The scope in which the receiver works. */
  readonly tx: MysqlTransaction<Tx>;
  readonly #connections: Connections;
  readonly #fences: readonly Fence[];
  /** The enclosing scope, in which the outcome is written once the receiver's scope is closed. */
  readonly #outer: MysqlTransaction<Tx>;
  /** The transaction that was opened for the receiver. Undefined inside a caller's transaction. */
  readonly #own: ManagedTransaction | undefined;
  /** Undefined if the success was written first. */
  readonly #savepoint: MysqlSavepoint<Tx> | undefined;
  readonly #openedAt = performance.now();
  /** `abandon` may be called at any time, also while `finishAll` waits for a statement. */
  #state: "open" | "finished" | "abandoned" = "open";

  constructor(
    connections: Connections,
    fences: readonly Fence[],
    outer: MysqlTransaction<Tx>,
    own: ManagedTransaction | undefined,
    savepoint?: MysqlSavepoint<Tx>,
  ) {
    this.#connections = connections;
    this.#fences = fences;
    this.#outer = outer;
    this.#own = own;
    this.#savepoint = savepoint;
    this.tx = savepoint?.tx ?? new MysqlTransaction(connections, own!, { outer, acknowledged: fences });
  }

  async finish(settlement: Settlement): Promise<Answer> {
    return (await this.finishAll([settlement]))[0]!;
  }

  async finishAll(settlements: readonly Settlement[]): Promise<Answer[]> {
    const fenced = this.#fences.map((fence, index) => ({ fence, settlement: settlements[index]! }));
    await this.tx.close(ENDED);
    if (this.#state !== "open") return this.#allLost();
    try {
      if (this.#own?.databaseFailure) throw this.#own.databaseFailure;
      if (!settlements.some(({ kind }) => kind === "succeeded")) return await this.#recordFailures(fenced);
      const failure = this.#savepoint ? this.#savepoint.failure() : this.tx.failure;
      if (failure) throw new WorkFailed(failure.cause);
      return await this.#commit(fenced);
    } catch (error) {
      if (error instanceof WorkFailed) throw error;
      const wasAbandoned = this.#isAbandoned;
      await this.abandon();
      if (wasAbandoned && this.#own?.lostWith === undefined) return this.#allLost();
      throw await this.#connections.translateError("commit a receiver's transaction", error);
    }
  }

  async abandon(): Promise<void> {
    this.tx.refuse(ENDED);
    if (this.#state !== "open") return;
    this.#end("abandoned");
    const own = this.#own;
    if (own === undefined) return await this.#savepoint!.undo().catch(() => this.#outer.markRollbackOnly());
    this.#outer.refuse(ENDED);
    if (await completesWithin(own.rollback(), ROLLBACK_TIMEOUT_MS, sharedTimers)) return;
    // Close the connection first. If it went back to the pool, a late kill could hit its next user.
    own.cut();
    if (own.wasCut) await completesWithin(this.#killSession(own).catch(() => {}), KILL_TIMEOUT_MS, sharedTimers);
  }

  /** Commits the work with the settlements. */
  async #commit(fenced: readonly FencedSettlement[]): Promise<Answer[]> {
    const answers = this.#savepoint === undefined ? fenced.map((): Answer => "applied") : await this.#settle(fenced);
    if (this.#savepoint === undefined) {
      if (!isForgotten(fenced[0]!) && needsFreshTimestamp(this.#openedAt)) {
        await refreshCompletionTime(this.#outer.session, this.#connections.tables, idsOf(this.#fences));
      }
    } else if (!answers.every(wasWritten)) {
      // The rows were locked, so the receiver itself must have changed one.
      await this.abandon();
      return this.#allLost();
    }
    if (this.#own === undefined) await this.#savepoint!.release();
    else await this.#commitOwn();
    this.#end("finished");
    return answers;
  }

  /** Rolls the work back and records the outcomes: under the row locks if they remain, or else under the lease. */
  async #recordFailures(fenced: readonly FencedSettlement[]): Promise<Answer[]> {
    const own = this.#own;
    // This fails if a deadlock has rolled back the whole transaction, and so released its locks.
    const stillHoldsLocks = await this.#savepoint?.undo().then(() => true, () => false);
    if (stillHoldsLocks) {
      const answers = await this.#settle(fenced);
      if (own !== undefined) await this.#commitOwn();
      this.#end("finished");
      return answers;
    }
    if (own === undefined) throw this.#outer.failure?.cause ?? new TypeError(ENDED);
    await own.rollback();
    if (this.#isAbandoned) return this.#allLost();
    this.#end("finished");
    const session = this.#connections.session("settle", "relay");
    return await settle(session, this.#connections.tables, fenced, delayStartOf(fenced));
  }

  async #settle(fenced: readonly FencedSettlement[]): Promise<Answer[]> {
    const { session, isCurrent } = this.#outer;
    const answers = await settleIn(session, this.#connections.tables, fenced, {
      now: delayStartOf(fenced),
      ifLocked: "wait",
      isCurrent,
    });
    await this.#outer.requireCurrent("settle");
    return answers;
  }

  async #commitOwn(): Promise<void> {
    if (this.#isAbandoned) throw new TypeError(ENDED);
    await this.#own!.commit();
  }

  /**
   * Ends the session and waits for its locks. The server keeps running a statement after the client disconnects. After
   * a failover the same id can name another session, so this kills only a busy one of our own account.
   */
  async #killSession({ connection: { threadId } }: ManagedTransaction): Promise<void> {
    const session = this.#connections.session("end a hung session", "relay");
    if (await isOwnBusySession(session, threadId)) await kill(session, threadId);
    // KILL returns, and the session leaves the list, before the rollback. Only the row locks show when that is done.
    // On the work pool, in place of the closed connection: claims and renewals must not queue behind this wait.
    const waiting = this.#connections.session("wait for a killed session", "work");
    await waitForLocks(waiting, this.#connections.tables, idsOf(this.#fences), KILL_TIMEOUT_MS);
  }

  /** Only the first call has an effect. */
  #end(state: "finished" | "abandoned"): void {
    if (this.#state !== "open") return;
    this.#state = state;
    if (this.#own !== undefined) this.#connections.recordTransactionEnd();
  }

  get #isAbandoned(): boolean {
    return this.#state === "abandoned";
  }

  #allLost(): Answer[] {
    return this.#fences.map(() => "lost");
  }
}
