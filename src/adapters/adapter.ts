import type { OrmAccess } from "../firing/join_orm.ts";

/**
 * A `pg` connection or mysql2 callback connection inside one of the outbox's transactions. It skips the ORM's own
 * `BEGIN`, `COMMIT` and `ROLLBACK`. On MySQL it also has `execute` and `promise`.
 */
export interface LentConnection {
  /** The driver's `query`. */
  query(...args: never[]): unknown;
  /** Does nothing: the outbox releases the connection. */
  release(): void;
}

/** The `pg` pool or mysql2 pool that an ORM was created with. */
export type OrmPool = { connect(): unknown } | { getConnection(...args: never[]): unknown };

/** Connects an ORM whose transactions are `Trx` to a storage whose transactions are `Client`. */
export interface OrmAdapter<Trx, Client = LentConnection> {
  /** The ORM's name, for error messages. */
  readonly name: string;
  /** Unwraps the argument of `join`. Must return undefined for anything but a transaction, such as the root object. */
  readonly join: (value: unknown) => OrmAccess | undefined;
  /**
   * Runs `work` in an ORM transaction on `client`, where the outbox's transaction is already open. `work` resolves
   * after the outbox has committed, and rejects if it has not.
   */
  readonly transaction: (client: Client, work: (trx: Trx) => Promise<void>) => PromiseLike<unknown>;
  /** Converts a joined value to `Trx`, if `join` accepts several types. */
  readonly normalize?: (joined: unknown) => Trx;
  /** Writes changes that the ORM has buffered. Called before the commit, and around savepoints. */
  readonly flush?: (trx: Trx) => PromiseLike<unknown>;
  /** Whether `transaction` accepts drivers other than `pg` and mysql2. It must then keep the ORM from committing. */
  readonly anyDriver?: boolean;
}
