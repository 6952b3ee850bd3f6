/** Records the databases of the newest of `releases`, with the code of the checkout that it runs in. See README.md. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { createConnection, escape, type SqlValue } from "mysql2/promise";
import {
  attributed,
  backfill,
  cancelDeliveries,
  deliverOne,
  deliverPending,
  discardMessages,
  dismissDeliveries,
  erase,
  fire,
  type Outbox,
  pause,
  PermanentFailure,
  pruneEvents,
  receiveMessage,
  RetryAfter,
  runConsumer,
  runRelay,
  type Storage,
} from "@owed/outbox";
import { fireSync, sqliteStorage } from "@owed/outbox/sqlite";
import { inProcessBroker } from "@owed/outbox/testing";
import { coreOf } from "../../../src/core.ts";
import { instantOf } from "../../../src/util/instant.ts";
import { staleStatement } from "../../support/database_errors.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { freshMysqlDatabase, type MysqlDatabase } from "../../support/mysql.ts";
import { backgroundWork } from "../../support/relay.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import * as app from "./app.ts";
import { execute, openStorage } from "./databases.ts";
import { recordingUrl, releases } from "./releases.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";
import { applicationQueries } from "../../../src/storage/sql/queries/applications.ts";

/** The lease of the delivery that holds up an erasure. */
const RUNNING_LEASE_MS = 3_000;

const release = releases.at(-1)!;
mkdirSync(recordingUrl(release, ""), { recursive: true });
const write = (name: string, text: string) => writeFileSync(recordingUrl(release, name), text);

function failAs(state: string): void {
  if (["dead", "blocked", "discarded"].includes(state)) throw new PermanentFailure("card declined");
  if (["failed", "parked"].includes(state)) throw new Error("gateway timed out");
}

async function populate(storage: Backend): Promise<void> {
  await storage.migrate();
  await using outbox = app.outbox(storage, (_, ctx) => failAs(ctx.receiverKey));
  for (const id of [1, 2]) {
    await attributed(
      { actor: "user:7" },
      () =>
        outbox.transaction((tx) =>
          fire(tx, app.OrderPlaced({ id, note: app.NOTE }), { dedupeKey: `order-${id}`, occurredAt: app.OCCURRED_AT })
        ),
    );
  }
  await cancelDeliveries(outbox, { receivers: ["cancelled"], reason: "order withdrawn" });
  for (const { id, receiverKey } of await storage.findDeliveries({})) {
    if (["failed", "succeeded", "dead", "blocked"].includes(receiverKey)) {
      await deliverOne(outbox, id, { workerId: "old-relay" });
    }
  }
  const claim = (key: string, leaseMs: number) =>
    storage.claim({ worker: "old-relay", receivers: [{ key, leaseMs }], limit: 2 });
  await claim("claimed", 1);
  const orphans = await claim("orphaned", 60_000);
  await storage.settle(
    orphans.map(({ fence }) => ({ fence, settlement: { kind: "orphaned", error: "receiver removed" } })),
  );

  const billing = app.billing(outbox, (_, ctx) => failAs(ctx.messageId));
  for (const id of ["processed", "parked", "dead", "discarded"]) await receiveMessage(billing, app.message(id));
  await receiveMessage(billing, app.message("stale", 1));
  await discardMessages(outbox, { messageIds: ["discarded"] });
  const gap = { ...app.message("claimed"), consumer: "billing", messageId: "claimed", version: 1 };
  await storage.transaction((tx) =>
    storage.inbox.hold(tx, gap, { worker: "old-consumer", leaseMs: 1, maxAttempts: 5 })
  );
  await storage.inbox.announce("billing", [{ topic: "order.placed", version: 1 }]);

  await using controlled = app.controlled(storage);
  for (const id of [1, 2]) await controlled.transaction((tx) => fire(tx, app.OrderRefunded({ id, note: "" })));
  await pause(controlled, { receiver: "controlled.paused" }, { reason: app.NOTE, actor: "user:7" });
  await pause(controlled, { lane: "bulk" }, { until: new Date("2100-01-02T00:00:00Z") });
  await deliverPending(controlled, { now: app.SCHEDULED_FOR, workerId: "old-relay" });

  // Before the erasure below, which pruning must not finish.
  await populateOffers(storage);
  await populateLedger(storage);
  await populateSharedEvents(storage);
  await populateMissedEvents(storage);
  await populateChangedMode(storage);
  await populateDeferral(storage);

  await using tenants = app.tenants(storage, () => failAs("dead"));
  for (const id of [1, 2]) await tenants.transaction((tx) => fire(tx, app.InvoiceSent({ id, note: "" })));
  await pause(tenants, { receiver: "controlled.hooks", target: app.PAUSED_TARGET }, { reason: app.NOTE });
  await deliverPending(tenants, { now: app.SCHEDULED_FOR, workerId: "old-relay" });

  const register = (id: number) =>
    attributed(
      { actor: `user:${id}` },
      () =>
        tenants.transaction((tx) => fire(tx, app.UserRegistered({ id, note: app.NOTE }), { dedupeKey: `user-${id}` })),
    );
  await register(1);
  await deliverPending(tenants, { workerId: "old-relay" });
  const [dead] = await storage.findDeliveries({ receiverKey: "controlled.welcome" });
  await receiveMessage(app.billing(outbox, () => failAs("dead")), app.message(dead!.eventId));
  await erase(tenants, { key: "user-1" });
  await register(2);
  await storage.claim({
    worker: "old-relay",
    receivers: [{ key: "controlled.welcome", leaseMs: RUNNING_LEASE_MS }],
    limit: 1,
  });
  assert.equal((await erase(tenants, { key: "user-2" })).running, 1);

  // The relay's heartbeat is dated in the future, so that it stays live. The consumer's is lost.
  for (const { worker, report } of heartbeats) {
    const seenAt = JSON.parse(report).kind === "relay" ? app.SCHEDULED_FOR : new Date(Date.now() - 60_000);
    await storage.queries(heartbeatQueries).write(
      worker,
      report,
      100 * 365 * 86_400_000,
      instantOf(seenAt, "the time"),
    );
  }
}

