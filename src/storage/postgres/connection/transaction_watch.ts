/**
 * Detects that a joined transaction, one that the application opened and fires events in, was ended by code other than
 * its owner. The usual cause is an ORM that runs its own BEGIN and COMMIT on the same connection. An event and its
 * change could then commit separately.
 *
 * Postgres only warns about a nested BEGIN or a second COMMIT, and the stored rows look the same as after a deliberate
 * rollback, so the evidence has to come from the driver. With `pg` it is the server's replies (`PgWatch`). With
 * postgres.js, Bun.sql and PGlite it is the SQL sent through the transaction's handle (`SqlTextWatch`). Both then fail
 * a statement of the owner's. Nothing here sends one.
 */
import type { EventEmitter } from "node:events";
import { TransactionEndedEarly } from "../../../errors.ts";
import { isPromise } from "../../../util/realm.ts";
import { boundariesIn, type Boundary } from "../../connection/boundaries.ts";
import type { QueryHandle } from "../../connection/query_handle.ts";
import { sharedConnectionsInUse } from "../../connection/shared_pg_pools.ts";
import { Uncommitted } from "../drivers/errors.ts";
import { isIdlePgConnection, isPgConnection } from "../drivers/pg_shapes.ts";
import { checkReplies } from "../drivers/pg_replies.ts";
import { isPgliteTransaction } from "../drivers/pglite.ts";
import { checkPgClient, checkQuery, fieldKey } from "../drivers/private_members.ts";
import { setsMark } from "../statements/fragments/session.ts";

/** The live result of watching one transaction. */
export interface EndWatch {
  /** Whether a COMMIT or ROLLBACK ended the transaction before its owner did. */
  readonly endedEarly: boolean;
  /** Whether a nested COMMIT ended the transaction, and its owner has yet to send its own COMMIT or ROLLBACK. */
  readonly hasNestedCommit?: boolean;
  /** Whether an end was seen. */
  readonly hasEnded: boolean;
  /**
   * Whether a false `hasEnded` proves that the transaction is open. It does not with drivers such as postgres.js 4 and
   * Bun.sql, whose own COMMIT cannot be observed.
   */
  readonly seesEveryEnd?: boolean;
}

/** Starts watching a driver's open transaction. Returns undefined if the driver exposes nothing to watch. */
export function watchEnd(handle: unknown): EndWatch | undefined {
  if (isPgliteTransaction(handle)) return watchPglite(handle as PgliteHandle);
  if (typeof handle !== "function") return watchPg(handle as PgClient);
  // postgres.js 3 sends its own COMMIT or ROLLBACK as a tagged template on the same handle.
  const expectedEnds = "batch" in handle || "beginDistributed" in handle ? 0 : 1;
  return watchTemplateHandle(handle, new SqlTextWatch(expectedEnds));
}

/**
 * Watches the `pg` client beneath an ORM's transaction, so that the ORM's own COMMIT reports what went wrong. An ORM
 * such as Prisma hides its client. In a shared pool, that is the one through which the transaction's mark passes.
 */
export async function watchBeneath({ pgClient }: QueryHandle): Promise<void> {
  if (pgClient === undefined) sharedConnectionsInUse.forEach(intercept);
  else watchIfOpen(await pgClient());
}

function watchIfOpen(client: unknown): void {
  if (isPgConnection(client) && !isIdlePgConnection(client)) watchPg(client as PgClient);
}

interface PgClient {
  /** Emits protocol messages. Absent with pg-native. */
  readonly connection?: Partial<EventEmitter>;
  /** The pool assigns a new function at each checkout. */
  readonly release?: unknown;
}

const WRITE = /^(?:INSERT|UPDATE|DELETE|MERGE|TRUNCATE|CALL|DO)\b/;

/** These often follow a commit on purpose, to export rows or drop a staging table. */
const COPY_OR_DDL = /^(?:COPY|CREATE|ALTER|DROP)\b/;

/** The latest joined transaction of each connection. */
const pgWatches = new WeakMap<object, PgWatch>();

/** The connections whose joined transaction has yet to get a COMMIT or ROLLBACK. Unlike a watch, needs no protocol. */
const uncommitted = new WeakSet<object>();

/** Makes the COMMIT of a joined transaction reject if the server answers it with a rollback, or its watch objects. */
function intercept(client: PgClient): void {
  checkReplies(client, {
    onSend: (sender, text) => setsMark(text) && watchIfOpen(sender),
    check: (sender, first, commands) => replyError(sender.connection ?? sender, first, commands),
  });
}

