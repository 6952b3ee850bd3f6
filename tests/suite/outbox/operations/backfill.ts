import assert from "node:assert/strict";
import {
  backfill,
  type BackfillProgress,
  cancelDeliveries,
  deliverPending,
  event,
  fire,
  pause,
  receiver,
  replayDeliveries,
  replayEvents,
  resume,
  RetryAfter,
  suppressed,
} from "../../../../mod.ts";
import { lowestIdAt } from "../../../../src/util/uuid.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { failing, onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";

const HOUR = 3_600_000_000n;

/** Fires orders before any receiver exists. */
function pastOrders(given: Given, count: number): Promise<string[]> {
  return given.fire(given.unheard({ events: [OrderPlaced] }), ...upTo(count).map(order));
}

async function deliveredIds(given: Given): Promise<string[]> {
  return (await given.rows()).map(({ eventId }) => eventId);
}

const Changed = event<number>("account.changed", { key: () => "one" });
const ordered = receiver(Changed, "new", () => {}, { ordered: true });

/** Fires `count` events in each of several transactions, with the ids of processes whose clocks are off by `hours`. */
async function skewedEvents(given: Given, hours: readonly number[], count = 1): Promise<string[]> {
  const ids: string[] = [];
  for (const skew of hours) {
    const time = lowestIdAt(later({ hours: skew }).getTime()).slice(0, 14);
    const own = upTo(count).map((n) => `${time}${(0x7000 + ids.length + n).toString(16)}-8000-000000000000`);
    const storage = given.changed({
      append: (tx, events, ...rest) =>
        given.storage.append(tx, events.map((one, i) => ({ ...one, id: own[i]! })), ...rest),
    });
    await given.fire(given.unheard({ storage, events: [Changed] }), ...own.map(() => Changed(skew)));
    ids.push(...own);
    // PGlite's clock counts milliseconds, and events of the same instant are ordered by id.
    const firedAt = Date.now();
    await waitFor(() => Date.now() > firedAt + 1, { what: "the clock to advance" });
  }
  return ids;
}

