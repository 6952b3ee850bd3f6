/** Opens or joins a postgres.js transaction, and runs this library's statements and savepoints in it. */
import { NoAnswer } from "../../../connection/deadline.ts";
import type { Begun, Joined, Parameter, Prepare, Row, Statement } from "../client.ts";
import { codeOf, Uncommitted } from "../errors.ts";
import { ConnectionState } from "./connection_state.ts";
import { rejectIfLate, type ResultCheck } from "./query_timeout.ts";
import { warnIfStandbysAccepted } from "./read_write_warning.ts";
import { inheritOptions, PREPARED, run, UNPREPARED } from "./run.ts";
import type { BeforeSend, ParsedOptions, PostgresJsClient, PostgresJsTransaction } from "./types.ts";
import { versionOf } from "./versions.ts";

/** Both versions call the first savepoint of a transaction `s0`. */
const RELEASE: Statement = { name: "owed_release", text: "release savepoint s0" };

/**
 * Runs work in a new transaction.
 *
 * @throws {Uncommitted} if the server answers COMMIT with ROLLBACK
 */
export async function begin<Tx, R>(sql: PostgresJsClient<Tx>, work: (tx: Begun<Tx>) => Promise<R>): Promise<R> {
  // A lost connection ends both states. `cut` ends only the work's, so the driver still sees its callback fail and
  // rolls back, and a connection that was merely slow returns to its pool.
  const driverState = new ConnectionState();
  const workState = new ConnectionState();
  /** Set when the work has ended, and the driver sends COMMIT. */
  let checkCommit: ResultCheck | undefined;
  const runWork = async (handle: Tx): Promise<R> => {
    const version = versionOf(handle);
    version.protectTransaction(handle as PostgresJsTransaction);
    inheritOptions(handle, sql);
    warnIfStandbysAccepted(sql.options, handle);
    const result = await Promise.race([
      workState.lost,
      work(new OpenTransaction(handle, workState, version.beforeSend)),
    ]);
    checkCommit = rejectIfLate(sql, sql.options as ParsedOptions);
    return result;
  };
  try {
    const done = beginWithoutLeak(
      sql,
      "isolation level read committed",
      (handle) => driverState.runUnlessLost(() => versionOf(handle).runCallback(() => runWork(handle))),
    );
    done.catch((error) => driverState.end(error));
    const { value } = await Promise.race([done, workState.lost]);
    return checkCommit!(value);
  } catch (error) {
    workState.end(error);
    // Version 4 gives this code to a COMMIT that rolled back. If the work itself threw it, it is the caller's error.
    throw checkCommit && codeOf(error) === "TRANSACTION_ROLLED_BACK" ? new Uncommitted() : error;
  }
}

/**
 * The driver keeps a finished transaction's callback in memory, with everything that the callback captures. So it gets
 * a wrapper, which lets go of the real callback when the transaction ends.
 */
async function beginWithoutLeak<Tx, R>(
  sql: PostgresJsClient<Tx>,
  mode: string,
  callback: (handle: Tx) => Promise<R>,
): Promise<R> {
  let retained: typeof callback | undefined = callback;
  try {
    return await sql.begin(mode, (handle: Tx) => retained!(handle));
  } finally {
    retained = undefined;
  }
}

/** Adapts a postgres.js transaction that the application opened. */
export function joinPostgresJs<Tx>(handle: Tx): Joined<Tx> {
  const beforeSend = versionOf(handle).beforeSendInJoined?.(handle as PostgresJsTransaction);
  return new OpenTransaction(handle, new ConnectionState(), beforeSend);
}

/** An open transaction or savepoint. A lost connection is tracked only if this library opened the transaction. */
class OpenTransaction<Tx> implements Begun<Tx> {
  readonly handle: Tx;
  readonly sendsAtOnce = true;
  readonly release = (): Promise<unknown> => this.run(RELEASE, [], false);
  /** The driver cannot close one connection, so this queues a rollback and does not wait for it. */
  readonly cut = (): void => this.#state.end(new NoAnswer());
  readonly #state: ConnectionState;
  readonly #beforeSend: BeforeSend | undefined;

  constructor(handle: Tx, state: ConnectionState, beforeSend: BeforeSend | undefined) {
    this.handle = handle;
    this.#state = state;
    this.#beforeSend = beforeSend;
  }

  async run(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): Promise<readonly Row[]> {
    this.#state.check();
    try {
      const options = prepare === false ? UNPREPARED : PREPARED;
      const result = run(this.handle as PostgresJsTransaction, statement, parameters, options, this.#beforeSend);
      return await Promise.race([result, this.#state.lost]);
    } catch (error) {
      // Version 4 refuses a statement after the transaction has ended. Version 3 sends it, and a late fire then fails
      // its own check on the server; see `JoinedMark`.
      if (codeOf(error) !== "UNSAFE_TRANSACTION") throw error;
      throw new TypeError("Cannot use this transaction: the transaction has ended; await what is done in it");
    }
  }

  async savepoint<R>(work: (inner: Joined<Tx>) => Promise<R>): Promise<R> {
    const state = this.#state;
    state.check();
    const done: Promise<{ readonly value: R }> = (this.handle as PostgresJsTransaction).savepoint((inner: Tx) =>
      state.runUnlessLost(() => {
        const version = versionOf(inner);
        version.protectSavepoint?.(inner as PostgresJsTransaction);
        inheritOptions(inner, this.handle);
        return version.runCallback(() => work(new OpenTransaction(inner, state, version.beforeSend)));
      })
    );
    const { value } = await Promise.race([done, state.lost]);
    return value;
  }
}
