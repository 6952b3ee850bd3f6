import assert from "node:assert/strict";
import { deliverPending, event, fire, receiver, runRelay } from "../../../../mod.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const Keyed = event<{ n: number }>("orders.keyed", { key: ({ n }) => `key-${n % 3}` });
const FAIR = { lanes: { default: { order: "fair" } } } as const;

/** Three recording receivers of one event, with an initial backlog for `a` only. */
async function flooded(given: Given, options: object) {
  const ran: string[] = [];
  const note = (key: string) => onOrder(key, ({ orderId }) => void ran.push(`${key}${orderId}`));
  const flooding = given.outbox([note("a")], options);
  await given.fire(flooding, ...upTo(30).map((n) => order(n)));
  const outbox = given.outbox([note("a"), note("b"), note("c")], options);
  await given.fire(outbox, order(31), order(32));
  return { outbox, ran };
}

export const fairLaneCases: Cases = {
  "by default, one receiver's burst runs before later deliveries": async (given) => {
    const { outbox, ran } = await flooded(given, {});
    await deliverPending(outbox, { batchSize: 6 });
    assert.deepEqual(ran.slice(0, 30), upTo(30).map((n) => `a${n}`));
  },

  "a fair lane alternates between receivers, oldest first": async (given) => {
    const { outbox, ran } = await flooded(given, FAIR);
    await deliverPending(outbox, { batchSize: 6 });
    // Fairness depends on earlier claims, so the first claim is still oldest first.
    assert.deepEqual(ran.slice(0, 6), upTo(6).map((n) => `a${n}`));
    assert.deepEqual(ran.slice(6, 9).sort(), ["a7", "b31", "c31"]);
    assert.deepEqual(ran.filter((one) => one.startsWith("a")), upTo(32).map((n) => `a${n}`));
    assert.equal(ran.length, 36);
  },

  "a fair claim runs in round-robin order": async (given) => {
    const { outbox, ran } = await flooded(given, FAIR);
    await deliverPending(outbox, { limit: 1 });
    await deliverPending(outbox, { limit: 9 });
    assert.deepEqual(ran.slice(1, 4).sort(), ["a2", "b31", "c31"]);
    assert.deepEqual(ran.slice(4, 7).sort(), ["a3", "b32", "c32"]);
  },

  "unused capacity goes to receivers with more work": async (given) => {
    const { outbox, ran } = await flooded(given, FAIR);
    assert.deepEqual(await deliverPending(outbox, { limit: 20 }), { succeeded: 20 });
    assert.deepEqual(await deliverPending(outbox, { limit: 10 }), { succeeded: 10 });
    assert.deepEqual(ran.filter((one) => !one.startsWith("a")).sort(), ["b31", "b32", "c31", "c32"]);
  },

  "a relay serving all lanes keeps fairness and treats other lanes as one group": aboutTime(async (
    given,
  ) => {
    const ran: string[] = [];
    const note = (key: string, lane: string) => onOrder(key, () => void ran.push(key), { lane });
    const lanes = { mail: { order: "fair" } } as const;
    await given.fire(given.outbox([note("stock", "default")]), ...upTo(20).map((n) => order(n)));
    const receivers = [note("stock", "default"), note("first", "mail"), note("second", "mail")];
    const outbox = given.outbox(receivers, { lanes });
    await given.fire(outbox, order(21));
    await runRelay(outbox, { lane: null, passes: 2, batchSize: 5, concurrency: 1 });
    assert.deepEqual(ran.slice(0, 3).sort(), ["first", "second", "stock"]);
    assert.equal(ran.length, 10);
  }),

  "a fair lane drains fully, including ordered receivers": async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox(
      [
        receiver(Keyed, "a", ({ n }) => void ran.push(`a${n}`), { ordered: true }),
        receiver(Keyed, "b", ({ n }) => void ran.push(`b${n}`)),
      ],
      FAIR,
    );
    await outbox.transaction(async (tx) => {
      for (const n of upTo(10)) await fire(tx, Keyed({ n }));
    });
    assert.deepEqual(await deliverPending(outbox, { batchSize: 4 }), { succeeded: 20 });
    assert.equal(new Set(ran).size, 20);
  },
};
