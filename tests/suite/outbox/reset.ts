import assert from "node:assert/strict";
import {
  consumer,
  deliverPending,
  fire,
  handle,
  joinTransaction,
  type Outbox,
  pause,
  receiveMessage,
  runConsumer,
  runRelay,
} from "../../../mod.ts";
import { coreOf, type Role } from "../../../src/core.ts";
import { Heartbeat } from "../../../src/maintenance/heartbeat.ts";
import type { WorkerReport } from "../../../src/operations/monitor/workers.ts";
import { declarationsOf, TEST_PREFIX } from "../../../src/announcing/declarations.ts";
import { INTAKE_KEY } from "../../../src/storage/contract/intake.ts";
import { assertFired, drainOutbox, inProcessBroker, resetOutbox } from "../../../src/testing/mod.ts";
import { backgroundWork } from "../../support/relay.ts";
import { dialectOf } from "../storage/dialect.ts";
import type { OpenDatabase } from "../storage/harness.ts";
import { anEvent } from "../storage/samples.ts";
import type { Cases, Given } from "./given.ts";
import { keyedOrder, KeyedOrderPlaced, onKeyedOrder, onOrder, order, OrderPlaced } from "./samples.ts";
import { applicationQueries } from "../../../src/storage/sql/queries/applications.ts";
import { testQueries } from "../../../src/testing/queries.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";

const ENVELOPE = { event_id: "01890a5d-ac96-774b-bcce-b302099a8057", version: 1, payload: { orderId: 1 } };

function message(body: unknown = ENVELOPE) {
  return { topic: "orders", id: null, key: "1", headers: {}, body: new TextEncoder().encode(JSON.stringify(body)) };
}

function billingOf(outbox: Outbox) {
  return consumer("billing", { outbox, handlers: { orders: handle(OrderPlaced, () => {}) }, rank: () => 1 });
}

