import assert from "node:assert/strict";
import { DatabaseUnreachable, deliverPending, pause } from "../../../../mod.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { dialectOf } from "../../storage/dialect.ts";
import type { OpenDatabase } from "../../storage/harness.ts";
import type { Cases, Given } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { blameCases } from "./blame.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

/** Makes the database reject the successes of the receiver "rejected". */
async function addConstraint({ storage, query, table }: OpenDatabase) {
  const statements = {
    postgres: `alter table ${table("history")} add check (receiver_key <> 'rejected')`,
    mysql: `alter table ${table("deliveries")} add check (status <> 'succeeded' or receiver_key <> 'rejected')`,
    sqlite: `create trigger reject before update on ${table("deliveries")}
      when new.status = 'succeeded' and new.receiver_key = 'rejected' begin select raise(abort, 'constraint'); end`,
  };
  await query(statements[dialectOf(storage)]);
}

/** Breaks the statement that records successes, but not claims. Returns the repair. */
async function breakSettlement({ storage, query, table }: OpenDatabase) {
  const dialect = dialectOf(storage);
  if (dialect === "postgres") {
    await query(`alter table ${table("history")} rename last_error to renamed`);
    return () => query(`alter table ${table("history")} rename renamed to last_error`);
  }
  await query(
    dialect === "mysql"
      ? `create trigger audit after update on ${table("deliveries")} for each row
         if new.completed_at is not null then delete from absent; end if`
      : `create trigger audit after update of completed_at on ${table("deliveries")} begin delete from absent; end`,
  );
  return () => query("drop trigger audit");
}

async function statuses({ storage }: OpenDatabase) {
  return (await storage.findDeliveries({})).map((row) => `${row.receiverKey} ${row.status}`).sort();
}

