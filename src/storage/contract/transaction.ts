/**
 * A transaction that is open on the database. It is "joined" if the application opened it and passed it to
 * `Backend.join`. Its "owner" is then the application code or ORM that will commit it.
 */
export interface StorageTransaction<Client = unknown> {
  /** The driver's handle for this transaction. */
  readonly client: Client;
  /** Runs work under a savepoint, which is rolled back when it throws. */
  savepoint<R>(work: (tx: StorageTransaction<Client>) => Promise<R>): Promise<R>;
  /**
   * Whether user code set savepoints, in SQL or through the driver, so that writes may have been rolled back unnoticed.
   * Absent if such savepoints are impossible or undetectable.
   */
  readonly hadForeignSavepoints?: boolean;
  /**
   * Whether an inner COMMIT or ROLLBACK ended this joined transaction before its owner did. It is checked when the
   * callback of `joining` ends.
   */
  readonly endedEarly?: boolean;
  /** Whether a nested COMMIT ended this joined transaction, and its owner has yet to end it. */
  readonly hasNestedCommit?: boolean;
  /** The server's id of this joined transaction, if it has one. Known once an event has been written. */
  readonly id?: string | undefined;
  /** Whether the owner has yet to end this joined transaction; undefined if the driver cannot tell. */
  readonly isOpen?: boolean | undefined;
  /**
   * Whether the owner still holds this joined transaction's connection, and the storage's pool has no other to spare.
   */
  readonly holdsFullPool?: boolean;
  /**
   * Whether this joined transaction is open and can commit. May send a statement, and throw if its client is closed.
   */
  isStillOpen?(): Promise<boolean>;
  /** The backend's own transaction, if this one wraps it for an ORM. */
  readonly wrapped?: StorageTransaction;
  /** Writes an ORM's buffered changes. Call it when the work has succeeded, before the commit. */
  flush?(): Promise<void>;
  /** Marks this transaction as rollback-only: it cannot commit, even if user code opened it. */
  markRollbackOnly(): Promise<void>;
}
