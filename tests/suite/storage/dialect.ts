import type { Backend } from "../../../src/storage/contract/backend.ts";
import type { OpenDatabase } from "./harness.ts";

/** The SQL that a case must write when it bypasses the storage. */
export type Dialect = "postgres" | "sqlite" | "mysql";

export function dialectOf({ name }: Backend): Dialect {
  if (name === "MySQL") return "mysql";
  return name === "Postgres" || name === "PGlite" ? "postgres" : "sqlite";
}

/**
 * Drops an index of `deliveries`, and returns its name as a list of missing objects spells it, without the prefix.
 * MySQL names its indexes per table, and has other ones.
 */
export async function dropIndex(database: OpenDatabase, name: string, nameOnMysql: string): Promise<string> {
  const { storage, query, table } = database;
  const isMysql = dialectOf(storage) === "mysql";
  await query(isMysql ? `drop index ${nameOnMysql} on ${table("deliveries")}` : `drop index ${table(name)}`);
  return isMysql ? `deliveries.${nameOnMysql}` : name;
}
