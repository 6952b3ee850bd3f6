import assert from "node:assert/strict";
import {
  type CreateOutboxOptions,
  deliverPending,
  dismissDeliveries,
  event,
  type Outbox,
  PermanentFailure,
  pruneEvents,
  type PruneEventsOptions,
  type Receiver,
  receiver,
  requeueDead,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { RECHECKED_PAGES } from "../../../../src/operations/prune/prune_cursors.ts";
import { pruneQueries, type PruneRequest } from "../../../../src/operations/prune/queries.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, later } from "../given.ts";

const Refunded = event<{ isValid: boolean }>("order.refunded");
const Billed = event<{ isValid: boolean }>("invoice.created");
const Transient = event<{ isValid: boolean }>("cache.cleared", { retention: "succeeded" });
const [VALID, INVALID] = [{ isValid: true }, { isValid: false }];
const RETAINED = { settings: { retention: { days: 30 } } };
const IN_TEN_YEARS = { now: later({ hours: 24 * 3650 }) };

/** The deliveries of invalid events die. */
function on(type: typeof Refunded, key: string): Receiver {
  return receiver(type, key, ({ isValid }) => {
    if (!isValid) throw new PermanentFailure("rejected");
  });
}

/** Starts a process that leaves one dead delivery. */
async function died(given: Given, type: typeof Refunded, key: string, options: Partial<CreateOutboxOptions> = {}) {
  const outbox = given.outbox([on(type, key)], options);
  await given.fire(outbox, type(INVALID));
  assert.deepEqual(await deliverPending(outbox), { dead: 1 });
  await backgroundWork(outbox);
  return outbox;
}

/** Prunes, and returns the deliveries that remain. */
async function left(given: Given, outbox: Outbox, options: PruneEventsOptions = {}): Promise<string[]> {
  const counted = await pruneEvents(outbox, { ...IN_TEN_YEARS, ...options, dryRun: true });
  const pruned = await pruneEvents(outbox, { ...IN_TEN_YEARS, ...options });
  assert.deepEqual(pruned, counted, "A dry run counts what a prune deletes");
  return await given.outcomes();
}

export const undeliveredCases: Cases = {
  "a dead delivery outlives the default retention, until it is requeued and succeeds": async (given) => {
    for (const type of [Refunded, Transient]) {
      const outbox = await died(given, type, "pay");
      await given.fire(outbox, type(VALID));
      await deliverPending(outbox);
      assert.deepEqual(await left(given, outbox), ["pay dead 1"]);
      assert.deepEqual(await requeueDead(outbox), { requeued: 1 });
      assert.deepEqual(await deliverPending(given.outbox([receiver(type, "pay", () => {})])), { succeeded: 1 });
      assert.deepEqual(await left(given, outbox), []);
    }
  },

  "an orphaned delivery outlives the default retention, until it is dismissed": async (given) => {
    const before = given.outbox([on(Refunded, "stays"), on(Refunded, "gone")]);
    await given.fire(before, Refunded(VALID));
    await backgroundWork(before);
    const outbox = given.outbox([on(Refunded, "stays")]);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1, orphaned: 1 });
    assert.deepEqual(await left(given, outbox), ["stays succeeded 1", "gone orphaned 0"]);
    await dismissDeliveries(outbox, { status: "orphaned", reason: "removed" });
    assert.deepEqual(await left(given, outbox), []);
  },

  "a retention that is set deletes a dead delivery, and so does olderThan": async (given) => {
    assert.deepEqual(await left(given, await died(given, Refunded, "pay", RETAINED)), []);
    assert.deepEqual(await left(given, await died(given, Refunded, "pay"), { olderThan: { days: 90 } }), []);
  },

  ...Object.fromEntries([true, false].flatMap((isNamed) =>
    [Billed, Refunded].map((type) => [
      `a retention leaves the dead delivery of ${isNamed ? "a named" : "an unnamed"} application that has set none, ` +
      `for ${type === Refunded ? "a common" : "its own"} event`,
      async (given: Given) => {
        await died(given, type, "invoice", isNamed ? { app: "billing" } : {});
        const shop = await died(given, Refunded, "pay", { ...RETAINED, ...isNamed && { app: "shop" } });
        assert.deepEqual(await left(given, shop), ["invoice dead 1"]);
        assert.deepEqual(await left(given, shop, { olderThan: { days: 1 } }), ["invoice dead 1"]);
        assert.deepEqual(await left(given, given.outbox([])), ["invoice dead 1"]);
      },
    ])
  )),

  "a new process prunes behind the kept events first, and rechecks all of them only on request": async (given) => {
    const receivers = [on(Refunded, "pay")];
    const keptCount = RECHECKED_PAGES + 5;
    const first = given.outbox(receivers);
    await given.fire(first, ...Array(keptCount).fill(Refunded(INVALID)));
    await deliverPending(first);
    const pages: number[] = [];
    /** Prunes in a new process, whose pages hold one event. */
    async function prune(isAutomatic = true): Promise<number | undefined> {
      pages.length = 0;
      const pruneOne = async (request: PruneRequest, now?: bigint) => {
        const batch = await given.storage.queries(pruneQueries).prune({ ...request, maxEvents: 1 }, now);
        if (request.rule === "ordinary") pages.push(batch.events);
        return batch;
      };
      const storage = given.changedQueries(pruneQueries, { prune: pruneOne });
      const { outbox, clock } = clocked(given, receivers, { storage });
      clock.advance({ days: 36_500 });
      if (!isAutomatic) return (await pruneEvents(outbox)).events;
      return (await runOnce(outbox, { deadlineMs: 600_000, concurrency: 1, signal: undefined })).upkeep.pruned;
    }
    assert.equal(await prune(), 0);
    assert.equal(pages.length, keptCount + 1);

    const lastDead = (await given.rows()).at(-1)!;
    await dismissDeliveries(first, { deliveryIds: [lastDead.id], reason: "refunded by hand" });
    await given.fire(first, Refunded(VALID));
    await deliverPending(first);
    assert.equal(await prune(), 1);
    assert.deepEqual(pages, [1, 0, ...Array(RECHECKED_PAGES).fill(0)]);
    assert.equal(await prune(), 1, "The next prune continues the recheck, and reaches the dismissed delivery");
    assert.equal((await given.events()).length, keptCount - 1);

    // The recheck stops between the two deliveries that are dismissed next.
    assert.equal(await prune(), 0);
    const dead = await given.rows();
    await dismissDeliveries(first, { deliveryIds: [dead[0]!.id, dead.at(-1)!.id], reason: "refunded by hand" });
    assert.equal(await prune(false), 2);
  },
};
