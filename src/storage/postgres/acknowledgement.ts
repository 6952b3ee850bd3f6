import { WorkFailed } from "../../errors.ts";
import { blameFor } from "../../util/failure_policy.ts";
import { sharedTimers } from "../../util/shared_timer.ts";
import { completesWithin } from "../../util/timeout.ts";
import { NoAnswer } from "../shared/deadline.ts";
import { databaseError, leavesNoConnection } from "../shared/errors.ts";
import type { GuardState } from "../shared/guard.ts";
import type { Answer, Fence, FencedSettlement, Settlement } from "../settlement.ts";
import { delayStartOf, isForgotten, needsFreshTimestamp } from "../shared/settle.ts";
import type { Acknowledgement, AcknowledgementLimits } from "../storage.ts";
import type { Begun, Client, FirstStatement, Joined, Row, Run, Statement } from "./drivers/client.ts";
import { type Held, hold } from "./drivers/hold.ts";
import type { Connections } from "./connection/connections.ts";
import { causeOf, codeOf, failureOf, isConnectionLoss, isFollowUpError } from "./drivers/errors.ts";
import { OpenSavepoints } from "./connection/open_savepoints.ts";
import {
  batchParameters,
  fenceParameters,
  ifHeld,
  settle,
  settleLocked,
  settleTogether,
  storableSettlements,
} from "./settle.ts";
import type { AcknowledgementPlans } from "./acknowledgement_plans.ts";
import { RESTORE_ROLE, switchRole } from "./statements/fragments.ts";
import { settlesWithin } from "./connection/timers.ts";
import { PostgresTransaction } from "./transaction.ts";
import { StatementTracker } from "./connection/statement_tracker.ts";
import { TransactionSession } from "./connection/transaction_session.ts";

/** How long each step of ending a hung transaction may take: rollback, cancel, terminate, disconnect. */
const ABORT_STEP_TIMEOUT_MS = 500;

/** A transaction that this module opened. */
interface OwnedTransaction<Tx> {
  readonly begun: Begun<Tx>;
  readonly pool: Client<Tx>;
  /** Backend pid and transaction start, which identify the session to cancel, the initial role, and its timeouts. */
  readonly session: Row;
  /** Monotonic time before BEGIN was sent. */
  readonly requestedAt: number;
}

/** The parts of the storage that an acknowledgement uses. */
export interface AcknowledgementHost<Tx> {
  readonly connections: Connections<Tx>;
  readonly plans: AcknowledgementPlans;
}

/**
 * Opens a receiver's transaction, or a savepoint if `within` is given.
 *
 * For a single delivery with a live lease, `limits.success` is written first and commits with the receiver's work.
 * Otherwise an outer scope locks the rows and the receiver runs in a savepoint. Rolling that back keeps the locks, so
 * no other worker can claim the rows before the failure is recorded.
 */
export async function acknowledge<Tx>(
  backend: AcknowledgementHost<Tx>,
  fences: readonly Fence[],
  limits: AcknowledgementLimits,
  within: PostgresTransaction<Tx> | null,
): Promise<Acknowledgement<Tx> | null> {
  const { connections } = backend;
  let isQueued = within === null;
  const opening = open(backend, fences, limits, within, () => isQueued = false);
  opening.catch(() => {});
  // Waiting for a connection that another transaction holds is not an outage.
  do {
    if (await completesWithin(opening, connections.deadlineMs, sharedTimers)) return await opening;
  } while (isQueued && connections.isFull);
  if (within === null) connections.lost(connections.work);
  opening.then((late) => late?.abandon()).catch(() => {});
  throw new NoAnswer();
}

