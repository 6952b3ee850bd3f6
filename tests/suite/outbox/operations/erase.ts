import assert from "node:assert/strict";
import {
  backfill,
  cancelDeliveries,
  causedBy,
  checkOutbox,
  deliverPending,
  erase,
  type EraseOptions,
  event,
  type Outbox,
  PermanentFailure,
  pruneEvents,
  receiveMessage,
  receiver,
  replayDeliveries,
  replayEvents,
  requeueDead,
  retryParked,
  showEvent,
} from "../../../../mod.ts";
import { Preview } from "../../../../src/operations/shared/preview.ts";
import { ERASURE_ROWS } from "../../../../src/storage/sql/backend_queries/erasure.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { again, billing, comeDue, states } from "../../consuming/given.ts";
import { message } from "../../consuming/samples.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { change, Changed, Checkpoint, tracesOf } from "./erase_given.ts";
import { eraseRemainingCases } from "./erase_remaining.ts";
import { replayQueries } from "../../../../src/operations/replay/queries.ts";
import { erasureQueries } from "../../../../src/operations/erase/queries.ts";

const ZOE = { key: "key-zoe" };
const NONE = { events: 0, deliveries: 0, cancelled: 0, running: 0, messages: 0 };

async function counts(outbox: Outbox, options: EraseOptions): Promise<typeof NONE> {
  const { events, deliveries, cancelled, running, messages } = await erase(outbox, options);
  return { events, deliveries, cancelled, running, messages };
}

function bounce({ user }: { user: string }): never {
  throw new Error(`${user} bounced`);
}

/** A message with the person's name in its key, body and headers. */
function about(user: string, id?: string): ReturnType<typeof message> {
  return message({ ...id && { id }, key: `key-${user}`, payload: { order_id: 1, status: user }, headers: { user } });
}

/** Leaves a delivery in every status for Zoe and for Max. Returns Zoe's event. */
async function everyStatus(given: Given): Promise<{ outbox: Outbox; id: string }> {
  const outbox = given.outbox([
    receiver(Changed, "recovers", (user, ctx) => void (ctx.attempt === 1 && bounce(user)), {
      ordered: true,
      backoff: { base: { minutes: 1 }, cap: { minutes: 1 } },
    }),
    receiver(Changed, "dies", bounce, { ordered: true, maxAttempts: 1 }),
    receiver(Changed, "fails", bounce),
    receiver(Changed, "waits", () => {}, { due: { days: 1 } }),
    receiver(Changed, "dropped", () => {}),
    receiver(Changed, "hooks", () => {}, { targets: ({ user }) => [`${user}-1`, `${user}-2`] }),
  ]);
  const id = await change(outbox, "zoe");
  await change(outbox, "maxine");
  await cancelDeliveries(outbox, { eventIds: [id], receivers: ["dropped"], reason: "zoe asked" });
  await deliverPending(outbox);
  await deliverPending(outbox, { now: later({ minutes: 2 }) });
  return { outbox, id };
}

