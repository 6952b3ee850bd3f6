import { QueryHandle } from "../connection/query_handle.ts";
import type { Fence } from "../contract/settlement.ts";
import { OTHER_ORMS } from "../connection/orm_advice.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { type DriverConnection, driverConnectionOf } from "./drivers/mysql2.ts";
import { guardConnection, SCOPE } from "./connection/guarded_connection.ts";
import { JoinedTransaction, transactionEnded } from "./connection/joined_transaction.ts";
import { ManagedTransaction, type StatementFailure } from "./connection/managed_transaction.ts";
import { type MysqlSession, sessionOver } from "./session.ts";
import { escapedSql, raw, type SqlText } from "./escaped_sql.ts";

const ENDED = "Cannot use this transaction: it has ended; await what is done in it";

/** The guarded connections that scopes have handed out. */
const ownConnections = new WeakSet<DriverConnection>();

/** The latest work of `oneAtATime` in each transaction. */
const lastQueued = new WeakMap<object, Promise<unknown>>();

let savepointCount = 0;

/** The scope that handed out this connection, if any, so that our own transactions can be joined. */
function scopeOf(connection: DriverConnection): MysqlTransaction<unknown> | undefined {
  // Any other connection may be the application's proxy, which must not see or forward this property.
  return ownConnections.has(connection) ? Reflect.get(connection, SCOPE) : undefined;
}

/**
 * A *scope*: a whole transaction, or the part of one that belongs to a savepoint or a receiver. A scope refuses
 * statements once it or an enclosing scope has ended. The transaction under it is a `ManagedTransaction` if this
 * library opened it, or a `JoinedTransaction` if the application did.
 */
export class MysqlTransaction<Tx> implements StorageTransaction<Tx> {
  /** The claims acknowledged by this scope and its enclosing scopes. */
  readonly acknowledges: readonly Fence[];
  readonly #connections: Connections;
  readonly #transaction: ManagedTransaction | JoinedTransaction;
  readonly #outer: MysqlTransaction<Tx> | undefined;
  #client: Tx | undefined;
  /** Once the scope has ended, the message with which its statements fail. */
  #refusal: string | null = null;
  #isRollbackOnly = false;
  #openSavepoints = 0;

  constructor(
    connections: Connections,
    transaction: ManagedTransaction | JoinedTransaction,
    { outer, client, acknowledged = [] }: {
      outer?: MysqlTransaction<Tx>;
      client?: Tx;
      acknowledged?: readonly Fence[];
    },
  ) {
    this.#connections = connections;
    this.#transaction = transaction;
    this.#outer = outer;
    this.#client = client;
    this.acknowledges = [...outer?.acknowledges ?? [], ...acknowledged];
  }

  /** Runs the application's work in a new transaction. */
  static async run<Tx, R>(connections: Connections, work: (tx: MysqlTransaction<Tx>) => Promise<R>): Promise<R> {
    const transaction = await connections.begin("open a transaction");
    const tx = new MysqlTransaction<Tx>(connections, transaction, {});
    let hasReturned = false;
    try {
      const result = await work(tx);
      hasReturned = true;
      await tx.close(ENDED);
      if (tx.failure) throw tx.failure.cause;
      await transaction.commit();
      return result;
    } catch (error) {
      tx.refuse(ENDED);
      await transaction.rollback();
      connections.onError(transaction.failure?.cause);
      throw hasReturned ? await connections.translateError("commit the transaction", error) : error;
    } finally {
      connections.recordTransactionEnd();
    }
  }

