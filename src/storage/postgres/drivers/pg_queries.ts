/** Sends statements on a `pg` pool or connection. */
import { isError } from "../../../util/realm.ts";
import { isStaleStatement } from "../../connection/driver_errors.ts";
import type { Parameter, Prepare, Row, Statement } from "./client.ts";
import { isPreparedElsewhere } from "./errors.ts";
import { preparedOn } from "./pg_prepared.ts";
import { isPgPool, type PgConnection } from "./pg_shapes.ts";

/** The driver's result of one command. */
export interface PgResult {
  readonly rows: readonly Row[];
  readonly command: string;
}

/** Fails on a connection that is broken or whose transaction is aborted. */
export const PING: Statement = { name: "owed_ping", text: "select 1 where false" };

/** Returns raw text, bypassing the user's type parsers. */
const TEXT = { getTypeParser: () => (text: string): string => text };

/** The last queued query of each of the driver's connections; `pg` deprecates queueing inside the client. */
const lastQueries: WeakMap<PgConnection, Promise<unknown>> = new WeakMap();

async function enqueue(on: PgConnection, send: () => Promise<PgResult>): Promise<PgResult> {
  if (isPgPool(on)) return await send();
  const before = lastQueries.get(on);
  const request: Promise<PgResult> = before === undefined ? Promise.resolve(send()) : before.then(send, send);
  lastQueries.set(on, request);
  try {
    return await request;
  } finally {
    if (lastQueries.get(on) === request) lastQueries.delete(on);
  }
}

/** Runs a statement, prepared if `prepare` and the connection allow it. */
export async function run(
  on: PgConnection,
  statement: Statement,
  values: readonly Parameter[],
  prepare: Prepare,
  timeoutMs?: number,
): Promise<readonly Row[]> {
  const query = { text: statement.text, values, rowMode: "array", types: TEXT, query_timeout: timeoutMs };
  // Without parameters it may be several commands in one message, which cannot be prepared.
  const wanted = values.length > 0 && prepare;
  const prepared = preparedOn(on);
  if (prepared === undefined) {
    return (await enqueue(on, () => on.query(wanted ? { ...query, name: statement.name } : query))).rows;
  }
  const { rows } = await enqueue(on, async () => {
    const name = prepared.nameOf(statement, wanted);
    let result: PgResult;
    try {
      result = await on.query(name === undefined ? query : { ...query, name });
    } catch (error) {
      if (name === undefined) throw error;
      prepared.onError(error);
      if (!isNameReused(error)) throw error;
      prepared.stop();
      result = await on.query(query);
    }
    prepared.observe(statement, result.rows);
    return result;
  });
  return rows;
}

/** Whether the driver sent nothing, because a name had another text before. A tracer may add a comment to each. */
function isNameReused(error: unknown): boolean {
  return isError(error) && error.message.startsWith("Prepared statements must be unique");
}

/** Sends several commands in one message, and returns the last result. A wrapper may return no other. */
export async function runScript(on: PgConnection, text: string, timeoutMs?: number): Promise<PgResult> {
  const query = { text, rowMode: "array", types: TEXT, query_timeout: timeoutMs };
  const results: PgResult | PgResult[] = await enqueue(on, () => on.query(query));
  return Array.isArray(results) ? results.at(-1) : results;
}

/** Whether a prepared statement was refused before it ran, and would work unprepared. */
export function isUnusable(error: unknown): boolean {
  return isPreparedElsewhere(error) || isStaleStatement(error);
}

/** Sends SQL that has no parameters. */
export async function execute(on: PgConnection, text: string): Promise<PgResult> {
  return await enqueue(on, () => on.query({ text }));
}
