import assert from "node:assert/strict";
import { deliveryPageQueries, type EndedFilter } from "../../../src/storage/sql/queries/delivery_pages.ts";
import { all, type Cases, type Given } from "./given.ts";
import { dead, orphaned, range, succeeded } from "./samples.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";

/** `"receiver target error"` of a page. */
async function page(given: Given, filter: Partial<EndedFilter> = {}): Promise<string[]> {
  const rows = await given.storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 100, ...filter });
  return rows.map(({ receiverKey, target, lastError }) => `${receiverKey} ${target} ${lastError}`);
}

/** Fires an event to these receivers and settles its deliveries. */
async function ended(given: Given, receivers: readonly string[], settlement = dead(), target = ""): Promise<void> {
  await given.fire({ receivers, target });
  await given.storage.settle(all(await given.claim({ receivers }), settlement), given.now);
}

export const endedCases: Cases = {
  "returns a finished row's details": async (given) => {
    const event = await given.fire({ name: "orders.placed", target: "a" });
    await given.settled(await given.claimOne(), dead("Error: the last"), given.later(5));
    const { id } = await given.row();
    assert.deepEqual(await given.storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 10 }), [{
      id,
      eventId: event.id,
      eventName: "orders.placed",
      receiverKey: "stock.reserve",
      target: "a",
      attempts: 1,
      completedAt: given.later(5),
      lastError: "Error: the last",
    }]);
  },

  "returns only rows with the requested status": async (given) => {
    await ended(given, ["a"], dead("Error: dead"));
    await ended(given, ["a"], succeeded);
    await ended(given, ["a"], orphaned);
    await given.fire({ receivers: ["a"] });
    await given.fire({ receivers: ["a"] });
    await given.storage.queries(cancellationQueries).cancel([(await given.rows()).at(-1)!.id], "no longer", given.now);
    assert.deepEqual(await page(given), ["a  Error: dead"]);
    assert.equal((await page(given, { status: "orphaned" })).length, 1);
    assert.deepEqual(await page(given, { status: "cancelled" }), ["a  no longer"]);
  },

  "pages by receiver and id without duplicates": async (given) => {
    for (const n of range(3)) await ended(given, ["b", "a", "c"], dead(`Error: ${n}`));
    for (const filter of [{}, { receiverKey: "b" }]) {
      const whole = await given.storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 100, ...filter });
      const pages = [];
      let after: EndedFilter["after"];
      for (;;) {
        const rows = await given.storage.queries(deliveryPageQueries).ended({
          status: "dead",
          limit: 2,
          after,
          ...filter,
        });
        if (rows.length === 0) break;
        pages.push(...rows);
        after = { receiverKey: rows.at(-1)!.receiverKey, id: rows.at(-1)!.id };
      }
      assert.deepEqual(pages, whole);
      const sorted = whole.toSorted((x, y) =>
        x.receiverKey < y.receiverKey ? -1 : x.receiverKey > y.receiverKey ? 1 : Number(x.id) - Number(y.id)
      );
      assert.deepEqual(whole, sorted);
      assert.equal(whole.length, "receiverKey" in filter ? 3 : 9);
    }
  },

  "filters by receiver or id": async (given) => {
    await ended(given, ["a", "b"]);
    const [first, second] = await given.rows();
    const of = (filter: Partial<EndedFilter>) =>
      given.storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 10, ...filter })
        .then((rows) => rows.map(({ id }) => id));
    assert.deepEqual(await of({ receiverKey: "b" }), [second!.id]);
    assert.deepEqual(await of({ deliveryIds: [first!.id, first!.id, "99999"] }), [first!.id]);
    assert.deepEqual(await of({ deliveryIds: [first!.id], receiverKey: "b" }), []);
    assert.deepEqual(await of({ deliveryIds: [] }), []);
    assert.deepEqual(await of({ deliveryIds: ["x", "9".repeat(19), "99999999999999999999"] }), []);
    const both = [second!.id, first!.id];
    assert.deepEqual(await of({ deliveryIds: both, limit: 1 }), [first!.id]);
    assert.deepEqual(await of({ deliveryIds: both, after: { receiverKey: "a", id: first!.id } }), [second!.id]);
  },

  "a row whose event was deleted is shown without a name": async (given) => {
    await ended(given, ["a"]);
    await given.database.query(`delete from ${given.database.table("events")}`);
    const [row] = await given.storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 10 });
    assert.equal(row!.eventName, null);
  },

  "handles 40,000 ids": async (given) => {
    await ended(given, ["a"]);
    const { id } = await given.row();
    const deliveryIds = [...range(40_000).map((n) => String(n + 1_000_000)), id];
    assert.equal((await page(given, { deliveryIds })).length, 1);
  },
};
