import { CommitUnanswered, DEADLINE_MS, NoAnswer, SLOW_STATEMENT_FACTOR, withDeadline } from "../../shared/deadline.ts";
import { cutConnection, type DriverConnection, sendStatement } from "./driver.ts";
import { DUPLICATE_KEY, errnoOf, isConnectionLoss, isReadOnly, ROLLED_BACK_BY_DEADLOCK } from "./errors.ts";

/** A failed statement. The wrapper tells a thrown `undefined` from no failure. */
export interface StatementFailure {
  readonly cause: unknown;
}

/** Longer than the server's default wait for a lock, whose error says more. */
export const SLOW_DEADLINE_MS: number = DEADLINE_MS * SLOW_STATEMENT_FACTOR;

const SAVEPOINT_COMMAND =
  /^(?:\s|(?:--|#).*\n|\/\*[^]*?\*\/)*(savepoint|rollback\s+(?:work\s+)?to(?:\s+savepoint)?)\s+[`"]?([^\s`";]+)/i;

let idPrefix: string | undefined;
let idCount = 0;

/**
 * A transaction that this library opened. It is an XA transaction, committed in one phase, because the server then
 * refuses what would break an ordinary one: DDL, which commits, and writes after a deadlock, which would autocommit.
 *
 * MySQL would still commit after other failed statements. This class remembers the first, until a rollback to an earlier
 * savepoint, and then refuses to commit.
 */
export class XaTransaction {
  readonly connection: DriverConnection;
  /** The error that ended the session, if any. */
  lostWith: unknown;
  /** Whether the connection was closed, so that its session can never serve another user. */
  wasCut = false;
  /** Whether the application set a savepoint in SQL. */
  hadForeignSavepoints = false;
  /** Statements of the application that have not ended. */
  running = 0;
  readonly #id = `'owed ${idPrefix ??= crypto.randomUUID()} ${++idCount}'`;
  /** The position of the statement that set each savepoint. */
  readonly #savepoints = new Map<string, number>();
  #failures: (StatementFailure & { readonly position: number })[] = [];
  #statements = 0;
  #isIdleLimited = false;
  #hasEnded = false;

  private constructor(connection: DriverConnection) {
    this.connection = connection;
  }

  /**
   * Begins at READ COMMITTED, where locks leave the gaps between rows free. Closes the connection if that fails.
   *
   * @param idleMs how long the server waits for the next statement before it ends the session and frees its locks
   */
  static async begin(connection: DriverConnection, idleMs?: number): Promise<XaTransaction> {
    const tx = new XaTransaction(connection);
    const limit = idleMs === undefined ? "" : `, ${tx.#idleLimit(idleMs)}`;
    try {
      await Promise.all([
        tx.send(`set @@transaction_isolation = 'READ-COMMITTED'${limit}`, DEADLINE_MS),
        tx.send(`xa start ${tx.#id}`, DEADLINE_MS),
      ]);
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

  /** The first failed statement that has not been rolled back. */
  get failure(): StatementFailure | undefined {
    return this.#failures[0];
  }

  /** Sets the idle limit of `begin` later. */
  async limitTo(idleMs: number): Promise<void> {
    if (!this.#isIdleLimited) await this.send(`set ${this.#idleLimit(idleMs)}`);
  }

  /** Queues one of this library's statements. A duplicate key is left to the caller. */
  async send(text: string, deadlineMs: number = SLOW_DEADLINE_MS, tolerated?: number): Promise<unknown> {
    if (this.#hasEnded) throw this.lostWith ?? new TypeError("Cannot use this transaction: it has ended");
    const report = this.observe(text);
    const onEnd = (error: unknown): unknown => errnoOf(error) !== DUPLICATE_KEY && report(error);
    try {
      return await withDeadline(sendStatement(this.connection, text, tolerated, onEnd), deadlineMs);
    } catch (error) {
      if (error instanceof NoAnswer) {
        report(error);
        this.cut();
      }
      // The deadlock itself is the error that callers know to retry.
      throw errnoOf(error) === ROLLED_BACK_BY_DEADLOCK ? this.failure!.cause : error;
    }
  }

  /**
   * Call when a statement is queued. The result takes its outcome, and returns whether it was about a savepoint.
   * Statements are numbered because, on a pool that pipelines, mysql2 can report an error before an earlier success.
   */
  observe(text: string): (error: unknown) => boolean {
    const position = ++this.#statements;
    return (error) => {
      if (error) {
        this.#failures.push({ cause: error, position });
        if (isConnectionLoss(error)) this.lostWith ??= error;
        return false;
      }
      const [, command, name] = SAVEPOINT_COMMAND.exec(text) ?? [];
      if (name === undefined) return false;
      const key = name.toLowerCase();
      if (command!.toLowerCase() === "savepoint") this.#savepoints.set(key, position);
      else {
        const from = this.#savepoints.get(key) ?? position;
        this.#failures = this.#failures.filter((one) => one.position < from || one.position > position);
      }
      return true;
    };
  }

  /** Waits for the application's statements, so that `failure` is final. */
  async drain(): Promise<void> {
    if (this.running > 0) await this.send("do 0").catch(() => {});
  }

  /**
   * Commits and returns the connection to its pool. After an error, call `rollback`.
   *
   * @throws the error of a failed statement, or {CommitUnanswered} if the outcome is unknown
   */
  async commit(): Promise<void> {
    await this.drain();
    if (this.failure) throw this.failure.cause;
    const [ended, committed] = await Promise.allSettled([
      this.send(`xa end ${this.#id}`, DEADLINE_MS),
      this.send(`xa commit ${this.#id} one phase`, DEADLINE_MS),
    ]);
    if (committed.status === "fulfilled") return this.#release();
    // With a pool that pipelines, the commit may have been sent although the first reply was lost.
    if (isConnectionLoss(committed.reason)) throw new CommitUnanswered(committed.reason);
    throw ended.status === "rejected" ? ended.reason : committed.reason;
  }

  /** Rolls back and returns the connection to its pool, or else closes it. Never throws. */
  async rollback(): Promise<void> {
    if (this.#hasEnded) return;
    // A new connection may reach the new primary.
    if (this.lostWith !== undefined || isReadOnly(this.failure?.cause)) return this.cut();
    const [, undone] = await Promise.allSettled([
      // Fails after a deadlock, but still permits the rollback.
      this.send(`xa end ${this.#id}`, DEADLINE_MS),
      this.send(`xa rollback ${this.#id}`, DEADLINE_MS),
    ]);
    if (undone.status === "fulfilled") this.#release();
    else this.cut();
  }

  /** Closes the connection, unless it is back in its pool. The server rolls back once it notices. */
  cut(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = this.wasCut = true;
    cutConnection(this.connection);
  }

  #idleLimit(ms: number): string {
    this.#isIdleLimited = true;
    return `@owed_wait_timeout = @@session.wait_timeout, ` +
      `@@session.wait_timeout = cast(least(@@session.wait_timeout, ${Math.max(1, Math.ceil(ms / 1000))}) as unsigned)`;
  }

  #release(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    // Not awaited: it runs before any statement of the connection's next user.
    if (this.#isIdleLimited) {
      sendStatement(this.connection, "set @@session.wait_timeout = @owed_wait_timeout").catch(() => {});
    }
    this.connection.release?.();
  }
}
