import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import postgres from "postgres";
import { createOutbox, deliverPending, erase, event, fireAll, pruneEvents, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { postgresUrls } from "../../support/databases.ts";
import { isolatedSchema } from "./given.ts";

const Changed = event<null>("user.changed", { key: () => "zoe" });

/** Fires events of one person. Uses one connection, so that its counters can be flushed. */
async function openWithEvents(
  serverUrl: string,
  length: number,
  receivers: Parameters<typeof createOutbox>[0]["receivers"],
) {
  const stack = new AsyncDisposableStack();
  const { schema, url } = stack.use(await isolatedSchema(serverUrl));
  const sql = stack.adopt(postgres(url, { max: 1, onnotice() {} }), (sql) => sql.end());
  const outbox = stack.use(createOutbox({ storage: postgresStorage(sql, { schema }), receivers, events: [Changed] }));
  await outbox.storage.migrate();
  await outbox.transaction((tx) => fireAll(tx, Array.from({ length }, () => Changed(null))));
  return { sql, schema, outbox, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

for (const { version, url } of postgresUrls()) {
  describe(`erased events, Postgres ${version}`, () => {
    it("are read a fixed number of times by a prune", async () => {
      const count = 4_000;
      await using given = await openWithEvents(url, count, []);
      const { sql, schema, outbox } = given;
      await sql`alter table ${sql(schema)}.events set (autovacuum_enabled = off)`;
      await erase(outbox, { key: "zoe" });
      await sql`vacuum analyze ${sql(schema)}.events`;
      const rowsRead = async (): Promise<number> => {
        await sql`select pg_stat_force_next_flush()`;
        const [row] = await sql`
          select seq_tup_read + (select sum(idx_tup_fetch) from pg_stat_user_indexes i where i.relid = t.relid) as n
          from pg_stat_user_tables t where schemaname = ${schema} and relname = 'events'`;
        return Number(row!.n);
      };
      const before = await rowsRead();
      await pruneEvents(outbox);
      const read = await rowsRead() - before;
      assert.ok(read >= count && read < 3 * count, `read ${read} rows`);
    });

    it("leave the planner's statistics by the guide's commands, even those of an empty table", async () => {
      await using given = await openWithEvents(url, 5, [receiver(Changed, "crm", () => {}, { ordered: true })]);
      const { sql, schema, outbox } = given;
      const guide = readFileSync(new URL("../../../docs/operations/personal-data.md", import.meta.url), "utf8");
      const [analyze, clear] = [...guide.matchAll(/```sql\n(.*?)```/gs)].map(([, text]) =>
        text!.replaceAll("owed", schema)
      );
      const tables = async (): Promise<string[]> =>
        (await sql`select tablename from pg_stats where schemaname = ${schema}
          and concat(most_common_vals, histogram_bounds) like '%zoe%' order by 1`).map(({ tablename }) => tablename);
      await sql.unsafe(analyze!);
      await deliverPending(outbox);
      assert.match((await erase(outbox, { key: "zoe" })).unreachable.join(), /planner's statistics/);
      assert.deepEqual(await tables(), ["deliveries", "events"]);
      await sql.unsafe(analyze!);
      assert.deepEqual(await tables(), ["deliveries"]);
      await sql.unsafe(clear!);
      assert.deepEqual(await tables(), []);
    });
  });
}
