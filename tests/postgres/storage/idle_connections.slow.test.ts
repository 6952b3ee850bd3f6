import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { assertKeeps, assertShrinks, burst, trickle } from "../../suite/storage/idle_connections.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresSetups } from "../../support/postgres_setups.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";

type Setup = (url: string, schema: string) => Backend;

/** Opens a storage whose sessions can be told from those of other tests. */
async function open(stack: AsyncDisposableStack, setup: Setup) {
  const { sql, schema, url } = stack.use(await freshSchema(postgresUrls().at(-1)!.url));
  const storage = stack.adopt(setup(`${url}?application_name=${schema}`, schema), (storage) => storage.close());
  const sessions = async () => (await sql`select from pg_stat_activity where application_name = ${schema}`).length;
  return { storage, sessions };
}

for (
  const name of [
    "a URL with postgres.js 3",
    "a factory of postgres.js 3",
    ..."Bun" in globalThis ? ["a factory of Bun.sql"] : [],
  ]
) {
  it(`closes a burst's connections under light use, and no transaction fails: ${name}`, async () => {
    await using stack = new AsyncDisposableStack();
    const { storage, sessions } = await open(stack, postgresSetups[name]!);
    await assertShrinks(storage, sessions);
  });
}

it("closes a burst's connections by the driver's timers, and still listens", async () => {
  const names = [
    "a URL with postgres.js 4",
    "a factory of postgres.js 4",
    "a factory of pg",
    "a URL with postgres.js 3",
  ];
  await Promise.all(names.map(async (name) => {
    await using stack = new AsyncDisposableStack();
    const { storage, sessions } = await open(stack, postgresSetups[name]!);
    let wakeUps = 0;
    await storage.listen(() => wakeUps++, stack.adopt(new AbortController(), (stop) => stop.abort()).signal);
    await burst(storage);
    // One each for transactions, for LISTEN and for its test notification.
    await waitFor(() => trickle(storage).then(async () => await sessions() <= 3), { what: name, everyMs: 1000 });
    wakeUps = 0;
    await storage.wake();
    await waitFor(() => wakeUps > 0, { what: "a notification" });
  }));
});

const OWN_TIMEOUTS: Record<string, Setup> = {
  "zero in a URL": (url) => backendOf(postgresStorage(`${url}&idle_timeout=0`)),
  "before a factory's options": (url) =>
    backendOf(postgresStorage((options) => postgres(url, { idle_timeout: 900, ...options }))),
  ..."Bun" in globalThis && {
    "zero in Bun.sql": (url: string) =>
      backendOf(postgresStorage((options) => newBunSql(url, { idleTimeout: 0, ...options }))),
  },
};

for (const [name, setup] of Object.entries(OWN_TIMEOUTS)) {
  it(`follows the application's idle timeout: ${name}`, async () => {
    await using stack = new AsyncDisposableStack();
    const { storage, sessions } = await open(stack, setup);
    await assertKeeps(storage, sessions);
  });
}

it("follows the application's idle timeout: postgres.js 4", async () => {
  const sql = postgresJsVersions["postgres.js 4"](postgresUrls()[0]!.url, { idle_timeout: 0 });
  await postgresStorage(() => sql).close();
  assert.equal(sql.options.idle_timeout, 0);
});

it("leaves a shared client's connections open", async () => {
  await using stack = new AsyncDisposableStack();
  const shared: Setup = (url) => backendOf(postgresStorage(stack.adopt(postgres(url), (sql) => sql.end())));
  const { storage, sessions } = await open(stack, shared);
  await assertKeeps(storage, sessions);
});