async function open<Tx>(
  backend: AcknowledgementHost<Tx>,
  fences: readonly Fence[],
  limits: AcknowledgementLimits,
  within: PostgresTransaction<Tx> | null,
  onBegun: () => void,
): Promise<OpenAcknowledgement<Tx> | null> {
  const { connections, plans } = backend;
  const { prepare } = connections;
  const { statements } = plans;
  const isOne = fences.length === 1;
  const parameters = isOne ? fenceParameters(fences[0]!) : batchParameters(fences);
  const timeout = Math.max(1, Math.ceil(limits.timeoutMs)).toString();
  const success = isOne && within === null ? limits.success : undefined;
  const isKept = success !== undefined && !isForgotten({ settlement: success });
  const first: FirstStatement | undefined = success &&
    [isKept ? statements.succeedAhead : statements.forgetAhead, [...parameters, timeout], prepare];

  const around = within === null ? null : within.joined;
  const requestedAt = performance.now();
  let pool: Client<Tx> | null = null;
  const begin = (body: (tx: Begun<Tx>) => Promise<void>) =>
    connections.transaction((tx, usedPool) => (pool = usedPool, body(tx)), { isBoundedByCaller: true, first });
  const outer: Held<Joined<Tx> | Begun<Tx>> = await hold((body) =>
    around === null ? begin(body) : around.savepoint(body)
  );
  onBegun();
  const on = outer.handle;
  const ownOf = (session: Row): OwnedTransaction<Tx> | null =>
    within === null ? { begun: on as Begun<Tx>, pool: pool!, session, requestedAt } : null;
  if (first !== undefined) {
    const rows = (on as Begun<Tx>).firstRows ?? await on.run(...first).catch(async (error) => {
      await outer.leave(false).catch(() => {});
      throw error;
    });
    const session = ifHeld(rows);
    if (session !== undefined) {
      plans.observe(session);
      return new OpenAcknowledgement(backend, fences, within, outer, null, ownOf(session), isKept);
    }
  }
  // Pipelined to save a round trip.
  const [lock, inner] = await Promise.allSettled([
    within === null
      ? on.run(isOne ? statements.openAcknowledgement : statements.openBatch, [...parameters, timeout], prepare)
      : on.run(isOne ? statements.lockFence : statements.lockBatch, parameters, prepare),
    hold<Joined<Tx>>((body) => on.savepoint(body)),
  ]);
  if (lock.status === "fulfilled" && inner.status === "fulfilled") {
    const row = ifHeld(lock.value);
    if (row !== undefined) {
      plans.observe(row);
      return new OpenAcknowledgement(backend, fences, within, outer, inner.value, ownOf(row));
    }
    await inner.value.leave(false);
    await outer.leave(false);
    return null;
  }
  if (inner.status === "fulfilled") await inner.value.leave(false).catch(() => {});
  await outer.leave(false).catch(() => {});
  throw lock.status === "rejected" ? lock.reason : (inner as PromiseRejectedResult).reason;
}

class OpenAcknowledgement<Tx> implements Acknowledgement<Tx> {
  readonly tx: PostgresTransaction<Tx>;
  readonly #backend: AcknowledgementHost<Tx>;
  readonly #fences: readonly Fence[];
  readonly #outer: Held<Joined<Tx> | Begun<Tx>>;
  /** The receiver's savepoint; null if the success was written first. */
  readonly #inner: Held<Joined<Tx>> | null;
  /** Null inside a caller's transaction. */
  readonly #own: OwnedTransaction<Tx> | null;
  readonly #state: GuardState;
  readonly #scopes = new OpenSavepoints();
  readonly #tracker = new StatementTracker();
  readonly #openedAt = performance.now();
  /** Rejects when the connection is abandoned. */
  readonly #connectionAbandoned = Promise.withResolvers<never>();
  /** Whether the pre-written success is stored in `history`. */
  readonly #isKept: boolean;
  #firstFailure: { readonly error: unknown } | null = null;
  #innerLeft = false;
  #outerLeft = false;
  /** Set by a rollback that may race with `finish`. Later statements would run outside this transaction. */
  #abandoned = false;