  /** @throws {TypeError} if `client` is not a mysql2 connection, or an ORM's transaction that reveals one */
  static join<Tx>(connections: Connections, client: unknown): MysqlTransaction<Tx> {
    const isOrm = client instanceof QueryHandle;
    if (isOrm && client.connection === undefined) {
      throw new TypeError(
        "Cannot join this ORM's transaction on MySQL: it hides its mysql2 connection; use withOrm and outbox.transaction",
      );
    }
    // Some ORMs reveal their connection only through a promise.
    const given = isOrm ? client.connection!() : client;
    const connection = isOrm && given instanceof Promise ? given.then(requireConnection) : requireConnection(given);
    const own = scopeOf(connection as DriverConnection);
    if (own !== undefined) {
      // The joiner's savepoints can undo what the owner fires in them.
      Object.assign(own.#transaction, { hadForeignSavepoints: true });
      return own as MysqlTransaction<Tx>;
    }
    // Handlers get what the application passed, except that a callback connection is wrapped in the promise API.
    const handle = isOrm ? client.trx : client === connection ? (connection as DriverConnection).promise() : client;
    const joined = new JoinedTransaction(connections, connection, scopeOf);
    return new MysqlTransaction(connections, joined, { client: handle as Tx });
  }

  /** Narrows the `tx` or `within` argument of a storage method. */
  static of<Tx>(tx: StorageTransaction): MysqlTransaction<Tx> {
    if (tx instanceof MysqlTransaction) return tx;
    if (tx?.wrapped !== undefined) return MysqlTransaction.of(tx.wrapped);
    throw new TypeError("Cannot use this transaction on MySQL: it was opened by another storage");
  }

  get client(): Tx {
    if (this.#client !== undefined) return this.#client;
    const guarded = guardConnection(this.#transaction as ManagedTransaction, this, () => this.#whyRefused);
    ownConnections.add(guarded);
    return this.#client = guarded.promise() as Tx;
  }

  /** Undefined until a joined ORM has revealed it. */
  get connection(): DriverConnection | undefined {
    return this.#transaction.connection;
  }

  get isJoined(): boolean {
    return this.#transaction instanceof JoinedTransaction;
  }

  /** Whether the whole transaction is open. A scope ends earlier, while its events are still uncommitted. */
  get isOpen(): boolean {
    return this.#transaction.isOpen;
  }

  /** Whether this library opened the transaction, and no statement is running in it. */
  get isIdle(): boolean {
    return this.#transaction instanceof ManagedTransaction && this.#transaction.isIdle;
  }

  get holdsFullPool(): boolean {
    const held = this.#transaction instanceof JoinedTransaction
      ? this.#transaction.held
      : this.isOpen && this.#transaction.connection;
    return !!held && this.#connections.fillsPool(held);
  }

  get id(): string | undefined {
    return this.#transaction instanceof JoinedTransaction ? this.#transaction.id : undefined;
  }

  get endedEarly(): boolean {
    return this.#transaction instanceof JoinedTransaction && this.#transaction.endedEarly;
  }

  get hadForeignSavepoints(): boolean {
    return this.#transaction.hadForeignSavepoints;
  }

  /** What keeps this scope from committing. The failed statements of a joined transaction are the application's. */
  get failure(): StatementFailure | undefined {
    const failed = this.#transaction instanceof ManagedTransaction ? this.#transaction.failure : undefined;
    if (failed !== undefined) return failed;
    if (this.#isRollbackOnly) {
      return { cause: new Error("Cannot commit: the transaction was refused while it was open") };
    }
    if (this.#openSavepoints === 0) return undefined;
    return { cause: new TypeError("Cannot commit: a nested transaction is still running; await it") };
  }

  get databaseFailure(): unknown {
    return this.#transaction instanceof ManagedTransaction ? this.#transaction.databaseFailure : undefined;
  }

  get hasSessionEnded(): boolean {
    return this.#transaction instanceof ManagedTransaction && this.#transaction.lostWith !== undefined;
  }

  /** A condition that each write must include; see `JoinedTransaction`. */
  get isCurrent(): SqlText {
    return this.#transaction instanceof JoinedTransaction ? this.#transaction.isCurrent : raw("true");
  }

  get session(): MysqlSession {
    return this.sessionFor("use the transaction");
  }

  /** Statements that are started together run back to back, with none of the application's between them. */
  sessionFor(what: string): MysqlSession {
    const transaction = this.#transaction;
    return sessionOver(async (text, options) => {
      try {
        if (transaction instanceof JoinedTransaction) await transaction.ready;
        const refusal = this.#whyRefused;
        if (refusal !== null) throw new TypeError(refusal);
        if (transaction instanceof JoinedTransaction) return await transaction.send(what, text, options);
        return await transaction.send(this.#connections.finalText(text), undefined, options.toleratedErrno);
      } catch (error) {
        throw await this.#connections.translateError(what, error);
      }
    });
  }

  async isStillOpen(): Promise<boolean> {
    return await this.requireCurrent("").then(() => this.isOpen && this.#whyRefused === null, () => false);
  }

  /** @throws {TypeError} if this is a joined transaction, and it has ended */
  async requireCurrent(what: string): Promise<void> {
    if (!this.isJoined) return;
    if ((await this.sessionFor(what).query(escapedSql`select 1 from dual where ${this.isCurrent}`)).length === 0) {
      throw transactionEnded(what);
    }
  }

  /** Makes the server end the session if the transaction stays idle for this long, and watches for a failover. */
  async limitTo(timeoutMs: number): Promise<void> {
    if (!(this.#transaction instanceof ManagedTransaction)) return;
    this.#transaction.watch(this.#connections);
    await this.#transaction.limitTo(timeoutMs).catch(async (error) => {
      throw await this.#connections.translateError("use the transaction", error);
    });
  }

  /** Runs work after the work of earlier calls in this transaction, also through its other joins. */
  async oneAtATime<R>(work: () => Promise<R>): Promise<R> {
    const transaction = this.#transaction;
    const key = transaction instanceof JoinedTransaction
      ? await transaction.ready.then(() => transaction.identity, () => transaction)
      : transaction;
    const queued = (lastQueued.get(key) ?? Promise.resolve()).then(work, work);
    lastQueued.set(key, queued);
    return await queued;
  }

  /** Makes every later use of this scope throw with this message. */
  refuse(reason: string): void {
    this.#refusal ??= reason;
  }

  /** Like `refuse`, and waits for running statements, so that `failure` is final. */
  async close(reason: string): Promise<void> {
    this.refuse(reason);
    if (this.#transaction instanceof ManagedTransaction) await this.#transaction.drain();
  }

  /** Sets a savepoint, and returns its scope. */
  async beginSavepoint(acknowledged: readonly Fence[] = []): Promise<MysqlSavepoint<Tx>> {
    const name = raw(`owed_${++savepointCount}`);
    const { session } = this;
    await session.query(escapedSql`savepoint ${name}`);
    const failedBefore = this.#transaction instanceof ManagedTransaction ? this.#transaction.failure : undefined;
    const client = this.isJoined ? { client: this.#client! } : {};
    const tx = new MysqlTransaction(this.#connections, this.#transaction, { outer: this, acknowledged, ...client });
    this.#openSavepoints++;
    let isOpen = true;
    const end = async (statement: SqlText): Promise<void> => {
      if (isOpen) this.#openSavepoints--;
      isOpen = false;
      await session.query(statement);
    };
    return {
      tx,
      failure: () => tx.failure === failedBefore ? undefined : tx.failure,
      release: () => end(escapedSql`release savepoint ${name}`),
      undo: () => end(escapedSql`rollback to ${name}`),
    };
  }

  async savepoint<R>(work: (tx: MysqlTransaction<Tx>) => Promise<R>): Promise<R> {
    const { tx, failure, release, undo } = await this.beginSavepoint();
    const ended = "Cannot use this transaction: its savepoint has ended";
    try {
      const result = await work(tx);
      await tx.close(ended);
      if (failure()) throw failure()!.cause;
      await release();
      return result;
    } catch (error) {
      tx.refuse(ended);
      // The rollback can fail, as after a deadlock. Work that may not have been undone must not commit.
      await undo().catch(() => this.markRollbackOnly());
      throw error;
    }
  }

  /** Marks this scope as rollback-only. */
  async markRollbackOnly(): Promise<void> {
    this.#isRollbackOnly = true;
    if (this.#transaction instanceof JoinedTransaction && !this.#outer) await this.#transaction.markRollbackOnly();
  }

  get #whyRefused(): string | null {
    return this.#refusal ?? (this.#outer ? this.#outer.#whyRefused : null);
  }
}

/** An open savepoint. */
export interface MysqlSavepoint<Tx> {
  readonly tx: MysqlTransaction<Tx>;
  /** What failed since it was set. */
  failure(): StatementFailure | undefined;
  /** Keeps its changes. */
  release(): Promise<void>;
  /** Undoes its changes. InnoDB keeps their locks. */
  undo(): Promise<void>;
}

function requireConnection(value: unknown): DriverConnection {
  const connection = driverConnectionOf(value);
  if (connection !== undefined) return connection;
  throw new TypeError(
    "Cannot join this value: expected a mysql2 connection on which a transaction has begun, or the transaction of a " +
      `supported ORM (Drizzle, Kysely, Knex, Sequelize or TypeORM) on mysql2. ${OTHER_ORMS}`,
  );
}