function watchPg(client: PgClient): EndWatch | undefined {
  // A joined client may come from another copy of the driver than the storage's pool.
  checkPgClient(client);
  const { connection } = client;
  uncommitted.add(connection ?? client);
  intercept(client);
  if (typeof connection?.prependListener !== "function") return undefined;
  const latest = pgWatches.get(connection);
  if (latest?.hasEnded === false) return latest;
  // A fire is about to follow. If the previous transaction's owner is still at work, it is a write after the end.
  latest?.completed("INSERT");
  if (latest === undefined) {
    // Ahead of pg's listeners, whose callbacks may release the client.
    connection.prependListener("commandComplete", ({ text }) => pgWatches.get(connection)!.completed(text));
    connection.prependListener("errorMessage", () => pgWatches.get(connection)!.failed());
    connection.prependListener("readyForQuery", ({ status }) => pgWatches.get(connection)!.ready(status));
  }
  const watch = new PgWatch(client);
  pgWatches.set(connection, watch);
  return watch;
}

/** The error for a BEGIN inside a joined transaction, or for a COMMIT that did not store the whole of one. */
function replyError(connection: object, first: Boundary, commands: readonly unknown[]): Error | undefined {
  const watch = pgWatches.get(connection);
  if (!first.ends) {
    if (commands.length > 1 || !watch?.forgetNestedBegin()) return undefined;
    return new TypeError(
      `Cannot run "${first.command}" in a joined transaction: the COMMIT that follows would store a part of the ` +
        "change; use a savepoint for nested work",
    );
  }
  const wasJoined = uncommitted.delete(connection);
  if (!/^(?:commit|end|prepare)/i.test(first.command)) return undefined;
  if (watch?.takeEarlyEnd()) return new TransactionEndedEarly();
  // ROLLBACK TO SAVEPOINT has the same tag, and may precede the COMMIT in one text.
  return wasJoined && commands[0] === "ROLLBACK" && !commands.includes("COMMIT") ? new Uncommitted() : undefined;
}

/**
 * With pg the owner and a nested ORM send identical statements. So an end counts as early only if what follows shows
 * that someone still relied on the transaction: a write that it should have covered, or the opposite outcome.
 */
class PgWatch implements EndWatch {
  readonly seesEveryEnd = true;
  endedEarly = false;
  readonly #client: PgClient;
  readonly #checkout: unknown;
  #outcome: "COMMIT" | "ROLLBACK" | undefined;
  /** BEGINs without a matching end, including the owner's. */
  #depth = 1;
  #isFirstResult = true;
  /** Whether the running script had a ROLLBACK tag, which ROLLBACK TO SAVEPOINT also has. */
  #mayHaveRolledBack = false;
  #wroteAfterEnd = false;
  /** Whether the connection has moved on to another transaction or user. */
  #isRetired = false;

  constructor(client: PgClient) {
    this.#client = client;
    this.#checkout = client.release;
  }

  get hasEnded(): boolean {
    return this.#outcome !== undefined;
  }

  get hasNestedCommit(): boolean {
    return this.#outcome === "COMMIT" && this.#depth > 0;
  }

