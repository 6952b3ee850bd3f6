/**
 * What the adapter does for postgres.js 4 only. Statements and transactions use the driver's public API. Three patches
 * remain, for which it has no option: `failFastWhenRefused`, `disableEndMethods` and `subscribeOnPrimary`.
 */
import { evictEach, type Parameter, type Row, type Statement } from "../client.ts";
import { codeOf } from "../errors.ts";
import { rejectIfLate } from "./query_timeout.ts";
import { run, UNPREPARED } from "./run.ts";
import { inheritTypedParameters } from "./typed_parameters.ts";
import type { AnyClient, DriverVersion, ParsedOptions, PostgresJsTransaction } from "./types.ts";

interface Version4Client extends AnyClient {
  readonly stats: { readonly connections: number };
  reserve(): Promise<Pick<PostgresJsTransaction, "unsafe"> & { release(): void }>;
}

interface Version4Transaction extends PostgresJsTransaction {
  rollback(): unknown;
  prepare(name: string): unknown;
}

/** The operations of postgres.js 4. */
export const VERSION_4: DriverVersion = {
  configure(options, { runsUserStatements }) {
    if (!runsUserStatements) failFastWhenRefused(options);
  },
  runUnpipelined,
  runCallback: (work) => work(),
  protectTransaction: disableEndMethods,
  protectSavepoint: disableEndMethods,
  subscribe: subscribeOnPrimary,
  evict,
};

/** Reserves a connection, so that the pool sends nothing else on it. */
async function runUnpipelined(
  sql: Version4Client,
  statement: Statement,
  parameters: readonly Parameter[],
): Promise<readonly Row[]> {
  const connection = await sql.reserve();
  try {
    inheritTypedParameters(connection, sql);
    const checkResult = rejectIfLate(connection, sql.options as ParsedOptions);
    return await run(connection, statement, parameters, UNPREPARED).then(checkResult);
  } finally {
    connection.release();
  }
}

async function evict(sql: Version4Client, test: Statement): Promise<boolean> {
  return await evictEach(sql.stats.connections, async () => {
    const connection = await sql.reserve();
    try {
      const evicts = (await run(connection, test, [], UNPREPARED)).length > 0;
      // The pool closes a connection that is released inside a transaction.
      if (evicts) await connection.unsafe("begin");
      return evicts;
    } finally {
      connection.release();
    }
  });
}

/**
 * Makes a statement fail at once if the server has too many connections (53300), so that the relay can send it on
 * another pool. The driver would keep reconnecting until `connect_timeout` has passed. It reads that option right after
 * it calls `backoff`, so this shortens the timeout for that one read, and slow logins keep their full time.
 *
 * `backoff` is not given the error. So a connection that closes during login, the only other failure that the driver
 * retries in this way, also fails at once.
 */
function failFastWhenRefused(options: ParsedOptions): void {
  const { backoff, connect_timeout } = options;
  options.backoff = (retries) => {
    options.connect_timeout = Number.MIN_VALUE;
    queueMicrotask(() => options.connect_timeout = connect_timeout);
    return backoff!(retries);
  };
}

/**
 * Disables the methods that end a transaction without committing it, yet let `begin` resolve. Otherwise rolled-back
 * events would be treated as committed, and a success could be recorded without its work.
 */
function disableEndMethods(handle: Version4Transaction): void {
  for (const method of ["rollback", "prepare"] as const) {
    handle[method] = () => {
      throw new TypeError(
        `Cannot call ${method}() on this transaction: the outbox ends it; to undo it, throw in its work`,
      );
    };
  }
}

/**
 * Keeps the LISTEN connection off standbys, which reject LISTEN. The driver would retry there forever, and offers no
 * way to close that connection. The client's first `listen` copies the options for it, so changing
 * `target_session_attrs` during the call leaves the client's other connections alone.
 */
function subscribeOnPrimary<R>(options: ParsedOptions, subscribe: () => Promise<R>): Promise<R> {
  const given = options.target_session_attrs;
  options.target_session_attrs ||= "primary";
  try {
    return subscribe().catch((cause) => {
      // CONNECTION_DESTROYED is how the driver reports that no host had the requested role. Report that as 25006
      // (read-only transaction), which a standby itself answers to LISTEN.
      if (given || codeOf(cause) !== "CONNECTION_DESTROYED") throw cause;
      throw Object.assign(new Error("Cannot LISTEN on a standby", { cause }), { code: "25006" });
    });
  } finally {
    options.target_session_attrs = given;
  }
}