export const eraseCases: Cases = {
  ...eraseRemainingCases,

  ...Object.fromEntries(["eventIds", "key", "actor"].map((by) => [
    `removes every trace by ${by}, and leaves other people's rows`,
    async (given: Given) => {
      const { outbox, id } = await everyStatus(given);
      await receiveMessage(billing(given, () => bounce({ user: "zoe" })), about("zoe", id));
      const selector = { [by]: { eventIds: [id, id], key: "key-zoe", actor: "user:zoe" }[by] };
      const others = async () => (await given.rows()).filter(({ eventId }) => eventId !== id);
      const before = [await others(), await tracesOf(given, "maxine")];
      const traces = await tracesOf(given, "zoe");
      assert.ok(
        ["deliveries.failures", "events.scope", "inbox.body"].every((one) => traces.includes(one)),
        `${traces}`,
      );

      const expected = { events: 1, deliveries: 7, cancelled: 3, running: 0, messages: 1 };
      assert.deepEqual(await counts(outbox, { ...selector, dryRun: true }), expected);
      assert.deepEqual(await tracesOf(given, "zoe"), traces);
      assert.deepEqual(await counts(outbox, selector), expected);
      assert.deepEqual(await tracesOf(given, "zoe"), []);
      assert.deepEqual([await others(), await tracesOf(given, "maxine")], before);
      assert.deepEqual(await counts(outbox, selector), NONE);

      const shown = (await showEvent(outbox, id, { payload: true }))!;
      assert.deepEqual([shown.name, shown.isErased], ["user.changed", true]);
      assert.deepEqual(shown.payload, { withheld: "the event was erased" });
      assert.deepEqual(
        shown.deliveries.map((row) => `${row.receiverKey} ${row.status} ${row.attempts} ${row.lastError}`).sort(),
        [
          "dies cancelled 1 The event was erased",
          "dropped cancelled 0 The event was erased",
          "fails cancelled 1 The event was erased",
          "hooks succeeded 1 null",
          "hooks succeeded 1 null",
          "recovers succeeded 2 null",
          "waits cancelled 0 The event was erased",
        ],
      );
    },
  ])),

  "an erased event is never owed again, and is pruned after the default retention": async (given) => {
    const { outbox, id } = await everyStatus(given);
    await erase(outbox, ZOE);
    const rows = await given.storage.findDeliveries({ eventId: id });
    const deliveryIds = rows.map((row) => row.id);
    assert.deepEqual(await replayEvents(outbox, [id]), { reopened: 0, added: 0 });
    assert.deepEqual(await requeueDead(outbox, { deliveryIds }), { requeued: 0 });
    assert.equal((await replayDeliveries(outbox, { deliveryIds })).reopened, 0);
    assert.equal((await backfill(given.outbox([receiver(Changed, "new", () => {})]), "new")).added, 1);
    // A replay that read the event before it was erased.
    const stale = {
      eventId: id,
      receiverKey: "fails",
      target: "",
      maxAttempts: 1,
      orderKey: null,
      dueAt: null,
      dueInMs: null,
    };
    assert.deepEqual(await given.storage.queries(replayQueries).reopen([{ eventId: id, deliveries: [stale] }]), {
      reopened: 0,
      added: 0,
    });
    assert.deepEqual(await given.storage.findDeliveries({ eventId: id }), rows);

    assert.deepEqual(await pruneEvents(outbox, { dryRun: true }), { events: 0, deliveries: 0 });
    assert.deepEqual(await pruneEvents(outbox), { events: 0, deliveries: 0 });
    const expired = { olderThan: { hours: 1 }, now: later({ hours: 2 }) };
    assert.deepEqual(await pruneEvents(outbox, expired), { events: 1, deliveries: 7 });
  },

  "an event whose own name ends like an erased one's is an ordinary event": async (given) => {
    const Wiped = event<null>("disk.wiped (erased)");
    const outbox = given.outbox([receiver(Wiped, "audit", () => {})]);
    const [id] = await given.fire(outbox, Wiped(null));
    const shown = (await showEvent(outbox, id!))!;
    assert.deepEqual([shown.name, shown.isErased], ["disk.wiped (erased)", undefined]);
    const olderRelease = given.outbox([receiver(Changed, "audit", () => {})]);
    assert.equal((await deliverPending(olderRelease)).cancelled, undefined);
    assert.equal((await backfill(given.outbox([receiver(Wiped, "new", () => {})]), "new")).added, 1);
    assert.equal((await erase(outbox, { eventIds: [id!] })).cancelled, 2);
    assert.equal((await showEvent(outbox, id!))!.isErased, true);
  },

  "unblocks an ordered key behind a dead row": async (given) => {
    const seen: number[] = [];
    const crm = receiver(Changed, "crm", ({ step }) => {
      if (step === 1) throw new PermanentFailure("no");
      seen.push(step);
    }, { ordered: true, onDead: "block" });
    const outbox = given.outbox([crm]);
    const first = await change(outbox, "zoe");
    await change(outbox, "zoe", 2);
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    await erase(outbox, { eventIds: [first] });
    await deliverPending(outbox);
    assert.deepEqual(seen, [2]);
  },

  "erases a fan-out that is larger than a batch": async (given) => {
    const targets = upTo(ERASURE_ROWS + 1).map((n) => `zoe-${n}`);
    const settings = { maxTargets: targets.length };
    const outbox = given.outbox([receiver(Changed, "hooks", () => {}, { targets: () => targets })], { settings });
    await change(outbox, "zoe");
    const { length } = targets;
    assert.deepEqual(await counts(outbox, ZOE), { ...NONE, events: 1, deliveries: length, cancelled: length });
  },

  "reports caused events and what it cannot reach": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const id = await change(outbox, "zoe");
    await causedBy(id, () => change(outbox, "zoe", 2));
    const effect = await causedBy(id, () => change(outbox, "maxine"));
    for (const dryRun of [true, false]) {
      const { causedEventIds, unreachable } = await erase(outbox, { ...ZOE, dryRun });
      assert.deepEqual(causedEventIds, [effect]);
      assert.match(unreachable.join(), /^1 other event .*brokers.*logs.*backups/);
    }
  },

  "a confirmed run erases only what was previewed": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const consumer = billing(given, () => {});
    await change(outbox, "zoe");
    await receiveMessage(consumer, about("zoe"));
    const { preview } = await Preview.take(outbox, (options) => erase(outbox, { ...ZOE, ...options }));
    await change(outbox, "zoe", 2);
    await receiveMessage(consumer, about("zoe"));
    const one = { events: 1, deliveries: 1, cancelled: 1, running: 0, messages: 1 };
    assert.deepEqual(await counts(outbox, { ...ZOE, ...preview.options }), one);
    assert.deepEqual(await counts(outbox, { ...ZOE, dryRun: true }), one);
  },

  "rejects bad input without quoting it": async (given) => {
    const outbox = given.outbox([]);
    const bad = [{}, { key: "zoe", actor: "zoe" }, { key: "" }, { actor: "zoe\0" }, { eventIds: ["zoe"] }, { key: 1 }];
    for (const options of [...bad, { key: "zoe".repeat(86) }, { actor: "zoe".repeat(86) }]) {
      await assert.rejects(erase(outbox, options as EraseOptions), {
        name: "TypeError",
        message: /^Cannot erase(?!.*zoe)/,
      });
    }
    assert.deepEqual(await counts(outbox, { eventIds: [] }), NONE);
  },

  "a running delivery keeps its key, and is cancelled instead of retried": async (given) => {
    const checkpoint = new Checkpoint();
    const seen: number[] = [];
    const outbox = given.outbox([receiver(Changed, "crm", async (user) => {
      seen.push(user.step);
      if (user.step === 1) await checkpoint.wait().then(() => bounce(user));
    }, { ordered: true })]);
    const id = await change(outbox, "zoe");
    await checkpoint.during(deliverPending(outbox), async () => {
      const running = { ...NONE, events: 1, deliveries: 1, running: 1 };
      assert.deepEqual(await counts(outbox, { ...ZOE, dryRun: true }), running);
      assert.deepEqual(await counts(outbox, ZOE), running);
      await given.storage.queries(erasureQueries).finishEvents([id]);
      assert.deepEqual(await tracesOf(given, "zoe"), [
        "deliveries.order_key",
        // Generated from the order key.
        ...{ postgres: ["deliveries.running_key"], mysql: ["deliveries.queue_key"], sqlite: [] }[given.dialect],
        "events.actor",
        "events.key",
      ]);
      assert.deepEqual((await checkOutbox(outbox)).filter(({ id }) => id === "W002"), []);
      await change(outbox, "zoe", 2);
      assert.deepEqual(await deliverPending(outbox), {});
    });
    await deliverPending(outbox);
    assert.deepEqual(seen, [1, 2]);
    assert.deepEqual(await given.outcomes(), ["crm cancelled 1", "crm succeeded 1"]);
    assert.equal((await showEvent(outbox, id))!.key, null);
    assert.deepEqual(await counts(outbox, ZOE), { ...NONE, events: 2, deliveries: 2 });
    assert.deepEqual(await tracesOf(given, "zoe"), []);
  },

  "a claim cancels a delivery whose erasure left no request, as one by 0.9.0 does": async (given) => {
    const checkpoint = new Checkpoint();
    const outbox = given.outbox([receiver(Changed, "crm", (user) => checkpoint.wait().then(() => bounce(user)))]);
    await change(outbox, "zoe");
    await checkpoint.during(deliverPending(outbox, { limit: 1 }), async () => {
      await erase(outbox, ZOE);
      await given.database.query(`delete from ${given.database.table("cancellations")}`);
    });
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { cancelled: 1 });
    assert.deepEqual(await given.outcomes(), ["crm cancelled 1"]);
  },

  "a relay erases a delivery whose last attempt failed after the erasure": async (given) => {
    const checkpoint = new Checkpoint();
    const outbox = given.outbox([
      receiver(Changed, "crm", (user) => checkpoint.wait().then(() => bounce(user)), { ordered: true, maxAttempts: 1 }),
    ]);
    await change(outbox, "zoe");
    await checkpoint.during(deliverPending(outbox), () => erase(outbox, { actor: "user:zoe" }));
    assert.deepEqual(await requeueDead(outbox), { requeued: 0 });
    assert.deepEqual(await given.outcomes(), ["crm cancelled 1"]);
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await tracesOf(given, "zoe")).length === 0, { what: "the erasure to finish" });
    assert.deepEqual(await given.outcomes(), ["crm cancelled 1"]);
  },

  "a running batch records its outcomes, and a prune finishes the erasure": async (given) => {
    const checkpoint = new Checkpoint();
    const outbox = given.outbox([
      receiver(Changed, "index", () => checkpoint.wait(), { batch: {}, targets: ({ user }) => [user] }),
    ]);
    await change(outbox, "zoe");
    await change(outbox, "maxine");
    const erased = await checkpoint.during(deliverPending(outbox), () => erase(outbox, ZOE));
    assert.equal(erased.running, 1);
    await pruneEvents(outbox);
    assert.deepEqual(await given.outcomes(), ["index succeeded 1", "index succeeded 1"]);
    assert.deepEqual(await tracesOf(given, "zoe"), []);
  },

  "a claim that has not started is kept while it is live, and revoked once it lapses": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    await change(outbox, "zoe");
    const [claimed] = await given.storage.claim({
      worker: "a",
      receivers: [{ key: "crm", leaseMs: 60_000 }],
      limit: 1,
    });
    assert.equal((await erase(outbox, ZOE)).running, 1);
    const past = given.hasIntegerTimes ? "1" : "now() - interval '1 hour'";
    await given.database.query(`update ${given.database.table("deliveries")} set leased_until = ${past}`);
    assert.deepEqual(await counts(outbox, ZOE), { ...NONE, events: 1, deliveries: 1, cancelled: 1 });
    const late = { fence: claimed!.fence, settlement: { kind: "retryAt", delayMs: 0, error: "zoe bounced" } } as const;
    assert.deepEqual(await given.storage.settle([late]), ["lost"]);
    assert.deepEqual(await tracesOf(given, "zoe"), []);
  },

  "an open transaction commits its work once, even if its lease has lapsed": async (given) => {
    const checkpoint = new Checkpoint();
    const outbox = given.outbox([receiver(Changed, "crm", async (_, ctx) => {
      await given.note((await ctx.transaction()).client, "done");
      await checkpoint.wait();
    }, { ordered: true })]);
    await change(outbox, "zoe");
    const { erasing } = await checkpoint.during(deliverPending(outbox), async () => {
      const erasing = erase(outbox, ZOE);
      if (given.oneWriter) return { erasing };
      assert.equal((await erasing).running, 1);
      const { id } = (await given.events())[0]!;
      const afterLease = BigInt(later({ hours: 1 }).getTime()) * 1000n;
      assert.equal(await given.storage.queries(erasureQueries).eraseEvents([id], afterLease), 0);
      return { erasing };
    });
    await erasing;
    await erase(outbox, ZOE);
    assert.deepEqual([await given.outcomes(), await given.notes()], [["crm succeeded 1"], ["done"]]);
    assert.deepEqual(await tracesOf(given, "zoe"), []);
  },

  "races with replays, prunes and other erasures": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {}, { ordered: true })]);
    for (const round of upTo(3)) {
      const ids: string[] = [];
      for (const step of upTo(4)) ids.push(await change(outbox, "zoe", step));
      await deliverPending(outbox);
      await Promise.all([
        replayEvents(outbox, ids),
        erase(outbox, ZOE),
        erase(outbox, { eventIds: ids.toReversed() }),
        round > 1 && pruneEvents(outbox, { olderThan: { hours: 1 }, now: later({ hours: 2 }) }),
      ]);
      assert.deepEqual(await deliverPending(outbox), {});
      assert.deepEqual(await tracesOf(given, "zoe"), []);
    }
  },

  "erases messages and ranks by key without an event, and still deduplicates": async (given) => {
    const outcomes = [() => {}, () => bounce({ user: "zoe" }), () => Promise.reject(new PermanentFailure("zoe left"))];
    const consumer = billing(given, () => outcomes.shift()?.(), { rank: () => 1 });
    const messages = [about("zoe"), about("zoe"), about("zoe"), about("maxine")];
    for (const one of messages) await receiveMessage(consumer, one);
    assert.deepEqual(await states(given), ["processed 1", "parked 1", "dead 1", "processed 1"]);
    const outbox = given.outbox([]);
    assert.deepEqual(await counts(outbox, { ...ZOE, dryRun: true }), { ...NONE, messages: 4 });
    assert.deepEqual(await counts(outbox, ZOE), { ...NONE, messages: 4 });
    for (const one of messages) assert.equal(await receiveMessage(consumer, one), "duplicate");
    assert.deepEqual(await states(given), ["processed 1", "discarded 1", "discarded 1", "processed 1"]);
    assert.deepEqual([await tracesOf(given, "zoe"), await tracesOf(given, "maxine")], [[], ["inbox.key", "ranks.key"]]);
    assert.deepEqual(await counts(outbox, ZOE), NONE);
  },

  "a consumer's claim is revoked, so its failure is not stored": async (given) => {
    const checkpoint = new Checkpoint();
    const consumer = billing(given, () => checkpoint.wait().then(() => bounce({ user: "zoe" })), { site: "outside" });
    await checkpoint.during(receiveMessage(consumer, about("zoe")), () => erase(given.outbox([]), ZOE));
    assert.deepEqual([await again(given, consumer), await states(given)], [[], ["discarded 0"]]);
    assert.deepEqual(await tracesOf(given, "zoe"), []);
  },

  "a message that a consumer has locked is found again by its event's actor": async (given) => {
    const checkpoint = new Checkpoint();
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const consumer = billing(given, async (_, ctx) => {
      if (ctx.attempt > 1) await checkpoint.wait();
      bounce({ user: "zoe" });
    });
    await receiveMessage(consumer, about("zoe", await change(outbox, "zoe")));
    await comeDue(given);
    const { erasing } = await checkpoint.during(retryParked(consumer, { limit: 1 }), async () => {
      const erasing = erase(outbox, { actor: "user:zoe" });
      if (!given.oneWriter) assert.equal((await erasing).running, 1);
      return { erasing };
    });
    await erasing;
    assert.equal((await erase(outbox, { actor: "user:zoe" })).running, 0);
    assert.deepEqual([await states(given), await tracesOf(given, "zoe")], [["discarded 2"], []]);
  },

  "a message that arrives after its event was erased is erased by a prune": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const id = await change(outbox, "zoe");
    await erase(outbox, ZOE);
    await receiveMessage(billing(given, () => bounce({ user: "zoe" })), about("zoe", id));
    await pruneEvents(outbox);
    assert.deepEqual([await states(given), await tracesOf(given, "zoe")], [["discarded 1"], []]);
  },
};