  /** Whether the last BEGIN came inside the open transaction. It is being refused, so no end will match it. */
  forgetNestedBegin(): boolean {
    if (this.hasEnded || this.#depth === 1 || this.#client.release !== this.#checkout) return false;
    this.#depth--;
    return true;
  }

  /** Whether a COMMIT must report that the transaction had ended early. Only one does. */
  takeEarlyEnd(): boolean {
    if (!this.endedEarly || this.#isRetired) return false;
    return this.#isRetired = true;
  }

  /** Called when a statement fails, which should have aborted the owner's transaction. */
  failed(): void {
    this.endedEarly ||= this.hasNestedCommit && this.#client.release === this.#checkout;
  }

  /** Called with the server's command tag for each statement, such as "INSERT 0 1". */
  completed(tag: string): void {
    if (this.#isRetired) return;
    const begins = tag === "BEGIN" || tag === "START TRANSACTION";
    if (begins && this.#mayHaveRolledBack) this.#end("ROLLBACK");
    if (this.hasEnded) this.#afterEnd(tag, begins);
    else if (tag === "COMMIT" || tag === "PREPARE TRANSACTION") this.#end("COMMIT");
    else if (tag === "ROLLBACK") this.#mayHaveRolledBack = true;
    // The first result may be the owner's BEGIN, if that was not awaited.
    else if (begins && !this.#isFirstResult) this.#depth++;
    this.#isFirstResult = false;
  }

  /** Called after each query, which may hold several statements. The status "I" means that no transaction is open. */
  ready(status: string): void {
    this.#mayHaveRolledBack = false;
    if (status === "I") this.#end("ROLLBACK");
    // COMMIT AND CHAIN opens the next transaction without a BEGIN.
    else if (this.#depth === 0) this.#isRetired = true;
  }

  #end(outcome: "COMMIT" | "ROLLBACK"): void {
    if (this.hasEnded) return;
    this.#outcome = outcome;
    this.#depth--;
  }

  /**
   * Looks for a sign that someone still relies on the ended transaction. `#depth` is above 0 until its owner ends it.
   */
  #afterEnd(tag: string, begins: boolean): void {
    const isOwnerInside = this.#depth > 0;
    if (this.#client.release !== this.#checkout || begins && !isOwnerInside) this.#isRetired = true;
    else if (begins) this.#depth++;
    else if (WRITE.test(tag) || isOwnerInside && COPY_OR_DDL.test(tag)) {
      this.#wroteAfterEnd = true;
      this.endedEarly ||= isOwnerInside;
    } else if (tag === "COMMIT" || tag === "ROLLBACK") {
      // A redundant ROLLBACK with nothing to undo is ordinary cleanup.
      const isCleanup = tag === "ROLLBACK" && !isOwnerInside;
      this.endedEarly ||= this.#wroteAfterEnd || tag !== this.#outcome && !isCleanup;
      if (isOwnerInside) this.#depth--;
    }
  }
}

/**
 * Counts the COMMITs and ROLLBACKs in the SQL that a handle runs. The driver ends these transactions itself, so any
 * other end is early. One that is directly followed by BEGIN is a deliberate restart, and does not count.
 */
class SqlTextWatch implements EndWatch {
  /** How many ends the driver itself sends through the handle. */
  readonly #expectedEnds: number;
  #ends = 0;
  /** Whether the last statement ended the transaction. */
  #isBetweenTransactions = false;

  constructor(expectedEnds: number) {
    this.#expectedEnds = expectedEnds;
  }

  get endedEarly(): boolean {
    return this.#ends > this.#expectedEnds;
  }

  get hasEnded(): boolean {
    return this.#ends > 0;
  }

  /** Counts a text's ends. Returns an error if it must fail, so that a change in parts does not pass for a success. */
  run(text: string): TransactionEndedEarly | undefined {
    const hadEnded = this.endedEarly;
    const last = boundariesIn(text).at(-1);
    if (last?.begins && this.#isBetweenTransactions) this.#ends--;
    this.#isBetweenTransactions = last?.begins === false;
    if (this.#isBetweenTransactions) this.#ends++;
    // If the driver's own end looks like any other, only a second one shows that the first was early.
    const reliesOnTransaction = this.#expectedEnds === 0 ? hadEnded : last?.command === "commit";
    return this.endedEarly && reliesOnTransaction ? new TransactionEndedEarly() : undefined;
  }

  /** The command by which a text would nest a transaction, or leave the connection without one. */
  unsafeCommandIn(text: string): string | undefined {
    const boundaries = boundariesIn(text);
    const restarts = (this.#isBetweenTransactions || boundaries[0]?.ends) && boundaries.at(-1)?.begins;
    return restarts ? undefined : boundaries[0]?.command;
  }
}

/** Keyed by our `unsafe` wrapper, and by the driver's function that sends one handle's queries. */
const sqlTextWatches = new WeakMap<object, SqlTextWatch>();

/**
 * postgres.js and Bun.sql create a handle per transaction and never end it through `unsafe`, which is what ORMs call. A
 * nested transaction sent that way can therefore be refused before it does damage.
 */
function watchTemplateHandle(handle: object, watch: SqlTextWatch): EndWatch | undefined {
  // Read by descriptor to get the driver's functions even if the handle is a guard's proxy.
  const own = (name: string) => Object.getOwnPropertyDescriptor(handle, name)?.value;
  const [unsafe, savepoint] = [own("unsafe"), own("savepoint")];
  if (typeof unsafe !== "function" || typeof savepoint !== "function") return undefined;
  if (sqlTextWatches.has(unsafe)) return sqlTextWatches.get(unsafe);
  // Queries are lazy: this one is never sent.
  observeTemplates(handle, unsafe.call(handle, "select 1"), watch);
  const extend = (work: unknown): unknown =>
    typeof work !== "function" ? work : (inner: object) => {
      watchTemplateHandle(inner, watch);
      return work(inner);
    };
  const methods = {
    unsafe(text: unknown, ...rest: unknown[]): unknown {
      const command = watch.unsafeCommandIn(String(text));
      const query = unsafe.call(this, text, ...rest);
      return command === undefined ? query : refused(query, command);
    },
    savepoint(...args: unknown[]): unknown {
      return savepoint.apply(this, args.map(extend));
    },
  };
  sqlTextWatches.set(methods.unsafe, watch);
  Object.assign(handle, methods);
  return watch;
}

type PgliteHandle = Record<"query" | "exec" | "sql", (text: string | string[], ...rest: unknown[]) => unknown>;

/** Wraps the methods of a PGlite transaction's handle. PGlite's own COMMIT does not go through them. */
function watchPglite(handle: PgliteHandle): EndWatch | undefined {
  // A handle without methods of its own is the outbox's, which is guarded.
  if (sqlTextWatches.has(handle) || !Object.hasOwn(handle, "exec")) return sqlTextWatches.get(handle);
  const watch = new SqlTextWatch(0);
  sqlTextWatches.set(handle, watch);
  for (const name of ["query", "exec", "sql"] as const) {
    const send = handle[name];
    handle[name] = (text, ...rest) => {
      const error = watch.run([text].flat().join("?"));
      return error ? Promise.reject(error) : send.call(handle, text, ...rest);
    };
  }
  return watch;
}

type Query = Record<PropertyKey, unknown>;

/**
 * Rejects a query without sending it. It still works as a fragment, where `begin` is a column and `end` closes a CASE.
 */
function refused(query: Query, command: string): Query {
  const error = new TypeError(
    `Cannot run "${command}" in a joined transaction: the driver's begin() ends it; ` +
      `throw to roll back, use a savepoint for nested work, or "commit and chain" between batches`,
  );
  const refuse = (): never => {
    throw error;
  };
  const then: Promise<never>["then"] = (...handlers) => Promise.reject(error).then(...handlers);
  return Object.assign(query, {
    then,
    catch: (handler: () => unknown) => then().catch(handler),
    finally: (handler: () => void) => then().finally(handler),
    // The other ways to start a query. postgres.js 4 refuses to batch one that is `executed`.
    execute: refuse,
    handle: refuse,
    run: refuse,
    executed: true,
  });
}

/** The key of the `handler` field, for each query prototype that is observed. */
const handlerKeys = new WeakMap<object, PropertyKey | undefined>();

/**
 * A tagged template calls the handle itself, which cannot be wrapped in place. So this observes a method that every
 * query passes through; it touches only the queries of joined transactions.
 */
function observeTemplates(handle: object, sample: Query, watch: SqlTextWatch): void {
  const prototype = Object.getPrototypeOf(sample);
  if (!handlerKeys.has(prototype)) {
    checkQuery(handle, sample);
    handlerKeys.set(prototype, instrument(prototype, sample));
  }
  const key = handlerKeys.get(prototype);
  if (key !== undefined && typeof sample[key] === "function") sqlTextWatches.set(sample[key], watch);
}

/**
 * Patches a driver's query prototype to report each query's SQL to its transaction's watch. Returns the key of the
 * `handler` field, which tells whose query it is. Leaves a driver with unknown internals untouched.
 */
function instrument(prototype: Query, sample: Query): PropertyKey | undefined {
  const [handler, strings] = [fieldKey(sample, "handler"), fieldKey(sample, "strings")];
  // Bun.sql, whose fields are symbols, is observed when a query resolves, and postgres.js when it starts.
  const method = typeof handler === "symbol" ? "resolve" : "handle";
  const original = prototype[method];
  if (handler === undefined || strings === undefined || typeof original !== "function") return undefined;
  // Without `executed`, one COMMIT could be counted twice, and reported as an early end.
  if (method === "handle" && !("executed" in sample)) return undefined;
  const values = fieldKey(sample, "args") ?? fieldKey(sample, "values") ?? "args";
  const textOf = (query: Query): string => {
    const parts = query[strings];
    if (!Array.isArray(parts)) return typeof parts === "string" ? parts : "";
    return parts.reduce((text: string, part: string, index: number) => {
      if (index === 0) return part;
      const value = (query[values] as Query[] | undefined)?.[index - 1];
      return text + (isPromise(value) ? textOf(value) : "?") + part;
    }, "");
  };
  prototype[method] = function (this: Query, ...args: unknown[]): unknown {
    // postgres.js calls `handle` each time a query is awaited.
    const watch = method === "handle" && this.executed ? undefined : sqlTextWatches.get(this[handler] as object);
    const error = watch?.run(textOf(this));
    if (error === undefined) return original.apply(this, args);
    if (method === "handle") this.executed = true;
    return (this.reject as (error: unknown) => unknown)(error);
  };
  return handler;
}
