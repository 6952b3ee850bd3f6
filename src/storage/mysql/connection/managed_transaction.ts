import { savepointCommandsIn } from "../../connection/boundaries.ts";
import { CommitUnanswered, NoAnswer, SLOW_STATEMENT_FACTOR, withDeadline } from "../../connection/deadline.ts";
import { watchSession } from "../../connection/session_watch.ts";
import { cutConnection, type DriverConnection, sendStatement } from "../drivers/mysql2.ts";
import {
  DUPLICATE_KEY,
  errnoOf,
  failureOf,
  isConnectionLoss,
  needsNewConnection,
  ROLLED_BACK_BY_DEADLOCK,
  SCHEMA_IS_READ_ONLY,
} from "../drivers/errors.ts";

/** A failed statement. The wrapper tells a thrown `undefined` from no failure. */
export interface StatementFailure {
  readonly cause: unknown;
}

let idPrefix: string | undefined;
let idCount = 0;

/** The statements that delimit a transaction. */
export interface TransactionCommands {
  readonly begin: string;
  readonly commit: readonly string[];
  readonly rollback: readonly string[];
}

/**
 * For transactions that contain only this library's statements. The options override the session's `completion_type`.
 */
export const ORDINARY: TransactionCommands = {
  begin: "begin",
  commit: ["commit and no chain no release"],
  rollback: ["rollback and no chain no release"],
};

/**
 * For the application's statements. Only in an XA transaction does the server refuse whatever would commit a part of
 * it, even inside a stored procedure, where no check of the text could see it.
 */
export function xaCommands(): TransactionCommands {
  const id = `'owed ${idPrefix ??= crypto.randomUUID()} ${++idCount}'`;
  // XA END fails after a deadlock, but still permits the rollback.
  const end = `xa end ${id}`;
  return { begin: `xa start ${id}`, commit: [end, `xa commit ${id} one phase`], rollback: [end, `xa rollback ${id}`] };
}

/**
 * A transaction that this library opened. MySQL would commit it after a failed statement. This class remembers the
 * first, until a rollback to an earlier savepoint, and then refuses to commit.
 */
export class ManagedTransaction {
  readonly connection: DriverConnection;
  /** The error that ended the session, if any. */
  lostWith: unknown;
  /** Whether the connection was closed, so that its session can never serve another user. */
  wasCut = false;
  /** Whether the application set a savepoint in SQL. */
  hadForeignSavepoints = false;
  /** How many of the application's statements have not ended. */
  runningStatements = 0;
  readonly #commands: TransactionCommands;
  /** The position of the statement that set each savepoint. Statements are numbered as they are queued. */
  readonly #savepoints = new Map<string, number>();
  #failures: (StatementFailure & { readonly position: number })[] = [];
  #statementCount = 0;
  #runningOwnStatements = 0;
  #isIdleLimited = false;
  #hasEnded = false;
  #unwatch: (() => void) | undefined;
  readonly #deadlineMs: number;
  /** Only this event tells why the server closed an idle session. */
  readonly #onConnectionError = (error: unknown): void => void (this.lostWith ??= error);

