import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres";
import { createOutbox, deliverPending, event, fireAll, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { stepsWithWork } from "../../suite/outbox/operations/prune_steps.ts";
import { postgresUrls } from "../../support/databases.ts";
import { isolatedSchema } from "./given.ts";

const ROWS = 1_500;
const Kept = event<null>("kept", { retention: { days: 1_000 } });
const Transient = event<null>("transient", { retention: "succeeded", key: () => "one" });

for (const { version, url: serverUrl } of postgresUrls()) {
  it(`the search for cleanup steps reads few rows whatever the statistics, Postgres ${version}`, async () => {
    await using stack = new AsyncDisposableStack();
    const { schema, url } = stack.use(await isolatedSchema(serverUrl));
    // A session can flush only its own counters.
    const sql = stack.adopt(postgres(url, { max: 1, onnotice() {} }), (sql) => sql.end());
    const receivers = [receiver(Kept, "audit", () => {}), receiver(Transient, "mail", () => {}, { ordered: true })];
    const outbox = stack.use(createOutbox({ storage: postgresStorage(sql, { schema }), receivers }));
    await outbox.storage.migrate();
    const tables = ["events", "deliveries", "history"].map((table) => `"${schema}".${table}`);
    for (const table of tables) await sql.unsafe(`alter table ${table} set (autovacuum_enabled = off)`);
    await sql.unsafe(`vacuum analyze ${tables}`);
    await outbox.transaction((tx) => fireAll(tx, Array.from({ length: ROWS }, () => Kept(null))));
    await deliverPending(outbox);
    await outbox.transaction((tx) => fireAll(tx, Array.from({ length: ROWS }, () => Transient(null))));
    const rowsRead = async (): Promise<number> => {
      await sql`select pg_stat_force_next_flush()`;
      const [row] = await sql`
        select sum(seq_tup_read + idx_tup_fetch)::int as count from pg_stat_user_tables where schemaname = ${schema}`;
      return row!.count;
    };
    for (const statistics of ["of empty tables", "current"]) {
      if (statistics === "current") await sql.unsafe(`analyze ${tables}`);
      for (const days of [0, 365, 2_000]) {
        const before = await rowsRead();
        await stepsWithWork(outbox, new Date(Date.now() + days * 86_400_000));
        const read = await rowsRead() - before;
        assert.ok(read > 0 && read < ROWS, `read ${read} rows in ${days} days, with statistics ${statistics}`);
      }
    }
  });
}
