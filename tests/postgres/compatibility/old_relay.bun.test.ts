import assert from "node:assert/strict";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import postgres from "postgres3";
import * as current from "@owed/outbox";
import { openShop } from "../firing/from_sql/shop.ts";
import { BASELINE } from "../../suite/compatibility/releases.ts";
import { releasedSource, skipWithout } from "../../support/released_source.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

type Library = typeof current;
type Shop = Awaited<ReturnType<typeof openShop>>;

const KEYS = 10;
const EVENTS = 60;

/** A task queue in memory, and a receiver for either version that records the tasks that it runs. */
function taskQueue() {
  const ran: number[] = [];
  const queue: current.TaskMessage[] = [];
  const tasks = { enqueue: (message: current.TaskMessage) => Promise.resolve(void queue.push(message)) };
  const declare = (library: Library) => [
    library.receiver(library.event<number>("orders.placed"), "encode", (id) => void ran.push(id), { site: "task" }),
  ];
  return { ran, queue, tasks, declare };
}

describe(`a relay of ${BASELINE.release} on today's schema`, { skip: skipWithout(BASELINE.commit) }, () => {
  let source: ReturnType<typeof releasedSource> | undefined;
  after(() => source?.[Symbol.dispose]());

  function importOld(path: string) {
    source ??= releasedSource(BASELINE.commit);
    return import(join(source.folder, path));
  }

  async function openOld(
    { url, schema }: Shop,
    receivers: current.Receiver[],
    options: object = {},
  ): Promise<current.Outbox> {
    const { createOutbox } = await importOld("mod.ts");
    const { postgresStorage } = await importOld("src/storage/postgres/mod.ts");
    const storage = postgresStorage((options: object) => postgres(url, options), { schema });
    return createOutbox({ storage, receivers, ...options });
  }

  it("shares the events of both versions with today's relay, and each runs once and in order", async () => {
    const old: Library = await importOld("mod.ts");
    const handled = { ordered: [] as number[], unordered: [] as number[] };
    const working = new Set<Library>();
    const bothWork = Promise.withResolvers<void>();
    function declare(library: Library) {
      const Placed = library.event<number>("orders.placed", { key: (id) => `customer-${id % KEYS}` });
      const receivers = (["ordered", "unordered"] as const).map((key) =>
        library.receiver(Placed, key, async (id) => {
          // Otherwise one relay could finish everything before the other starts.
          if (working.add(library).size === 2) bothWork.resolve();
          await bothWork.promise;
          handled[key].push(id);
        }, { ordered: key === "ordered" })
      );
      return { library, Placed, receivers };
    }
    const [before, today] = [declare(old), declare(current)];
    await using shop = await openShop(today.receivers);
    await using oldOutbox = await openOld(shop, before.receivers);
    const processes = [{ ...before, outbox: oldOutbox }, { ...today, outbox: shop.outbox as current.Outbox }];

    const stop = new AbortController();
    const relays = processes.map(({ library, outbox }) =>
      library.runRelay(outbox, { signal: stop.signal, concurrency: 2, batchSize: 2 })
    );
    const ids = Array.from({ length: EVENTS }, (_, id) => id);
    try {
      for (const id of ids) {
        // The versions take turns within each key.
        const { library, outbox, Placed } = processes[Math.floor(id / KEYS) % 2]!;
        await outbox.transaction((tx) => library.fire(tx, Placed(id)));
      }
      await waitFor(async () => (await current.outboxHealth(shop.outbox)).owed === 0, { what: "every delivery" });
    } finally {
      bothWork.resolve();
      stop.abort();
      await Promise.all(relays);
    }
    const byKey = (a: number, b: number) => a % KEYS - b % KEYS;
    assert.deepEqual(handled.ordered.toSorted(byKey), ids.toSorted(byKey));
    assert.deepEqual(handled.unordered.toSorted((a, b) => a - b), ids);
  });

  it("runs each task of a backlog once, whichever versions enqueue it and work on it", async () => {
    const old: Library = await importOld("mod.ts");
    const { ran, queue, tasks, declare } = taskQueue();
    await using shop = await openShop([]);
    await using oldOutbox = await openOld(shop, declare(old), { tasks });
    await using outbox = shop.outboxWith(declare(current), { tasks });
    const versions = [{ library: old, outbox: oldOutbox }, { library: current, outbox: outbox as current.Outbox }];
    const Placed = current.event<number>("orders.placed");
    const producer = shop.outboxWith([current.receiver(Placed, "encode", () => {}, { site: "task" })], { tasks });
    let fired = 0;
    for (const relays of [versions, versions.toReversed()]) {
      for (const workers of [versions.slice(0, 1), versions.slice(1), versions]) {
        await producer.transaction((tx) => current.fire(tx, Placed(fired++)));
        for (const [turn, { library, outbox }] of relays.entries()) {
          await library.deliverPending(outbox, { now: new Date(Date.now() + (turn + 1) * 3_600_000) });
        }
        assert.equal(queue.length, 2);
        await Promise.all(
          queue.splice(0).flatMap((message) =>
            workers.map(({ library, outbox }) => library.deliverTask(outbox, message))
          ),
        );
      }
    }
    await producer.close();
    assert.deepEqual(ran, [0, 1, 2, 3, 4, 5]);
    const rows = await backendOf(outbox.storage).findDeliveries({});
    assert.deepEqual(
      rows.map(({ status, attempts, lapses }) => [status, attempts, lapses]),
      Array(6).fill(["succeeded", 1, 0]),
    );
  });

  it("runs the tasks whose leases today's relay has extended", async () => {
    const old: Library = await importOld("mod.ts");
    const { ran, queue, tasks, declare } = taskQueue();
    await using shop = await openShop([]);
    await using oldOutbox = await openOld(shop, declare(old), { tasks });
    await using outbox = shop.outboxWith(declare(current), { tasks });
    const Placed = current.event<number>("orders.placed");
    const producer = shop.outboxWith([current.receiver(Placed, "encode", () => {}, { site: "task" })], { tasks });
    for (const id of [1, 2, 3]) await producer.transaction((tx) => current.fire(tx, Placed(id)));
    await producer.close();
    await old.deliverPending(oldOutbox);
    await current.deliverPending(outbox, { now: new Date(Date.now() + 3_600_000) });
    for (const message of queue) await old.deliverTask(oldOutbox, message);
    // The oldest was enqueued again, and the old worker accepts only that message.
    assert.deepEqual([ran, queue.length], [[2, 3, 1], 4]);
  });

  it("leaves a plain producer's events to today's relay, although it lists their receiver and the intake", async () => {
    const old: Library = await importOld("mod.ts");
    const { drainOutbox } = await importOld("src/testing/mod.ts");
    const { sqlIntake } = await importOld("src/delivery/sql_intake.ts");
    const seen: unknown[] = [];
    const Placed = current.event("orders.placed");
    await using shop = await openShop([current.receiver(Placed, "see", () => assert.fail("the old relay's"))]);
    await using oldOutbox = await openOld(shop, [
      sqlIntake(),
      old.receiver(old.event("orders.placed"), "see", (payload) => void seen.push(payload)),
    ]);
    const producer = shop.outboxWith([], { events: [Placed] });
    await producer.transaction((tx) => current.fire(tx, Placed(1)));
    await producer.close();
    // A drain runs a relay's search for orphans without its grace period.
    assert.deepEqual(await drainOutbox(oldOutbox), {});
    await old.pruneEvents(oldOutbox, { olderThan: { milliseconds: 1 } });

    assert.deepEqual(await current.deliverPending(shop.outbox, { limit: 1 }), { succeeded: 1 });
    assert.deepEqual(await drainOutbox(oldOutbox), { succeeded: 1 });
    assert.deepEqual(seen, [1]);
  });

  it("passes its own check, and leaves events fired from SQL to a relay with the intake", async () => {
    const old: Library = await importOld("mod.ts");
    const { drainOutbox } = await importOld("src/testing/mod.ts");
    const seen: unknown[] = [];
    await using shop = await openShop([
      current.receiver(current.event("orders.placed"), "see", () => assert.fail("the old relay's")),
    ]);
    await using oldOutbox = await openOld(shop, [
      old.receiver(old.event("orders.placed"), "see", (payload) => void seen.push(payload)),
    ]);
    const { schema, sql } = shop;
    const eventId = await shop.fireSql(`'orders.placed', '1'`);
    // A delivery that nobody announces shows that the search for orphans ran.
    await sql.unsafe(`insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
      values ('${eventId}', 'unlisted', 1, now(), now())`);
    // A drain runs a relay's search for orphans without its grace period.
    await drainOutbox(oldOutbox);
    const statusOf = async (key: string) =>
      (await backendOf(shop.outbox.storage).findDeliveries({ eventId })).find(({ receiverKey }) => receiverKey === key)
        ?.status;
    assert.equal(await statusOf("unlisted"), "orphaned");
    assert.equal(await statusOf("owed.fire"), "pending");
    assert.deepEqual((await old.checkOutbox(oldOutbox)).filter(({ level }) => level === "error"), []);

    assert.deepEqual(await current.deliverPending(shop.outbox, { limit: 1 }), { succeeded: 1 });
    const relay = old.runRelay(oldOutbox);
    await waitFor(async () => await statusOf("see") === "succeeded", { what: "the delivery" });
    assert.deepEqual(seen, [1]);
    await oldOutbox.close();
    await relay;
  });
});
