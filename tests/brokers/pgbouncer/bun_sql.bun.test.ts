import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { range } from "../../suite/storage/samples.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { postgresUrls } from "../../support/databases.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { version, url } = postgresUrls().at(-1)!;

type Settings = { readonly prepare?: boolean };

const open = (url: string, settings: Settings) =>
  backendOf(postgresStorage((options) => newBunSql(url, options), settings));

/** What the application's first transactions make of a string as `jsonb`: Bun keeps it a string only if it prepares. */
async function firstWrites(
  url: string,
  settings: Settings,
  count = 3,
): Promise<{ values: unknown[]; warnings: string[] }> {
  const logs = await recordLogs();
  const storage = open(url, settings);
  try {
    const rows = await Promise.all(
      range(count).map(() =>
        storage.transaction(async ({ client }) => await client`select ${"12345"}::jsonb as value`)
      ),
    );
    const warnings = logs.lines("warning").filter((line) => !line.includes("start-up options"));
    return { values: [...new Set(rows.map(([row]) => row?.["value"]))], warnings };
  } finally {
    await storage.close();
  }
}

describe(`a factory of Bun.sql behind PgBouncer, Postgres ${version}`, () => {
  for (const settings of [{}, { prepare: true }]) {
    const option = JSON.stringify(settings);

    it(`writes JSON as a direct connection does in session mode: ${option}`, async () => {
      await using pooler = await startPgbouncer(url, undefined, { pool_mode: "session" });
      // The later storages get sessions that the earlier ones have used.
      for (const address of [url, pooler.url, pooler.url]) {
        assert.deepEqual(await firstWrites(address, settings), { values: ["12345"], warnings: [] });
      }
    });

    it(`warns once that JSON changes in transaction mode: ${option}`, async () => {
      await using pooler = await startPgbouncer(url);
      const { values, warnings } = await firstWrites(pooler.url, settings);
      assert.deepEqual([values, warnings.length], [[12345], 1]);
      assert.match(warnings[0]!, /does not keep prepared statements.*JSON.*session mode.*prepare: false/);
    });

    for (const roundRobin of [0, 1]) {
      it(`runs no other connection's statement, with server_round_robin = ${roundRobin}: ${option}`, async () => {
        await using pooler = await startPgbouncer(url, undefined, {
          server_round_robin: roundRobin,
          default_pool_size: 2,
        });
        await recordLogs();
        await Promise.all(
          range(6).map(async (id) => {
            const storage = open(pooler.url, settings);
            // Bun names a statement after its first 40 characters.
            const text = `select $1::text as the_same_in_each_statement, ${id} as id`;
            try {
              for (const _ of range(10)) {
                const [row] = await storage.transaction(async ({ client }) => await client.unsafe(text, ["a"]));
                assert.equal(row?.["id"], id);
              }
            } finally {
              await storage.close();
            }
          }),
        );
      });
    }
  }

  for (const settings of [{}, { prepare: true }, { prepare: false }]) {
    it(`warns of JSON only while it prepares, and the remedies work: ${JSON.stringify(settings)}`, async () => {
      await using pooler = await startPgbouncer(url, undefined, { pool_mode: "session" });
      const logs = await recordLogs();
      const storage = open(pooler.url, settings);
      await using _closing = { [Symbol.asyncDispose]: () => storage.close() };
      const json = JSON.stringify({ plan: "pro" });
      const [row] = await storage.transaction(async ({ client }) =>
        await client`select jsonb_typeof(${json}::jsonb) as direct, jsonb_typeof(${json}::text::jsonb) as as_text`
      );
      const isPrepared = settings.prepare !== false;
      assert.deepEqual({ ...row }, { direct: isPrepared ? "string" : "object", as_text: "object" });
      const advice = /prepare changes how JSON is stored.*::text::jsonb.*prepare: false/;
      assert.equal(logs.lines("warning").filter((line) => advice.test(line)).length, isPrepared ? 1 : 0);
    });
  }

  it("is silent with prepare: false", async () => {
    await using pooler = await startPgbouncer(url);
    assert.deepEqual(await firstWrites(pooler.url, { prepare: false }), { values: [12345], warnings: [] });
  });

  it("follows prepare: true if there is only one session, and otherwise asks for it", async () => {
    await using pooler = await startPgbouncer(url, undefined, { pool_mode: "session", default_pool_size: 1 });
    assert.deepEqual(await firstWrites(pooler.url, { prepare: true }, 1), { values: ["12345"], warnings: [] });
    const { values, warnings } = await firstWrites(pooler.url, {}, 1);
    assert.deepEqual([values, warnings.length], [[12345], 1]);
    assert.match(warnings[0]!, /no second connection.*JSON.*prepare: true/);
  });

  it("notices transaction mode although only one client is admitted", async () => {
    await using pooler = await startPgbouncer(url, undefined, { max_client_conn: 1 });
    const { values, warnings } = await firstWrites(pooler.url, { prepare: true }, 1);
    assert.deepEqual(values, [12345]);
    assert.match(warnings.join(), /does not keep prepared statements/);
  });
});
