import assert from "node:assert/strict";
import { causedBy, event, fire, listEvents, type ListEventsOptions, type Outbox } from "../../../../mod.ts";
import { timeOfId } from "../../../../src/util/uuid.ts";
import { type Cases, later, upTo } from "../given.ts";
import { onOrder, order } from "../samples.ts";

const Shipped = event<{ key: string }>("orders.shipped", { key: ({ key }) => key });

async function pages(outbox: Outbox, options: ListEventsOptions): Promise<string[][]> {
  const { events, next } = await listEvents(outbox, options);
  return [events.map(({ id }) => id), ...next === null ? [] : await pages(outbox, { ...options, after: next })];
}

export const listEventsCases: Cases = {
  "pages newest first, without an empty last page": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const [a, b, c, d] = await given.fire(outbox, ...upTo(4).map(order));
    assert.deepEqual(await pages(outbox, { limit: 2 }), [[d, c], [b, a]]);
    assert.deepEqual(await pages(outbox, { scanLimit: 2 }), [[d, c], [b, a]]);
  },

  "filters by name and key, examining at most scanLimit events per page": async (given) => {
    const outbox = given.outbox([onOrder("stock")], { events: [Shipped] });
    const [a, b] = await given.fire(outbox, Shipped({ key: "o'1" }), Shipped({ key: "2" }), ...upTo(4).map(order));
    assert.deepEqual(await pages(outbox, { name: Shipped.name, scanLimit: 2 }), [[], [], [b, a]]);
    assert.deepEqual(await pages(outbox, { key: "o'1" }), [[a]]);
    assert.deepEqual(await pages(outbox, { key: "o'1", name: "orders.placed" }), [[]]);
  },

  "fills every page but the last without scanLimit": async (given) => {
    const outbox = given.outbox([], { events: [Shipped] });
    const ids = await given.fire(outbox, ...[..."abbabbba"].map((key) => Shipped({ key })));
    assert.deepEqual(await pages(outbox, { key: "a", limit: 2 }), [[ids[7], ids[3]], [ids[0]]]);
  },

  "finds a short chain by index and a long one by scanning, each with its first event": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const [root] = await given.fire(outbox, order());
    const [a, b] = await causedBy(root!, () => given.fire(outbox, order(), order()));
    await given.fire(outbox, ...upTo(4).map(order));
    assert.deepEqual(await pages(outbox, { correlationId: root!, scanLimit: 3, limit: 2 }), [[b, a], [root]]);
    assert.deepEqual(await pages(outbox, { correlationId: root!, scanLimit: 2 }), [[], [], [b, a], [root]]);
    assert.deepEqual(await pages(outbox, { correlationId: "checkout-7" }), [[]]);
  },

  "includes since and excludes until, by firing time or occurredAt": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const occurredAt = new Date("2020-01-01");
    const id = await outbox.transaction((tx) => fire(tx, order(), { occurredAt }));
    for (const [at, byOccurredAt] of [[timeOfId(id!), false], [occurredAt, true]] as const) {
      const justAfter = new Date(at.getTime() + 1);
      assert.deepEqual(await pages(outbox, { since: at, until: justAfter, byOccurredAt }), [[id]]);
      assert.deepEqual(await pages(outbox, { until: at, byOccurredAt }), [[]]);
      assert.deepEqual(await pages(outbox, { since: justAfter, byOccurredAt }), [[]]);
    }
    assert.deepEqual(await pages(outbox, { since: new Date(-8e15), until: new Date(8e15) }), [[id]]);
  },

  "rejects invalid options": async (given) => {
    const outbox = given.outbox([]);
    await assert.rejects(listEvents(outbox, { after: "7" }), /after a cursor/);
    await assert.rejects(listEvents(outbox, { key: "\0" }), /key must be a string/);
    await assert.rejects(listEvents(outbox, { since: later({ hours: 1 }), until: new Date() }), /later than until/);
  },
};
