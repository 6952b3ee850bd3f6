import type { OpenTransaction, Row, Statement } from "./client.ts";
import type { LibsqlStatement, LibsqlTransaction } from "./libsql.ts";

/** Adapts a `@libsql/client` transaction whose `closed` flag is reliable. */
export class LibsqlOpenTransaction<Tx> implements OpenTransaction<Tx> {
  readonly handle: Tx;
  readonly #tx: LibsqlTransaction;
  readonly #commit: () => Promise<void>;

  /** `handle` is what application code gets. */
  constructor(tx: LibsqlTransaction, handle: Tx, commit: () => Promise<void> = () => tx.commit()) {
    this.#tx = tx;
    this.handle = handle;
    this.#commit = commit;
  }

  get isOpen(): boolean {
    return !this.#tx.closed;
  }

  async run(statements: readonly Statement[]): Promise<Row[][]> {
    if (statements.length === 0) return [];
    if (statements.length === 1) return [(await this.#tx.execute(copyOf(statements[0]!))).rows];
    return (await this.#tx.batch(statements.map(copyOf))).map((result) => result.rows);
  }

  async change(statement: Statement): Promise<number> {
    return (await this.#tx.execute(copyOf(statement))).rowsAffected;
  }

  async script(sql: string): Promise<void> {
    await this.#tx.executeMultiple(sql);
  }

  delayCommit(writing: Promise<unknown>): void {
    if (!isBorrowed(this.handle as LibsqlTransaction)) delayCommit(this.#tx, writing);
  }

  async commit(): Promise<void> {
    await this.#commit();
    closeQuietly(this.#tx);
  }

  async rollback(): Promise<void> {
    try {
      if (!this.#tx.closed) await this.#tx.rollback();
    } catch { /* the connection is gone, and the transaction with it */ }
    closeQuietly(this.#tx);
  }
}

/** The unfinished writes of each transaction whose `commit` has been replaced. */
const unfinishedWrites = new WeakMap<object, Set<Promise<unknown>>>();

/**
 * Makes the `commit` of an application's transaction wait for a write that the application may not await, and roll back
 * if that fails. The driver reports a failure late, so the commit could otherwise store half of the write.
 */
export function delayCommit(tx: LibsqlTransaction, writing: Promise<unknown>): void {
  const writes = unfinishedWrites.get(tx) ?? new Set();
  if (!unfinishedWrites.has(tx)) {
    unfinishedWrites.set(tx, writes);
    // `tx.commit` comes last: a tracing proxy's version calls the property that is replaced here, and would recurse.
    const commit = Object.getOwnPropertyDescriptor(tx, "commit")?.value ?? Object.getPrototypeOf(tx)?.commit ??
      tx.commit;
    Reflect.set(tx, "commit", async function (this: LibsqlTransaction): Promise<void> {
      try {
        while (writes.size > 0) await Promise.all(writes);
      } catch (error) {
        closeQuietly(tx);
        throw error;
      }
      await commit.call(this);
    });
  }
  const forget = (): boolean => writes.delete(writing);
  writes.add(writing);
  writing.then(forget, forget);
}

const ENDS: ReadonlySet<PropertyKey> = new Set(["commit", "rollback", "close"]);
const REQUESTS: ReadonlySet<PropertyKey> = new Set(["execute", "batch", "executeMultiple"]);
const BORROWED = Symbol("borrowed");

/** The handle for application code: it cannot end the transaction, and its statements go through `send`. */
export function borrowed<Tx extends LibsqlTransaction>(
  tx: Tx,
  send: (request: () => Promise<unknown>) => Promise<unknown> = (request) => request(),
): Tx {
  return new Proxy(tx, {
    get(target, property) {
      if (property === BORROWED) return true;
      if (ENDS.has(property)) {
        return () => {
          throw new TypeError(
            `Cannot call ${String(property)}() on this transaction: the outbox ends it when the work has returned`,
          );
        };
      }
      const value: unknown = Reflect.get(target, property, target);
      if (typeof value !== "function") return value;
      if (!REQUESTS.has(property)) return value.bind(target);
      return (...args: unknown[]) => send(() => Reflect.apply(value, target, args));
    },
  });
}

/** Whether the handle came from `borrowed`, possibly through further proxies. */
export function isBorrowed(tx: LibsqlTransaction): boolean {
  return Reflect.get(tx, BORROWED) === true;
}

/** Recognises a transaction by its shape. */
export function isTransaction(value: unknown): value is LibsqlTransaction {
  if (typeof value !== "object" || value === null) return false;
  return [...REQUESTS, "commit", "rollback"].every((name) => typeof Reflect.get(value, name) === "function") &&
    typeof Reflect.get(value, "closed") === "boolean";
}

/** The driver's types require mutable arguments. */
export function copyOf({ sql, args }: Statement): LibsqlStatement {
  return { sql, args: [...args] };
}

/** Frees the connection, rolling back if necessary. Never throws. */
export function closeQuietly(tx: LibsqlTransaction): void {
  try {
    tx.close();
  } catch { /* it is being discarded */ }
}
