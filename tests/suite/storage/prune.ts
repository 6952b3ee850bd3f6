import assert from "node:assert/strict";
import { type PruneBatch, pruneQueries, type PruneRequest } from "../../../src/operations/prune/queries.ts";
import type { PruneRule } from "../../../src/storage/sql/dialect.ts";
import type { NewEvent } from "../../../src/storage/contract/records.ts";
import type { Settlement } from "../../../src/storage/contract/settlement.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { all, type Cases, type Fired, type Given } from "./given.ts";
import { wanted } from "./reopen.ts";
import { aDelivery, anEvent, dead, inOrder, orphaned, range, retryIn, succeeded } from "./samples.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";

export const DAY = 86_400_000;
const arms: readonly PruneRule[] = ["succeeded", "settled", "own", "ordinary"];

/** Event fields that match each prune rule after 100 days. */
export const ofArm: Readonly<Record<PruneRule, Fired>> = {
  succeeded: { deleteWhen: "succeeded" },
  settled: { deleteWhen: "settled" },
  own: { retentionSeconds: 60 },
  ordinary: {},
};

export function request(rule: PruneRule, fields: Partial<PruneRequest> = {}): PruneRequest {
  return { rule, retentionMs: 90 * DAY, maxRows: 5_000, maxEvents: 500, blockingReceivers: [], ...fields };
}

/** Fires an event that three ordered receivers are owed, all of whose deliveries die. */
export async function firedInVain(storage: Backend): Promise<string> {
  const event = anEvent();
  const keys = ["a", "b", "c"];
  const newDeliveries = keys.map((receiverKey) => aDelivery(event, { receiverKey, orderKey: "k" }));
  await storage.transaction((tx) => storage.append(tx, [event], newDeliveries));
  const receivers = keys.map((key) => ({ key, leaseMs: 60_000 }));
  const claimed = await storage.claim({ worker: "w", limit: 100, receivers });
  await storage.settle(all(claimed, dead()));
  return event.id;
}

/** Every batch of an rule, 100 days later. */
export async function batches(
  given: Given,
  rule: PruneRule,
  fields: Partial<PruneRequest> = {},
  { now = given.later(100 * DAY), by = given.storage }: { now?: bigint; by?: Backend } = {},
): Promise<PruneBatch[]> {
  const done: PruneBatch[] = [];
  let after: string | null = "";
  while (after !== null) {
    const batch: PruneBatch = await by.queries(pruneQueries).prune(request(rule, { ...fields, after }), now);
    done.push(batch);
    after = batch.next;
    assert.ok(done.length < 1_000, "It does not end");
  }
  return done;
}

/** How many events an rule deletes, 100 days later. */
export async function pruned(given: Given, rule: PruneRule, now?: bigint): Promise<number> {
  return (await batches(given, rule, {}, now === undefined ? {} : { now })).reduce(
    (sum, { events }) => sum + events,
    0,
  );
}

/** Fires events of an rule, and ends their deliveries. */
export async function ended(
  given: Given,
  rule: PruneRule,
  settlement: Settlement,
  fields: Fired = {},
): Promise<NewEvent> {
  const event = await given.fire({ ...ofArm[rule], ...fields });
  const { receivers = ["stock.reserve"] } = fields;
  await given.storage.settle(all(await given.claim({ receivers }), settlement), given.now);
  return event;
}

async function ids(given: Given): Promise<string[]> {
  return (await given.storage.findEvents({})).map(({ id }) => id).toSorted();
}

