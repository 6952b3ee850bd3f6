import { drizzleSession, hasMethods, joinDrizzle, LENT_CLIENT, rejectUnsupportedDrizzle } from "../firing/join_orm.ts";
import type { OrmAdapter } from "./adapter.ts";

/** The result of `drizzle()`, whose transactions are `Trx`. */
export interface DrizzleDatabase<Trx> {
  /** Runs work in a transaction. */
  transaction(work: (trx: Trx) => Promise<void>): unknown;
}

interface PostgresJsHandle {
  readonly options: { readonly parsers: object; readonly serializers: object };
}

type ClientWrapper = (handle: unknown, original: unknown) => unknown;

const withBegin = (handle: unknown) => ({ begin: (work: (handle: unknown) => unknown) => work(handle) });

const wrapPgClient: ClientWrapper = (handle) =>
  hasMethods(handle, "query", "release") && !hasMethods(handle, "execute") && handle;

/**
 * By the class name of Drizzle's session: wraps `handle`, the outbox's open transaction, as a driver client. When
 * Drizzle begins a transaction on that client, it gets `handle`. Returns false if `handle` is of another driver.
 */
const CLIENT_WRAPPERS: Readonly<Record<string, ClientWrapper>> = {
  NodePgSession: wrapPgClient,
  NeonSession: wrapPgClient,
  MySql2Session: (handle) => hasMethods<{ promise(): unknown }>(handle, "promise") && handle.promise(),
  BunSQLSession: (handle) => hasMethods(handle, "beginDistributed") && withBegin(handle),
  PgliteSession: (handle) => hasMethods(handle, "query", "exec", "sql") && { transaction: withBegin(handle).begin },
  PostgresJsSession(handle, original) {
    if (!hasMethods<PostgresJsHandle>(handle, "unsafe", "typed")) return false;
    // Drizzle replaces its client's JSON and date conversions. A separate pool needs them too, or JSON is encoded
    // twice.
    const { options } = original as PostgresJsHandle;
    if (handle.options !== undefined && handle.options !== options) {
      Object.assign(handle.options.parsers, options.parsers);
      Object.assign(handle.options.serializers, options.serializers);
    }
    return withBegin(handle);
  },
  LibSQLSession(handle) {
    if (!hasMethods<{ execute(statement: unknown): unknown }>(handle, "execute", "executeMultiple")) return false;
    const tx = { execute: (statement: unknown) => handle.execute(statement), commit() {}, rollback() {} };
    return { transaction: () => ({ ...tx, [LENT_CLIENT]: handle }) };
  },
};

/**
 * The {@linkcode withOrm} adapter for Drizzle on postgres.js, `pg`, Neon's `Pool`, Bun.sql, PGlite, libSQL or mysql2.
 * The storage must use the same driver.
 *
 * @throws {TypeError} if `db` is not a Drizzle database on one of these drivers
 */
export function drizzleAdapter<Trx>(db: DrizzleDatabase<Trx>): OrmAdapter<Trx, unknown> {
  rejectUnsupportedDrizzle(db);
  const { session, kind = "" } = drizzleSession(db) ?? {};
  const wrapClient = CLIENT_WRAPPERS[kind];
  if (session === undefined || wrapClient === undefined) {
    throw new TypeError(
      "Cannot make a Drizzle adapter: pass a database on postgres.js, pg, Neon's Pool, Bun.sql, PGlite, libSQL or mysql2",
    );
  }
  return {
    name: "Drizzle",
    anyDriver: true,
    join: joinDrizzle,
    transaction(handle, work) {
      const client = wrapClient(handle, session.client);
      if (!client) {
        throw new TypeError(
          "Cannot use Drizzle on this storage: create the storage from db.$client, or before Drizzle 0.34 from the " +
            "client that you gave drizzle()",
        );
      }
      return Object.create(session, { client: { value: client } }).transaction(work);
    },
  };
}
