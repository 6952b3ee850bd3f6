import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type PostgresClient, postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { aDelivery, anEvent, dead, forgotten, range, released, succeeded } from "./samples.ts";

const TABLES = ["events", "deliveries", "history", "inbox"];
const BURST = 10_000;
/** Postgres caches a prepared statement's plan on its sixth execution. */
const WARM_UP_ROUNDS = 7;

/** Tests that plans made on small, rewritten tables do not scan them after a burst. */
export function describeGrowth(
  driver: string,
  connect: (url: string, options: { max: number }) => PostgresClient<unknown>,
): void {
  for (const { version, url } of postgresUrls()) {
    describe(`a burst after VACUUM FULL scans no table, ${driver} on Postgres ${version}`, () => {
      for (const source of ["factory", "shared client"]) {
        it(`with a ${source}`, async () => {
          await using place = await freshSchema(url);
          const { schema, sql } = place;
          const labelled = new URL(url);
          labelled.searchParams.set("application_name", schema);
          // One connection per pool, so that every statement meets its cached plan.
          const factory = (options = {}) => connect(labelled.href, { ...options, max: 1 });
          const client = factory();
          const storage = backendOf(
            postgresStorage(source === "factory" ? factory : client, { schema, prepare: true }),
          );
          try {
            const migrator = postgresStorage(factory, { schema });
            await migrator.migrate().finally(() => migrator.close());
            await waitForCounters(place);
            await sql`select pg_stat_reset_single_table_counters(${`${schema}.deliveries`}::text::regclass)`;
            for (const table of TABLES) {
              await sql.unsafe(`alter table ${schema}.${table} set (autovacuum_enabled = off)`);
            }
            await runHotStatements(storage);
            // Another test's open transaction would make VACUUM FULL keep the migration's deleted padding rows.
            await sql.unsafe(`create temporary table kept as table ${schema}.deliveries; truncate ${schema}.deliveries;
              insert into ${schema}.deliveries overriding system value table kept`);
            await sql.unsafe(`vacuum full analyze ${TABLES.map((table) => `${schema}.${table}`)}`);
            for (const _ of range(WARM_UP_ROUNDS)) {
              await runHotStatements(storage);
              await sql.unsafe(`delete from ${schema}.deliveries`);
            }
            await addBurst(place);
            await runHotStatements(storage);
          } finally {
            await storage.close();
            await client.end();
          }
          await waitForCounters(place);
          const reads = await sql`
            select relname, pg_stat_get_tuples_returned(oid)::int as rows from pg_class
            where relnamespace = ${schema}::text::regnamespace`;
          assert.ok(reads.some(({ relname, rows }) => relname === "deliveries_pkey" && rows > 0));
          assert.deepEqual([...reads].filter(({ rows }) => rows >= BURST), []);
        });
      }
    });
  }
}

/** A session publishes its counters when it ends. */
async function waitForCounters({ schema, sql }: FreshSchema): Promise<void> {
  await waitFor(async () => !(await sql`select 1 from pg_stat_activity where application_name = ${schema}`)[0], {
    what: "the sessions to end",
  });
}

async function addBurst({ schema, sql }: FreshSchema): Promise<void> {
  const rows = `from generate_series(1, ${BURST}) n`;
  await sql.unsafe(`
    insert into ${schema}.events (id, name, version, payload, recorded_at, occurred_at, dedupe_key)
      select gen_random_uuid(), 'orders.placed', 1, '{}', now(), now(), n ${rows};
    insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
      select gen_random_uuid(), 'stock.reserve', 1, now() + interval '1 day', now() ${rows};
    insert into ${schema}.history (id, event_id, receiver_key, attempts, max_attempts, lapses, available_at, owed_since,
      succeeded_at) select -n, gen_random_uuid(), 'stock.reserve', 1, 1, 0, now(), now(), now() ${rows};
    insert into ${schema}.inbox (consumer, message_id, received_at, available_at, max_attempts, status)
      select 'c', n, now(), now() + interval '1 day', 1, 'parked' ${rows}`);
}

async function runHotStatements(storage: Backend): Promise<void> {
  const lease = { worker: "w", leaseMs: 600_000 };
  const limits = { timeoutMs: 60_000 };
  const receivers = [{ key: "stock.reserve", ...lease }];
  const fire = async (count: number, fields = {}) => {
    const events = range(count).map(() => anEvent());
    await storage.transaction((tx) => storage.append(tx, events, events.map((event) => aDelivery(event, fields))));
    return events.map(({ id }) => id);
  };
  const claim = async (limit: number, others = 0) => {
    await fire(limit);
    const all = [...receivers, ...range(others).map((n) => ({ key: `r${n}`, ...lease }))];
    const claimed = await storage.claim({ ...lease, limit, receivers: all });
    assert.equal(claimed.length, limit);
    return claimed.map(({ fence }) => fence);
  };

  await (await storage.acknowledgeAll(await claim(1), { ...limits, success: succeeded }))!.finish(succeeded);
  await (await storage.acknowledgeAll(await claim(1, 1), limits))!.finish(forgotten);
  await (await storage.acknowledgeAll(await claim(2, 70), limits))!.finishAll([succeeded, succeeded]);
  await (await storage.acknowledgeAll(await claim(2), limits))!.finishAll([succeeded, dead()]);
  const fences = await claim(1);
  await storage.transaction(async (tx) => (await storage.acknowledgeAll(fences, limits, tx))!.finish(dead()));

  const [first] = await storage.claimOnly({ ...lease, receivers, only: { eventIds: await fire(1) } });
  await storage.renew([{ fence: first!.fence, ...lease }]);
  await storage.settle([{ fence: first!.fence, settlement: released }]);
  const [second] = await storage.claimOnly({ ...lease, receivers, only: { deliveryIds: [first!.fence.id] } });
  const { fence } = (await storage.take({ fence: second!.fence, ...lease }))!;
  for (const answer of ["applied", "already"]) {
    assert.deepEqual(await storage.settle([{ fence, settlement: succeeded }]), [answer]);
  }
  await storage.nextDue(["stock.reserve"]);

  await fire(1, { receiverKey: "ordered", orderKey: "k" });
  const ordered = [{ key: "ordered", blocksOnDead: true, ...lease }];
  const { rows: [head] } = await storage.claimOrdered({ ...lease, receivers: ordered, limit: 1, window: 8 });
  await storage.settle([{ fence: head!.fence, settlement: succeeded }]);

  await storage.transaction(async (tx) => {
    const event = anEvent({ dedupeKey: crypto.randomUUID() });
    await storage.append(tx, [event], []);
    await storage.append(tx, [anEvent({ dedupeKey: event.dedupeKey })], []);
    await storage.retract(tx, [event.id]);
  });

  const { inbox } = storage;
  const message = { consumer: "c", messageId: crypto.randomUUID(), topic: "t", version: 1, key: null };
  const parking = { attempts: 1, maxAttempts: 5, wait: { ms: 0 }, error: null };
  await inbox.park({ ...message, body: new Uint8Array(), headers: {} }, parking);
  const [parked] = await inbox.claim({ ...lease, consumer: "c", limit: 1, outside: false });
  await inbox.renew([parked!.fence], lease.leaseMs);
  await storage.transaction(async (tx) => {
    await inbox.open(tx, parked!.fence, limits.timeoutMs);
    await inbox.settle(parked!.fence, { kind: "processed" }, undefined, tx);
    await inbox.markStale(tx, message);
  });
  await inbox.nextDue("c");
}
