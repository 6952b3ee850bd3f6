import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { TransactionSql } from "postgres3";
import { z } from "zod";
import {
  anyEvent,
  backfill,
  cancelDeliveries,
  checkOutbox,
  deliverPending,
  erase,
  event,
  fire,
  pause,
  pruneEvents,
  publish,
  receiver,
  replayEvents,
  requeueDead,
  resume,
  showEvent,
} from "../../../../mod.ts";
import { sqlIntake } from "../../../../src/delivery/sql_intake.ts";
import { drainOutbox, inProcessBroker } from "../../../../src/testing/mod.ts";
import { recordLogs } from "../../../suite/outbox/logs.ts";
import { startProcess, whenReady } from "../../../support/processes.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { openShop, psql } from "./shop.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const Changed = event("orders.changed", {
  version: 2,
  schema: z.object({ id: z.int(), card: z.string().optional() }),
  upgrade: (payload) => ({ id: (payload as { number: number }).number }),
  key: ({ id }) => `order-${id}`,
  topic: "orders",
  private: ["card"],
  retention: { days: 1 },
});
const changed = (payload: object, more = "") => `'orders.changed', '${JSON.stringify(payload)}', version => 2${more}`;
const idle = () => {};

describe("sqlIntake", () => {
  it("gives an event 20 attempts to be accepted", async () => {
    const targets = () => Promise.reject(new Error("the directory is down"));
    await using shop = await openShop([receiver(Changed, "see", idle, { targets })]);
    await shop.fireSql(changed({ id: 1 }));
    assert.deepEqual(await drainOutbox(shop.outbox), { failed: 19, dead: 1 });
  });

  it("is not blamed for missed events, whether they wait, were accepted or were refused", async () => {
    await using shop = await openShop([receiver(Changed, "see", idle)]);
    const missed = async () => (await checkOutbox(shop.outbox)).filter(({ id }) => id === "R005");
    await deliverPending(shop.outbox);
    await backgroundWork(shop.outbox);
    for (const id of [1, "invalid"]) await shop.fireSql(changed({ id }));
    assert.deepEqual(await missed(), []);
    assert.deepEqual(await drainOutbox(shop.outbox), { succeeded: 2, dead: 1 });
    assert.deepEqual(await missed(), []);
  });

  it("delivers the event under the returned id, with its declaration applied", async () => {
    const seen: unknown[] = [];
    await using shop = await openShop([
      receiver(Changed, "see", (payload, { eventId, key, actor, target }) => {
        seen.push({ payload, eventId, key, actor, target });
      }, { targets: ({ id }) => [`a${id}`] }),
      receiver(anyEvent, "later", idle, { due: { hours: 1 } }),
    ]);
    const eventId = await shop.fireSql(`'orders.changed', '{"number": 7}', '7', actor => 'user:1'`);
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 2 });
    assert.deepEqual(seen, [{ payload: { id: 7 }, eventId, key: "order-7", actor: "user:1", target: "a7" }]);
    const stored = await shop.sql.unsafe(`
      select e.topic, e.retention_seconds::int, e.suppressed_reason, (d.due_at - e.recorded_at)::text as delay
      from ${shop.schema}.events e, ${shop.schema}.deliveries d`);
    assert.deepEqual([...stored], [
      { topic: "orders", retention_seconds: 86_400, suppressed_reason: null, delay: "01:00:00" },
    ]);
    assert.deepEqual(await replayEvents(shop.outbox, [eventId], { respectDue: true }), { reopened: 1, added: 0 });
  });

  it("gets no event that is fired from TypeScript", async () => {
    await using shop = await openShop([receiver(Changed, "see", idle)]);
    await shop.outbox.transaction((tx) => fire(tx, Changed({ id: 1 })));
    assert.deepEqual((await backendOf(shop.outbox.storage).findDeliveries({})).map(({ receiverKey }) => receiverKey), [
      "see",
    ]);
  });

  it("refuses at once in a drain, and accepts after a fix and a requeue", async () => {
    const seen: unknown[] = [];
    const see = receiver(Changed, "see", ({ id }) => void seen.push(id), { ordered: true, onDead: "block" });
    await using shop = await openShop([see], { settings: { maxPayloadBytes: 100 } });
    const refusals: [string, RegExp][] = [
      [`'orders.paid', '"secret"'`, /event "orders.paid": the payload has no declaration in this outbox/],
      [`'orders.changed', '{"id": 1}', version => 3`, /payload has version 3, and version 2 is declared/],
      [changed({ id: "secret" }), /payload at id must be number, got a string/],
      [changed({ id: 1, note: "secret".repeat(20) }), /expected at most 100/],
      [changed({ id: 1, note: "secret\0" }), /no NUL character/],
    ];
    const ids: string[] = [];
    for (const [args] of refusals) ids.push(await shop.fireSql(`${args}, key => 'order-1'`));
    await shop.fireSql(changed({ id: 1 }, ", key => 'order-1'"));
    assert.deepEqual(await drainOutbox(shop.outbox), { dead: 5, succeeded: 2 });
    assert.deepEqual([...seen], [1]);
    for (const [index, eventId] of ids.entries()) {
      const [delivery] = await backendOf(shop.outbox.storage).findDeliveries({ eventId });
      assert.match(delivery!.lastError!, refusals[index]![1]);
      assert.doesNotMatch(JSON.stringify(await showEvent(shop.outbox, eventId)), /secret/);
    }

    const paid = receiver(event("orders.paid"), "paid", (payload) => void seen.push(payload));
    const fixed = shop.outboxWith([sqlIntake(), see, paid]);
    await requeueDead(fixed);
    assert.deepEqual(await drainOutbox(fixed), { dead: 3, succeeded: 4 });
    assert.deepEqual(new Set(seen.slice(1)), new Set(["secret", 1]));
  });

  it("leaves a new name, version or value to the release that knows it, and keeps its key's order", async () => {
    const seen: unknown[] = [];
    const release = (version: number, states: [string, ...string[]], names: string[]) => {
      const events = names.map((name) => event(name, { version, schema: z.enum(states) }));
      return [sqlIntake(), receiver(events, "see", (state) => void seen.push(state), { ordered: true })];
    };
    await using shop = await openShop([]);
    const old = shop.outboxWith(release(1, ["paid"], ["changed"]));
    const next = shop.outboxWith(release(2, ["paid", "held"], ["changed", "added"]));
    for (const args of [`'changed', '"held"', 'k'`, `'added', '"paid"', 'k'`, `'changed', '"held"', 'k', 2`]) {
      await shop.fireSql(args);
    }
    await shop.fireSql(`'changed', '"paid"', 'k'`);
    assert.deepEqual(await deliverPending(old), { failed: 3 });
    assert.deepEqual((await backendOf(old.storage).findDeliveries({})).map(({ attempts }) => attempts), [0, 0, 0, 0]);
    await drainOutbox(next);
    assert.deepEqual(seen, ["held", "paid", "held", "paid"]);
  });

  it("reports a refused event to onFailure once no release has accepted it", async () => {
    const reported: string[] = [];
    await using shop = await openShop([]);
    const outbox = shop.outboxWith([sqlIntake({ onFailure: ({ status }) => void reported.push(status) })]);
    await shop.fireSql(`'misspelt', '1'`);
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await deliverPending(outbox, { now: new Date(Date.now() + 86_400_000) }), { dead: 1 });
    assert.deepEqual(reported, ["dead"]);
  });

  it("retries an event whose schema, upgrade or key function throws", async () => {
    for (const part of ["schema", "upgrade", "key"]) {
      let isDown = true;
      const lookUp = <T>(name: string, result: T): T => isDown && name === part ? assert.fail("down") : result;
      const Placed = event("placed", {
        version: 2,
        schema: z.int().refine(() => lookUp("schema", true)),
        upgrade: (id) => lookUp("upgrade", id),
        key: () => lookUp("key", "k"),
      });
      const settings = { backoff: { base: { hours: 1 } } };
      await using shop = await openShop([receiver(Placed, "see", idle)], { settings });
      await shop.fireSql(`'placed', '1'`);
      assert.deepEqual(await deliverPending(shop.outbox), { failed: 1 }, part);
      isDown = false;
      assert.deepEqual(await drainOutbox(shop.outbox), { succeeded: 2 }, part);
    }
  });

  it("applies a cancellation by key that came before it", async () => {
    await using shop = await openShop([receiver(Changed, "see", idle), receiver(Changed, "remind", idle)]);
    await shop.fireSql(changed({ id: 1 }, ", key => 'order-1'"));
    const options = { key: "order-1", receivers: ["remind"], reason: "paid" };
    assert.deepEqual(await cancelDeliveries(shop.outbox, options), { cancelled: 1 });
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 2 });
    const [reminder] = await backendOf(shop.outbox.storage).findDeliveries({ receiverKey: "remind" });
    assert.deepEqual([reminder!.status, reminder!.lastError], ["cancelled", "paid"]);
  });

  it("lets neither a replay nor a backfill bypass it", async () => {
    await using shop = await openShop([receiver(Changed, "see", idle)]);
    const ids = [await shop.fireSql(changed({ id: "bad" })), await shop.fireSql(changed({ id: 1 }))];
    assert.deepEqual(await replayEvents(shop.outbox, ids), { reopened: 0, added: 0 });
    assert.deepEqual(await backfill(shop.outbox, "see"), { events: 2, added: 0, suppressed: 2 });
    await cancelDeliveries(shop.outbox, { receivers: ["owed.fire"], reason: "by mistake" });
    assert.deepEqual(await replayEvents(shop.outbox, ids), { reopened: 2, added: 0 });
    assert.deepEqual(await drainOutbox(shop.outbox), { dead: 1, succeeded: 2 });
  });

  it("hides private fields, and delivers no event that was erased before or during its attempt", async () => {
    const targets = async ({ id }: { id: number }) => {
      if (id === 2) await new Promise((resolve) => onRunning.resolve(resolve));
      return ["a"];
    };
    const onRunning = Promise.withResolvers<(value: unknown) => void>();
    await using shop = await openShop([receiver(Changed, "see", () => assert.fail("erased"), { targets })]);
    const before = await shop.fireSql(changed({ id: 1, card: "4242" }, ", key => 'order-1'"));
    const during = await shop.fireSql(changed({ id: 2, card: "4242" }));
    const shown = await showEvent(shop.outbox, before, { payload: true });
    assert.deepEqual(shown!.payload, { value: { id: 1, card: "[private]" } });
    await erase(shop.outbox, { key: "order-1" });
    const delivering = deliverPending(shop.outbox);
    const resume = await onRunning.promise;
    const erasing = erase(shop.outboxWith([]), { eventIds: [during] });
    await waitFor(
      async () => (await backendOf(shop.outbox.storage).findEvents({ name: "orders.changed" })).length === 0,
      {
        what: "the erasure",
      },
    );
    resume(null);
    await Promise.all([delivering, erasing]);
    const rows = await backendOf(shop.outbox.storage).findDeliveries({});
    assert.deepEqual(rows.map(({ receiverKey }) => receiverKey), ["owed.fire", "owed.fire"]);
    assert.deepEqual((await backendOf(shop.outbox.storage).findEvents({})).map(({ payload }) => payload), [
      "null ",
      "null ",
    ]);
  });

  it("waits for an erasure that is marking the event, and then adds no delivery", async () => {
    await using shop = await openShop([receiver(Changed, "see", idle)]);
    const { schema, sql } = shop;
    const eventId = await shop.fireSql(changed({ id: 1 }));
    const waiters = (count: number) =>
      waitFor(async () => {
        const rows = await sql`select from pg_stat_activity where wait_event_type = 'Lock' and query ~ ${schema}`;
        return rows.length === count;
      }, { what: `${count} waiting sessions` });
    const started: Promise<unknown>[] = [];
    await sql.begin(async (tx) => {
      await tx.unsafe(`select from ${schema}.events for no key update`);
      started.push(erase(shop.outboxWith([]), { eventIds: [eventId] }));
      await waiters(1);
      started.push(deliverPending(shop.outbox));
      await waiters(2);
    });
    await Promise.all(started);
    assert.deepEqual((await backendOf(shop.outbox.storage).findDeliveries({})).map(({ receiverKey }) => receiverKey), [
      "owed.fire",
    ]);
  });

  it("masks private fields in the error of a callback", async () => {
    const targets = ({ card }: { card?: string | undefined }) => assert.fail(`no bank for ${card}`);
    await using shop = await openShop([receiver(Changed, "see", idle, { targets })]);
    await shop.fireSql(changed({ id: 1, card: "4242-4242" }));
    await deliverPending(shop.outbox, { limit: 1 });
    assert.match((await backendOf(shop.outbox.storage).findDeliveries({}))[0]!.lastError!, /no bank for \[private\]/);
  });

  it("withholds a payload that was encoded twice, since its private fields cannot be found", async () => {
    await using shop = await openShop([receiver(Changed, "see", idle)]);
    const id = await shop.fireSql(`'orders.changed', to_jsonb('{"id": 1, "card": "4242"}'::text), version => 2`);
    assert.deepEqual((await showEvent(shop.outbox, id, { payload: true }))!.payload, {
      withheld: "it is a string, so its private fields cannot be found",
    });
  });

  it("publishes after a pause and a prune", async () => {
    const broker = inProcessBroker();
    await using shop = await openShop([]);
    const outbox = shop.outboxWith([sqlIntake(), publish(broker, Changed)]);
    const id = await shop.fireSql(changed({ id: 1 }));
    await pause(outbox, { receiver: "owed.fire" });
    assert.deepEqual(await deliverPending(outbox), {});
    await pruneEvents(outbox, { olderThan: { milliseconds: 1 } });
    await resume(outbox, { receiver: "owed.fire" });
    await drainOutbox(outbox);
    assert.deepEqual(broker.published.map(({ id, topic, key }) => ({ id, topic, key })), [
      { id, topic: "orders", key: "order-1" },
    ]);
  });

  it("runs inline and on-commit receivers, and retries only the event whose callback failed", async () => {
    const committed: number[] = [];
    const audit = receiver(Changed, "audit", async ({ id }, ctx) => {
      const sql = (await ctx.transaction()).client as TransactionSql;
      await sql.unsafe(`insert into ${shop.schema}.audit values (${id})`);
      await sql.unsafe(`select 1 / ${id}`);
    }, { mode: "inline" });
    const after = receiver(Changed, "after", ({ id }) => void committed.push(id), { mode: "on-commit" });
    await using shop = await openShop([audit, after], { settings: { backoff: { base: { hours: 1 } } } });
    await shop.sql.unsafe(`create table ${shop.schema}.audit (id int)`);
    for (const id of [1, 0, 2]) await shop.fireSql(changed({ id }));
    assert.deepEqual(await deliverPending(shop.outbox, { limit: 3 }), { failed: 1, succeeded: 2 });
    assert.deepEqual((await shop.sql.unsafe(`table ${shop.schema}.audit`)).map(({ id }) => id), [1, 2]);
    await shop.outbox.close();
    assert.deepEqual(committed, [1, 2]);
  });

  it("applies a retention by outcome, unless that would drop a dedupe key", async () => {
    await using shop = await openShop([receiver(event("pinged", { retention: "succeeded" }), "see", idle)]);
    await shop.fireSql(`'pinged', '1'`);
    const kept = await shop.fireSql(`'pinged', '2', dedupe_key => 'once'`);
    await deliverPending(shop.outbox);
    await pruneEvents(shop.outbox);
    assert.deepEqual((await backendOf(shop.outbox.storage).findEvents({})).map(({ id }) => id), [kept]);
  });

  it("refuses an event that has no key if one of its receivers is ordered, until it is requeued", async () => {
    await using shop = await openShop([receiver(event("noted"), "see", idle, { ordered: true })]);
    await shop.fireSql(`'noted', 'null'`);
    assert.deepEqual(await deliverPending(shop.outbox), { dead: 1 });
    const [refused] = await backendOf(shop.outbox.storage).findDeliveries({});
    assert.match(refused!.lastError!, /receiver "see" is ordered.*pass key =>/);
    await requeueDead(shop.outbox);
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 2 });
  });

  it("is reported by check and by relays when it is not listed, and its deliveries wait", async () => {
    const logs = await recordLogs();
    await using shop = await openShop([]);
    const forgetful = shop.outboxWith([]);
    await shop.fireSql(changed({ id: 1 }));
    const findings = (await checkOutbox(forgetful)).filter(({ what }) => what.includes("owed.fire"));
    assert.deepEqual(findings.map(({ id, level }) => [id, level]), [["W001", "warning"]]);
    assert.match(findings[0]!.hint, /sqlIntake/);
    // A drain runs a relay's search for orphans without its grace period.
    await drainOutbox(forgetful);
    assert.match(logs.everything, /events fired from SQL are waiting/);
    assert.deepEqual((await backendOf(shop.outbox.storage).findDeliveries({})).map(({ status }) => status), [
      "pending",
    ]);
  });

  it("delivers a trigger's events once and in order when a relay is killed while accepting them", async () => {
    await using shop = await openShop([]);
    const { schema, sql, url } = shop;
    await psql(
      url,
      `set search_path = ${schema};
      create table orders (id int, step int);
      create table seen (n serial, id int, step int);
      create function announce() returns trigger language plpgsql as $$
        begin perform fire('orders.stepped', to_jsonb(new), 'order-' || new.id); return null; end $$;
      create trigger announce after insert or update on orders for each row execute function announce();
      insert into orders select n, 0 from generate_series(1, 5) n;
      begin; update orders set step = 99; rollback;
      ${"update orders set step = step + 1;".repeat(5)}`,
    );
    const start = (...args: string[]) =>
      whenReady(startProcess(new URL("relay.ts", import.meta.url), { args: [url, schema, ...args] }));
    await using hung = await start("hang");
    await hung.line("hanging");
    hung.kill();
    await using _first = await start();
    await using _second = await start();
    const isDone = async () => (await sql.unsafe(`table ${schema}.deliveries`)).length === 0;
    await waitFor(isDone, { what: "all deliveries" });
    const rows = await sql.unsafe(`select array_agg(step order by n) as steps from ${schema}.seen group by id`);
    assert.deepEqual(rows.map(({ steps }) => steps), Array(5).fill([0, 1, 2, 3, 4, 5]));
  });
});