/** Leaves its outboxes open, because closing one closes the shared storage. */
async function populateOffers(storage: Storage): Promise<void> {
  const withdrawing = app.offers(storage);
  await withdrawing.transaction((tx) => fire(tx, app.OfferMade({ id: 1, note: "" })));
  assert.deepEqual(await deliverPending(withdrawing, { workerId: "old-relay" }), { cancelled: 1 });

  // The running handler holds up the erasure. Pruning finishes it, and leaves digests because a caused event remains.
  const offers = app.offers(storage, async () => {
    await offers.transaction((tx) => fire(tx, app.ReminderSent({ id: 2, note: app.NOTE })));
    assert.equal((await erase(offers, { key: "offer-2" })).running, 1);
  });
  await attributed(
    { actor: "seller:2" },
    () => offers.transaction((tx) => fire(tx, app.OfferMade({ id: 2, note: app.NOTE }))),
  );
  assert.deepEqual(await deliverPending(offers, { workerId: "old-relay", limit: 1 }), { succeeded: 1 });
  await pruneEvents(offers, { olderThan: { days: 20_000 } });
}

/** Leaves a dismissed delivery, a dead one, and the application's declarations. Its outbox stays open too. */
async function populateLedger(storage: Backend): Promise<void> {
  const ledger = app.ledger(storage, () => failAs("dead"));
  for (const id of [1, 2]) await ledger.transaction((tx) => fire(tx, app.EntryPosted({ id, note: "" })));
  assert.deepEqual(await deliverPending(ledger, { workerId: "old-relay" }), { dead: 2 });
  const [first] = await storage.findDeliveries({ receiverKey: "controlled.book" });
  assert.deepEqual(await dismissDeliveries(ledger, { deliveryIds: [first!.id], reason: app.NOTE }), { dismissed: 1 });
  await waitFor(
    async () => {
      const kinds = (await coreOf(ledger, "read the declarations").storage.queries(applicationQueries).declarations())
        .filter(({ app }) => app === "ledger").map(({ kind }) => kind);
      return ["fires", "delivers", "ordered"].every((kind) => kinds.includes(kind));
    },
    { what: "the declarations of two roles and an ordered receiver" },
  );
}

