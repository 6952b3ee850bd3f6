import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import postgres, { type TransactionSql } from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const receivers = [{ key: "a", leaseMs: 500 }, { key: "b", leaseMs: 500 }];

async function fire(storage: Backend): Promise<void> {
  const fired = anEvent();
  const newDeliveries = receivers.map(({ key }) => aDelivery(fired, { receiverKey: key }));
  await storage.transaction((tx) => storage.append(tx, [fired], newDeliveries));
}

/** One delivery in a transaction of its own, as a receiver has it. */
async function deliver(storage: Backend, say: (client: unknown, sql: string) => Promise<unknown>): Promise<void> {
  const claimed = await storage.claim({ worker: "w", receivers, limit: 4 });
  await Promise.all(claimed.map(async ({ fence }) => {
    const acknowledgement = await storage.acknowledge(fence, { timeoutMs: 5000 });
    if (acknowledgement === null) return;
    try {
      await say(acknowledgement.tx.client, `insert into effects values (${fence.id})`);
      await takeTime(5);
      await acknowledgement.finish({ kind: "succeeded" });
    } catch (error) {
      await acknowledgement.abandon();
      throw error;
    }
  }));
}

const drivers = {
  ...ofEachPostgresJs((postgres) => ({
    storage: (url: string): Backend =>
      backendOf(
        postgresStorage((options) =>
          postgres(url, { ...options, onnotice: () => {}, connect_timeout: 5, fetch_types: false })
        ),
      ),
    say: async (client: unknown, sql: string) => await (client as TransactionSql).unsafe(sql),
  })),
  "pg": {
    storage: (url: string): Backend =>
      backendOf(postgresStorage((options) => new Pool({ connectionString: url, ...options }))),
    say: async (client: unknown, sql: string) => await (client as { query(sql: string): Promise<unknown> }).query(sql),
  },
};

for (const [name, driver] of Object.entries(drivers)) {
  const { version } = postgresUrls()[0]!;
  it(`survives a restart under load and applies each effect once: ${name}`, async () => {
    await using server = await startPostgres(version);
    const admin = postgres(server.url, { max: 1, onnotice: () => {} });
    const storage = driver.storage(server.url);
    const stop = new AbortController();
    let wakes = 0;
    let stopped = false;
    let failures = 0;
    try {
      await storage.migrate();
      await admin`create table effects (delivery bigint)`;
      await storage.listen(() => wakes++, stop.signal);
      for (let times = 0; times < 100; times++) await fire(storage);
      const loops = [1, 2, 3].map(async () => {
        while (!stopped) {
          await Promise.all([deliver(storage, driver.say), fire(storage)]).catch(() => failures++);
          await takeTime(2);
        }
      });
      for (let times = 0; times < 2; times++) {
        await takeTime(300);
        await server.stop("immediate");
        await takeTime(200);
        await server.start();
      }
      await takeTime(500);
      stopped = true;
      await Promise.all(loops);
      assert.ok(failures > 0, "the restarts were not noticed");

      await waitFor(async () => {
        await deliver(storage, driver.say).catch(() => {});
        // It may still be recovering.
        const health = await storage.queries(monitorQueries).health().catch(() => null);
        return health?.owed === 0;
      }, { what: "everything to be paid" });
      const query = () => admin`select count(*)::int as all, count(distinct delivery)::int as once from effects`;
      const [effects] = await query().catch(query);
      const [settled] = await admin`select count(*)::int as all from owed.history`;
      assert.deepEqual(effects, { all: settled?.all, once: settled?.all });

      const before = wakes;
      await waitFor(async () => {
        await storage.wake();
        return wakes > before;
      }, { what: "a wake to be heard again", everyMs: 100 });
    } finally {
      stopped = true;
      stop.abort();
      await storage.close();
      await admin.end({ timeout: 1 });
    }
  });
}

it("ten concurrent runs apply each migration once", async () => {
  const { version } = postgresUrls()[0]!;
  await using server = await startPostgres(version);
  const storages = Array.from({ length: 10 }, () => drivers["postgres.js 4"].storage(server.url));
  try {
    const applied = (await Promise.all(storages.map((storage) => storage.migrate()))).flat();
    assert.deepEqual(applied.map(({ version }) => version), storages[0]?.migrations.map(({ version }) => version));
    assert.deepEqual(await storages[0]?.pendingMigrations(), []);
  } finally {
    await Promise.all(storages.map((storage) => storage.close()));
  }
});

it("an ordered claim survives a server crash", async () => {
  await using server = await startPostgres(postgresUrls()[0]!.version, "durable");
  const claim = async (worker: string): Promise<number> => {
    const storage = drivers.pg.storage(server.url);
    const ordered = [{ key: "a", leaseMs: 60_000, blocksOnDead: false, keys: [] }];
    const { rows } = await storage.claimOrdered({ worker, receivers: ordered, limit: 10, window: 10 });
    await storage.close();
    return rows.length;
  };
  const storage = drivers.pg.storage(server.url);
  await storage.migrate();
  const fired = anEvent();
  await storage.transaction((tx) =>
    storage.append(tx, [fired], [aDelivery(fired, { receiverKey: "a", orderKey: "one" })])
  );
  await storage.close();
  // Only a synchronous commit flushes the WAL before the crash.
  const admin = postgres(server.url, { max: 1 });
  await admin`alter system set wal_writer_delay = '10s'`;
  await admin`select pg_reload_conf()`;
  await admin.end();
  assert.equal(await claim("first"), 1);
  await server.stop("immediate");
  await server.start();
  assert.equal(await claim("second"), 0);
});