export const backfillCases: Cases = {
  "ordered receivers get serialized events in commit order, also by replay": async (given) => {
    const seen = { live: [] as number[], backfilled: [] as number[], replayed: [] as number[] };
    const receivers = Object.entries(seen).map(([key, list]) =>
      receiver(Changed, key, (n) => list.push(n), { ordered: true })
    );
    const before = given.outbox(receivers.slice(0, 1));
    const ids = await Promise.all(
      upTo(20).map((n) => before.transaction((tx) => fire(tx, Changed(n), { serialize: true }))),
    );
    const outbox = given.outbox(receivers);
    await backfill(outbox, "backfilled");
    await replayEvents(outbox, ids as string[], { receivers: ["replayed"] });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 60 });
    assert.deepEqual([seen.backfilled, seen.replayed], [seen.live, seen.live]);
  },

  "orders events that were stored before they had a key, also by replay": async (given) => {
    const Keyless = event<number>(Changed.name);
    const ids = await given.fire(given.unheard({ events: [Keyless] }), Keyless(1), Keyless(2));
    const seen = { backfilled: [] as number[], replayed: [] as number[] };
    let isDown = true;
    const outbox = given.outbox(
      Object.entries(seen).map(([key, list]) =>
        receiver(Changed, key, (n) => isDown && n === 1 ? new Error("down") : list.push(n), {
          ordered: true,
          ...key === "replayed" && { targets: () => ["partner"] },
        })
      ),
    );
    await backfill(outbox, "backfilled");
    await replayEvents(outbox, ids, { receivers: ["replayed"] });
    await given.fire(outbox, Changed(3));
    assert.deepEqual(await deliverPending(outbox), { failed: 2 });
    isDown = false;
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 6 });
    assert.deepEqual(seen, { backfilled: [1, 2, 3], replayed: [1, 2, 3] });
  },

  "keeps write order across skewed clocks, pages and a resumption": async (given) => {
    const ids = await skewedEvents(given, [9000, 0, -5, 1, 0, 9000, -9000], 300);
    const outbox = given.outbox([ordered]);
    let after: string | undefined;
    const onProgress = ({ next }: BackfillProgress) => {
      after = next!;
      throw new Error("stopped");
    };
    await assert.rejects(backfill(outbox, "new", { onProgress }), /stopped/);
    const rest = ids.length - (await given.rows()).length;
    assert.deepEqual(
      await backfill(outbox, "new", { after, maxBacklog: Infinity }),
      { events: rest, added: rest, suppressed: 0 },
    );
    assert.deepEqual(await deliveredIds(given), ids);
  },

  "replay keeps write order across skewed clocks and batches": async (given) => {
    const ids = await skewedEvents(given, [1, -1, 0], 180);
    await replayEvents(given.outbox([ordered]), ids.toReversed());
    assert.deepEqual(await deliveredIds(given), ids);
  },

  "skips failing events in write order": async (given) => {
    const [a, b, c, d] = await skewedEvents(given, [4, 3, 2, 1]);
    const targets = (n: number) => n === 2 || n === 3 ? [""] : ["x"];
    const outbox = given.outbox([receiver(Changed, "new", () => {}, { ordered: true, targets })]);
    await assert.rejects(backfill(outbox, "new"), new RegExp(`of event ${b}`));
    await assert.rejects(backfill(outbox, "new", { after: b }), new RegExp(`of event ${c}`));
    await backfill(outbox, "new", { after: c });
    assert.deepEqual(await deliveredIds(given), [a, d]);
  },

  "misses no event after a cursor from a backfill in id order": async (given) => {
    const [a, , after, d] = await skewedEvents(given, [3, 1, 2, 4]);
    await backfill(given.outbox([ordered]), "new", { after });
    assert.deepEqual(await deliveredIds(given), [a, d]);
  },

  "resumes from a cursor whose event had a fast clock and was pruned": async (given) => {
    const [first, ...rest] = await skewedEvents(given, [1, 0, -1]);
    const outbox = given.outbox([ordered]);
    let after: string | undefined;
    const onProgress = ({ next }: BackfillProgress) => after ??= next!;
    await backfill(outbox, "new", { dryRun: true, maxBacklog: 1, onProgress });
    await given.storage.transaction((tx) => given.storage.retract(tx, [first!]));
    await backfill(outbox, "new", { after });
    assert.deepEqual(await deliveredIds(given), rest);
  },

  "giveUpAfter counts from the due time of a backdated fire, but not of its backfill": async (given) => {
    const deferral = new RetryAfter({ seconds: 1 }, { counts: false });
    const options = { due: () => later({ hours: -2 }), giveUpAfter: { hours: 1 } };
    const [live, late] = [failing("live", options, deferral), failing("late", { ...options, lane: "late" }, deferral)];
    await given.outbox([live]).transaction((tx) => fire(tx, order(), { occurredAt: later({ hours: -3 }) }));
    const { outbox, clock } = clocked(given, [live, late]);
    clock.advance({ milliseconds: 5 });
    await backfill(outbox, "late");
    await deliverPending(outbox);
    assert.deepEqual((await given.rows()).map(({ status }) => status), ["dead", "failed"]);
  },

  "resumes in write order after an event that was pruned": async (given) => {
    const [after, ...rest] = await skewedEvents(given, [-1, 0, -2]);
    await given.storage.transaction((tx) => given.storage.retract(tx, [after!]));
    await backfill(given.outbox([ordered]), "new", { after });
    assert.deepEqual(await deliveredIds(given), rest);
  },

  "giveUpAfter counts from when an overdue delivery was added, ignoring earlier pauses": async (given) => {
    const ids = await pastOrders(given, 1);
    const deferral = new RetryAfter({ seconds: 1 }, { counts: false });
    const options = { due: { minutes: 1 }, giveUpAfter: { hours: 1 } };
    const { outbox, clock } = clocked(
      given,
      ["a", "b"].map((key) => failing(key, { ...options, lane: key }, deferral)),
    );
    await pause(outbox, { receiver: "a" });
    clock.advance({ hours: 10 });
    await resume(outbox, { receiver: "a" });
    clock.advance({ hours: 10 });
    await backfill(outbox, "a");
    await replayEvents(outbox, ids, { receivers: ["b"], respectDue: true });
    assert.equal((await deliverPending(outbox)).dead, undefined);
    clock.advance({ minutes: 61 });
    assert.deepEqual(await deliverPending(outbox), { dead: 2 });
  },

  "adds only missing deliveries, whatever the status of the others": async (given) => {
    await pastOrders(given, 1);
    const outbox = given.outbox([onOrder("new")]);
    for (const each of [outbox, given.outbox([failing("new", { maxAttempts: 1 })])]) {
      await given.fire(each, order());
      await deliverPending(each);
    }
    await cancelDeliveries(outbox, { eventIds: await given.fire(outbox, order()), reason: "test" });
    assert.deepEqual(await backfill(outbox, "new", { dryRun: true }), { events: 4, added: 1, suppressed: 0 });
    assert.deepEqual(await backfill(outbox, "new"), { events: 4, added: 1, suppressed: 0 });
    assert.equal((await backfill(outbox, "new")).added, 0);
    assert.deepEqual(await given.outcomes(), ["new succeeded 1", "new dead 1", "new cancelled 0", "new pending 0"]);
  },

  "selects by name and time, and skips suppressed events by default": async (given) => {
    const before = given.unheard({ events: [OrderPlaced, StockReserved] });
    const old = await before.transaction((tx) => fire(tx, order(), { occurredAt: new Date("2020-01-01") }));
    const [placed, reserved] = await given.fire(before, order(), StockReserved({ orderId: 1 }));
    const [imported] = await suppressed({ reason: "import" }, () => given.fire(before, order()));
    const outbox = given.outbox([receiver([OrderPlaced, StockReserved], "new", () => {})]);
    assert.equal((await backfill(outbox, "new", { since: later({ hours: 1 }) })).events, 0);
    assert.equal((await backfill(outbox, "new", { events: [StockReserved] })).added, 1);
    assert.equal((await backfill(outbox, "new", { until: new Date("2021-01-01"), byOccurredAt: true })).added, 1);
    assert.deepEqual(await backfill(outbox, "new"), { events: 4, added: 1, suppressed: 1 });
    await backfill(outbox, "new", { includeSuppressed: true });
    assert.deepEqual(await deliveredIds(given), [reserved, old, placed, imported]);
  },

  "resumes from the reported cursor": async (given) => {
    const ids = await pastOrders(given, 450);
    const outbox = given.outbox([onOrder("new")]);
    const stop = new AbortController();
    let after: string | undefined;
    const onProgress = ({ next }: BackfillProgress) => {
      after = next!;
      stop.abort(new Error("stopped"));
    };
    await assert.rejects(backfill(outbox, "new", { signal: stop.signal, onProgress }), /stopped/);
    assert.deepEqual(await backfill(outbox, "new", { after }), { events: 250, added: 250, suppressed: 0 });
    assert.deepEqual(await deliveredIds(given), ids);
  },

  "concurrent runs add each delivery once": async (given) => {
    const ids = await pastOrders(given, 20);
    const outbox = given.outbox([onOrder("new")]);
    const [a, b] = await Promise.all([backfill(outbox, "new"), backfill(outbox, "new")]);
    assert.equal(a.added + b.added, 20);
    assert.deepEqual(await deliveredIds(given), ids);
  },

  "a live event waits only behind maxBacklog past ones": async (given) => {
    await pastOrders(given, 6);
    const seen: number[] = [];
    const outbox = given.outbox([onOrder("new", ({ orderId }) => seen.push(orderId))]);
    let added = 0;
    const running = backfill(outbox, "new", { maxBacklog: 2, onProgress: (progress) => added = progress.added });
    await waitFor(() => added > 0, { what: "the first batch" });
    await given.fire(outbox, order(99));
    await waitFor(async () => await deliverPending(outbox, { limit: 1 }) && seen.length === 7, { what: "all orders" });
    assert.deepEqual(await running, { events: 6, added: 6, suppressed: 0 });
    assert.deepEqual(seen, [1, 2, 99, 3, 4, 5, 6]);
  },

  "counts delays from the firing time, and runs overdue deliveries now": async (given) => {
    await pastOrders(given, 1);
    const outbox = given.outbox([
      onOrder("fixed", () => {}, { due: { hours: 48 } }),
      onOrder("computed", () => {}, { due: () => ({ hours: 2 }) }),
      onOrder("overdue", () => {}, { due: () => new Date(1000) }),
    ]);
    for (const key of ["fixed", "computed", "overdue"]) await backfill(outbox, key);
    const firedAt = (await given.events())[0]!.occurredAt;
    assert.deepEqual((await given.rows()).map(({ dueAt }) => dueAt), [
      firedAt + 48n * HOUR,
      firedAt + 2n * HOUR,
      1_000_000n,
    ]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "replay keeps a receiver's due time, unless respectDue is false": async (given) => {
    const ids = await pastOrders(given, 1);
    const outbox = given.outbox([onOrder("reminder", () => {}, { due: { hours: 48 } })]);
    await replayEvents(outbox, ids, { respectDue: false });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(await replayEvents(outbox, ids), { reopened: 1, added: 0 });
    assert.equal((await given.row()).availableAt, (await given.events())[0]!.occurredAt + 48n * HOUR);
    assert.deepEqual(await deliverPending(outbox), {});
  },

  "a restored delivery waits for the time that its due function gives": async (given) => {
    const expiry = new Date("2999-01-01T00:00:00Z");
    const outbox = given.outbox([onOrder("expire", () => {}, { due: () => expiry })]);
    await given.fire(outbox, order());
    await cancelDeliveries(outbox, { receivers: ["expire"], reason: "a mistake" });
    assert.deepEqual(await replayDeliveries(outbox, { status: "cancelled" }), { reopened: 1 });
    assert.equal((await given.row()).availableAt, BigInt(expiry.getTime()) * 1000n);
  },

  "names the event whose targets fail, and loses no other when it is skipped": async (given) => {
    const [a, broken, c] = await pastOrders(given, 3);
    const outbox = given.outbox([
      receiver(OrderPlaced, "new", () => {}, { targets: ({ orderId }) => orderId === 2 ? [""] : ["x", "y"] }),
    ]);
    await assert.rejects(backfill(outbox, "new"), new RegExp(`of event ${broken}`));
    await backfill(outbox, "new", { after: broken });
    assert.deepEqual(await deliveredIds(given), [a, a, c, c]);
  },

  "rejects unknown names, and requires allowRepeats when successes are not kept": async (given) => {
    await pastOrders(given, 1);
    const outbox = given.outbox([onOrder("new")], { settings: { keepSettled: false } });
    await assert.rejects(backfill(outbox, "old"), /no durable receiver/);
    await assert.rejects(backfill(outbox, "new", { events: ["x"], dryRun: true }), /listens only to orders.placed/);
    await assert.rejects(backfill(outbox, "new"), /allowRepeats/);
    assert.equal((await backfill(outbox, "new", { allowRepeats: true })).added, 1);
  },
};
