import type { Answer, FencedSettlement } from "../../contract/settlement.ts";
import { delayStartOf } from "../../sql/settle.ts";
import type { Joined, Statement } from "../drivers/client.ts";
import { causeOf, codeOf } from "../drivers/errors.ts";
import type { Held } from "../drivers/hold.ts";
import { settleLocked, settleTogether, storableSettlements } from "../settle.ts";
import { RESTORE_ROLE, switchRole } from "../statements/fragments/session.ts";
import { runOn } from "../statements/statement.ts";
import {
  type AcknowledgementContext,
  allLost,
  commitError,
  recordOnRelayPool,
  type Strategy,
  workUndoneError,
} from "./strategy.ts";

/** `settleLocked` raises this on purpose if it misses a row, so that the COMMIT already sent behind it rolls back. */
const DIVISION_BY_ZERO = "22012";

type State =
  /** The handler's savepoint is open. */
  | "working"
  /** That savepoint was kept or rolled back. The rows are still locked, and their outcomes come next. */
  | "recording"
  /** COMMIT was sent. If it fails, that failure can still be recorded, on another connection. */
  | "ended"
  /** `abandon` sent ROLLBACK. Nothing may be recorded. */
  | "abandoned";

/**
 * Acknowledges deliveries by locking their rows, and writing their outcomes after the handler's work:
 *
 *     BEGIN; lock the rows; SAVEPOINT; the handler's work; RELEASE or ROLLBACK TO; write the outcomes; COMMIT
 *
 * Rolling back to the savepoint keeps the locks. So no other relay can claim the rows before a failure is recorded,
 * even if their leases have expired. In the application's transaction, another savepoint takes the place of BEGIN and
 * COMMIT.
 */
export class LockFirst<Tx> implements Strategy<Tx> {
  readonly context: AcknowledgementContext<Tx>;
  readonly handlerSession: Joined<Tx>;
  readonly #savepoint: Held<Joined<Tx>>;
  #state: State = "working";

  constructor(context: AcknowledgementContext<Tx>, savepoint: Held<Joined<Tx>>) {
    this.context = context;
    this.handlerSession = savepoint.handle;
    this.#savepoint = savepoint;
  }

  get isAbandoned(): boolean {
    return this.#state === "abandoned";
  }

  async commit(outcomes: readonly FencedSettlement[]): Promise<Answer[]> {
    const { host: { connections, plans: { statements } }, scope } = this.context;
    const run = runOn(scope.handle, connections.prepare);
    if (this.#state !== "working") throw workUndoneError();
    this.#state = "recording";
    let storable: readonly FencedSettlement[];
    try {
      await this.#savepoint.leave(true);
      storable = await storableSettlements(run, statements, outcomes);
    } catch (error) {
      throw commitError(this.context, error);
    }
    if (this.isAbandoned) return allLost(outcomes);

    // The rest is sent without waiting, in one round trip.
    this.#state = "ended";
    this.#releaseSavepoint();
    const recording = this.#asInitialRole(() => settleLocked(run, statements, storable));
    const [recorded, committed] = await Promise.allSettled([recording, scope.leave(true)]);
    if (recorded.status === "rejected") {
      // A locked row no longer matches its fence, so the handler itself must have changed it.
      if (codeOf(recorded.reason) === DIVISION_BY_ZERO) return allLost(outcomes);
      // The statement that timed out is ours, so the handler's work has not failed.
      if (this.context.transaction.owner === "library" && causeOf(recorded.reason) === "serverTimeout") {
        throw recorded.reason;
      }
      throw commitError(this.context, recorded.reason);
    }
    if (committed.status === "rejected") throw commitError(this.context, committed.reason);
    return recorded.value;
  }

  async rollBackAndRecord(outcomes: readonly FencedSettlement[]): Promise<Answer[]> {
    const { host, scope, work } = this.context;
    if (this.#state === "ended") return await recordOnRelayPool(host, outcomes);
    if (this.#state === "working") {
      this.#state = "recording";
      await this.#savepoint.leave(false, work.connectionError);
      if (this.isAbandoned) return allLost(outcomes);
      this.#releaseSavepoint();
    }
    const { statements } = host.plans;
    const run = runOn(scope.handle, host.connections.prepare);
    const answers = await settleTogether(run, statements, statements.settleWithin, outcomes, delayStartOf(outcomes));
    if (this.isAbandoned) return allLost(outcomes);

    this.#state = "ended";
    // A statement that the handler did not await may have aborted the transaction since the write.
    const confirming = scope.handle.confirm?.();
    await scope.leave(true);
    await confirming;
    return answers;
  }

  async abandon(): Promise<unknown> {
    const { scope } = this.context;
    if (this.#state === "ended" || this.#state === "abandoned") return await scope.ended;
    const isSavepointOpen = this.#state === "working";
    this.#state = "abandoned";
    try {
      if (isSavepointOpen) await this.#savepoint.leave(false);
    } catch (error) {
      return await scope.leave(false, error);
    }
    return await scope.leave(false);
  }

  /** Sends RELEASE for a driver that does not. A failure also fails the next statement, and is reported then. */
  #releaseSavepoint(): void {
    const { transaction, work } = this.context;
    // `release` always names `s0`, which is what postgres.js calls a transaction's first savepoint. In the
    // application's transaction, ours may not be the first.
    if (transaction.owner === "library") transaction.begun.release?.().catch((error) => work.recordFailure(error));
  }

  /**
   * Sends a statement under the role with which our transaction began, in case the handler has changed it. If either
   * switch fails, so does COMMIT. The application's transaction keeps its role.
   */
  #asInitialRole<Result>(send: () => Result): Result {
    const { transaction, scope } = this.context;
    if (transaction.owner === "application") return send();
    const sendSwitch = (statement: Statement): void => void scope.handle.run(statement, [], false).catch(() => {});
    sendSwitch(switchRole(transaction.session.initialRole));
    const result = send();
    sendSwitch(RESTORE_ROLE);
    return result;
  }
}
