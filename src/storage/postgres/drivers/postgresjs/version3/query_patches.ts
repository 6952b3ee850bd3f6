/**
 * Corrects how postgres.js 3 sends three kinds of query. The driver offers no option for any of them, so this wraps
 * `handle`, the method that starts every query.
 *
 * - It prepares COMMIT and ignores the reply. If the session has lost that statement, as happens behind a pooler, the
 *   failure aborts the transaction, the driver's second COMMIT rolls back, and `begin` resolves.
 * - It sends a statement again if the session has lost it. The copy can run after COMMIT, outside the transaction.
 * - Nothing handles the rejection of the queries that set up a new connection, so it ends the process.
 */
import { Uncommitted } from "../../errors.ts";

/** The internals of a postgres.js 3 query that matter here. */
interface Query {
  readonly strings?: readonly string[];
  /** Sends the query. Each client, transaction and savepoint has its own function. */
  readonly handler: object;
  /** Undefined in the queries that the driver sends to set up a connection. */
  readonly canceller?: unknown;
  readonly executed: boolean;
  cancelled: unknown;
  handle(): unknown;
  /** Sends the query as text, without preparing it. */
  simple(): unknown;
  resolve(result: { readonly command?: string }): void;
  reject(error: unknown): void;
}

/** A client, a transaction or a savepoint. Its queries are lazy, so one can be created just to inspect it. */
interface Handle {
  unsafe(text: string): unknown;
}

interface TransactionHandle extends Handle {
  savepoint(...args: unknown[]): unknown;
}

/** How the driver's statements that end a transaction or a savepoint begin. */
const ENDINGS: ReadonlySet<string | undefined> = new Set(["commit", "rollback", "rollback to "]);

const patchedPrototypes = new WeakSet<object>();

/** The `handler` of each transaction that this library opened, and of its savepoints. */
const protectedHandlers = new WeakSet<object>();

/**
 * Patches the copy of postgres.js 3 that made `client`. The application's other clients of that copy also survive a
 * connection that ends during its setup. The driver may then handle arrays as text until it opens another connection.
 */
export function patchQueries(client: Handle): void {
  const prototype: Query = Object.getPrototypeOf(client.unsafe(""));
  const { handle } = prototype;
  if (typeof handle !== "function" || patchedPrototypes.has(prototype)) return;
  patchedPrototypes.add(prototype);
  prototype.handle = function (this: Query): unknown {
    // The driver calls this each time that a query is awaited.
    if (!this.executed) beforeSending(this);
    return handle.call(this);
  };
}

/** Makes a transaction reject with {@linkcode Uncommitted} unless it commits, and keeps its statements inside it. */
export function protectTransaction(transaction: TransactionHandle): void {
  const { handler } = transaction.unsafe("") as Partial<Query>;
  if (handler !== undefined) protectedHandlers.add(handler);
  const { savepoint } = transaction;
  transaction.savepoint = (...args) => savepoint(...args.map(protectCallback));
}

/** Makes a query reject when the session has lost its prepared statement. The next query prepares it again. */
export function preventResend(query: object): void {
  Object.defineProperty(query, "retried", REJECT_ON_RETRY);
}

/** The driver assigns the error to `retried` just before it sends a query again, and skips a cancelled query. */
const REJECT_ON_RETRY: PropertyDescriptor = {
  configurable: true,
  set(this: Query, error: unknown): void {
    this.cancelled = true;
    this.reject(error);
  },
};

function protectCallback(argument: unknown): unknown {
  if (typeof argument !== "function") return argument;
  return (savepoint: TransactionHandle): unknown => {
    protectTransaction(savepoint);
    return argument(savepoint);
  };
}

function beforeSending(query: Query): void {
  // The query that was waiting for the connection gets the same error, so this one can be dropped.
  // If the driver renamed the field, every query would look like this one and never reject.
  if ("canceller" in query && !query.canceller) query.reject = () => {};
  if (!protectedHandlers.has(query.handler)) return;
  const [start] = query.strings ?? [];
  if (ENDINGS.has(start)) query.simple();
  else preventResend(query);
  if (start === "commit") rejectIfRolledBack(query);
}

/** Postgres answers the COMMIT of an aborted transaction with ROLLBACK, and no error. */
function rejectIfRolledBack(commit: Query): void {
  const { resolve } = commit;
  commit.resolve = (result) => result.command === "ROLLBACK" ? commit.reject(new Uncommitted()) : resolve(result);
}
