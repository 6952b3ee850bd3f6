import type { StorageSamples } from "../samples.ts";
import { samplesOf } from "../sql/samples.ts";
import type { Database } from "./connection/database.ts";

/** `StorageSamples` on SQLite. */
export function sqliteSamples<Tx>(database: Database<Tx>): StorageSamples {
  return samplesOf(database.sql, async (sql, values) => {
    const args = values.map((value) => typeof value === "number" ? BigInt(value) : value);
    return (await database.read({ sql, args })).map(({ row }) => row);
  });
}