  private constructor(connection: DriverConnection, commands: TransactionCommands, deadlineMs: number) {
    this.#deadlineMs = deadlineMs;
    connection.on("error", this.#onConnectionError);
    this.connection = connection;
    this.#commands = commands;
  }

  /**
   * Begins at READ COMMITTED, where locks leave the gaps between rows free. Closes the connection if that fails.
   *
   * @param idleMs how long the server waits for the next statement before it ends the session and frees its locks
   */
  static async begin(
    connection: DriverConnection,
    commands: TransactionCommands,
    deadlineMs: number,
    idleMs?: number,
  ): Promise<ManagedTransaction> {
    const tx = new ManagedTransaction(connection, commands, deadlineMs);
    const limit = idleMs === undefined ? "" : `, ${tx.#idleLimit(idleMs)}`;
    try {
      // This fails if the connection's last user left a transaction open, which BEGIN would commit.
      await tx.send(`set @@transaction_isolation = 'READ-COMMITTED'${limit}`, deadlineMs);
      await tx.send(commands.begin, deadlineMs);
      return tx;
    } catch (error) {
      tx.cut();
      throw error;
    }
  }

  /** True until the server has answered the commit or rollback, or the connection is closed. */
  get isOpen(): boolean {
    return !this.#hasEnded;
  }

  /** Whether it holds its connection without running a statement. */
  get isIdle(): boolean {
    return this.isOpen && this.runningStatements + this.#runningOwnStatements === 0;
  }

  /** The first failed statement that has not been rolled back. */
  get failure(): StatementFailure | undefined {
    return this.#failures[0];
  }

  /** The error with which the database itself failed the transaction, if any. */
  get databaseFailure(): unknown {
    if (this.lostWith !== undefined) return this.lostWith;
    const error = this.failure?.cause;
    const cause = failureOf(error)?.cause;
    // This transaction's locks keep the outbox's schema from becoming read-only. So that error is about another schema,
    // and is the application's.
    return cause === "full" || cause === "readOnly" && errnoOf(error) !== SCHEMA_IS_READ_ONLY ? error : undefined;
  }

  /**
   * Closes the connection if the server loses the transaction in a silent failover. Only the first call has an effect.
   */
  watch(server: { hasTransaction(commands: TransactionCommands): Promise<boolean> }): void {
    if (this.#hasEnded) return;
    this.#unwatch ??= watchSession({
      deadlineMs: this.#deadlineMs,
      isGone: async () => !await server.hasTransaction(this.#commands),
      onGone: (error) => {
        this.lostWith ??= error;
        this.cut();
      },
    });
  }

  /** Like the `idleMs` of `begin`, for a transaction that began without one. */
  async limitTo(idleMs: number): Promise<void> {
    if (!this.#isIdleLimited) await this.send(`set ${this.#idleLimit(idleMs)}`);
  }

  /** Queues one of this library's statements. A duplicate key throws, but does not prevent the commit. */
  async send(
    text: string,
    deadlineMs: number = this.#deadlineMs * SLOW_STATEMENT_FACTOR,
    toleratedErrno?: number,
  ): Promise<unknown> {
    if (this.#hasEnded) throw this.lostWith ?? new TypeError("Cannot use this transaction: it has ended");
    const report = this.observe(text);
    const onEnd = (error: unknown): unknown => errnoOf(error) !== DUPLICATE_KEY && report(error);
    this.#runningOwnStatements++;
    try {
      return await withDeadline(sendStatement(this.connection, text, toleratedErrno, onEnd), deadlineMs);
    } catch (error) {
      if (error instanceof NoAnswer) {
        report(error);
        this.cut();
      }
      // The deadlock itself is the error that callers know to retry.
      throw errnoOf(error) === ROLLED_BACK_BY_DEADLOCK ? this.failure!.cause : error;
    } finally {
      this.#runningOwnStatements--;
    }
  }

  /**
   * Call this when a statement is queued, and call the returned function when it ends, with its error if it failed.
   * Statements are numbered because, on a pool that pipelines, mysql2 can report an error before an earlier success.
   */
  observe(text: string): (error: unknown) => void {
    const position = ++this.#statementCount;
    return (error) => {
      if (error) {
        this.#failures.push({ cause: error, position });
        if (isConnectionLoss(error)) this.lostWith ??= error;
      }
      for (const { action, key } of savepointCommandsIn(text)) {
        const setAt = this.#savepoints.get(key) ?? position;
        // A text of several statements may have moved the savepoint before it failed.
        if (action === "set") this.#savepoints.set(key, Math.max(setAt, position));
        else if (!error) {
          // A rollback to the savepoint undoes the failures between the two statements.
          this.#failures = this.#failures.filter((failure) => failure.position < setAt || failure.position > position);
        }
      }
    };
  }

  /** Waits for the application's statements by queuing a no-op behind them, so that `failure` is final. */
  async drain(): Promise<void> {
    if (this.runningStatements > 0) await this.send("do 0").catch(() => {});
  }

  /**
   * Commits and returns the connection to its pool. After an error, call `rollback`.
   *
   * @throws the error of a failed statement, or {CommitUnanswered} if the outcome is unknown
   */
  async commit(): Promise<void> {
    await this.drain();
    if (this.failure) throw this.failure.cause;
    if (this.lostWith !== undefined) throw this.lostWith;
    // From here on, a transaction that is gone may have committed.
    this.#unwatch?.();
    const results = await this.#sendAll(this.#commands.commit);
    const committed = results.at(-1)!;
    if (committed.status === "fulfilled") return this.#release();
    // With a pool that pipelines, the commit may have been sent although the first reply was lost.
    if (isConnectionLoss(committed.reason)) throw new CommitUnanswered(committed.reason);
    throw results.find((result) => result.status === "rejected")!.reason;
  }

  /** Rolls back and returns the connection to its pool, or else closes it. Never throws. */
  async rollback(): Promise<void> {
    if (this.#hasEnded) return;
    if (this.lostWith !== undefined || needsNewConnection(this.failure?.cause)) return this.cut();
    const undone = (await this.#sendAll(this.#commands.rollback)).at(-1)!;
    if (undone.status === "fulfilled") this.#release();
    else this.cut();
  }

  /** Closes the connection, unless it is back in its pool. The server rolls back once it notices. */
  cut(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = this.wasCut = true;
    this.#unwatch?.();
    cutConnection(this.connection);
  }

  #sendAll(statements: readonly string[]): Promise<PromiseSettledResult<unknown>[]> {
    return Promise.allSettled(statements.map((text) => this.send(text, this.#deadlineMs)));
  }

  /** The assignments that lower the session's idle timeout, and save the old value for `#release`. */
  #idleLimit(ms: number): string {
    this.#isIdleLimited = true;
    return `@owed_wait_timeout = @@session.wait_timeout, ` +
      `@@session.wait_timeout = cast(least(@@session.wait_timeout, ${Math.max(1, Math.ceil(ms / 1000))}) as unsigned)`;
  }

  #release(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#unwatch?.();
    this.connection.off("error", this.#onConnectionError);
    // Not awaited: it runs before any statement of the connection's next user.
    if (this.#isIdleLimited) {
      sendStatement(this.connection, "set @@session.wait_timeout = @owed_wait_timeout").catch(() => {});
    }
    this.connection.release?.();
  }
}
