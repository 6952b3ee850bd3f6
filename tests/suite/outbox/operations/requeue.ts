import assert from "node:assert/strict";
import {
  deadDeliveries,
  deliverPending,
  type Outbox,
  type Receiver,
  requeueDead,
  type RequeueDeadOptions,
} from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, rejection, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { requeueQueries } from "../../../../src/operations/requeue/queries.ts";

/** A receiver whose deliveries die at once, of that error. */
const dying = (key: string, error?: unknown) => failing(key, { maxAttempts: 1 }, error);

/** Fires that many orders and delivers them; gives the ids of the deliveries, as strings. */
async function died(given: Given, receivers: readonly Receiver[], count = 1): Promise<string[]> {
  const outbox = given.outbox(receivers);
  await given.fire(outbox, ...upTo(count).map(order));
  await deliverPending(outbox);
  return (await given.rows()).filter(({ status }) => status === "dead").map(({ id }) => id);
}

/** An outbox with working receivers that counts its wakes. */
function well(given: Given, keys: readonly string[] = ["mail"]): { outbox: Outbox; wakes: () => number } {
  let wakes = 0;
  const storage = given.changed({ wake: () => Promise.resolve(void wakes++) });
  const outbox = given.outbox(keys.map((key) => onOrder(key)), {
    storage,
    settings: { notifyCoalesce: { seconds: 0 } },
  });
  return { outbox, wakes: () => wakes };
}

