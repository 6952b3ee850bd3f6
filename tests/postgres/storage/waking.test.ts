import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import postgres from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresTraffic, sentToPostgres } from "../../support/sent_statements.ts";
import { waitFor } from "../../support/wait_for.ts";

const { url } = postgresUrls()[0]!;

/** Each way to be connected, with what has to be closed. */
const ways: Record<string, (schema: string) => { storage: Backend; end(): Promise<unknown> }> = {
  "a client of postgres.js 3": (schema) => {
    const sql = postgres(url, { max: 2, onnotice: () => {} });
    return { storage: backendOf(postgresStorage(sql, { schema })), end: () => sql.end() };
  },
  "a pool of pg": (schema) => {
    const pool = new Pool({ connectionString: url, max: 2 });
    return { storage: backendOf(postgresStorage(pool, { schema })), end: () => pool.end() };
  },
  "a factory of postgres.js 3": (schema) => ({
    storage: backendOf(postgresStorage((options) => postgres(url, { ...options, onnotice: () => {} }), { schema })),
    end: () => Promise.resolve(),
  }),
  "a factory of pg": (schema) => ({
    storage: backendOf(postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema })),
    end: () => Promise.resolve(),
  }),
};

it("wake and claim statements are long enough for postgres.js 3 to flush immediately", async () => {
  await using place = await freshSchema(url);
  const { schema } = place;
  await postgresStorage(place.sql, { schema }).migrate();
  const wake = (await postgresTraffic(url, schema, (storage) => storage.wake())).find(({ text }) =>
    /notify/.test(text)
  );
  assert.ok(wake!.text.length >= 1024);
  const request = { worker: "w", limit: 1, receivers: [{ key: "r", leaseMs: 1 }] };
  const { values } = await sentToPostgres(url, schema, (storage) => storage.claim(request));
  assert.ok(values.some((value) => String(value).length >= 1024));
});

for (const [way, open] of Object.entries(ways)) {
  it(`wakes work with any schema name: ${way}`, async () => {
    for (const schema of ["shop", `it's "a" \\ $1 schema`]) {
      const { storage, end } = open(schema);
      const stop = new AbortController();
      let wakes = 0;
      try {
        await storage.listen(() => wakes++, stop.signal);
        for (let sent = 1; sent <= 3; sent++) {
          await storage.wake();
          await waitFor(() => wakes === sent, { what: `wake ${sent} of ${schema}` });
        }
        assert.equal(wakes, 3);
      } finally {
        stop.abort();
        await storage.close();
        await end();
      }
    }
  });
}
