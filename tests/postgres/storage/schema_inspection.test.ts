import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres";
import { expectedOf } from "../../../src/storage/postgres/inspect.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresTraffic } from "../../support/sent_statements.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";

for (const { version, url } of postgresUrls()) {
  describe(`schema inspection, Postgres ${version}`, () => {
    it("the objects parsed from migrations match the migrated schema", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      const { sql, schema } = given.place;
      // An inspection reports only what is missing, so repeat its queries to see all that exists.
      const existing: string[] = [];
      for (
        const { text, values } of await postgresTraffic(
          url,
          schema,
          (storage) => storage.queries(checkQueries).inspect(),
        )
      ) {
        const cells = (await sql.unsafe(text, values).values()).flat().map(String);
        if (cells.includes("table events")) {
          existing.push(...cells.filter((cell) => /^\w+ (?!migrations|notes)/.test(cell)));
        }
      }
      assert.deepEqual(expectedOf(given.storage.migrations).toSorted(), existing.toSorted());
    });

    it("reports an index whose build failed", async () => {
      await using given = await GivenSchema.migrated(url, "pg");
      const { table } = { table: given.table("notes") };
      await given.query(`insert into ${table} values ('twice'), ('twice')`);
      await assert.rejects(
        given.query(`create unique index concurrently notes_once on ${table} (note)`),
        /could not create unique index/,
      );
      assert.deepEqual((await given.storage.queries(checkQueries).inspect()).invalidIndexes, ["notes_once"]);
    });

    it("reports open transactions and their age at the given time", async () => {
      await using given = await GivenSchema.isolated(url, "pg");
      await given.begin(async (client) => {
        await given.note(client, "a");
        const now = BigInt(Date.now() + 3_600_000) * 1000n;
        const { heldSnapshots } = await given.storage.queries(checkQueries).inspect(now);
        const long = heldSnapshots!.filter(({ by, heldMs }) => by === "transaction" && heldMs! > 3_500_000);
        assert.ok(long.length > 0, JSON.stringify(heldSnapshots));
        assert.match(long[0]!.name, /\(process \d+\)$/);
        assert.ok(long[0]!.transactions >= 0);
      });
    });

    it("detects a LISTEN that receives no notifications", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      const { schema } = given.place;
      // Notifications do not cross databases, which simulates a pooler that drops them.
      const deaf = new URL(url);
      deaf.pathname = "/template1";
      for (const [listener, hears] of [[url, true], [deaf.href, false]] as const) {
        const storage = backendOf(postgresStorage(
          ({ max }) => postgres(max === 1 ? listener : url, { max, onnotice: () => {} }),
          { schema },
        ));
        assert.equal(await storage.queries(checkQueries).receivesNotifications(hears ? HANG_LIMIT_MS : 300), hears);
        await storage.close();
      }
    });

    it("dead rows are counted by table", async () => {
      await using given = await GivenSchema.isolated(url, "pg");
      const ranks = given.table("ranks");
      await given.query(`alter table ${ranks} set (autovacuum_enabled = off)`);
      await given.query(`insert into ${ranks} select 'c', n::text, n, 'm', now() from generate_series(1, 100) n`);
      await given.query(`delete from ${ranks} where rank <= 60`);
      // Statistics are flushed lazily, so force a flush.
      await given.query("select pg_stat_force_next_flush()");
      const { bloat, notifyQueueUsage } = await given.storage.queries(checkQueries).inspect();
      assert.deepEqual(bloat!.find(({ table }) => table === "ranks"), { table: "ranks", dead: 60, live: 40 });
      assert.ok(notifyQueueUsage! >= 0 && notifyQueueUsage! <= 1);
    });
  });
}