/** Starts a relay whose outcomes fail until `repair`, and resolves once a claimed delivery is waiting for that. */
async function relayInOutage(given: Given) {
  let isFull = true;
  const settle: Backend["settle"] = (...args) =>
    isFull ? Promise.reject(new Error("full")) : given.storage.settle(...args);
  const ran: string[] = [];
  const hasFailed = () => /could not record/.test(given.logs.everything);
  // The second holds the slot until the first outcome has failed, so the third is the one that waits.
  const mail = onOrder("mail", async (_, ctx) => {
    if (ran.push(ctx.deliveryId) === 2) await waitFor(hasFailed, { what: "the write to fail" });
  });
  const stack = new AsyncDisposableStack();
  const outbox = given.outbox([mail], { storage: given.changed({ settle }) });
  await given.fire(outbox, order(), order(), order());
  const relay = stack.use(await given.relay(outbox, { concurrency: 1 }));
  const repair = () => void (isFull = false);
  stack.defer(repair);
  await waitFor(hasFailed, { what: "the write to fail" });
  await takeTime(100);
  return { outbox, relay, ran, repair, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

export const rejectedOutcomeCases: Cases = {
  ...blameCases,

  "a receiver that waits for its transaction fails readiness, but does not hold up the others": async (given) => {
    const storage = given.changed({
      acknowledge: () => Promise.reject(new DatabaseUnreachable("open a transaction", "here", undefined)),
    });
    let mails = 0;
    const ledger = onOrder("ledger", async (_, ctx) => void await ctx.transaction(), { concurrency: 1 });
    const outbox = given.outbox([ledger, onOrder("mail", () => void mails++)], { storage });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox, { concurrency: 4 });
    await waitFor(() => /could not open the transaction/.test(given.logs.everything), { what: "the wait" });
    await given.fire(outbox, order());
    // With a single slot, the waiting receiver holds it.
    if (storage.capabilities.maxConcurrency > 1) await waitFor(() => mails === 2, { what: "the second mail" });
    assert.equal((await patientHealthApp(outbox).request("/readyz")).status, 503);
  },

  "a delivery that waits for the end of an outage is released when the relay stops": async (given) => {
    await using outage = await relayInOutage(given);
    const started = outage.ran.length;
    const stopped = outage.relay.stop();
    outage.repair();
    assert.deepEqual(await stopped, { succeeded: started });
    assert.equal(outage.ran.length, started);
  },

  "a delivery that waits for the end of an outage does not start if it was paused meanwhile": async (given) => {
    await using outage = await relayInOutage(given);
    const started = outage.ran.length;
    await pause(outage.outbox, { receiver: "mail" });
    outage.repair();
    await waitFor(async () => (await given.storage.queries(monitorQueries).health()).claimed === 0, {
      what: "the claims to end",
    });
    assert.equal(outage.ran.length, started);
  },

  "a relay that cannot record an outcome renews its claim, and starts no claimed delivery": async (given) => {
    let isFull = true;
    const renewed = new Set<string>();
    const storage = given.changed({
      settle: (...args) => isFull ? Promise.reject(new Error("full")) : given.storage.settle(...args),
      renew(renewals, ...rest) {
        for (const { fence } of renewals) renewed.add(fence.id);
        return given.storage.renew(renewals, ...rest);
      },
    });
    const ran: string[] = [];
    const gate = Promise.withResolvers<void>();
    const mail = onOrder("mail", async (_, ctx) => {
      // The second holds the slot until the first outcome has failed.
      if (ran.push(ctx.deliveryId) === 2) await gate.promise;
    }, { lease: { seconds: 3 } });
    const outbox = given.outbox([mail], { storage });
    await given.fire(outbox, order(), order(), order());
    await using relay = await given.relay(outbox, { concurrency: 1 });
    using _repair = { [Symbol.dispose]: () => (isFull = false, gate.resolve()) };
    await waitFor(() => /could not record/.test(given.logs.everything), { what: "the write to fail" });
    const started = ran.length;
    renewed.clear();
    gate.resolve();
    await waitFor(() => ran.every((id) => renewed.has(id)), { what: "the renewal" });
    assert.equal(ran.length, started);
    isFull = false;
    await waitFor(async () => (await given.storage.queries(monitorQueries).health()).owed === 0, { what: "all three" });
    assert.deepEqual(await relay.stop(), { succeeded: 3 });
    assert.equal(ran.length, 3);
  },

  "deliverPending records the other outcomes and throws a constraint's error": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    await addConstraint(database);
    await using outbox = given.outbox([onOrder("mail"), onOrder("rejected")], { storage: database.storage });
    await given.fire(outbox, order());
    await assert.rejects(deliverPending(outbox), /constraint/);
    assert.deepEqual(await statuses(database), ["mail succeeded", "rejected claimed"]);
    assert.match(given.logs.lines("error").join(), /the database rejected 1 outcomes/);
  },

  "a relay delivers past a rejected outcome, whose delivery ends dead": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    await addConstraint(database);
    const rejected = onOrder("rejected", () => {}, { lease: { milliseconds: 100 } });
    await using outbox = given.outbox([rejected, onOrder("mail")], { storage: database.storage });
    await given.fire(outbox, order());
    await using relay = await given.relay(outbox);
    await waitFor(async () => (await statuses(database)).includes("rejected dead"), { what: "the delivery to die" });
    assert.deepEqual(await relay.stop(), { succeeded: 1, dead: 1 });
  },

  "deliverPending stops and throws when no outcome can be recorded": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    const ran: number[] = [];
    const mail = onOrder("mail", async ({ orderId }) => {
      if (ran.push(orderId) > 1) {
        await waitFor(() => given.logs.lines("error").length > 0, { what: "the first rejection" });
      }
    });
    await using outbox = given.outbox([mail], { storage: database.storage });
    await given.fire(outbox, order(1), order(2), order(3));
    await breakSettlement(database);
    await assert.rejects(deliverPending(outbox), /last_error|absent/);
    assert.ok(ran.includes(1) && !ran.includes(3), `ran ${ran}`);
  },

  "a relay that can record no outcome is unready and claims nothing until the repair": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    const ran: number[] = [];
    const broken = Promise.withResolvers<void>();
    const mail = onOrder("mail", async ({ orderId }) => {
      ran.push(orderId);
      await broken.promise;
    });
    await using outbox = given.outbox([mail], { storage: database.storage, settings: { poll: { milliseconds: 20 } } });
    const http = patientHealthApp(outbox);
    const isUnready = async () => /rejects the relay's statements/.test(await (await http.request("/readyz")).text());
    const refusals = () => given.logs.everything.split("until the database is repaired").length;
    await using relay = await given.relay(outbox);
    await given.fire(outbox, order(1));
    // A row that is slow to start is released, and that write would begin the outage before any handler had run.
    await waitFor(() => ran.length > 0, { what: "the first delivery to start" });
    const repair = await breakSettlement(database).finally(broken.resolve);
    await waitFor(isUnready, { what: "the probe to fail" });
    await given.fire(outbox, order(2));
    const before = refusals();
    await waitFor(() => refusals() > before, { what: "another pass" });
    assert.deepEqual(ran, [1]);

    await repair();
    await waitFor(async () => (await database.storage.queries(monitorQueries).health()).owed === 0, {
      what: "both deliveries",
    });
    assert.deepEqual([ran, (await http.request("/readyz")).status], [[1, 2], 200]);

    // A shutdown does not wait for the repair.
    await breakSettlement(database);
    await given.fire(outbox, order(3));
    await waitFor(isUnready, { what: "the probe to fail" });
    assert.deepEqual(await relay.stop(), { succeeded: 2 });
  },
};
