import assert from "node:assert/strict";
import { deliverOne, deliverPending, event, receiver, type ReceiverOptions, RetryAfter } from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, upTo } from "../given.ts";
import { onOrder, order } from "../samples.ts";

const Sent = event<{ to: string; n: number }>("admission.sent", { key: ({ n }) => `key-${n}` });
const sent = (to: string, count: number) => upTo(count).map((n) => Sent({ to, n }));
const targets = ({ to }: { to: string }) => [to];
const hourly = (max: number) => ({ rateLimit: { max, per: { hours: 1 } } });

/** A receiver whose target "hung" waits until it is disposed. */
function hook(options: ReceiverOptions = {}) {
  const gate = Promise.withResolvers<void>();
  const calls: Record<string, number> = {};
  const handle = ({ to }: { to: string }) => {
    calls[to] = (calls[to] ?? 0) + 1;
    return to === "hung" ? gate.promise : undefined;
  };
  const reaches = (to: string, count: number) =>
    waitFor(() => calls[to]! >= count, { what: `${count} calls to ${to}` });
  const declared = receiver(Sent, "hook", handle, { targets, ...options });
  return { declared, handle, calls, reaches, [Symbol.dispose]: gate.resolve };
}

export const admissionCases: Cases = {
  "eager delivery obeys a target's limits": async (given) => {
    const { declared, calls } = hook({ perTarget: hourly(1), eager: true });
    const { outbox } = clocked(given, [declared]);
    for (const to of "aab") await given.fire(outbox, ...sent(to, 1));
    assert.deepEqual(calls, { a: 1, b: 1 });
  },

  'pauses: "target" suspends only the receiver if it has no targets': async (given) => {
    const mail = onOrder("mail", () => {
      throw new RetryAfter({ minutes: 1 }, { counts: false, pauses: "target" });
    }, { giveUpAfter: { days: 1 } });
    const outbox = given.outbox([mail, onOrder("stock")]);
    await given.fire(outbox, ...upTo(6).map(order));
    assert.deepEqual(await deliverPending(outbox, { batchSize: 3 }), { failed: 1, succeeded: 6 });
  },

  "a crash suspect runs before a limited receiver's younger rows": async (given) => {
    const seen: string[] = [];
    const bulk = receiver(Sent, "bulk", () => void seen.push("bulk"), hourly(100));
    const { outbox, clock } = clocked(given, [bulk, onOrder("job", () => void seen.push("job"))]);
    await given.fire(outbox, order());
    for (const _crash of upTo(2)) {
      await given.storage.claim({
        worker: "crashed",
        receivers: [{ key: "job", leaseMs: 1 }],
        limit: 1,
        now: clock.now(),
      });
      clock.advance({ seconds: 1 });
    }
    await given.fire(outbox, ...sent("a", 3));
    await deliverPending(outbox);
    assert.deepEqual(seen, ["job", "bulk", "bulk", "bulk"]);
  },

  "constant eager firing leaves a rate limit to the backlog": async (given) => {
    const seen: number[] = [];
    const { outbox, clock } = clocked(given, [
      onOrder("mail", ({ orderId }) => void seen.push(orderId), { eager: true, ...hourly(1) }),
    ]);
    for (const n of upTo(3)) {
      await given.fire(outbox, order(n));
      clock.advance({ minutes: 40 });
    }
    await deliverPending(outbox);
    assert.deepEqual(seen, [1, 2]);
  },

  "eager delivery releases rows behind a hung handler, and runs those that remain": async (given) => {
    using hooked = hook({ eager: true });
    const outbox = given.outbox([hooked.declared], { settings: { concurrency: 1 } });
    const firing = given.fire(outbox, ...sent("hung", 1), ...sent("a", 1), ...sent("b", 1));
    await hooked.reaches("hung", 1);
    const { id } = (await given.rows())[1]!;
    await waitFor(() => deliverOne(outbox, id), { what: "the released row" });
    hooked[Symbol.dispose]();
    await firing;
    assert.deepEqual(hooked.calls, { hung: 1, a: 1, b: 1 });
  },

  "a rate limit counts a lingering batch from its call": async (given) => {
    const batched = receiver(Sent, "bulk", () => {}, { batch: { max: 2, linger: { seconds: 20 } }, ...hourly(9) });
    const { outbox, clock } = clocked(given, [batched]);
    const usage = async () => (await given.storage.limits!.read(["bulk"], clock.now()))[0]!;
    await given.fire(outbox, ...sent("a", 1));
    const relay = await given.relay(outbox);
    await clock.pass({ seconds: 5 });
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
    const { starts, nowMs } = await usage();
    assert.deepEqual(starts, [[nowMs, 1]]);
  },
};
