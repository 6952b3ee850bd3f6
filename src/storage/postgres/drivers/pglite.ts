/**
 * Adapts PGlite, which runs Postgres in this process. It has one connection, and queues callers behind a transaction.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { yieldIfDue } from "../../../util/event_loop.ts";
import { quoted } from "../identifiers.ts";
import type { Begun, Client, Joined, Parameter, Row } from "./client.ts";
import { isFollowUpError, Uncommitted } from "./errors.ts";

/** The subset of `PGlite` that this library uses. `Tx` is its `Transaction`. */
export interface PgliteClient<Tx> {
  /** Runs work in a transaction. */
  transaction(work: (tx: Tx) => Promise<unknown>): Promise<unknown>;
  /** Subscribes to all notifications, and returns a function that unsubscribes. */
  onNotification(listener: (channel: string, payload: string) => void): () => void;
  /** The data directory; absent in memory. */
  readonly dataDir?: string | undefined;
}

/** A database or a transaction. */
interface Queryable {
  query(text: string, parameters: readonly Parameter[], options: object): Promise<{ rows: Row[] }>;
  exec(text: string, options?: object): Promise<{ rows: Row[] }[]>;
  readonly closed: boolean;
}

/**
 * The transaction that the current async context has open on a database. A statement that the same context sends
 * outside that transaction would queue behind it forever, so `beforeUse` looks here and throws instead.
 */
interface Holder {
  readonly database: unknown;
  readonly outer: Holder | undefined;
  tx?: Queryable;
}

const holders = new AsyncLocalStorage<Holder>();

/** The ids of bool, bytea, int8, int2, int4, text, oid, json, float4, float8, timestamptz, numeric, uuid and jsonb. */
const TYPES = [16, 17, 20, 21, 23, 25, 26, 114, 700, 701, 1184, 1700, 2950, 3802];
const AS_TEXT = Object.fromEntries(TYPES.map((type) => [type, String]));

/** Exchanges raw text, bypassing PGlite's conversions and the user's. */
const OPTIONS = { rowMode: "array", parsers: AS_TEXT, serializers: AS_TEXT };

/** Whether a value is a PGlite database. */
export function isPglite(value: unknown): value is PgliteClient<unknown> {
  return hasMethods(value, "execProtocol", "transaction", "onNotification");
}

/** Whether a value is a PGlite transaction. */
export function isPgliteTransaction(value: unknown): boolean {
  return hasMethods(value, "query", "exec", "sql", "rollback");
}

function hasMethods(value: unknown, ...names: string[]): boolean {
  return names.every((name) => typeof (value as Record<string, unknown> | null)?.[name] === "function");
}

/** Adapts a PGlite database. */
export function adaptPglite<Tx>(client: PgliteClient<Tx>): Client<Tx> {
  const database = client as PgliteClient<Tx> & Queryable;
  return {
    max: 1,
    address: `pglite:${client.dataDir ?? "memory"}`,
    async run({ text }, parameters) {
      await beforeUse(database);
      return await run(database, text, parameters);
    },
    transaction: (work) => begin(database, work),
    async listen(channel, onNotification, listening, signal) {
      await beforeUse(database);
      // There is no UNLISTEN, because all listeners share the session.
      await database.exec(`listen ${quoted(channel)}`);
      if (signal.aborted) return;
      const unsubscribe = database.onNotification((name, payload) => name === channel && onNotification(payload));
      const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
      listening();
      await aborted;
      unsubscribe();
    },
    evict: () => Promise.resolve(false),
    end: () => Promise.resolve(),
  };
}

/** Runs work in which `database` rejects our statements while a transaction that the work joined is open. */
export function detectingDeadlocks<R>(database: unknown, work: () => Promise<R>): Promise<R> {
  const holder: Holder = { database, outer: holders.getStore() };
  return holders.run(holder, work).finally(() => delete holder.tx);
}

/** Adapts an open PGlite transaction. */
export function joinPglite<Tx>(handle: Tx): Joined<Tx> {
  const tx = handle as Queryable;
  if (tx.closed) throw new TypeError("Cannot join this PGlite transaction: it has been committed or rolled back");
  const holder = holders.getStore();
  if (holder !== undefined && holder.tx?.closed !== false) holder.tx = tx;
  return scopeOf(handle, 0);
}

function scopeOf<Tx>(handle: Tx, depth: number): Joined<Tx> {
  const tx = handle as Queryable;
  return {
    handle,
    // Older versions do not set `closed` after a rollback.
    isOpen: () => tx.closed ? false : undefined,
    run: ({ text }, parameters) => run(tx, text, parameters),
    async savepoint(work) {
      const savepoint = `savepoint owed_${depth}`;
      await run(tx, savepoint);
      try {
        const result = await work(scopeOf(handle, depth + 1));
        await run(tx, `release ${savepoint}`);
        return result;
      } catch (error) {
        await run(tx, `rollback to ${savepoint}; release ${savepoint}`).catch(() => {});
        throw error;
      }
    },
  };
}

async function begin<Tx, R>(database: PgliteClient<Tx>, work: (tx: Begun<Tx>) => Promise<R>): Promise<R> {
  await beforeUse(database);
  return await database.transaction((tx) =>
    detectingDeadlocks(database, async () => {
      const handle: Tx = Object.create(tx as object, { rollback: { value: rejectRollback, writable: true } });
      const result = await work({ ...joinPglite(handle), sendsAtOnce: false, release: null, cut: null });
      // Older versions ignore that COMMIT rolls an aborted transaction back.
      await run(tx as Queryable, "select 1").catch((error) => {
        throw isFollowUpError(error) ? new Uncommitted() : error;
      });
      return result;
    })
  ) as R;
}

function rejectRollback(): never {
  throw new TypeError("Cannot roll back this transaction: the outbox begins and ends it; throw to roll it back");
}

/** Rejects a call that would deadlock. Also yields to the event loop, which PGlite's statements never do. */
function beforeUse(database: unknown): Promise<void> | undefined {
  for (let holder = holders.getStore(); holder !== undefined; holder = holder.outer) {
    if (holder.database !== database || holder.tx?.closed !== false) continue;
    if ((database as { isInTransaction?(): boolean }).isInTransaction?.() === false) continue;
    throw new Error(
      "Cannot use the database beside the transaction that this task holds: PGlite has one connection, so it would " +
        "wait for itself; pass the open transaction, or make the call after it ends",
    );
  }
  return yieldIfDue();
}

async function run(on: Queryable, text: string, parameters: readonly Parameter[] = []): Promise<readonly Row[]> {
  if (on.closed) throw new TypeError("Cannot use PGlite: the transaction has ended, or the database was closed");
  if (parameters.length > 0) return (await on.query(text, parameters, OPTIONS)).rows;
  // Only `exec` accepts several commands.
  return (await on.exec(text, OPTIONS)).at(-1)?.rows ?? [];
}
