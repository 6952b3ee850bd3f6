import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deadDeliveries,
  deliverPending,
  dismissDeliveries,
  type DismissDeliveriesOptions,
  erase,
  event,
  outboxHealth,
  PermanentFailure,
  receiver,
  replayDeliveries,
  requeueDead,
  showEvent,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";

const reason = "it's gone \\ 100% 🗑";
const gone = failing("hooks", {}, new PermanentFailure("HTTP 410"));

export const dismissCases: Cases = {
  "a dismissed delivery keeps its errors, and is neither counted as dead nor requeued": async (given) => {
    const outbox = given.outbox([failing("hooks", { maxAttempts: 2 })]);
    const [id] = await given.fire(outbox, order());
    await drainOutbox(outbox);
    const history = async () => (await showEvent(outbox, id!))!.deliveries[0]!.failures;
    const before = await history();
    assert.equal(before?.length, 2);

    assert.deepEqual(await dismissDeliveries(outbox, { receivers: ["hooks"], reason }), { dismissed: 1 });
    assert.deepEqual(await dismissDeliveries(outbox, { receivers: ["hooks"], reason }), { dismissed: 0 });
    assert.equal((await outboxHealth(outbox)).dead, 0);
    assert.deepEqual(await requeueDead(outbox), { requeued: 0 });
    assert.deepEqual(await given.outcomes(), ["hooks cancelled 2"]);
    assert.equal((await given.row()).lastError, `Error: no luck\nDismissed: ${reason}`);
    assert.deepEqual(await history(), before);
  },

  "dismisses the orphans of a removed receiver, which can run once it is back": async (given) => {
    const outbox = given.outbox([onOrder("report")]);
    await given.fire(outbox, order());
    const without = clocked(given, []);
    without.clock.advance({ days: 30 });
    assert.deepEqual(await drainOutbox(without.outbox), { orphaned: 1 });
    assert.deepEqual(await dismissDeliveries(without.outbox, { status: "dead", reason }), { dismissed: 0 });
    assert.deepEqual(await dismissDeliveries(without.outbox, { receivers: ["report"], reason }), { dismissed: 1 });
    assert.equal((await outboxHealth(outbox)).orphaned, 0);
    assert.deepEqual(await replayDeliveries(outbox, { status: "cancelled" }), { reopened: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "filters combine, and a dry run changes nothing": async (given) => {
    const hooks = onOrder("hooks", ({ orderId }) => {
      throw new PermanentFailure(orderId === 1 ? "HTTP 500" : "HTTP 410");
    }, { targets: () => ["acme", "globex"] });
    const outbox = given.outbox([hooks, failing("mail"), onOrder("stock")]);
    await given.fire(outbox, ...upTo(3).map(order));
    await deliverPending(outbox);
    const before = await given.rows();
    const { fingerprint } = (await deadDeliveries(outbox))[0]!;
    const would = async (filters: Omit<DismissDeliveriesOptions, "reason">) =>
      (await dismissDeliveries(outbox, { ...filters, reason, dryRun: true })).dismissed;
    assert.equal(await would({ deliveryIds: before.map(({ id }) => id) }), 6);
    assert.equal(await would({ fingerprint }), 4);
    assert.equal(await would({ target: "acme" }), 3);
    assert.equal(await would({ fingerprint, target: "acme" }), 2);
    assert.equal(await would({ status: "dead", limit: 5 }), 5);
    assert.equal(await would({ status: "orphaned" }), 0);
    for (const none of [{ receivers: ["mail", "stock"] }, { receivers: [] }, { deliveryIds: [] }, { limit: 0 }]) {
      assert.equal(await would({ ...none, status: "dead" }), 0);
    }
    assert.deepEqual(await given.rows(), before);
  },

  "a replay by fingerprint and time restores one dismissal, and no other cancelled delivery": async (given) => {
    const { outbox, clock } = clocked(given, [gone]);
    await given.fire(outbox, order(1), order(2));
    await deliverPending(outbox);
    const { fingerprint } = (await deadDeliveries(outbox))[0]!;
    await dismissDeliveries(outbox, { fingerprint, reason, limit: 1 });
    clock.advance({ hours: 1 });
    await dismissDeliveries(outbox, { fingerprint, reason });
    await cancelDeliveries(outbox, { eventIds: await given.fire(outbox, order(3)), reason });
    assert.deepEqual(await replayDeliveries(outbox, { status: "cancelled", fingerprint, since: clock.date }), {
      reopened: 1,
    });
    assert.deepEqual(await given.outcomes(), ["hooks cancelled 1", "hooks pending 0", "hooks cancelled 0"]);
  },

  "a blocked key continues, and a restored delivery can block it again": async (given) => {
    const Stepped = event<number>("walk.stepped", { key: () => "walk" });
    const ran: number[] = [];
    const outbox = given.outbox([receiver(Stepped, "walk", (step) => {
      if (step === 1) throw new PermanentFailure("stumbled");
      ran.push(step);
    }, { ordered: true, onDead: "block" })]);
    await given.fire(outbox, ...upTo(3).map((step) => Stepped(step)));
    assert.deepEqual(await drainOutbox(outbox), { dead: 1 });
    await using relay = await given.relay(outbox);
    await dismissDeliveries(outbox, { receivers: ["walk"], reason });
    await waitFor(() => ran.length === 2, { what: "the key to continue" });
    await relay.stop();

    await given.fire(outbox, Stepped(4));
    await replayDeliveries(outbox, { status: "cancelled" });
    assert.deepEqual(await drainOutbox(outbox), { dead: 1 });
    assert.deepEqual([ran, (await outboxHealth(outbox)).blockedKeys], [[2, 3], 1]);
  },

  "erasing an event removes its dismissed delivery's error and reason": async (given) => {
    const outbox = given.outbox([gone]);
    const eventIds = await given.fire(outbox, order());
    await deliverPending(outbox);
    await dismissDeliveries(outbox, { status: "dead", reason });
    await erase(outbox, { eventIds });
    assert.doesNotMatch(String((await given.row()).lastError), /410|gone/);
  },

  "dismisses in batches, and an abort keeps those that were reported": async (given) => {
    const outbox = given.outbox([gone]);
    await given.fire(outbox, ...upTo(1010).map(order));
    await drainOutbox(outbox);
    const stop = new AbortController();
    const options = { status: "dead", reason } as const;
    const onProgress = () => stop.abort(new Error("enough"));
    await assert.rejects(dismissDeliveries(outbox, { ...options, signal: stop.signal, onProgress }), /enough/);
    assert.deepEqual(await dismissDeliveries(outbox, options), { dismissed: 510 });
  },

  "a dismissal needs a reason and a valid filter": async (given) => {
    const outbox = given.outbox([gone]);
    for (
      const [options, message] of [
        [{ reason, receivers: ["hooks"], target: undefined }, /target is undefined/],
        [{ reason }, /give receivers, target, deliveryIds, fingerprint or status/],
        [{ status: "dead", reason: " " }, /reason must be a non-empty string/],
        [{ status: "failed", reason }, /status must be "dead" or "orphaned", got "failed"/],
        [{ receivers: "hooks", reason }, /receivers must be a list/],
        [{ fingerprint: "410", reason }, /eight hexadecimal digits/],
        [{ status: "dead", reason, rate: 5 }, /unknown option "rate"/],
      ] as const
    ) await assert.rejects(dismissDeliveries(outbox, options as never), { name: "TypeError", message });
  },
};
