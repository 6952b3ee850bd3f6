import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createOutbox, deliverPending, event, fireAll, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { range } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";
import { type OpenStorage, postgresSetups } from "../../support/postgres_setups.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { version, url } = postgresUrls().at(-1)!;

const Placed = event<number>("orders.placed");
const DELIVERIES = 30;

/** Whether the session has prepared the statement that acknowledges a delivery, which precedes the receiver's. */
const IS_PREPARED = "select exists (select from pg_prepared_statements where statement like '%deliveries%') as yes";

async function isPrepared(client: unknown): Promise<boolean> {
  const driver = client as Partial<Record<"unsafe", (text: string) => Promise<{ yes: boolean }[]>>> & {
    query(text: string): Promise<{ rows: { yes: boolean }[] }>;
  };
  return (driver.unsafe ? await driver.unsafe(IS_PREPARED) : (await driver.query(IS_PREPARED)).rows)[0]!.yes;
}

/** Delivers a backlog through a pooler, with a transaction for each delivery. */
async function deliverThrough(open: (schema: string) => OpenStorage) {
  await using place = await freshSchema(url);
  const prepared = new Set<boolean>();
  const receivers = [
    receiver(Placed, "look", async (_, ctx) => void prepared.add(await isPrepared((await ctx.transaction()).client))),
  ];
  const direct = createOutbox({ storage: postgresStorage(place.sql, { schema: place.schema }), receivers });
  await direct.storage.migrate();
  await direct.transaction((tx) => fireAll(tx, range(DELIVERIES).map((id) => Placed(id))));
  const logs = await recordLogs();
  await using storage = open(place.schema);
  await using outbox = createOutbox({ storage, receivers });
  const outcomes = await deliverPending(outbox);
  const warnings = logs.lines("warning").filter((line) => !line.includes("start-up options"));
  return { outcomes, prepared: [...prepared], warnings };
}

// A shared client has no start-up options by which a pooler would be noticed.
for (const [name, setup] of Object.entries(postgresSetups).filter(([name]) => /^a (URL|factory)/.test(name))) {
  describe(`prepare: true behind PgBouncer, Postgres ${version}, ${name}`, () => {
    for (const ignored of ["extra_float_digits", "extra_float_digits, options"]) {
      it(`prepares in session mode, when it ignores ${ignored}`, async () => {
        await using pooler = await startPgbouncer(url, ignored, { pool_mode: "session" });
        assert.deepEqual(await deliverThrough((schema) => setup(pooler.url, schema, { prepare: true })), {
          outcomes: { succeeded: DELIVERIES },
          prepared: [true],
          warnings: [],
        });
      });
    }

    for (const roundRobin of [0, 1]) {
      it(`warns and fails nothing in transaction mode, with server_round_robin = ${roundRobin}`, async () => {
        await using pooler = await startPgbouncer(url, undefined, { server_round_robin: roundRobin });
        const { outcomes, prepared, warnings } = await deliverThrough((schema) =>
          setup(pooler.url, schema, { prepare: true })
        );
        assert.deepEqual([outcomes, prepared], [{ succeeded: DELIVERIES }, [false]]);
        assert.equal(warnings.length, 1);
        assert.match(warnings[0]!, /does not keep prepared statements.*prepare: false/);
      });
    }
  });

  describe(`prepare: false behind PgBouncer, Postgres ${version}, ${name}`, () => {
    it("prepares nothing in session mode", async () => {
      await using pooler = await startPgbouncer(url, undefined, { pool_mode: "session" });
      assert.deepEqual(await deliverThrough((schema) => setup(pooler.url, schema, { prepare: false })), {
        outcomes: { succeeded: DELIVERIES },
        prepared: [false],
        warnings: [],
      });
    });
  });
}

describe(`prepare: true behind a full PgBouncer in session mode, Postgres ${version}`, () => {
  it("prepares, and says why the start was late", async () => {
    await using pooler = await startPgbouncer(url, undefined, { pool_mode: "session", default_pool_size: 4 });
    await using place = await freshSchema(url);
    const storage = backendOf(postgresStorage(pooler.url, { schema: place.schema, prepare: true, maxConnections: 4 }));
    await storage.migrate();
    const look = receiver(
      Placed,
      "look",
      async (_, ctx) => assert.ok(await isPrepared((await ctx.transaction()).client)),
    );
    await using outbox = createOutbox({ storage, receivers: [look] });
    // With both work connections and the relay's open, the pooler has room for only one more.
    await outbox.transaction(async (tx) => {
      await fireAll(tx, [Placed(1)]);
      await storage.pendingMigrations();
    });
    const logs = await recordLogs();
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.equal(logs.lines("warning").filter((line) => /started late.* lowering maxConnections/.test(line)).length, 1);
  });
});
