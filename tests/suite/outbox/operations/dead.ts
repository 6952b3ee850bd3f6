import assert from "node:assert/strict";
import { cancelDeliveries, deadDeliveries, deliverPending, failedDeliveries, notifyRelay } from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { deliveryPageQueries } from "../../../../src/storage/sql/queries/delivery_pages.ts";

const dying = (key: string, error: unknown) => failing(key, { maxAttempts: 1 }, error);

async function died(given: Given, key: string, error: unknown, hours = 0): Promise<string> {
  const outbox = given.outbox([dying(key, error)]);
  const [id] = await given.fire(outbox, order());
  await deliverPending(outbox, { now: later({ hours: hours + 1 }) });
  return id!;
}

export const deadCases: Cases = {
  "groups by receiver and error, largest first": async (given) => {
    const timeout = (ms: number, id: number) => new TypeError(`timeout after ${ms} ms for order ${id}`);
    await died(given, "mail", timeout(31, 17));
    await died(given, "mail", new Error("no such mailbox"), 1);
    const last = await died(given, "mail", timeout(29, 18), 2);
    await died(given, "sms", timeout(5, 19), 3);
    const groups = await deadDeliveries(given.outbox([onOrder("mail")]));
    assert.deepEqual(groups.map(({ receiverKey, count }) => `${receiverKey} ${count}`), ["mail 2", "mail 1", "sms 1"]);
    const [first] = groups;
    const rows = (await given.rows()).filter(({ lastError }) => lastError?.includes("timeout"));
    const dates = rows.map(({ completedAt }) => new Date(Number(completedAt! / 1000n)));
    assert.deepEqual(first, {
      receiverKey: "mail",
      fingerprint: first!.fingerprint,
      count: 2,
      firstAt: dates[0],
      lastAt: dates[1],
      example: {
        deliveryId: rows[1]!.id,
        eventId: last,
        eventName: "orders.placed",
        target: "",
        attempts: 1,
        error: "TypeError: timeout after 29 ms for order 18",
      },
    });
    assert.match(first!.fingerprint, /^[0-9a-f]{8}$/);
    assert.equal(groups[2]!.fingerprint, first!.fingerprint);
  },

  "filters by receiver and fingerprint, and an empty list matches nothing": async (given) => {
    const outbox = given.outbox([onOrder("mail")]);
    await died(given, "mail", new Error("a"));
    await died(given, "sms", new Error("b"));
    const [, sms] = await deadDeliveries(outbox);
    assert.deepEqual(await deadDeliveries(outbox, { receivers: ["sms", "sms"] }), [sms]);
    assert.deepEqual(await deadDeliveries(outbox, { fingerprint: sms!.fingerprint }), [sms]);
    assert.deepEqual(await deadDeliveries(outbox, { fingerprint: sms!.fingerprint, receivers: ["mail"] }), []);
    assert.deepEqual(await deadDeliveries(outbox, { receivers: [] }), []);
  },

  "includes orphaned and cancelled deliveries on request": async (given) => {
    await given.fire(given.outbox([onOrder("gone"), onOrder("stock")]), order());
    const outbox = given.outbox([onOrder("stock")]);
    await cancelDeliveries(outbox, { receivers: ["stock"], reason: "no more" });
    await drainOutbox(outbox);
    const of = async (status: "dead" | "orphaned" | "cancelled") =>
      (await deadDeliveries(outbox, { status })).map(({ receiverKey, count }) => `${receiverKey} ${count}`);
    assert.deepEqual([await of("dead"), await of("orphaned"), await of("cancelled")], [[], ["gone 1"], ["stock 1"]]);
    const [group] = await deadDeliveries(outbox, { status: "cancelled" });
    assert.equal(group!.example.error, "no more");
  },

  "excludes owed and successful deliveries": async (given) => {
    const outbox = given.outbox([onOrder("stock"), failing("mail")]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(await deadDeliveries(outbox), []);
  },

  "counts each row once across pages and reports progress": async (given) => {
    const outbox = given.outbox([dying("mail", new Error("no")), dying("sms", new Error("no"))]);
    await given.fire(outbox, ...upTo(600).map(order));
    await deliverPending(outbox);
    const told: number[] = [];
    const groups = await deadDeliveries(outbox, { onProgress: ({ done }) => told.push(done) });
    assert.deepEqual(groups.map(({ receiverKey, count }) => [receiverKey, count]), [["mail", 600], ["sms", 600]]);
    assert.deepEqual(told, [500, 1000, 1200]);
    const stop = new AbortController();
    const error = await rejection(
      deadDeliveries(outbox, { signal: stop.signal, onProgress: () => stop.abort() }),
    );
    assert.equal(error.name, "AbortError");
  },

  "rejects invalid options": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const wrong: Record<string, unknown>[] = [
      { status: "failed" },
      { status: "succeeded" },
      { receivers: "mail" },
      { fingerprint: "x" },
      { limit: 1 },
    ];
    for (const options of wrong) await assert.rejects(deadDeliveries(outbox, options as never), TypeError);
    await assert.rejects(deadDeliveries({} as never), TypeError);
  },
};

