import assert from "node:assert/strict";
import { deliverPending, event, receiver, RetryAfter } from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, upTo } from "../given.ts";
import { onOrder, order, StockReserved } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const Changed = event<{ key: string }>("account.changed", { key: ({ key }) => key });

export const starvationCases: Cases = {
  "a suspended lane is probed during another lane's backlog": async (given) => {
    let delivered = 0;
    const calls: number[] = [];
    const mail = receiver(StockReserved, "mail", () => {
      if (calls.push(delivered) === 1) throw new RetryAfter({ seconds: 1 }, { counts: false });
    }, { lane: "mail", giveUpAfter: { days: 1 } });
    const stock = onOrder("stock", () => {
      if (++delivered === 20) clock.advance({ seconds: 5 });
    });
    const { outbox, clock } = clocked(given, [mail, stock]);
    await given.fire(outbox, StockReserved({ orderId: 1 }));
    await using _relay = await given.relay(outbox, { lane: ["mail", "default"], batchSize: 5, concurrency: 1 });
    await waitFor(async () => (await given.row("mail")).status === "failed", { what: "the deferral" });
    await given.fire(outbox, ...upTo(100).map(order));
    await waitFor(() => calls.length === 2, { what: "the probe" });
    assert.ok(calls[1]! < 60, `Probed after ${calls[1]} deliveries`);
  },

  "a busy ordering key does not keep a limited receiver from its other keys": async (given) => {
    const seen: string[] = [];
    const outbox = given.outbox([
      receiver(Changed, "sync", ({ key }) => void seen.push(key), { ordered: true, concurrency: 1 }),
    ]);
    await given.fire(outbox, ...upTo(20).flatMap(() => ["a", "b", "c"].map((key) => Changed({ key }))));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 60 });
    assert.equal(new Set(seen.slice(0, 20)).size, 3, seen.join(""));
  },

  "an ordered receiver does not wait for another's backlog": async (given) => {
    const seen: string[] = [];
    const outbox = given.outbox(
      ["a", "b"].map((key) => receiver(Changed, key, () => void seen.push(key), { ordered: true })),
    );
    await given.fire(outbox, ...upTo(20).map((n) => Changed({ key: `key-${n}` })));
    assert.deepEqual(await deliverPending(outbox, { batchSize: 2 }), { succeeded: 40 });
    assert.equal(new Set(seen.slice(0, 20)).size, 2, seen.join(""));
  },

  "a row behind the cursor is found although full scans left its receiver out": aboutTime(async (given) => {
    const seen: number[] = [];
    const limited = onOrder("limited", ({ orderId }) => void seen.push(orderId), {
      rateLimit: { max: 1, per: { seconds: 10 } },
    });
    // Claims that take 50 ms are a full scan once a second.
    const storage = given.changed({
      claim: (request) => (clock.advance({ milliseconds: 50 }), given.storage.claim(request)),
    });
    const { outbox, clock } = clocked(given, [limited, receiver(StockReserved, "idle", () => {})], { storage });
    await given.fire(outbox, order(1));
    const receivers = [{ key: "limited", leaseMs: 9000 }];
    await given.storage.claim({ worker: "crashed", receivers, limit: 1, now: clock.now() });
    clock.advance({ seconds: 2 });
    await given.fire(outbox, order(2), order(3));
    clock.advance({ seconds: 2 });
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.outcomes())[1] === "limited succeeded 1", { what: "the first delivery" });
    await clock.step({ milliseconds: 1 });
    const [usage] = await given.storage.limits!.read(["limited"], clock.now());
    await clock.step({ milliseconds: usage!.starts[0]![0] + 9500 - usage!.nowMs });
    await clock.pass({ milliseconds: 600 });
    await waitFor(() => seen.length === 2, { what: "the second delivery" });
    assert.deepEqual(seen, [2, 1]);
  }),
};
