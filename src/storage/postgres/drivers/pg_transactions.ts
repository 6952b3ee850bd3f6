/** `pg` has no transaction API, so this file checks a connection out and sends BEGIN, COMMIT and savepoints itself. */
import { acceptSimulatedTransaction } from "../../../util/simulated_transactions.ts";
import { withDeadline } from "../../connection/deadline.ts";
import { withLiterals } from "../identifiers.ts";
import { type Begun, type FirstStatement, type Joined, rollbackTo, type Row } from "./client.ts";
import { isAborted, mentionsReadOnly, Uncommitted } from "./errors.ts";
import { guardCheckout, holdsFullPool } from "./pg_checkouts.ts";
import { BACKEND_PID, preparedOn } from "./pg_prepared.ts";
import { execute, isUnusable, type PgResult, PING, run, runScript } from "./pg_queries.ts";
import type { PgConnection, PgPool, PgPoolConnection } from "./pg_shapes.ts";

const BEGIN = "begin isolation level read committed";

/** Adapts an open `pg` transaction. */
export function joinPg<Tx>(handle: Tx, depth = 0): Joined<Tx> {
  const on = handle as PgConnection;
  return {
    handle,
    holdsFullPool: holdsFullPool(on),
    run: (statement, parameters, prepare) => run(on, statement, parameters, prepare),
    savepoint: (work) => savepoint(on, depth, () => work(joinPg(handle, depth + 1))),
  };
}

async function savepoint<R>(on: PgConnection, depth: number, work: () => Promise<R>): Promise<R> {
  const name = `owed_${depth}`;
  await execute(on, `savepoint ${name}`);
  try {
    const result = await work();
    // Fails if a statement in the savepoint failed.
    await execute(on, `release savepoint ${name}`);
    return result;
  } catch (error) {
    // A savepoint stays open after a rollback, so release it too.
    await execute(on, `${rollbackTo(name)}; release savepoint ${name}`).catch(() => {});
    throw error;
  }
}

interface BeginResult {
  /** Whether a wrapper has replaced BEGIN with a savepoint, as libraries that roll back each test do. */
  readonly isSimulated: boolean;
  readonly firstRows?: readonly Row[] | undefined;
}

/**
 * Sends BEGIN, and in the same message a first statement. The server skips the rest of a message after an error, so the
 * statement cannot autocommit if BEGIN fails or is cancelled.
 */
async function sendBegin(on: PgConnection, first: FirstStatement | undefined): Promise<BeginResult> {
  const prepared = preparedOn(on);
  if (prepared?.isCheckDue) await run(on, BACKEND_PID, [], false);
  const [statement, parameters = [], prepare] = first ?? [];
  // Behind a pooler only the driver can prepare, in a message of its own. That saves more than the round trip costs.
  if (statement === undefined || prepare === true && !prepared?.isDirect) {
    return { isSimulated: (await execute(on, BEGIN))?.command === "SAVEPOINT" };
  }
  const execution = prepare === false ? undefined : prepared?.executionOf(statement, parameters);
  let result: PgResult;
  try {
    result = await runScript(on, `${BEGIN}; ${execution ?? withLiterals(statement.text, parameters)}`);
  } catch (error) {
    if (execution === undefined || !isUnusable(error)) throw error;
    prepared!.onError(error);
    await execute(on, "rollback");
    return await sendBegin(on, [statement, parameters, false]);
  }
  if (result.command === "SELECT") {
    prepared?.observe(statement, result.rows);
    return { isSimulated: false, firstRows: result.rows };
  }
  // A wrapper has replaced the whole message, because it starts with BEGIN.
  prepared?.stop();
  return { isSimulated: result.command === "SAVEPOINT" };
}

/** Resolves only if the server has committed, or has released the savepoint of a simulated transaction. */
async function sendCommit(on: PgConnection, isSimulated: boolean): Promise<void> {
  if (isSimulated) {
    // After a failed release, the library would apply our ROLLBACK to the test's own transaction.
    await execute(on, PING.text).catch((error) => Promise.reject(isAborted(error) ? new Uncommitted() : error));
  }
  const { command } = await execute(on, "commit");
  // Postgres answers the COMMIT of an aborted transaction with ROLLBACK, and no error.
  if (command === "ROLLBACK") throw new Uncommitted();
  if (command === "COMMIT") return;
  if (isSimulated && command === "RELEASE") return acceptSimulatedTransaction();
  throw new Error(
    `Cannot commit the transaction: a wrapper around pg replaced COMMIT, and the answer was ${command}. ` +
      "Give the storage a pool that commits; between tests, use resetOutbox",
  );
}

/** See `Client.transaction`. */
export async function begin<Tx, R>(
  pool: PgPool<Tx>,
  work: (tx: Begun<Tx>) => Promise<R>,
  timeoutMs?: number,
  first?: FirstStatement,
): Promise<R> {
  const handle = await pool.connect();
  const connection = handle as PgPoolConnection;
  const use = guardCheckout(connection);
  const beginning = sendBegin(connection, first);
  const begun = await (timeoutMs === undefined ? beginning : withDeadline(beginning, timeoutMs)).catch((error) => {
    use.end(true);
    throw error;
  });
  try {
    const { isSimulated, firstRows } = begun;
    const result = await work({
      ...joinPg(handle),
      sendsAtOnce: false,
      release: null,
      cut: () => use.end(true),
      firstRows,
    });
    await sendCommit(connection, isSimulated);
    use.end(false);
    return result;
  } catch (error) {
    // Discard the connection if it cannot roll back, or is read-only. `Failover` closes only idle connections, and
    // under load this one might never be idle, because the pool reuses its latest connection first.
    await execute(connection, "rollback").then(() => use.end(mentionsReadOnly(error)), () => use.end(true));
    throw error;
  }
}
