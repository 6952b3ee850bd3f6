import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import { createOutbox, event, fireAll, receiver, replayEvents } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { hostileTexts } from "../../suite/storage/samples.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { type PostgresJsVersion, postgresJsVersions } from "../../support/postgresjs.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const { version, url } = postgresUrls().at(-1)!;

const Placed = event<{ text: string }>("pooler.placed");

/** Connects through the pooler, returning the storage and its cleanup. */
type Way = (url: string, schema: string) => { storage: Backend; close(): Promise<unknown> };

const byFactory = (version: PostgresJsVersion): Way => (url, schema) => ({
  storage: backendOf(
    postgresStorage((options) => postgresJsVersions[version](url, { ...options, onnotice: () => {} }), {
      schema,
      prepare: false,
    }),
  ),
  close: () => Promise.resolve(),
});

const byClient = (version: PostgresJsVersion): Way => (url, schema) => {
  const sql = postgresJsVersions[version](url, { max: 4, onnotice: () => {}, prepare: false });
  return { storage: backendOf(postgresStorage(sql, { schema, prepare: false })), close: () => sql.end({ timeout: 1 }) };
};

const ways: Record<string, Way> = {
  "a factory of postgres.js 3": byFactory("postgres.js 3"),
  "a factory of postgres.js 4": byFactory("postgres.js 4"),
  "a factory of pg": (url, schema) => ({
    storage: backendOf(postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema })),
    close: () => Promise.resolve(),
  }),
  "a client of postgres.js 3 with prepare: false": byClient("postgres.js 3"),
  "a client of postgres.js 4 with prepare: false": byClient("postgres.js 4"),
  "a pool of pg": (url, schema) => {
    const pool = new Pool({ connectionString: url, max: 4 });
    return { storage: backendOf(postgresStorage(pool, { schema })), close: () => pool.end() };
  },
};

if ("Bun" in globalThis) {
  ways["a factory of Bun.sql"] = (url, schema) => ({
    storage: backendOf(postgresStorage((options) => newBunSql(url, options), { schema, prepare: false })),
    close: () => Promise.resolve(),
  });
}

async function say(client: unknown, text: string, values: unknown[]): Promise<void> {
  const driver = client as {
    unsafe?(text: string, values: unknown[], options: { prepare: boolean }): Promise<unknown>;
    query?(text: string, values: unknown[]): Promise<unknown>;
  };
  await (driver.unsafe ? driver.unsafe(text, values, { prepare: false }) : driver.query!(text, values));
}

for (const ignored of ["extra_float_digits", "extra_float_digits, options"]) {
  describe(`PgBouncer in transaction mode, Postgres ${version}, it ignores ${ignored}`, () => {
    for (const [way, open] of Object.entries(ways)) {
      it(`warns once that LISTEN does not work, polls, and delivers everything once: ${way}`, async () => {
        await using pooler = await startPgbouncer(url, ignored);
        await using place = await freshSchema(url);
        const logs = await recordLogs();
        const { storage, close } = open(pooler.url, place.schema);
        await storage.migrate();
        await place.sql.unsafe(`create table ${place.schema}.effects (text text)`);
        const ran: string[] = [];
        const outbox = createOutbox({
          storage,
          receivers: [
            receiver(Placed, "plain", ({ text }) => void ran.push(text)),
            receiver(Placed, "inside", async ({ text }, ctx) => {
              const { client } = await ctx.transaction();
              await say(client, `insert into ${place.schema}.effects values ($1)`, [text]);
            }),
          ],
          settings: { poll: { milliseconds: 200 } },
        });
        const relay = await startRelay(outbox, { concurrency: 3 });
        const deaf = () =>
          logs.lines("warning", "storage").filter((line) => /LISTEN on .* receives no notifications/.test(line));
        try {
          // First, because the pooler passes on a notification that arrives while LISTEN still has its session.
          await waitFor(() => deaf().length > 0, { what: "the warning" });
          const texts = Object.values(hostileTexts);
          const ids = await outbox.transaction((tx) => fireAll(tx, texts.map((text) => Placed({ text }))));
          await waitFor(async () => (await storage.queries(monitorQueries).health()).owed === 0, {
            what: "all to be paid",
          });
          assert.deepEqual([...ran].sort(), [...texts].sort());
          const [effects] = await place.sql.unsafe(`
            select count(*)::int as all, count(distinct text)::int as once from ${place.schema}.effects`);
          assert.deepEqual({ ...effects }, { all: texts.length, once: texts.length });
          await replayEvents(outbox, [ids[0]!], { receivers: ["plain"] });
          await waitFor(() => ran.length === texts.length + 1, { what: "the replay" });
          // Only polling can find these events.
          await outbox.transaction((tx) => fireAll(tx, [Placed({ text: "polled" })]));
          await waitFor(() => ran.includes("polled"), { what: "the poll", everyMs: 5 });
        } finally {
          await relay.stop();
          await outbox.close();
          await close();
        }
        assert.equal(deaf().length, 1);
        const others = logs.lines("warning").filter((line) =>
          !/receives no notifications|(rejects|ignores) start-up options/.test(line)
        );
        assert.deepEqual(others, []);
      });
    }
  });
}