export const failedCases: Cases = {
  "groups retrying deliveries and shows the next one due": async (given) => {
    const outbox = given.outbox([
      failing("mail", { maxAttempts: 5 }),
      failing("sms", { maxAttempts: 5 }, new TypeError("line 7 is busy")),
      onOrder("stock"),
    ]);
    const [first] = await given.fire(outbox, order());
    await deliverPending(outbox, { now: later({ hours: 1 }) });
    await given.fire(outbox, order());
    await deliverPending(outbox, { now: later({ hours: 1 }) });
    const groups = await failedDeliveries(outbox);
    assert.deepEqual(groups.map(({ receiverKey, count }) => `${receiverKey} ${count}`), ["mail 2", "sms 2"]);
    const [mail] = (await given.rows()).filter((row) => row.receiverKey === "mail" && row.eventId === first);
    const { fingerprint, ...rest } = groups[0]!;
    assert.deepEqual(rest, {
      receiverKey: "mail",
      count: 2,
      nextAt: new Date(Number(mail!.availableAt / 1000n)),
      example: {
        deliveryId: mail!.id,
        eventId: first,
        eventName: "orders.placed",
        target: "",
        attempts: 1,
        error: "Error: no luck",
      },
    });
    assert.deepEqual(await failedDeliveries(outbox, { receivers: ["sms"] }), [groups[1]]);
    assert.deepEqual(await failedDeliveries(outbox, { receivers: [] }), []);
    // It stays in the same group once dead.
    for (const hours of [10, 20, 30, 40]) await deliverPending(outbox, { now: later({ hours }) });
    assert.deepEqual(await failedDeliveries(outbox), []);
    assert.equal((await deadDeliveries(outbox))[0]!.fingerprint, fingerprint);
  },

  "counts a delivery once if it fails again during the read": async (given) => {
    const outbox = given.outbox([failing("mail")]);
    await given.fire(outbox, ...upTo(600).map(order));
    await deliverPending(outbox);
    let pages = 0;
    const failed: ReturnType<typeof deliveryPageQueries>["failed"] = async (filter) => {
      if (pages++ === 1) await deliverPending(outbox, { now: later({ hours: 1 }) });
      return await given.storage.queries(deliveryPageQueries).failed(filter);
    };
    const storage = given.changedQueries(deliveryPageQueries, { failed });
    const [group] = await failedDeliveries(given.outbox([failing("mail")], { storage }));
    assert.deepEqual([group!.count, pages > 2], [600, true]);
  },

  "rejects invalid options": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    for (const options of [{ receivers: "mail" }, { status: "dead" }, { onProgress: 1 }]) {
      await assert.rejects(failedDeliveries(outbox, options as never), TypeError);
    }
    const signal = AbortSignal.abort();
    assert.equal((await rejection(failedDeliveries(outbox, { signal }))).name, "AbortError");
  },
};

export const notifyRelayCases: Cases = {
  "rows that other code made owed are delivered at once": async (given) => {
    const ran = Promise.withResolvers<void>();
    const outbox = given.outbox([onOrder("stock", () => ran.resolve())], { settings: { poll: { hours: 1 } } });
    const [id] = await given.fire(outbox, order());
    const { table, query } = given.database;
    const isOver = (over: boolean) => query(`update ${table("deliveries")} set ${over ? OVER : OWED}`);
    await isOver(true);
    await using _relay = await given.relay(outbox);
    await isOver(false);
    notifyRelay(outbox);
    await ran.promise;
    assert.ok(id);
  },

  "wakes are coalesced with those of fires, and silent where the relay only polls": async (given) => {
    const count = async (wake: "notify" | "poll", seconds: number) => {
      let wakes = 0;
      const storage = given.changed({ wake: () => Promise.resolve(void wakes++), close: () => Promise.resolve() });
      const outbox = given.outbox([onOrder("stock")], { storage, settings: { wake, notifyCoalesce: { seconds } } });
      for (const _ of upTo(5)) notifyRelay(outbox);
      const before = wakes;
      await outbox.close();
      return [before, wakes];
    };
    // At most one is in flight.
    assert.deepEqual(await count("notify", 0), [1, 2]);
    assert.deepEqual(await count("notify", 60), [1, 2]);
    assert.deepEqual(await count("poll", 0), [0, 0]);
  },

  "rejects an invalid outbox": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await outbox.transaction((tx) => assert.throws(() => notifyRelay(tx as never), TypeError));
    assert.throws(() => notifyRelay(undefined as never), TypeError);
  },
};

const OVER = "status = 'cancelled', completed_at = available_at";
const OWED = "status = 'pending', completed_at = null";
