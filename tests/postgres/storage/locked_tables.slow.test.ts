import { it } from "node:test";
import { Pool } from "pg";
import postgres from "postgres";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { surviveLock } from "../../suite/failures/locked_tables.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";

const { url } = postgresUrls().at(-1)!;
const postgresJs4 = (schema: string) => postgresStorage(url, { driver: postgres, schema });
const postgresJs3 = (schema: string) => postgresStorage(url, { schema });
const pg = (schema: string) =>
  postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema });

const LOCKS = [
  ["history", "share", postgresJs4],
  ["deliveries", "share", pg],
  ["events", "access exclusive", postgresJs3],
] as const;

it("a locked table is reported, and uses no attempt and repeats no handler", { timeout: 540_000 }, async () => {
  await Promise.all(LOCKS.map(async ([table, mode, open]) => {
    await using fresh = await freshSchema(url);
    const { schema, sql } = fresh;
    await surviveLock(table, () => open(schema), (work) =>
      sql.begin(async (tx) => {
        await tx.unsafe(`lock table ${schema}.${table}, ${schema}.inbox in ${mode} mode`);
        await work();
      }));
  }));
});
