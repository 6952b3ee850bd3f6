/**
 * Drives `@libsql/client` against a server. Two properties of a server shape this module:
 *
 * - If it rolls a transaction back, as after a timeout, only one request gets an error. The driver still considers the
 *   transaction open, and each later statement commits by itself. So we must notice the rollback and send no more.
 * - It limits the size of a reply, so a large result has to be read in pages.
 *
 * It also drives Turso's serverless client; `turso_serverless.ts` lists the differences.
 */
import { MIGRATION_DEADLINE_MS, NoAnswer, SLOW_STATEMENT_FACTOR } from "../../connection/deadline.ts";
import { isExpired, isReplyTooLarge, messageOf, transactionEnded } from "./errors.ts";
import type {
  BegunTransaction,
  DatabaseLocation,
  OpenTransaction,
  Preamble,
  Row,
  SqliteClient,
  Statement,
} from "./client.ts";
import type { LibsqlClient, LibsqlResult, LibsqlTransaction } from "./libsql.ts";
import {
  borrowed,
  closeQuietly,
  copyOf,
  delayCommit,
  isBorrowed,
  isTransaction,
  LibsqlOpenTransaction,
} from "./libsql_transaction.ts";
import { RemoteSession, RemoteSessions, type RemoteSessionsOptions } from "./remote_sessions.ts";
import { batchOnOwnStream, isTursoClient, isTursoStreamLost } from "./turso_serverless.ts";

/** Rows per page when a result first proves too large for one reply. */
const FIRST_PAGE_ROWS = 256;

const NO_ROWS: Statement = { sql: "select 1 where 0", args: [] };

/** The driver for `libsql:`, `http(s):` and `ws(s):` clients. Every request has a deadline. */
export class RemoteLibsql<Tx extends LibsqlTransaction> implements SqliteClient<Tx> {
  readonly #sessions: RemoteSessions<LibsqlClient<Tx>>;
  /** All joins of one transaction share a request queue. */
  readonly #joined = new WeakMap<object, OpenTransaction<Tx>>();

  constructor(client: LibsqlClient<Tx>, options?: RemoteSessionsOptions<LibsqlClient<Tx>>) {
    this.#sessions = new RemoteSessions(client, options);
  }

  get identity(): object {
    return this.#sessions.client;
  }

  locate(): Promise<DatabaseLocation> {
    return Promise.resolve({ kind: "remote" });
  }

  async read(statement: Statement): Promise<Row[]> {
    try {
      return (await this.#query(statement)).rows;
    } catch (error) {
      if (!isReplyTooLarge(error)) throw error;
    }
    // The pages must come from one snapshot.
    const { open: snapshot } = await this.#begin("read");
    try {
      return await snapshot.readInPages(statement);
    } finally {
      await snapshot.rollback();
    }
  }

  /** Sends a query, and once more if the server had closed the client's idle stream. */
  async #query(statement: Statement): Promise<LibsqlResult> {
    const send = (): Promise<LibsqlResult> => this.#sessions.request((client) => client.execute(copyOf(statement)));
    try {
      return await send();
    } catch (error) {
      if (!isTursoStreamLost(error)) throw error;
      return await send();
    }
  }

  async script(sql: string): Promise<void> {
    await this.#sessions.client.executeMultiple(sql);
  }

  async batch(statements: readonly Statement[]): Promise<Row[][]> {
    const copies = statements.map(copyOf);
    const results = await this.#sessions.request((client) =>
      isTursoClient(client) ? batchOnOwnStream(client, copies) : client.batch(copies, "write")
    );
    return results.map((result) => result.rows);
  }

  begin(preamble?: Preamble): Promise<BegunTransaction<Tx>> {
    return this.#begin("write", preamble);
  }

  /** The driver sends BEGIN with the first batch, so one is always sent now: a busy lock must show before any work. */
  async #begin(
    mode: "read" | "write",
    { setUp = [], query }: Preamble = {},
  ): Promise<{ open: RemoteTransaction<Tx>; rows: Row[] }> {
    const statements = [...setUp.map((sql) => ({ sql, args: [] })), query ?? NO_ROWS];
    const session = this.#sessions.open();
    const { deadlineMs } = this.#sessions;
    const beginning = session.client.transaction(mode).then(async (tx) => {
      try {
        const results = await tx.batch(statements.map(copyOf));
        return { tx, rows: results.at(-1)!.rows };
      } catch (error) {
        closeQuietly(tx);
        throw error;
      }
    });
    try {
      const { tx, rows } = await session.awaitResponse(beginning, deadlineMs);
      return { open: new RemoteTransaction(tx, session, deadlineMs, "own"), rows };
    } catch (error) {
      // Roll back a transaction that begins after the deadline.
      beginning.then(({ tx }) => closeQuietly(tx), () => {});
      session.end();
      throw error;
    }
  }

  join(client: unknown): OpenTransaction<Tx> | null {
    if (!isTransaction(client)) return null;
    if (isBorrowed(client)) return new LibsqlOpenTransaction(client, client as Tx);
    if (!this.#joined.has(client)) {
      // The connection is the application's, so it is neither replaced nor closed.
      const session = new RemoteSession(this.#sessions.client, () => {}, () => {});
      this.#joined.set(
        client,
        new RemoteTransaction(client as Tx, session, this.#sessions.deadlineMs * SLOW_STATEMENT_FACTOR, "joined"),
      );
    }
    return this.#joined.get(client)!;
  }

  reconnect(): void {
    this.#sessions.client.reconnect();
  }

  close(): void {
    this.#sessions.client.close();
  }
}