/** Runs a pass, and waits for its declarations and its search for missed events. */
async function runPass(outbox: Outbox): Promise<void> {
  await deliverPending(outbox, { workerId: "old-relay" });
  await backgroundWork(outbox);
}

/** Fires an event, and waits for the declarations. It gets a millisecond to itself, which is a gap's resolution. */
async function fireAlone(outbox: Outbox, fired: Parameters<typeof fire>[1]): Promise<void> {
  await takeTime(5);
  await outbox.transaction((tx) => fire(tx, fired));
  await backgroundWork(outbox);
  await takeTime(5);
}

/** Leaves an event that the depot only fires, and one that it only delivers. Later processes replace both profiles. */
async function populateSharedEvents(storage: Storage): Promise<void> {
  const insurer = app.insurer(storage);
  await fireAlone(insurer, app.ParcelReturned({ id: 1, note: "" }));
  await runPass(insurer);
  await runPass(app.depot(storage, ["restock"]));
  const web = app.depot(storage, ["search"]);
  await fireAlone(web, app.ParcelLost({ id: 1, note: "" }));
  await cancelDeliveries(web, { receivers: ["controlled.search"], reason: "parcel found" });
}

/** Deploys four receivers while an old process fires. They miss parcels 2 and 3, and a saved search has seen only 2. */
async function populateMissedEvents(storage: Storage): Promise<void> {
  const parcel = (id: number) => app.ParcelSent({ id, note: "" });
  const [oldWeb, worker] = [app.depot(storage, ["label"]), app.depot(storage)];
  await fireAlone(oldWeb, parcel(1));
  await runPass(app.depot(storage, ["archive"], { keepSettled: false }));
  await runPass(worker);
  await fireAlone(oldWeb, parcel(2));
  // Only a new process searches at once.
  await runPass(app.depot(storage));
  await backfill(worker, "controlled.customs");
  await fireAlone(oldWeb, parcel(3));
  await fireAlone(app.depot(storage), parcel(4));
  await runPass(worker);
}

/** Makes a receiver durable while an old process, which runs it on commit, fires one event. */
async function populateChangedMode(storage: Storage): Promise<void> {
  await runPass(app.helpdesk(storage, "durable"));
  await fireAlone(app.helpdesk(storage, "on-commit"), app.TicketOpened({ id: 1, note: "" }));
  await runPass(app.helpdesk(storage, "durable"));
}

/** Leaves a delivery that its destination has deferred for an hour. */
async function populateDeferral(storage: Storage): Promise<void> {
  const crm = app.crm(storage, () => {
    throw new RetryAfter({ hours: 1 }, { counts: false });
  });
  await fireAlone(crm, app.ContactChanged({ id: 1, note: app.NOTE }));
  await runPass(crm);
}

/** Leaves two undelivered events of one key, from a synchronous transaction. */
async function fireSynchronously(path: string): Promise<void> {
  await using till = app.till(sqliteStorage(() => new DatabaseSync(path)));
  using db = new DatabaseSync(path);
  db.exec("pragma busy_timeout = 5000; begin immediate");
  for (const id of [1, 2]) {
    const options = { dedupeKey: `sale-${id}`, occurredAt: app.OCCURRED_AT };
    attributed({ actor: "user:7" }, () => fireSync(till, db, app.SaleMade({ id, note: app.NOTE }), options));
  }
  db.exec("commit");
  await backgroundWork(till);
}

/** Leaves two undelivered events with large integers: one that the intake accepted, and one from TypeScript. */
async function fireLargeIntegers(url: string): Promise<void> {
  await using accounts = app.accounts(openStorage("postgres", url));
  await execute("postgres", url, `select owed.fire('account.opened', '{"id": ${app.LARGE_ID}}')`);
  assert.deepEqual(await deliverPending(accounts, { workerId: "old-relay", limit: 1 }), { succeeded: 1 });
  await accounts.transaction((tx) => fire(tx, app.AccountOpened({ id: 2 ** 60 })));
}