/** Asks the database for its tables, so that the result includes those of future migrations. */
async function countRows(database: OpenDatabase): Promise<Record<string, number>> {
  const parts = database.table("events").replaceAll(/["`]/g, "").split(".");
  const prefix = parts.at(-1)!.slice(0, -"events".length);
  const schema = parts.length > 1 ? `'${parts[0]}'` : "database()";
  const tables = await database.query(
    dialectOf(database.storage) === "sqlite"
      ? "select name from sqlite_master where type = 'table'"
      : `select table_name as name
      from information_schema.tables where table_schema = ${schema} and table_type = 'BASE TABLE'`,
  );
  const counts: Record<string, number> = {};
  for (const table of tables.map(({ name }) => String(name)).filter((name) => name.startsWith(prefix))) {
    const name = table.slice(prefix.length);
    const [row] = await database.query(`select count(*) as total from ${database.table(name)}`);
    counts[name] = Number(row!.total);
  }
  return counts;
}

/** The outbox of a test whose database has this address. */
function outboxAt(given: Given, address: string): Outbox {
  return given.outbox([onOrder("stock")], { storage: given.changed({ address }) });
}

/** Records what the same outbox would outside a test, or in any process of release 0.9.0. */
async function declareAs(outbox: Outbox, role: Role, process: "an application" | "0.9.0"): Promise<void> {
  const core = coreOf(outbox, "declare");
  const declarations = declarationsOf(core, role).map(({ kind, name, definition }) => ({
    kind,
    name: name.replace(TEST_PREFIX, ""),
    definition: kind === role && process === "an application"
      ? JSON.stringify({ ...JSON.parse(definition), isOutsideTest: true })
      : definition,
  }));
  await core.storage.queries(applicationQueries).declare(core.identity.app, declarations);
}

export const resetCases: Cases = {
  ...Object.fromEntries((["fires", "delivers"] as const).map((role) => [
    `refuses tables on which an application ${role}, whatever their name, and although tests use them too`,
    async (given: Given) => {
      for (const address of ["postgres://db/shop_test", "postgres://db/shop"]) {
        const outbox = outboxAt(given, address);
        await declareAs(outbox, role, "an application");
        await given.fire(outbox, order());
        await deliverPending(outbox);
        await assert.rejects(resetOutbox(outbox), /may be live, because app "app" has .* outside a test.* _test/);
        await assertFired(outbox, OrderPlaced, { times: 1 });
        await resetOutbox(outbox, { allowOutsideTests: true });
        await resetOutbox(outbox);
      }
    },
  ])),

  "refuses messages and events of unknown origin, also after a test has fired": async (given) => {
    const outbox = outboxAt(given, "postgres://db/shop");
    await given.storage.transaction((tx) => given.storage.append(tx, [anEvent()], []));
    await assert.rejects(resetOutbox(outbox), /events that no test has fired/);
    // As the SQL function `fire` does.
    await given.storage.announce({ app: INTAKE_KEY, release: "", receivers: [INTAKE_KEY] });
    await given.fire(outbox, order());
    await assert.rejects(resetOutbox(outbox), /events were fired there from SQL/);
    await coreOf(outbox, "empty its tables").storage.queries(testQueries).deleteAllRows();
    await receiveMessage(billingOf(outbox), message());
    await given.fire(outboxAt(given, "postgres://db/shop"), order());
    await assert.rejects(resetOutbox(outbox), /a consumer's messages/);
  },

  "accepts events from SQL after a reset, until an application delivers there": async (given) => {
    const outbox = outboxAt(given, "postgres://db/test");
    const fireFromSql = () => given.storage.announce({ app: INTAKE_KEY, release: "", receivers: [INTAKE_KEY] });
    await resetOutbox(outbox);
    await fireFromSql();
    await resetOutbox(outbox);
    await fireFromSql();
    await declareAs(outbox, "delivers", "an application");
    await assert.rejects(resetOutbox(outbox), /has delivered events there outside a test/);
  },

  "refuses tables on which another process runs a relay or consumer, unless it belongs to a test": async (given) => {
    const outbox = outboxAt(given, "postgres://db/shop_test");
    const core = coreOf(outbox, "beat");
    for (const kind of ["relay", "consumer"]) {
      await core.storage.queries(heartbeatQueries).write("worker-1", JSON.stringify({ kind }), 60_000);
      await assert.rejects(resetOutbox(outbox), new RegExp(`the ${kind} worker-1 is running there`));
    }
    await using heartbeat = new Heartbeat(core, "worker-1", () => ({ kind: "relay" }) as WorkerReport);
    await heartbeat.beat();
    await resetOutbox(outbox);
  },

  "empties what an earlier run of tests that only consume has left": async (given) => {
    const first = outboxAt(given, "postgres://db/shop");
    await resetOutbox(first);
    await receiveMessage(billingOf(first), message());
    const second = outboxAt(given, "postgres://db/shop");
    await resetOutbox(second);
    assert.equal(await receiveMessage(billingOf(second), message()), "processed");
  },

  "takes the data of release 0.9.0 for a test's only at the first reset of a database named for tests": async (
    given,
  ) => {
    const outbox = outboxAt(given, "postgres://db/shop_test");
    await declareAs(outbox, "fires", "0.9.0");
    await given.fire(outbox, order());
    await receiveMessage(billingOf(outbox), message());
    await assert.rejects(resetOutbox(outboxAt(given, "postgres://db/shop")), /has fired events there outside a test/);
    await resetOutbox(outbox);
    await given.nothing();
    await declareAs(outbox, "fires", "0.9.0");
    await assert.rejects(resetOutbox(outbox), /has fired events there outside a test/);
  },

  "empties every table except the migrations and the application's": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    await resetOutbox(given.outbox([], { storage: database.storage }));
    await database.query(`create table ${database.table("notes")} (note text)`);
    await database.query(`insert into ${database.table("notes")} (note) values ('kept')`);
    const outbox = given.outbox([
      onKeyedOrder("stock", () => {}, { ordered: true }),
      onKeyedOrder("mail", () => Promise.reject(new Error("no luck")), { rateLimit: { max: 1, per: { hours: 1 } } }),
    ], { storage: database.storage });
    await outbox.joining((join) => database.begin((client) => fire(join(client), keyedOrder(), { dedupeKey: "1" })));
    await deliverPending(outbox);
    await pause(outbox, { receiver: "mail" });
    await receiveMessage(billingOf(outbox), message());
    await receiveMessage(billingOf(outbox), message("not an envelope"));
    const { storage } = coreOf(outbox, "fill its tables");
    await storage.inbox.announce("billing", [{ topic: "orders", version: 1 }]);
    await storage.queries(successQueries).rememberSuccess("stock");
    await storage.queries(heartbeatQueries).write("worker", '{"isOfTest":true}', 60_000);
    await database.query(`insert into ${database.table("cancellations")} values (1, 'request', 'not needed')`);
    await backgroundWork(outbox);
    const before = await countRows(database);
    assert.deepEqual(Object.keys(before).filter((name) => before[name] === 0), [], "Give each table a row above");

    await resetOutbox(outbox);
    // One declaration records that tests use the tables.
    const left = Object.entries(await countRows(database)).filter(([, rows]) => rows > 0);
    const { migrations, migrations_additive } = before;
    assert.deepEqual(Object.fromEntries(left), { migrations, migrations_additive, notes: 1, declarations: 1 });
  },

  "the same test passes twice, with new delivery ids": async (given) => {
    const outbox = given.outbox([
      onKeyedOrder("stock", () => {}, { ordered: true, rateLimit: { max: 1, per: { hours: 1 } } }),
      onKeyedOrder("mail", () => {}, { eager: true }),
    ]);
    const billing = billingOf(outbox);
    const ids = new Set<string>();
    await resetOutbox(outbox);
    for (let run = 0; run < 2; run++) {
      await outbox.transaction((tx) => fire(tx, keyedOrder(), { dedupeKey: "1" }));
      await assertFired(outbox, KeyedOrderPlaced, { times: 1 });
      assert.equal((await given.row("mail")).status, "succeeded");
      assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
      assert.equal(await receiveMessage(billing, message()), "processed");
      await backgroundWork(outbox);
      assert.equal((await countRows(given.database)).receivers, 2);
      for (const { id } of await given.rows()) ids.add(id);
      await pause(outbox, { receiver: "mail" });
      await resetOutbox(outbox);
    }
    assert.equal(ids.size, 4);
  },

  "waits for background work and for what it fires, unless the signal aborts": async (given) => {
    const gate = Promise.withResolvers<void>();
    const handled: number[] = [];
    const again = onOrder("again", async ({ orderId }, ctx) => {
      await gate.promise;
      if (orderId < 3) await fire(ctx, order(orderId + 1));
      handled.push(orderId);
    }, { mode: "on-commit" });
    const outbox = given.outbox([again], { settings: { afterCommit: "background" } });
    await given.database.begin((client) => fire(joinTransaction(outbox, client), order(1)));
    const stop = new AbortController();
    const aborted = resetOutbox(outbox, { signal: stop.signal });
    stop.abort();
    await assert.rejects(aborted, { name: "AbortError" });
    await assertFired(outbox, OrderPlaced, { times: 1 });

    const resetting = resetOutbox(outbox);
    gate.resolve();
    await resetting;
    assert.deepEqual(handled.toSorted(), [1, 2, 3]);
    await given.nothing();
  },

  "refuses until the relay has stopped": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, order());
    await using relay = await given.relay(outbox);
    await assert.rejects(resetOutbox(outbox), /while the relay of lane default is running.*Abort its signal/);
    await assertFired(outbox, OrderPlaced, { times: 1 });
    await relay.stop();
    await resetOutbox(outbox);
    await given.nothing();
  },

  "refuses until a consumer has stopped": async (given) => {
    const outbox = given.outbox([]);
    const stop = new AbortController();
    const consuming = runConsumer(billingOf(outbox), inProcessBroker(), { signal: stop.signal });
    await assert.rejects(resetOutbox(outbox), /while consumer "billing" is running/);
    stop.abort();
    await consuming;
    await resetOutbox(outbox);
  },

  "forgets a relay that failed": async (given) => {
    const outbox = given.outbox([]);
    const { workers } = coreOf(outbox, "read its health").liveness;
    await assert.rejects(runRelay(outbox, { concurrency: 0 }), RangeError);
    assert.equal(workers.failures.length, 1);
    await resetOutbox(outbox);
    assert.deepEqual(workers.failures, []);
  },

  "refuses inside a transaction or receiver, and with invalid arguments": async (given) => {
    const refuses = (): Promise<void> => assert.rejects(resetOutbox(outbox), /inside a transaction or receiver/);
    const outbox = given.outbox([onOrder("stock", refuses)]);
    await given.fire(outbox, order());
    await outbox.transaction(refuses);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
    await assert.rejects(resetOutbox(outbox, { allowOutsideTests: "false" as never }), /allowOutsideTests/);
    await assert.rejects(resetOutbox(outbox, { force: true } as never), /force/);
    await assert.rejects(resetOutbox(outbox.storage as never), /must be an outbox/);
    await assertFired(outbox, OrderPlaced, { times: 1 });
  },
};