/** Sends one request at a time, and none once the transaction has ended. */
class RemoteTransaction<Tx extends LibsqlTransaction> implements OpenTransaction<Tx> {
  readonly handle: Tx;
  abortedBy: unknown;
  readonly #tx: Tx;
  readonly #session: RemoteSession<LibsqlClient<Tx>>;
  readonly #deadlineMs: number;
  readonly #isJoined: boolean;
  #previous: Promise<unknown> = Promise.resolve();
  #hasEnded = false;

  constructor(tx: Tx, session: RemoteSession<LibsqlClient<Tx>>, deadlineMs: number, kind: "own" | "joined") {
    this.#tx = tx;
    this.#session = session;
    this.#deadlineMs = deadlineMs;
    this.#isJoined = kind === "joined";
    this.handle = this.#isJoined
      ? tx
      : borrowed(tx, (request) => this.#send(request, deadlineMs * SLOW_STATEMENT_FACTOR));
  }

  get isOpen(): boolean {
    return !this.#hasEnded && !this.#tx.closed;
  }

  async run(statements: readonly Statement[]): Promise<Row[][]> {
    const [first] = statements;
    if (first === undefined) return [];
    try {
      return (await this.#batch(statements)).map((result) => result.rows);
    } catch (error) {
      if (!isReplyTooLarge(error) || statements.length > 1 || !/^\s*select\b/.test(first.sql)) throw error;
      return [await this.readInPages(first)];
    }
  }

  /** Reads a result that is too large for one reply. The limit is unknown, so pages shrink until they fit. */
  async readInPages({ sql, args }: Statement): Promise<Row[]> {
    const rows: Row[] = [];
    for (let size = FIRST_PAGE_ROWS;;) {
      try {
        const [page] = await this.#batch([{ sql: `select * from (${sql}) limit ${size} offset ${rows.length}`, args }]);
        rows.push(...page!.rows);
        if (page!.rows.length < size) return rows;
      } catch (error) {
        if (!isReplyTooLarge(error) || size === 1) throw error;
        size = Math.ceil(size / 4);
      }
    }
  }

  async change(statement: Statement): Promise<number> {
    return (await this.#batch([statement]))[0]!.rowsAffected;
  }

  script(sql: string): Promise<void> {
    return this.#send(() => this.#tx.executeMultiple(sql), MIGRATION_DEADLINE_MS);
  }

  delayCommit(writing: Promise<unknown>): void {
    if (this.#isJoined) delayCommit(this.#tx, writing);
  }

  async commit(): Promise<void> {
    await this.#send(() => this.#tx.commit(), this.#deadlineMs);
    this.#close();
  }

  async rollback(): Promise<void> {
    const wasOpen = this.isOpen;
    this.#hasEnded = true;
    try {
      // A request may still be under way, as when a receiver times out.
      if (wasOpen) await this.#session.awaitResponse(this.#previous.then(() => this.#tx.rollback()), this.#deadlineMs);
    } catch { /* the server rolls back when the stream closes or expires */ }
    this.#close();
  }

  #batch(statements: readonly Statement[]): Promise<LibsqlResult[]> {
    return this.#send(async () => {
      const copies = statements.map(copyOf);
      if (!this.#isJoined) return await this.#tx.batch(copies);
      // The application's own requests bypass this class, and one of them may get the only error of a rollback. The
      // probe detects a rollback that has already happened. One that happens after the probe removes the savepoint, so
      // the batch fails at its RELEASE, before it writes anything.
      await this.#probeAndSetSavepoint();
      return (await this.#tx.batch([{ sql: "release owed_open", args: [] }, ...copies])).slice(1);
    }, this.#deadlineMs);
  }

  /**
   * No request of the application may come between these two. `@libsql/client` queues requests, so it gets both at
   * once. Turso's client has no queue, so it gets the second as soon as the first is answered.
   */
  async #probeAndSetSavepoint(): Promise<void> {
    const setSavepoint = (): Promise<unknown> => this.#tx.execute({ sql: "savepoint owed_open", args: [] });
    // A transaction does not show which driver made it, so the storage's client decides.
    if (isTursoClient(this.#session.client)) await this.#probe().then(setSavepoint);
    else await Promise.all([this.#probe(), setSavepoint()]);
  }

  /** Sends a request after the previous one has ended, since that one may reveal that the transaction is gone. */
  #send<R>(request: () => Promise<R>, deadlineMs: number): Promise<R> {
    const result = this.#previous.then(async () => {
      if (!this.isOpen) throw transactionEnded(this.abortedBy);
      try {
        return await this.#session.awaitResponse(request(), deadlineMs);
      } catch (error) {
        if (!await this.#isStillOpenAfter(error)) {
          this.abortedBy = error;
          this.#close();
        }
        throw error;
      }
    });
    this.#previous = result.catch(() => {});
    return result;
  }

  /** An SQL error usually leaves the transaction open, but not always: `or rollback`, a trigger, a full disk. */
  async #isStillOpenAfter(error: unknown): Promise<boolean> {
    if (!this.isOpen || error instanceof NoAnswer || isExpired(error)) return false;
    return await this.#session.awaitResponse(this.#probe(), this.#deadlineMs).then(() => true, () => false);
  }

  /** Closes and throws unless the server is in a transaction. The driver cannot ask, but BEGIN fails inside one. */
  async #probe(): Promise<void> {
    try {
      await this.#tx.batch([{ sql: "begin", args: [] }]);
    } catch (error) {
      if (messageOf(error).includes("within a transaction")) return;
      this.#close();
      throw error;
    }
    this.#close();
    throw transactionEnded();
  }

  #close(): void {
    this.#hasEnded = true;
    closeQuietly(this.#tx);
    this.#session.end();
  }
}
