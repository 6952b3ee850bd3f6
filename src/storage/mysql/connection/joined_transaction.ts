import { randomBytes } from "node:crypto";
import { otherDatabaseError } from "../../connection/other_database.ts";
import { IS_OWN_DATABASE_SELECTED } from "../own_database.ts";
import { KEY_SLOT } from "../statements/fragments/events.ts";
import type { SendOptions } from "../session.ts";
import { DATABASE_CLOCK, escapedSql, raw, type SqlText } from "../escaped_sql.ts";
import type { Connections } from "./connections.ts";
import { type DriverConnection, type OkPacket, sendStatement } from "../drivers/mysql2.ts";
import { DEADLOCK, DUPLICATE_KEY, errnoOf } from "../drivers/errors.ts";
import { isCommitRefused, refuseCommit, WatchedTransaction, watchTransaction } from "./transaction_watch.ts";

/** A joined transaction ended before a write, which therefore did nothing. */
export function transactionEnded(what: string): TypeError {
  return new TypeError(
    `Cannot ${what}: the joined transaction is not open; it was committed, or rolled back as by a deadlock, or never ` +
      `begun. Await the call before the commit, and run the whole transaction again after a deadlock`,
  );
}

/** The scope of one of our own transactions, whose guarded connection an ORM may reveal only asynchronously. */
export interface OwningScope {
  readonly isOpen: boolean;
  /** Marks the scope as rollback-only. */
  markRollbackOnly(): Promise<void>;
}

/**
 * A transaction that the application opened. Two checks keep a write from landing outside it:
 *
 * - `watchTransaction` sees a statement that ends it as soon as that is queued. Nothing is sent after one.
 * - A deadlock can roll it back after a write was queued. So joining inserts a marker row, which any rollback removes,
 *   and each write depends on that row.
 */
export class JoinedTransaction {
  /** The SQL condition that the marker still exists, so that the transaction has not been rolled back. */
  readonly isCurrent: SqlText;
  /** Resolves once the marker is written. Nothing may be sent before. */
  readonly ready: Promise<void>;
  readonly #connections: Connections;
  #connection: DriverConnection | undefined;
  #watched: WatchedTransaction | undefined;
  /** Set if the transaction turns out to be one that this library opened. Its connection is then not watched. */
  #owner: OwningScope | undefined;
  #hasFailed = false;

  constructor(
    connections: Connections,
    connection: DriverConnection | Promise<DriverConnection>,
    ownerOf: (connection: DriverConnection) => OwningScope | undefined,
  ) {
    this.#connections = connections;
    const { locks } = connections.tables;
    const marker = randomBytes(32);
    this.isCurrent = escapedSql`exists (select 1 from ${locks} where digest = ${marker} and slot = ${KEY_SLOT})`;
    const mark = async (joined: DriverConnection): Promise<void> => {
      if (isCommitRefused(joined)) throw transactionEnded("fire");
      this.#connection = joined;
      this.#owner = ownerOf(joined);
      this.#watched = this.#owner ? new WatchedTransaction() : watchTransaction(joined);
      await this.#writeMarker(joined, marker);
    };
    // Synchronously if possible, so that the marker precedes the application's next statement.
    this.ready = connection instanceof Promise ? connection.then(mark) : mark(connection);
    this.ready.catch(() => this.#hasFailed = true);
  }

  get isOpen(): boolean {
    return !this.#hasFailed && (this.#owner?.isOpen ?? !this.#watched?.hasEnded);
  }

  /** Known once the ORM has revealed it. */
  get connection(): DriverConnection | undefined {
    return this.#connection;
  }

  /** The connection, until the application gives it up. */
  get held(): DriverConnection | undefined {
    return this.#watched?.checkout.isOver ? undefined : this.#connection;
  }

  /** The same for all joins of one transaction. Known once `ready` has resolved. */
  get identity(): object {
    return this.#watched!;
  }

  get id(): string | undefined {
    return this.#watched?.id;
  }

  get endedEarly(): boolean {
    return this.#watched?.endedEarly ?? false;
  }

  get hadForeignSavepoints(): boolean {
    return this.#watched?.hadSavepoints ?? false;
  }

  /** Queues a statement synchronously, unless the transaction is ending. */
  send(what: string, text: string, { isWrite = false, toleratedErrno }: SendOptions): Promise<unknown> {
    const watched = this.#watched!;
    if (watched.isEnding) return Promise.reject(transactionEnded(what));
    watched.hasWritten ||= isWrite;
    return this.#sendNow(text, toleratedErrno);
  }

  /**
   * Rolls back, and leaves a read-only transaction for the application to end, so that its later writes fail instead of
   * committing one by one. Its COMMIT fails too.
   */
  async markRollbackOnly(): Promise<void> {
    if (this.#watched === undefined) await this.ready.catch(() => {});
    if (this.#owner) return await this.#owner.markRollbackOnly();
    if (this.#watched?.isEnding ?? true) return;
    await this.#replaceWithReadOnly();
  }

  async #replaceWithReadOnly(): Promise<void> {
    const connection = this.#connection!;
    const sent = ["rollback", "start transaction read only"].map((text) => sendStatement(connection, text));
    refuseCommit(connection);
    await Promise.allSettled(sent);
  }

  /** A deadlock rolls back the whole transaction, and the application may catch the error without knowing that. */
  #sendNow(text: string, toleratedErrno?: number): Promise<unknown> {
    const connection = this.#connection!;
    return sendStatement(connection, this.#connections.finalText(text), toleratedErrno, (error) => {
      // If the application has queued its own end, the connection may soon serve someone else.
      if (errnoOf(error) === DEADLOCK && !this.#owner && !this.#watched!.isOwnerDone) void this.#replaceWithReadOnly();
    });
  }

  async #hasSelectedOther(): Promise<boolean> {
    if (this.#watched!.isEnding) return false;
    const asking = this.#sendNow(escapedSql`select 1 from dual where ${IS_OWN_DATABASE_SELECTED}`.text);
    return await asking.then((rows) => (rows as unknown[]).length === 0, () => false);
  }

  /**
   * Inserts the marker, and checks the setup. The insert's reply also tells the watch whether a transaction is open.
   */
  async #writeMarker(joined: DriverConnection, marker: Uint8Array): Promise<void> {
    const connections = this.#connections;
    const write = async (toleratedErrno?: number): Promise<void> => {
      const mustBeSelected = connections.mayUseOtherDatabase(joined);
      const insert = escapedSql`
        insert into ${connections.tables.locks} (digest, slot, used_at)
        select ${marker}, ${KEY_SLOT}, ${DATABASE_CLOCK}
        from dual
        where ${mustBeSelected ? IS_OWN_DATABASE_SELECTED : raw("true")}`;
      const reply = await this.#sendNow(insert.text, toleratedErrno).catch(async (error) => {
        // Another server may not have the storage's database at all.
        throw mustBeSelected && await this.#hasSelectedOther() ? otherDatabaseError(connections.address) : error;
      });
      if ((reply as OkPacket | null)?.affectedRows === 0) throw otherDatabaseError(connections.address);
    };
    // If the storage's database is not known yet, the marker is written twice: now to the selected database, and then
    // to the storage's. If those are the same, the second insert finds a duplicate.
    const findingDatabase = connections.findDatabase(joined);
    if (findingDatabase) write().catch(() => {});
    const results = await Promise.allSettled([
      connections.verify(joined, "joined"),
      findingDatabase
        ? findingDatabase.then(() => this.#watched!.isEnding ? undefined : write(DUPLICATE_KEY))
        : write(),
    ]);
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }
}