  constructor(
    backend: AcknowledgementHost<Tx>,
    fences: readonly Fence[],
    within: PostgresTransaction<Tx> | null,
    outer: Held<Joined<Tx> | Begun<Tx>>,
    inner: Held<Joined<Tx>> | null,
    own: OwnedTransaction<Tx> | null,
    isKept = false,
  ) {
    this.#isKept = isKept;
    this.#connectionAbandoned.promise.catch(() => {});
    this.#backend = backend;
    this.#fences = fences;
    this.#outer = outer;
    this.#inner = inner;
    this.#own = own;
    const state: GuardState = {
      refusal: null,
      foreignSavepoints: { wereSet: within?.hadForeignSavepoints ?? false },
      failed: (error) => {
        this.#firstFailure ??= { error };
      },
      scopes: this.#scopes,
      observer: this.#tracker,
    };
    this.#state = state;
    if (own !== null) this.#watchSession(own);
    const on = inner === null ? this.#tracker.track(outer.handle) : inner.handle;
    const acknowledges = [...within?.acknowledges ?? [], ...fences];
    this.tx = new PostgresTransaction(on, backend.plans.statements, state, null, acknowledges);
    outer.ended.then((reason) => this.#onEnded(reason));
  }

  #watchSession({ begun, pool, requestedAt, session: [pid, , , idleLimit, totalLimit] }: OwnedTransaction<Tx>): void {
    const { connections } = this.#backend;
    this.#tracker.timeouts.set(idleLimit, totalLimit, requestedAt);
    const session = this.#tracker.session = new TransactionSession(connections, (error) => {
      this.#onEnded(error);
      begun.cut?.();
      connections.lost(pool, true);
    });
    session.pid = String(pid);
    session.watch();
  }

  /** The receiver may still be running if the connection was lost, and must not wait for it. */
  #onEnded(reason: unknown): void {
    this.#tracker.session?.unwatch();
    this.#state.refusal ??= `Cannot use the transaction of ${this.#description}: its connection was lost`;
    if (!isConnectionLoss(reason)) return this.#scopes.cut();
    this.#scopes.lost(reason);
    this.#tracker.lost(reason);
  }

  async finish(settlement: Settlement): Promise<Answer> {
    const [answer] = await this.finishAll([settlement]);
    return answer!;
  }

  async finishAll(settlements: readonly Settlement[]): Promise<Answer[]> {
    const tracker = this.#tracker;
    const { connections } = this.#backend;
    const what = "commit a receiver's transaction";
    tracker.timeouts.stop();
    // From here on, a session that is gone may have committed.
    tracker.session?.unwatch();
    if (tracker.session?.goneWith) throw connections.translateError(what, tracker.databaseFailure);
    try {
      return await this.#finish(settlements);
    } catch (error) {
      if (this.#own === null || error instanceof WorkFailed) throw error;
      tracker.timeouts.onError(error);
      const reason = tracker.timeouts.error ?? error;
      const failure = failureOf(reason);
      // This session was connected, so a refusal came from another server, such as that of a foreign table.
      if (!leavesNoConnection(failure?.cause) || blameFor(failure!.cause) !== "outage") {
        throw connections.translateError(what, reason);
      }
      throw databaseError(what, connections.address, reason, { ...failure!, cause: "unknown" });
    }
  }

  async #finish(settlements: readonly Settlement[]): Promise<Answer[]> {
    const keeps = settlements.some(({ kind }) => kind === "succeeded");
    this.#closeGuard();
    const failure = !keeps && this.#own !== null && this.#tracker.databaseFailure;
    if (failure) throw failure;
    try {
      if (keeps) this.#tracker.requireRun();
      if (this.#scopes.areOpen) await this.#scopes.end();
    } catch (error) {
      // Work that the receiver did not await may be missing from the transaction.
      if (keeps && !this.#abandoned) throw new WorkFailed(error);
    }
    if (this.#abandoned) return this.#lost();
    const fenced = this.#fences.map((fence, index) => ({ fence, settlement: settlements[index]! }));
    const finished = !keeps ? this.#record(fenced) : this.#inner === null ? this.#commit() : this.#succeed(fenced);
    finished.catch(() => {});
    const answered = Promise.race([finished, this.#connectionAbandoned.promise]);
    while (!await completesWithin(answered, this.#backend.connections.deadlineMs, sharedTimers)) {
      // A statement queued before COMMIT has its own timeout.
      if (this.#tracker.isWaiting) continue;
      await this.#end();
      // A query that postgres.js dropped never settles, even after the rollback.
      if (!await settlesWithin(answered, ABORT_STEP_TIMEOUT_MS)) this.#connectionAbandoned.reject(new NoAnswer());
      break;
    }
    return await answered;
  }

  async abandon(): Promise<void> {
    this.#tracker.session?.unwatch();
    this.#closeGuard();
    this.#scopes.cut();
    await this.#end();
  }

  /** Rolls back, escalating to closing the connection. Returns within a bounded time even if both hang. */
  async #end(): Promise<void> {
    // A commit or rollback in progress may hang too.
    const over = this.#outerLeft ? this.#outer.ended : this.#leaveAll();
    if (await settlesWithin(over, ABORT_STEP_TIMEOUT_MS)) return;
    // The server keeps running a statement, and locking its row, after the client disconnects, so stop it there first.
    // Prefer cancelling: after a termination, postgres.js passes the error to the connection's next user.
    if (this.#own !== null) {
      const { connections, plans: { statements } } = this.#backend;
      const { begun, session: [pid, since] } = this.#own;
      const session = [Number(pid), String(since)];
      for (const end of [statements.cancelBackend, statements.terminateBackend]) {
        const request = connections.onRelayPool("end a hung session", end, session);
        await settlesWithin(request.catch(() => {}), ABORT_STEP_TIMEOUT_MS);
        if (await settlesWithin(over, ABORT_STEP_TIMEOUT_MS)) return;
      }
      connections.endLater(statements.terminateBackend, session);
      begun.cut?.();
    }
    await settlesWithin(over, ABORT_STEP_TIMEOUT_MS);
    // The server never responded, so the pool's other connections may be dead too.
    this.#connectionAbandoned.reject(new NoAnswer());
    if (this.#own !== null) this.#backend.connections.lost(this.#own.pool, true);
  }

  /** Commits the work and the pre-written success. */
  async #commit(): Promise<Answer[]> {
    const { handle } = this.#outer;
    if (this.#outerLeft) throw new TypeError("Cannot finish the delivery as succeeded: its work was undone");
    try {
      this.#tracker.check();
    } catch (error) {
      throw this.#commitError(error);
    }
    this.#outerLeft = true;
    // After a role change, or with a stream left open, the success keeps the transaction's start time.
    const isStamped = this.#isKept && needsFreshTimestamp(this.#openedAt) && !this.#tracker.hasOtherRights &&
      !this.#tracker.isInDoubt;
    // Both statements are pipelined before COMMIT.
    const { plans: { statements }, connections: { prepare } } = this.#backend;
    const stamping = isStamped
      ? handle.run(statements.stampSuccess, fenceParameters(this.#fences[0]!), prepare)
      : Promise.resolve();
    const confirming = this.#tracker.isInDoubt ? handle.confirm?.() : undefined;
    const leaving = this.#outer.leave(true);
    // Deferred statements come first: if one failed, it caused the later failures.
    const ends = await Promise.allSettled([this.#tracker.awaitDeferred(), stamping, leaving, confirming]);
    const failed = ends.find((end) => end.status === "rejected");
    if (failed) throw this.#commitError(failed.reason);
    return ["applied"];
  }

  /** Records the settlements and commits them with the work, in one round trip. */
  async #succeed(fenced: readonly FencedSettlement[]): Promise<Answer[]> {
    const { connections: { prepare }, plans: { statements } } = this.#backend;
    const run: Run = (statement, parameters) => this.#outer.handle.run(statement, parameters, prepare);
    await this.#keepWork();
    const settlements = await storableSettlements(run, statements, fenced).catch((error) => {
      throw this.#commitError(error);
    });
    if (this.#abandoned) return this.#lost();
    this.#outerLeft = true;
    this.#release();
    // Record under the initial role; if either switch fails, so does COMMIT. A caller's transaction keeps its role.
    const alone = (statement: Statement) => void this.#outer.handle.run(statement, [], false).catch(() => {});
    if (this.#own !== null) alone(switchRole(String(this.#own.session[2])));
    const [recorded, committed] = await Promise.allSettled([
      settleLocked(run, statements, settlements),
      (this.#own !== null && alone(RESTORE_ROLE), this.#outer.leave(true)),
    ]);
    if (recorded.status === "rejected") {
      // A locked row no longer matches its fence, so the receiver itself must have changed it.
      if (codeOf(recorded.reason) === "22012") return this.#lost();
      throw this.#commitError(recorded.reason);
    }
    if (committed.status === "rejected") throw this.#commitError(committed.reason);
    return fenced.map(() => "applied");
  }

  async #keepWork(): Promise<void> {
    if (this.#innerLeft) throw new TypeError("Cannot finish the delivery as succeeded: its work was undone");
    this.#innerLeft = true;
    try {
      await this.#inner!.leave(true);
    } catch (error) {
      throw this.#commitError(error);
    }
  }

  /**
   * Releases the receiver's savepoint without waiting. A failure also fails the next statement and is reported then.
   */
  #release(): void {
    // Only the first savepoint can be released, and in a caller's transaction ours may not be the first.
    this.#own?.begun.release?.().catch((error) => {
      this.#firstFailure ??= { error };
    });
  }

  /** Rolls the work back and records the outcome, protected by the row lock if there is one, else by the lease. */
  async #record(fenced: readonly FencedSettlement[]): Promise<Answer[]> {
    const { connections, plans: { statements } } = this.#backend;
    const { prepare } = connections;
    if (this.#inner === null && !this.#outerLeft) {
      this.#outerLeft = true;
      await this.#outer.leave(false, this.#connectionError);
      if (this.#abandoned) return this.#lost();
    }
    if (this.#outerLeft) {
      return await settle((s, p) => connections.onRelayPool("settle", s, p), statements, fenced, delayStartOf(fenced));
    }
    if (!this.#innerLeft) {
      this.#innerLeft = true;
      await this.#inner!.leave(false, this.#connectionError);
      if (this.#abandoned) return this.#lost();
      this.#release();
    }
    const on = this.#outer.handle;
    const run: Run = (statement, parameters) => on.run(statement, parameters, prepare);
    const answers = await settleTogether(run, statements, statements.settleWithin, fenced, delayStartOf(fenced));
    if (this.#abandoned) return this.#lost();
    this.#outerLeft = true;
    // A statement that the receiver did not await may have aborted the transaction since the write.
    const confirmed = on.confirm?.();
    await this.#outer.leave(true);
    await confirmed;
    return answers;
  }

  async #leaveAll(): Promise<void> {
    this.#outerLeft = true;
    this.#abandoned = true;
    if (this.#inner !== null && !this.#innerLeft) {
      this.#innerLeft = true;
      try {
        await this.#inner.leave(false);
      } catch (error) {
        return await this.#outer.leave(false, error);
      }
    }
    await this.#outer.leave(false);
  }

  /** Wraps a failed commit in `WorkFailed`, unless the database is at fault. */
  #commitError(error: unknown): unknown {
    if (isConnectionLoss(error) || this.#own !== null && causeOf(error) === "full") return error;
    return new WorkFailed(isFollowUpError(error) && this.#firstFailure !== null ? this.#firstFailure.error : error);
  }

  /**
   * The connection error of a receiver's statement, if any. postgres.js 3 reports a reset shortly before it marks the
   * connection closed, and would send ROLLBACK on it.
   */
  get #connectionError(): unknown {
    const error = this.#firstFailure?.error;
    return isConnectionLoss(error) ? error : undefined;
  }

  #closeGuard(): void {
    this.#state.refusal ??=
      `Cannot use the transaction of ${this.#description}: its receiver has returned; await what is done in it`;
  }

  /** The result when nothing was recorded. */
  #lost(): Answer[] {
    return this.#fences.map(() => "lost");
  }

  get #description(): string {
    return this.#fences.length === 1 ? `delivery ${this.#fences[0]!.id}` : `${this.#fences.length} deliveries`;
  }
}