export const requeueCases: Cases = {
  "clears the error and delivers again": async (given) => {
    await died(given, [dying("mail")], 2);
    const { outbox } = well(given);
    assert.deepEqual(await requeueDead(outbox), { requeued: 2 });
    const [row] = await given.rows();
    assert.deepEqual([row!.status, row!.attempts, row!.lapses, row!.lastError], ["pending", 0, 0, null]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.ok((await given.rows()).every(({ lastError }) => lastError === null));
    assert.deepEqual(await requeueDead(outbox), { requeued: 0 });
  },

  "requeues only dead ids, and none for an empty list": async (given) => {
    await died(given, [dying("mail"), onOrder("stock"), failing("later")]);
    const { outbox } = well(given, ["mail", "stock", "later"]);
    const ids = (await given.rows()).map(({ id }) => id);
    assert.deepEqual(await requeueDead(outbox, { deliveryIds: [] }), { requeued: 0 });
    assert.deepEqual(await requeueDead(outbox, { receivers: [] }), { requeued: 0 });
    assert.deepEqual(await requeueDead(outbox, { deliveryIds: [...ids, ...ids, "99999999"] }), { requeued: 1 });
    assert.deepEqual(await given.outcomes(), ["mail pending 0", "stock succeeded 1", "later failed 1"]);
  },

  "a limit of 0 requeues nothing, and a negative limit is rejected": async (given) => {
    await died(given, [dying("mail")], 3);
    const { outbox } = well(given);
    assert.deepEqual(await requeueDead(outbox, { limit: 0 }), { requeued: 0 });
    for (const limit of [-1, 1.5, NaN, "2", true]) {
      await assert.rejects(requeueDead(outbox, { limit: limit as number }), RangeError);
    }
    assert.deepEqual(await requeueDead(outbox, { limit: 2 }), { requeued: 2 });
    assert.deepEqual(await given.outcomes(), ["mail pending 0", "mail pending 0", "mail dead 1"]);
  },

  "a limit selects the oldest ids regardless of input order": async (given) => {
    const ids = await died(given, [dying("mail")], 600);
    const { outbox } = well(given);
    assert.deepEqual(await requeueDead(outbox, { deliveryIds: ids.toReversed(), limit: 1 }), { requeued: 1 });
    assert.deepEqual((await given.rows()).filter(({ status }) => status === "pending").map(({ id }) => id), [ids[0]]);
  },

  "40,000 ids are taken in one call": async (given) => {
    const ids = await died(given, [dying("mail")], 2);
    const many = [...upTo(40_000).map((n) => String(n + 1_000_000)), ...ids];
    assert.deepEqual(await requeueDead(well(given).outbox, { deliveryIds: many }), { requeued: 2 });
  },

  "wakes relays only if a delivery became owed": async (given) => {
    await died(given, [dying("mail")]);
    const { outbox, wakes } = well(given);
    await requeueDead(outbox, { dryRun: true });
    await requeueDead(outbox, { limit: 0 });
    await requeueDead(outbox, { deliveryIds: [] });
    assert.equal(wakes(), 0);
    await requeueDead(outbox);
    assert.equal(wakes(), 1);
    await requeueDead(outbox);
    assert.equal(wakes(), 1);
  },

  "keeps a claim made between the read and the write": async (given) => {
    const [id] = await died(given, [dying("mail")]);
    const storage = given.changedQueries(requeueQueries, {
      requeue: async (...args) => {
        // A concurrent requeue wins, and a worker claims the row.
        await given.storage.queries(requeueQueries).requeue([id!]);
        await given.steal("mail");
        return await given.storage.queries(requeueQueries).requeue(...args);
      },
    });
    assert.deepEqual(await requeueDead(given.outbox([onOrder("mail")], { storage })), { requeued: 0 });
    assert.equal((await given.row()).claimedBy, "thief");
  },

  "combines receiver, id and fingerprint filters": async (given) => {
    const timeouts = dying("mail", new Error("timeout after 31 ms"));
    await died(given, [timeouts, dying("sms", new Error("timeout after 29 ms"))]);
    await died(given, [dying("mail", new Error("no such mailbox"))]);
    const { outbox } = well(given, ["mail", "sms"]);
    const [group] = await deadDeliveries(outbox, { receivers: ["sms"] });
    const { fingerprint } = group!;
    const would = async (options: RequeueDeadOptions) =>
      (await requeueDead(outbox, { ...options, dryRun: true })).requeued;
    assert.equal(await would({}), 3);
    assert.equal(await would({ receivers: ["mail", "mail"] }), 2);
    assert.equal(await would({ fingerprint }), 2);
    assert.equal(await would({ fingerprint, receivers: ["mail"] }), 1);
    const [first] = await given.rows();
    assert.equal(await would({ deliveryIds: [first!.id], receivers: ["sms"] }), 0);
    assert.equal(await would({ deliveryIds: [first!.id], fingerprint }), 1);
    assert.equal(await would({ fingerprint: "00000000" }), 0);
    assert.deepEqual(await requeueDead(outbox, { fingerprint, receivers: ["mail"] }), { requeued: 1 });
    assert.deepEqual(await given.outcomes(), ["mail pending 0", "sms dead 1", "mail dead 1"]);
  },

  "a dry run returns counts and changes nothing": async (given) => {
    await died(given, [dying("mail")], 3);
    const { outbox } = well(given);
    const before = await given.rows();
    assert.deepEqual(await requeueDead(outbox, { dryRun: true, limit: 2 }), { requeued: 2 });
    assert.deepEqual(await requeueDead(outbox, { dryRun: true, rate: 1 }), { requeued: 3 });
    assert.deepEqual(await given.rows(), before);
  },

  "limits the rate using the outbox's clock": async (given) => {
    await died(given, [dying("mail")], 5);
    const { outbox, clock } = clocked(given, [onOrder("mail")]);
    const told: number[] = [];
    const requeueing = requeueDead(outbox, { rate: 2, onProgress: ({ done }) => told.push(done) });
    await waitFor(() => clock.sleeps === 1, { what: "the wait after the first batch" });
    assert.deepEqual(told, [2]);
    clock.advance({ milliseconds: 999 });
    assert.equal((await given.rows()).filter(({ status }) => status === "pending").length, 2);
    clock.advance({ milliseconds: 1 });
    await waitFor(() => clock.sleeps === 2, { what: "the wait after the second" });
    assert.deepEqual(told, [2, 4]);
    clock.advance({ seconds: 1 });
    assert.deepEqual(await requeueing, { requeued: 5 });
    assert.deepEqual(told, [2, 4, 5]);
  },

  "aborting stops between batches and keeps completed work": async (given) => {
    await died(given, [dying("mail")], 3);
    const { outbox, clock } = clocked(given, [onOrder("mail")]);
    const stop = new AbortController();
    const requeueing = rejection(requeueDead(outbox, { rate: 1, signal: stop.signal }));
    await waitFor(() => clock.sleeps === 1, { what: "the wait after the first" });
    stop.abort();
    assert.equal((await requeueing).name, "AbortError");
    assert.deepEqual((await given.outcomes()).filter((one) => one === "mail pending 0").length, 1);
    await assert.rejects(requeueDead(outbox, { signal: stop.signal }), { name: "AbortError" });
  },

  "reports progress in batches of 500": async (given) => {
    await died(given, [dying("mail")], 1100);
    const told: number[] = [];
    const { outbox } = well(given);
    assert.deepEqual(await requeueDead(outbox, { onProgress: ({ done }) => told.push(done) }), { requeued: 1100 });
    assert.deepEqual(told, [500, 1000, 1100]);
  },

  "rejects unregistered receivers, invalid ids and unknown options": async (given) => {
    const { outbox } = well(given);
    const unlisted = await rejection(requeueDead(outbox, { receivers: ["maill"] }));
    assert.ok(unlisted instanceof RangeError);
    assert.match(unlisted.message, /requeue what is owed to receiver "maill"/);
    const wrong: Record<string, unknown>[] = [
      { deliveryIds: ["x"] },
      { deliveryIds: [7] },
      { deliveryIds: "7" },
      { fingerprint: "nonsense" },
      { dryRun: 1 },
      { onProgress: true },
      { receiver: "mail" },
    ];
    for (const options of wrong) await assert.rejects(requeueDead(outbox, options as never), TypeError);
    for (const rate of [0, -1, 0.5, Infinity]) await assert.rejects(requeueDead(outbox, { rate }), RangeError);
    await assert.rejects(requeueDead({} as never), TypeError);
  },

  "rejects a call that would deadlock on the caller's transaction": async (given) => {
    if (!given.oneWriter) return;
    const { outbox } = well(given);
    const error = await outbox.transaction(() => rejection(requeueDead(outbox)));
    assert.match(error.message, /Cannot requeue dead deliveries: this task already holds a transaction/);
  },
};
