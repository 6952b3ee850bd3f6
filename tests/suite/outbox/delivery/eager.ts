import assert from "node:assert/strict";
import { deliverPending, event, fire, receiver } from "../../../../mod.ts";
import { StoppedClock } from "../../../support/manual_time.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, later } from "../given.ts";
import { failing, onOrder, order, StockReserved } from "../samples.ts";

const eager = { eager: true } as const;

export const eagerCases: Cases = {
  "run right after the commit, leaving other receivers to the relay": async (given) => {
    const seen: number[] = [];
    const outbox = given.outbox([
      onOrder("notify", async () => seen.push((await given.events()).length), eager),
      onOrder("stock"),
    ]);
    await outbox.transaction(async (tx) => {
      await fire(tx, order());
      assert.deepEqual(seen, []);
    });
    assert.deepEqual(seen, [1]);
    assert.deepEqual(await given.outcomes(), ["notify succeeded 1", "stock pending 0"]);
  },

  "leave an ordered key to the next pass once an event has had to wait": async (given) => {
    const Keyed = event<{ n: number }>("keyed", { key: () => "one" });
    const [started, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const seen: number[] = [];
    const outbox = given.outbox([receiver(Keyed, "project", async ({ n }) => {
      started.resolve();
      await released.promise;
      seen.push(n);
    }, { ...eager, ordered: true })]);
    const first = given.fire(outbox, Keyed({ n: 1 }));
    await started.promise;
    await given.fire(outbox, Keyed({ n: 2 }));
    released.resolve();
    await first;
    await given.fire(outbox, Keyed({ n: 3 }));
    assert.deepEqual(seen, [1]);
    await deliverPending(outbox);
    await given.fire(outbox, Keyed({ n: 4 }));
    assert.deepEqual(seen, [1, 2, 3, 4]);
  },

  "are retried by the relay after a failure": async (given) => {
    let attempts = 0;
    const outbox = given.outbox([
      onOrder("notify", () => {
        if (++attempts === 1) throw new Error("no luck");
      }, eager),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await given.outcomes(), ["notify failed 1"]);
    assert.equal((await given.row()).lastError, "Error: no luck");
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["notify succeeded 2"]);
  },

  "can use their last attempt eagerly": async (given) => {
    await given.fire(given.outbox([failing("notify", { ...eager, maxAttempts: 1 })]), order());
    assert.deepEqual(await given.outcomes(), ["notify dead 1"]);
  },

  "run in their own transaction": async (given) => {
    const outbox = given.outbox([
      onOrder("notify", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "work");
        await fire(ctx, StockReserved({ orderId: 1 }));
      }, eager),
    ], { events: [StockReserved] });
    const [parent] = await given.fire(outbox, order());
    assert.deepEqual(await given.notes(), ["work"]);
    assert.equal((await given.events()).at(-1)?.causationId, parent);
  },

  "an outage after the commit delays the caller only briefly": async (given) => {
    using clock = new StoppedClock();
    let tries = 0;
    const settle = () => {
      tries++;
      clock.advance(2_500);
      return Promise.reject(new Error("connection lost"));
    };
    const storage = given.changed({ settle });
    await given.fire(given.outbox([onOrder("notify", () => {}, eager)], { storage }), order());
    assert.deepEqual(await given.outcomes(), ["notify claimed 0"]);
    assert.equal(tries, 2, "It gives up after five seconds");
  },

  "a failed claim leaves the delivery to the relay and keeps the commit": async (given) => {
    const storage = given.changed({ claimOnly: () => Promise.reject(new Error("secret")) });
    await given.fire(given.outbox([onOrder("notify", () => {}, eager)], { storage }), order());
    assert.deepEqual(await given.outcomes(), ["notify pending 0"]);
    assert.match(given.logs.lines("warning").join(), /could not claim eager deliveries/);
    assert.ok(!given.logs.everything.includes("secret"));
  },

  "after a crash, the relay takes over when the lease lapses": async (given) => {
    const storage = given.changed({
      claimOnly: async (...asked) => {
        await given.storage.claimOnly(...asked);
        throw new Error("it died");
      },
    });
    await given.fire(given.outbox([onOrder("notify", () => assert.fail("it ran"), eager)], { storage }), order());
    assert.deepEqual(await given.outcomes(), ["notify claimed 0"]);
    const relay = given.outbox([onOrder("notify")]);
    assert.deepEqual(await deliverPending(relay), {});
    assert.deepEqual(await deliverPending(relay, { now: later({ minutes: 10 }) }), { succeeded: 1 });
  },

  "are claimed before relays are woken": async (given) => {
    const taken: Promise<string[]>[] = [];
    const storage = given.changed({ wake: () => Promise.resolve(void taken.push(given.outcomes())) });
    const gate = Promise.withResolvers<void>();
    const outbox = given.outbox([onOrder("notify", () => gate.promise, eager)], {
      storage,
      settings: { afterCommit: "background" },
    });
    await given.fire(outbox, order());
    await waitFor(() => taken.length > 0, { what: "the wake" });
    const [outcomes] = await Promise.all(taken);
    gate.resolve();
    await waitFor(async () => (await given.row()).status === "succeeded", { what: "the eager attempt" });
    assert.deepEqual(outcomes, ["notify claimed 0"]);
  },
};
