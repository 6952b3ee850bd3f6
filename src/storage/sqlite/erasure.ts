import type { StorageErasure } from "../erasure.ts";
import { type ErasureCall, erasureOf } from "../sql/erasure.ts";
import type { Database } from "./connection/database.ts";
import type { Row, Statement } from "./drivers/client.ts";

/** `StorageErasure` on SQLite. */
export function sqliteErasure(database: Database<unknown>): StorageErasure {
  const read = async (call: ErasureCall<string>): Promise<unknown[]> => columnOf(await database.read(bound(call)));
  return erasureOf(database.sql, {
    read,
    scan: read,
    write: async (...calls) => (await database.write(calls.map(bound))).map(columnOf),
  });
}

function bound([sql, ...args]: ErasureCall<string>): Statement {
  return { sql, args: args.map((value) => typeof value === "number" ? BigInt(value) : value) };
}

function columnOf(rows: readonly Row[]): unknown[] {
  return rows.map(({ row }) => row);
}
