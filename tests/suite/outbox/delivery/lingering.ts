import assert from "node:assert/strict";
import { type Outbox, receiver } from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { noteAll, onOrders, recorder } from "./batching.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { order, StockReserved } from "../samples.ts";
import { pauseQueries } from "../../../../src/storage/sql/queries/pauses.ts";

/** Fires one order after the other, each once the relay has claimed the one before. */
async function fireInTurn(given: Given, outbox: Outbox, count: number): Promise<void> {
  for (const n of upTo(count)) {
    await given.fire(outbox, order(n));
    const isClaimed = async () => (await given.rows()).every(({ claimedBy }) => claimedBy !== null);
    await waitFor(isClaimed, { what: `order ${n} to be claimed` });
  }
}

export const lingeringCases: Cases = {
  "a batch waits for more, and begins when it is full": async (given) => {
    const { batches, recording } = recorder({ batch: { max: 3, linger: { minutes: 5 } } });
    const outbox = given.outbox([recording]);
    const relay = await given.relay(outbox);
    await fireInTurn(given, outbox, 3);
    await waitFor(() => batches.length === 1, { what: "the batch" });
    assert.deepEqual(batches, [[1, 2, 3]]);
    assert.deepEqual(await relay.stop(), { succeeded: 3 });
  },

  "a batch that is not full begins when its linger is over, which does not count towards the timeout": async (
    given,
  ) => {
    const { batches, recording } = recorder({
      batch: { linger: { milliseconds: 300 } },
      timeout: { milliseconds: 150 },
    });
    const outbox = given.outbox([recording]);
    const relay = await given.relay(outbox);
    await given.fire(outbox, order());
    await waitFor(() => batches.length === 1, { what: "the batch" });
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
  },

  "a batch that has lingered starts although the pauses cannot be reread": async (given) => {
    const { batches, recording } = recorder({ batch: { linger: { milliseconds: 50 } } });
    const gate = Promise.withResolvers<void>();
    let delay: Promise<void> | undefined;
    const read: ReturnType<typeof pauseQueries>["read"] = async (
      ...args
    ) => (await delay, given.storage.queries(pauseQueries).read(...args));
    const outbox = given.outbox([recording], {
      storage: given.changedQueries(pauseQueries, { read }),
      settings: { poll: { milliseconds: 10 } },
      aroundDelivery: (_, next) => (delay = gate.promise, next()),
    });
    const relay = await given.relay(outbox);
    await given.fire(outbox, order());
    await waitFor(() => batches.length === 1, { what: "the batch" }).finally(gate.resolve);
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
  },

  "a waiting batch starts when the relay stops": async (given) => {
    const { batches, recording } = recorder({ batch: { linger: { minutes: 5 } } });
    let begun = 0;
    const outbox = given.outbox([recording], { aroundDelivery: (_, next) => (begun++, next()) });
    const relay = await given.relay(outbox);
    await fireInTurn(given, outbox, 2);
    await waitFor(() => begun === 2, { what: "both to wait for their batch" });
    assert.deepEqual(await relay.stop(), { succeeded: 2 });
    assert.deepEqual(batches, [[1, 2]]);
  },

  "a waiting batch starts when another delivery needs its slot": async (given) => {
    const { batches, recording } = recorder({ batch: { linger: { minutes: 5 } } });
    const outbox = given.outbox([recording, receiver(StockReserved, "next", () => {})]);
    const relay = await given.relay(outbox, { concurrency: 1 });
    await fireInTurn(given, outbox, 1);
    await given.fire(outbox, StockReserved({ orderId: 1 }));
    await waitFor(async () => (await given.row("next")).status === "succeeded", { what: "the other receiver" });
    assert.deepEqual(batches, [[1]]);
    await relay.stop();
  },

  "a batch is rolled back and released after the grace period": async (given) => {
    const running = Promise.withResolvers<void>();
    const outbox = given.outbox([
      onOrders(async (orders, ctx) => {
        await noteAll(given, orders, ctx);
        running.resolve();
        await new Promise(() => {});
      }),
    ]);
    await given.fire(outbox, order(1), order(2));
    const relay = await given.relay(outbox, { grace: { milliseconds: 50 } });
    await running.promise;
    assert.deepEqual(await relay.stop(), {});
    assert.deepEqual((await given.rows()).map(({ status, attempts, lapses }) => [status, attempts, lapses]), [
      ["pending", 0, 0],
      ["pending", 0, 0],
    ]);
    assert.deepEqual(await given.notes(), []);
  },
};
