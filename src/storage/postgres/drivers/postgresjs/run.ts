/** Sends this library's statements through postgres.js. */
import type { Parameter, Row, Statement } from "../client.ts";
import type { BeforeSend, PostgresJsTransaction } from "./types.ts";

/** The third argument of the driver's `unsafe`. */
export interface QueryOptions {
  readonly prepare: boolean;
}

/** Lets the driver pipeline the statement. The client's own `prepare: false` overrides it. */
export const PREPARED: QueryOptions = { prepare: true };

/** If the statement has parameters, the driver may need an extra round trip to ask for their types. */
export const UNPREPARED: QueryOptions = { prepare: false };

/** Runs a statement on a client, a reserved connection or a transaction. */
export async function run(
  sql: Pick<PostgresJsTransaction, "unsafe">,
  statement: Statement,
  parameters: readonly Parameter[],
  options: QueryOptions,
  beforeSend?: BeforeSend,
): Promise<readonly Row[]> {
  // The driver only reads the parameters and the options, so neither needs a copy.
  const query = sql.unsafe(statement.text, parameters as Parameter[], options);
  beforeSend?.(query.values());
  // `then` starts the query now; `await` would start it a microtask later. Version 4 could send a following SAVEPOINT
  // first, and rolling that back would release this statement's lock.
  return await query.values().then((rows) => rows as Row[]);
}