/** Leaves one event that the intake refused, and two of one key that await it. */
async function fireFromSql(url: string): Promise<void> {
  const payload = (id: number) => `$json$${JSON.stringify({ id, note: app.NOTE })}$json$`;
  await using warehouse = app.warehouse(openStorage("postgres", url));
  await execute("postgres", url, `select owed.fire('stock.counted', ${payload(0)})`);
  assert.deepEqual(await deliverPending(warehouse, { workerId: "old-relay" }), { dead: 1 });
  for (const id of [1, 2]) {
    const options = `key => 'sku-7', dedupe_key => 'stock-${id}', actor => 'user:8'`;
    await execute("postgres", url, `select owed.fire('stock.changed', ${payload(id)}, ${options})`);
  }
}

/** Runs a relay and a consumer on another database until each has written a heartbeat, which it removes on exit. */
async function captureHeartbeats(): Promise<{ worker: string; report: string }[]> {
  await using file = temporaryFile();
  await using outbox = app.tenants(openStorage("libsql", file.url), () => {
    throw staleStatement();
  });
  await outbox.storage.migrate();
  // Gives the relay a stale statement to report.
  await outbox.transaction((tx) => fire(tx, app.UserRegistered({ id: 1, note: "" })));
  assert.deepEqual(await deliverPending(outbox, { now: app.SCHEDULED_FOR }), { failed: 1 });
  const stop = new AbortController();
  const running = Promise.all([
    runRelay(outbox, { signal: stop.signal, workerId: "old-relay" }),
    runConsumer(app.billing(outbox), inProcessBroker(), { signal: stop.signal, workerId: "old-consumer" }),
  ]);
  const read = async () => (await backendOf(outbox.storage).queries(heartbeatQueries).read())!;
  await waitFor(async () => (await read()).length === 2, { what: "two heartbeats" });
  const records = await read();
  stop.abort();
  await running;
  return records;
}

/** conda-forge's server package has no `mysqldump`. */
async function dumpMysql({ url, query }: MysqlDatabase): Promise<string> {
  const statements = ["SET foreign_key_checks = 0"];
  const connection = await createConnection({
    uri: url,
    rowsAsArray: true,
    dateStrings: true,
    jsonStrings: true,
    supportBigNumbers: true,
  });
  for (const table of (await query("show tables")).flatMap(Object.values)) {
    statements.push(`${(await query(`show create table ${table}`))[0]!["Create Table"]}`);
    const columns = (await query(`show columns from ${table} where extra not like '% GENERATED%'`))
      .map(({ Field }) => `\`${Field}\``).join(", ");
    const [rows] = await connection.query(`select ${columns} from ${table}`);
    for (const row of rows as SqlValue[]) statements.push(`INSERT INTO ${table} (${columns}) VALUES (${escape(row)})`);
  }
  await connection.end();
  return statements.map((statement) => `${statement};\n`).join("");
}

const heartbeats = await captureHeartbeats();

await using file = temporaryFile();
await populate(backendOf(openStorage("libsql", file.url)));
await fireSynchronously(file.path);
write("libsql.sql", execFileSync("sqlite3", [file.path, ".dump"], { encoding: "utf8" }));

await using database = await freshDatabase();
await populate(backendOf(openStorage("postgres", database.url)));
await fireLargeIntegers(database.url);
await fireFromSql(database.url);
const dump = execFileSync("pg_dump", ["--inserts", "--no-owner", "--no-acl", database.url], { encoding: "utf8" });
write("postgres.sql", dump.replaceAll(/^(--.*|\\(un)?restrict .*)?\n/gm, ""));

await using mysql = await freshMysqlDatabase();
await populate(backendOf(openStorage("mysql", mysql.url)));
write("mysql.sql", await dumpMysql(mysql));
