import assert from "node:assert/strict";
import { deliverPending, event, fire, receiver, ReceiverTimeout } from "../../../../mod.ts";
import { ManualTimeout } from "../../../support/manual_time.ts";
import { takeTime, turn, waitFor } from "../../../support/wait_for.ts";
import { type Cases, later } from "../given.ts";
import { onOrder, order, StockReserved } from "../samples.ts";

const short = { timeout: { milliseconds: 60 } };
const forEver = () => new Promise<never>(() => {});

let isAway = false;

/** An event whose schema depends on a service that may hang. */
const Asked = event("asked", {
  schema: {
    "~standard": {
      version: 1,
      vendor: "test",
      validate: (value: unknown) => isAway ? forEver() : Promise.resolve({ value }),
    },
  },
});

async function whileAway(work: (leave: () => void) => Promise<void>): Promise<void> {
  try {
    await work(() => void (isAway = true));
  } finally {
    isAway = false;
  }
}

export const timeoutCases: Cases = {
  "a hung receiver fails and the next delivery runs": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrder("hangs", forEver, short),
      onOrder("next", ({ orderId }) => ran.push(orderId)),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 1 });
    assert.deepEqual(ran, [1]);
    const row = await given.row("hangs");
    assert.deepEqual([row.status, row.attempts], ["failed", 1]);
    assert.match(row.lastError!, /^ReceiverTimeout: Receiver "hangs" did not finish within its timeout of 60 ms/);
  },

  "its signal aborts with ReceiverTimeout": async (given) => {
    const reasons: unknown[] = [];
    const outbox = given.outbox([
      onOrder("hangs", async (_, { signal }) => {
        await new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
        reasons.push(signal.reason);
        throw signal.reason;
      }, short),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    await waitFor(() => reasons.length === 1, { what: "the receiver to hear of it" });
    assert.ok(reasons[0] instanceof ReceiverTimeout);
    assert.deepEqual(await given.outcomes(), ["hangs failed 1"]);
  },

  "a timeout rolls back the transaction and schedules a retry": async (given) => {
    using timeout = new ManualTimeout();
    let runs = 0;
    const outbox = given.outbox([
      onOrder("hangs", async (_, ctx) => {
        const { client } = await ctx.transaction();
        await given.note(client, `attempt ${++runs}`);
        if (runs === 1) await timeout.hang();
      }, { timeout: timeout.duration }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await given.notes(), []);
    assert.match((await given.row()).lastError!, /^ReceiverTimeout/);
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 1 });
    assert.deepEqual(await given.notes(), ["attempt 2"]);
  },

  "operations after the timeout are rejected": async (given) => {
    using timeout = new ManualTimeout();
    const late = Promise.withResolvers<void>();
    const errors: Promise<string>[] = [];
    const outbox = given.outbox([
      onOrder("hangs", async (_, ctx) => {
        const tx = await ctx.transaction();
        timeout.expire();
        await late.promise;
        const tried = [
          async () => await given.note(tx.client, "late"),
          () => fire(ctx, StockReserved({ orderId: 1 })),
          () => fire(tx, StockReserved({ orderId: 2 })),
        ];
        for (const attempt of tried) errors.push(attempt().then(() => "done", (error) => String(error)));
      }, { timeout: timeout.duration, maxAttempts: 1 }),
    ], { events: [StockReserved] });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    late.resolve();
    await waitFor(() => errors.length === 3, { what: "the late work" });
    for (const error of await Promise.all(errors)) assert.match(error, /Cannot (use|fire)/);
    assert.deepEqual(await given.notes(), []);
    assert.equal((await given.events()).length, 1);
    assert.deepEqual(await given.outcomes(), ["hangs dead 1"]);
  },

  "null disables the timeout": async (given) => {
    using timeout = new ManualTimeout();
    const outbox = given.outbox([
      onOrder("slow", () => turn().then(() => timeout.expire()).then(turn), { timeout: null }),
    ], { settings: { timeout: timeout.duration } });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "null lets the transaction idle for longer than the lease": async (given) => {
    const quiet = onOrder("quiet", async (_, ctx) => {
      const { client } = await ctx.transaction();
      await takeTime(given.oneWriter ? 1_200 : 300);
      await given.note(client, "done");
    }, { timeout: null, lease: { milliseconds: 100 } });
    const outbox = given.outbox([quiet]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(await given.notes(), ["done"]);
  },

  "a hung schema fails without blocking others": async (given) => {
    const outbox = given.outbox([receiver(Asked, "asks", () => {}, short), onOrder("next")]);
    await whileAway(async (leave) => {
      await given.fire(outbox, Asked({}), order());
      leave();
      assert.deepEqual(await deliverPending(outbox, { concurrency: 1 }), { failed: 1, succeeded: 1 });
    });
    assert.match((await given.row("asks")).lastError!, /did not finish within its timeout of 60 ms/);
  },

  "stopping does not wait for a hung schema, and the row is released": async (given) => {
    const outbox = given.outbox([receiver(Asked, "asks", () => {}, { timeout: null })]);
    await whileAway(async (leave) => {
      await given.fire(outbox, Asked({}));
      leave();
      const relay = await given.relay(outbox, { grace: { milliseconds: 30 } });
      await waitFor(async () => (await given.row("asks")).status === "claimed", { what: "the claim" });
      await relay.stop();
    });
    const row = await given.row("asks");
    assert.deepEqual([row.status, row.attempts, row.lapses], ["pending", 0, 0]);
  },

  "defaults to the outbox setting": async (given) => {
    const outbox = given.outbox([onOrder("hangs", forEver)], { settings: { timeout: { milliseconds: 40 } } });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.match((await given.row()).lastError!, /timeout of 40 ms/);
  },

  "a rejection after the timeout is not unhandled": async (given) => {
    const outbox = given.outbox([
      onOrder("hangs", async (_, { signal }) => {
        await waitFor(() => signal.aborted, { what: "the timeout" });
        throw new Error("too late to matter");
      }, short),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.match((await given.row()).lastError!, /^ReceiverTimeout/);
  },

  "concurrent attempts time out independently": async (given) => {
    const outbox = given.outbox([
      onOrder("a", forEver, { timeout: { milliseconds: 60 } }),
      onOrder("b", forEver, { timeout: { milliseconds: 30 } }),
      onOrder("c", () => {}, { timeout: { minutes: 1 } }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { concurrency: 3 }), { failed: 2, succeeded: 1 });
    assert.match((await given.row("a")).lastError!, /60 ms/);
    assert.match((await given.row("b")).lastError!, /30 ms/);
  },
};
