/** What the two strategies of an acknowledgement, `SuccessFirst` and `LockFirst`, have in common. */
import { WorkFailed } from "../../../errors.ts";
import type { Answer, Fence, FencedSettlement } from "../../contract/settlement.ts";
import { delayStartOf } from "../../sql/settle.ts";
import type { Connections } from "../connection/connections.ts";
import type { Begun, Client, Joined, Run } from "../drivers/client.ts";
import { causeOf, isConnectionLoss } from "../drivers/errors.ts";
import type { Held } from "../drivers/hold.ts";
import { settle } from "../settle.ts";
import type { ServerSession } from "../statements/acknowledge.ts";
import type { PostgresTransaction } from "../transaction.ts";
import type { HandlerWork } from "./handler_work.ts";
import type { Statements } from "../statements/statements.ts";
import type { TablePlans } from "../table_plans.ts";

/** The parts of the storage that an acknowledgement uses. */
export interface AcknowledgementHost<Tx> {
  readonly connections: Connections<Tx>;
  readonly plans: TablePlans<Statements>;
}

/** A transaction that was opened for this acknowledgement. We may change its settings, and end its session. */
export interface OwnTransaction<Tx> {
  readonly owner: "library";
  readonly begun: Begun<Tx>;
  readonly pool: Client<Tx>;
  readonly session: ServerSession;
  /** Monotonic time before BEGIN was sent. */
  readonly requestedAt: number;
}

/** A transaction that was already open. The acknowledgement is only a savepoint in it. */
export interface ApplicationTransaction<Tx> {
  readonly owner: "application";
  readonly within: PostgresTransaction<Tx>;
}

/** An acknowledgement whose rows are locked. */
export interface AcknowledgementContext<Tx> {
  readonly host: AcknowledgementHost<Tx>;
  readonly fences: readonly Fence[];
  readonly transaction: OwnTransaction<Tx> | ApplicationTransaction<Tx>;
  /** What holds the rows' locks: our own transaction, or a savepoint in the application's. */
  readonly scope: Held<Joined<Tx>>;
  readonly work: HandlerWork;
}

/** The order of an acknowledgement's statements. */
export interface Strategy<Tx> {
  readonly context: AcknowledgementContext<Tx>;
  /** Where the handler's statements run. */
  readonly handlerSession: Joined<Tx>;
  /**
   * Whether `abandon` has started a rollback. That can happen while another method waits, which must then send nothing
   * more: its statements would run outside this transaction.
   */
  readonly isAbandoned: boolean;
  /**
   * Commits the handler's work with the outcomes, of which at least one is a success.
   *
   * @throws {WorkFailed} if the work cannot commit. `rollBackAndRecord` can then record that failure.
   */
  commit(outcomes: readonly FencedSettlement[]): Promise<Answer[]>;
  /** Undoes the handler's work, and records the outcomes, of which none is a success. */
  rollBackAndRecord(outcomes: readonly FencedSettlement[]): Promise<Answer[]>;
  /** Rolls everything back, unless COMMIT or ROLLBACK was already sent. Settles when the scope has ended. */
  abandon(): Promise<unknown>;
}

/** Records outcomes after the transaction has ended. The rows are no longer locked, but the fences still apply. */
export function recordOnRelayPool<Tx>(
  { connections, plans }: AcknowledgementHost<Tx>,
  outcomes: readonly FencedSettlement[],
): Promise<Answer[]> {
  const run: Run = (statement, parameters) => connections.onRelayPool("settle", statement, parameters);
  return settle(run, plans.statements, outcomes, delayStartOf(outcomes));
}

/** Wraps the error of a failed commit in `WorkFailed`, which counts as an attempt, unless the database is at fault. */
export function commitError<Tx>({ transaction, work }: AcknowledgementContext<Tx>, error: unknown): unknown {
  if (isConnectionLoss(error) || transaction.owner === "library" && causeOf(error) === "full") return error;
  return new WorkFailed(work.rootCauseOf(error));
}

/** The error for a commit after the work was rolled back. */
export function workUndoneError(): TypeError {
  return new TypeError("Cannot finish the delivery as succeeded: its work was undone");
}

/** The answers when nothing was recorded. */
export function allLost(outcomes: readonly FencedSettlement[]): Answer[] {
  return outcomes.map(() => "lost");
}
