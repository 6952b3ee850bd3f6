import postgres from "postgres";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { describeIdleWork } from "../../suite/idle/suite.ts";
import { freshDatabase } from "../../support/databases.ts";

describeIdleWork("Postgres", async () => {
  const database = await freshDatabase();
  // A session can flush only its own statistics.
  const sql = postgres(database.url, { max: 1, onnotice: () => {} });
  const storage = postgresStorage(sql);
  await storage.migrate();
  // Statistics would show the planner that these tables are small enough to scan.
  for (const table of ["events", "deliveries", "history", "inbox"]) {
    await sql`alter table owed.${sql(table)} set (autovacuum_enabled = off)`;
  }
  return {
    storage,
    async reads() {
      await sql`select pg_stat_force_next_flush()`;
      const [row] =
        await sql`select sum(seq_tup_read + idx_scan + idx_tup_fetch)::int as reads from pg_stat_user_tables`;
      return row!.reads;
    },
    async [Symbol.asyncDispose]() {
      await storage.close();
      await sql.end();
      await database[Symbol.asyncDispose]();
    },
  };
});