export const pruneCases: Cases = {
  "deletes an event with its deliveries, whatever their outcomes": async (given) => {
    await ended(given, "ordinary", succeeded, { receivers: ["a"] });
    await ended(given, "ordinary", dead(), { receivers: ["a", "b"] });
    await ended(given, "ordinary", orphaned, { receivers: ["a"] });
    assert.deepEqual(await batches(given, "ordinary"), [{ events: 3, deliveries: 4, next: null }]);
    assert.deepEqual([await ids(given), await given.rows()], [[], []]);
  },

  "keeps an event with owed deliveries under every retention": async (given) => {
    for (const rule of arms) {
      await given.fire(ofArm[rule]);
      await given.fire({ ...ofArm[rule], dueAt: given.later(1_000 * DAY) });
    }
    const [first] = await given.claim({ limit: 1, leaseMs: 200 * DAY });
    await given.settled((await given.claim({ limit: 1 }))[0]!, retryIn(1));
    assert.ok(first);
    for (const rule of arms) assert.equal(await pruned(given, rule), 0, rule);
    assert.equal(await given.count("events"), 8);
    assert.equal((await given.rows()).length, 8);
  },

  "treats an event without deliveries as settled": async (given) => {
    for (const rule of arms) await given.fire({ ...ofArm[rule], receivers: [], suppressedReason: "import" });
    for (const rule of arms) assert.equal(await pruned(given, rule), 1, rule);
    assert.equal(await given.count("events"), 0);
  },

  "succeeded: deletes as soon as all deliveries succeed": async (given) => {
    const event = await given.fire({ ...ofArm.succeeded, receivers: ["a", "b"] });
    await given.settled(await given.claimOne({ receivers: ["a"] }), succeeded);
    assert.equal(await pruned(given, "succeeded", given.now), 0);
    await given.settled(await given.claimOne({ receivers: ["b"] }), succeeded);
    assert.equal(await pruned(given, "succeeded", given.now), 1);
    assert.deepEqual((await ids(given)).includes(event.id), false);
  },

  "succeeded: a dead delivery keeps the event for the default retention": async (
    given,
  ) => {
    await ended(given, "succeeded", dead());
    assert.equal(await pruned(given, "succeeded"), 0);
    assert.equal(await pruned(given, "ordinary", given.later(90 * DAY)), 0);
    assert.equal(await pruned(given, "ordinary", given.later(90 * DAY) + 1n), 1);
  },

  "succeeded: an orphan keeps the event": async (given) => {
    await ended(given, "succeeded", orphaned);
    assert.equal(await pruned(given, "succeeded"), 0);
  },

  "settled: deletes as soon as all deliveries end": async (given) => {
    const event = await given.fire({ ...ofArm.settled, receivers: ["a", "b", "c"] });
    await given.settled(await given.claimOne({ receivers: ["a"] }), succeeded);
    await given.settled(await given.claimOne({ receivers: ["b"] }), dead());
    assert.equal(await pruned(given, "settled", given.now), 0);
    await given.settled(await given.claimOne({ receivers: ["c"] }), orphaned);
    assert.equal(await pruned(given, "settled", given.now), 1);
    assert.deepEqual(await given.storage.findDeliveries({ eventId: event.id }), []);
  },

  "an event's own retention overrides the default": async (given) => {
    await ended(given, "own", succeeded, { retentionSeconds: 365 * 86_400 });
    const short = await ended(given, "own", succeeded, { retentionSeconds: 60 });
    const later = { retentionMs: 1 };
    assert.deepEqual((await batches(given, "ordinary", later, { now: given.later(120 * DAY) })).map((b) => b.events), [
      0,
    ]);
    assert.equal(await pruned(given, "own", given.later(60_000)), 0);
    assert.equal(await pruned(given, "own", given.later(60_000) + 1n), 1);
    assert.equal((await ids(given)).includes(short.id), false);
    assert.equal(await pruned(given, "own", given.later(120 * DAY)), 0);
    assert.equal(await pruned(given, "own", given.later(366 * DAY)), 1);
  },

  "the maximum retention also expires": async (given) => {
    const seconds = 2 ** 31 - 1;
    await ended(given, "own", succeeded, { retentionSeconds: seconds });
    assert.equal(await pruned(given, "own", given.later(seconds * 1000 - 1)), 0);
    assert.equal(await pruned(given, "own", given.later(seconds * 1000 + 1)), 1);
  },

  "each retention rule selects only its own events": async (given) => {
    const fired = Object.fromEntries(
      await Promise.all(arms.map(async (rule) => [rule, (await given.fire({ ...ofArm[rule], receivers: [] })).id])),
    ) as Record<PruneRule, string>;
    for (const rule of arms) {
      const before = await ids(given);
      // Within the ordinary window, which takes everything in the end.
      const retentionMs = rule === "ordinary" ? 90 * DAY : 200 * DAY;
      await batches(given, rule, { retentionMs });
      const after = await ids(given);
      assert.deepEqual(before.filter((id) => !after.includes(id)), [fired[rule]], rule);
    }
  },

  "a batch is counted in rows: 4 events of 3 deliveries, 4 rows a batch, are four transactions": async (
    given,
  ) => {
    for (const _ of range(4)) await ended(given, "ordinary", succeeded, { receivers: ["a", "b", "c"] });
    const done = await batches(given, "ordinary", { maxRows: 4 });
    assert.deepEqual(
      done.map(({ events, deliveries }) => [events, deliveries]).filter(([, deliveries]) => deliveries),
      [[1, 3], [1, 3], [1, 3], [1, 3]],
    );
    assert.deepEqual([await ids(given), await given.rows()], [[], []]);
  },

  "deletes a large event's deliveries first and the event last": async (
    given,
  ) => {
    const receivers = range(10).map((n) => `r${n}`);
    for (const settlement of [succeeded, dead()]) {
      const small = await ended(given, "ordinary", succeeded);
      const event = await ended(given, "ordinary", settlement, { receivers });
      const other = await ended(given, "ordinary", settlement, { receivers: ["a", "b"] });
      const seen: number[][] = [];
      for (const rule of ["ordinary", "own"] as const) {
        let after: string | null = "";
        while (after !== null) {
          const { next, events, deliveries }: PruneBatch = await given.storage.queries(pruneQueries).prune(
            request(rule, { maxRows: 4, after }),
            given.later(100 * DAY),
          );
          after = next;
          seen.push([events, deliveries]);
          const left = await given.storage.findDeliveries({ eventId: event.id });
          assert.equal((await ids(given)).includes(event.id), left.length > 0);
        }
      }
      assert.deepEqual(seen.filter(([a, b]) => a! + b! > 0), [[1, 1], [0, 4], [1, 2], [0, 4], [1, 2]]);
      assert.deepEqual(await ids(given), [], `${small.id} ${other.id}`);
    }
  },

  "a partly deleted event cannot be replayed or requeued, and is always finished": async (
    given,
  ) => {
    const receivers = range(5).map((n) => `r${n}`);
    for (const rule of arms) {
      const kept = await ended(given, "own", dead(), { retentionSeconds: 400 * 86_400 });
      const event = await ended(given, rule, rule === "succeeded" ? succeeded : dead(), { receivers });
      const cut = await given.storage.queries(pruneQueries).prune(
        request(rule, { maxRows: 2 }),
        given.later(100 * DAY),
      );
      assert.deepEqual([cut.events, cut.deliveries], [0, 2], rule);
      const left = (await given.storage.findDeliveries({ eventId: event.id })).map(({ id }) => id);
      assert.equal(left.length, 3);
      const again = [{
        eventId: event.id,
        deliveries: receivers.map((receiverKey) => aDelivery(event, { receiverKey })),
      }];
      assert.deepEqual(await given.storage.queries(replayQueries).countReopen(again), { reopened: 0, added: 0 });
      assert.deepEqual(await given.storage.queries(replayQueries).reopen(again, given.now), { reopened: 0, added: 0 });
      assert.equal(await given.storage.queries(requeueQueries).requeue(left, given.now), 0);
      assert.equal((await given.storage.findDeliveries({ eventId: event.id })).length, 3);
      assert.deepEqual(
        await given.storage.queries(pruneQueries).countPrunable(
          { retentionMs: 90 * DAY, blockingReceivers: [] },
          null,
          given.now,
        ),
        {
          events: 1,
          deliveries: 3,
        },
      );
      const done = await batches(given, "own", { maxRows: 2 }, { now: given.now });
      assert.deepEqual(done.map(({ events, deliveries }) => [events, deliveries]).slice(0, 2), [[0, 2], [1, 1]], rule);
      assert.deepEqual(await ids(given), [kept.id]);
      await given.database.clear();
    }
  },

  "a retained event loses no deliveries": async (given) => {
    const event = await ended(given, "ordinary", dead(), { receivers: ["a", "b", "c"] });
    await given.storage.queries(requeueQueries).requeue(
      (await given.rows()).slice(0, 1).map(({ id }) => id),
      given.now,
    );
    const left = await given.storage.queries(pruneQueries).prune(
      request("ordinary", { maxRows: 1 }),
      given.later(100 * DAY),
    );
    assert.deepEqual([left.events, left.deliveries], [0, 0]);
    const again = [{
      eventId: event.id,
      deliveries: ["a", "b", "c"].map((key) => aDelivery(event, { receiverKey: key })),
    }];
    assert.deepEqual(await given.storage.queries(replayQueries).reopen(again, given.now), { reopened: 2, added: 0 });
  },

  "deletes an event after deliveries that exactly fill a batch": async (given) => {
    await ended(given, "settled", succeeded, { receivers: ["a", "b", "c", "d"] });
    const done = [...await batches(given, "settled", { maxRows: 4 }), ...await batches(given, "own", { maxRows: 4 })];
    assert.deepEqual(
      done.filter((batch) => batch.events + batch.deliveries > 0).map(({ events, deliveries }) => [events, deliveries]),
      [[0, 4], [1, 0]],
    );
  },

  "works with a batch size of one": async (given) => {
    for (const rule of arms) await ended(given, rule, succeeded, { receivers: ["a", "b"] });
    for (const rule of arms) assert.equal((await batches(given, rule, { maxRows: 1 })).length >= 2, true, rule);
    await batches(given, "own", { maxRows: 1 });
    assert.deepEqual([await ids(given), await given.rows()], [[], []]);
  },

  "skips any number of retained events": async (given) => {
    for (const rule of arms) {
      for (const _ of range(25)) await given.fire(ofArm[rule]);
      await given.fire({ ...ofArm[rule], receivers: [] });
    }
    for (const rule of arms) {
      const done = await batches(given, rule, { maxEvents: 10 });
      assert.equal(done.reduce((sum, { events }) => sum + events, 0), 1, rule);
      assert.ok(done.length <= 12, `${done.length} batches`);
    }
    assert.equal(await given.count("events"), 100);
  },

  "deletes events with equal timestamps across batches": async (given) => {
    for (const rule of ["own", "ordinary"] as const) {
      const events = range(25).map(() => anEvent({ retentionSeconds: rule === "own" ? 60 : null }));
      await given.storage.transaction((tx) => given.storage.append(tx, events, [], given.now));
      const done = await batches(given, rule, { maxEvents: 4 });
      assert.equal(done.reduce((sum, { events }) => sum + events, 0), 25);
    }
  },

  "an empty batch signals the end": async (given) => {
    for (const rule of arms) {
      assert.deepEqual(await batches(given, rule), [{ events: 0, deliveries: 0, next: null }]);
    }
  },

  "uses the database clock by default": async (given) => {
    for (const rule of arms) await ended(given, rule, succeeded);
    for (const rule of arms) {
      const { events } = await given.storage.queries(pruneQueries).prune(request(rule));
      assert.equal(events, rule === "succeeded" || rule === "settled" ? 1 : 0, rule);
    }
  },

  "a pruned event cannot be replayed": async (given) => {
    const event = await ended(given, "ordinary", succeeded);
    assert.equal(await pruned(given, "ordinary"), 1);
    const replayed = await given.storage.queries(replayQueries).reopen([
      wanted(event, { receiverKey: "stock.reserve" }),
    ], given.now);
    assert.deepEqual(replayed, { reopened: 0, added: 0 });
    assert.deepEqual(await given.rows(), []);
  },

  "keeps a reopened event until it is settled again, under every retention": async (given) => {
    for (const rule of arms) {
      const event = await ended(given, rule, succeeded);
      await given.storage.queries(replayQueries).reopen([wanted(event, { receiverKey: "stock.reserve" })], given.now);
      assert.equal(await pruned(given, rule), 0, rule);
      await given.settled(await given.claimOne(), succeeded);
      assert.equal(await pruned(given, rule), 1, rule);
    }
  },

  "the settlement of a pruned delivery returns gone": async (given) => {
    const claimed = await given.held();
    await given.settled(claimed, succeeded);
    await pruned(given, "ordinary");
    assert.equal(await given.settle(claimed, succeeded), "gone");
  },

  "delivery ids are not reused": async (given) => {
    await ended(given, "ordinary", dead());
    const [before] = await given.rows();
    await pruned(given, "ordinary");
    await given.fire();
    assert.deepEqual(inOrder([before!.id, (await given.row()).id]), [before!.id, (await given.row()).id]);
    assert.notEqual(before!.id, (await given.row()).id);
  },

  "counting omits an event that waits for a success but has a dead delivery": async (given) => {
    await ended(given, "succeeded", succeeded);
    await ended(given, "succeeded", dead());
    assert.deepEqual(
      await given.storage.queries(pruneQueries).countPrunable(
        { retentionMs: 90 * DAY, blockingReceivers: [] },
        null,
        given.now,
      ),
      {
        events: 1,
        deliveries: 1,
      },
    );
  },

  "counting includes each event once and changes nothing": async (given) => {
    for (const rule of arms) await ended(given, rule, succeeded, { receivers: ["a", "b"] });
    await given.fire(ofArm.settled);
    await given.fire();
    const now = given.later(100 * DAY);
    assert.deepEqual(
      await given.storage.queries(pruneQueries).countPrunable(
        { retentionMs: 90 * DAY, blockingReceivers: [] },
        null,
        now,
      ),
      {
        events: 4,
        deliveries: 8,
      },
    );
    assert.deepEqual(
      await given.storage.queries(pruneQueries).countPrunable({ retentionMs: 90 * DAY, blockingReceivers: [] }, 3, now),
      {
        events: 3,
        deliveries: 6,
      },
    );
    assert.deepEqual(
      await given.storage.queries(pruneQueries).countPrunable({ retentionMs: 90 * DAY, blockingReceivers: [] }, 0, now),
      {
        events: 0,
        deliveries: 0,
      },
    );
    assert.deepEqual(
      await given.storage.queries(pruneQueries).countPrunable(
        { retentionMs: 200 * DAY, blockingReceivers: [] },
        null,
        now,
      ),
      {
        events: 3,
        deliveries: 6,
      },
    );
    assert.deepEqual(
      await given.storage.queries(pruneQueries).countPrunable({ retentionMs: 90 * DAY, blockingReceivers: [] }, null),
      {
        events: 2,
        deliveries: 4,
      },
    );
    assert.equal(await given.count("events"), 6);
  },

  "treats fan-out deliveries like others": async (given) => {
    const event = anEvent();
    const newDeliveries = range(7).map((n) => aDelivery(event, { target: `t${n}` }));
    await given.storage.transaction((tx) => given.storage.append(tx, [event], newDeliveries, given.now));
    await given.storage.settle(all(await given.claim(), succeeded), given.now);
    assert.equal(await pruned(given, "ordinary"), 1);
    assert.deepEqual(await given.rows(), []);
  },
};
