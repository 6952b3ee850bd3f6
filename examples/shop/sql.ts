import type { DatabaseSync } from "node:sqlite";
import type { Transaction } from "@libsql/client";

/** Runs one statement with interpolated values as parameters, like the `sql` tag of postgres.js. */
export type Sql = (text: TemplateStringsArray, ...values: (string | number | null)[]) => PromiseLike<Row[]>;

type Row = Readonly<Record<string, unknown>>;

/**
 * Adapts the transaction of postgres.js, `node:sqlite` or libSQL to one `sql` tag, because this example runs on each. An
 * application with one driver uses `tx.client` directly.
 */
export function sqlIn({ client }: { readonly client: unknown }): Sql {
  if (typeof client === "function") return client as Sql;
  if ("prepare" in (client as object)) {
    const sqlite = client as DatabaseSync;
    return (text, ...args) => Promise.resolve(sqlite.prepare(text.join("?")).all(...args));
  }
  const libsql = client as Transaction;
  return async (text, ...args) => (await libsql.execute({ sql: text.join("?"), args })).rows;
}
