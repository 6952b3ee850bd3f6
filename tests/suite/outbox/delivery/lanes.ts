import assert from "node:assert/strict";
import { deliverPending, type ReceiverOptions, runRelay } from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked, living } from "../clocked.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const mailLane: ReceiverOptions = { lane: "mail" };

/** A receiver in each of three lanes. */
function threeLanes(given: Given) {
  return given.outbox([
    onOrder("stock"),
    onOrder("mail", () => {}, mailLane),
    onOrder("sms", () => {}, { lane: "sms" }),
  ]);
}

const listed = (given: Given) =>
  given.database.query(`select * from ${given.database.table("receivers")} where receiver_key = 'gone'`);

export const laneCases: Cases = {
  "lanes are served separately, and receivers without one use the default": async (given) => {
    const outbox = threeLanes(given);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { lane: "default" }), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1", "mail pending 0", "sms pending 0"]);
    assert.deepEqual(await deliverPending(outbox, { lane: "mail" }), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1", "mail succeeded 1", "sms pending 0"]);
  },

  "null means all lanes and is the default for deliverPending and drainOutbox": async (given) => {
    const outbox = threeLanes(given);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { lane: null }), { succeeded: 3 });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
    await given.fire(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 3 });
  },

  "a relay serves the default lane, a named lane, or all lanes with null": aboutTime(async (given) => {
    const outbox = threeLanes(given);
    const serve = async (lane?: string | null) => {
      await given.fire(outbox, order());
      return await runRelay(outbox, { passes: 1, ...(lane !== undefined && { lane }) });
    };
    assert.deepEqual(await serve(), { succeeded: 1 });
    assert.deepEqual(await serve("sms"), { succeeded: 2 });
    assert.deepEqual(await serve("default"), { succeeded: 2 });
    assert.deepEqual(await serve(null), { succeeded: 1 + 4 + 2 });
  }),

  "rejects an unknown lane and lists the declared ones": async (given) => {
    const outbox = threeLanes(given);
    await given.fire(outbox, order());
    for (const lane of ["mial", "", "DEFAULT"]) {
      for (const serve of [deliverPending(outbox, { lane }), runRelay(outbox, { lane, passes: 1 })]) {
        const error = await rejection(serve);
        assert.ok(error instanceof RangeError);
        assert.match(error.message, /no listed receiver declares it\. Use one of these lanes: default, mail, sms$/);
      }
    }
    assert.deepEqual(await given.outcomes(), ["stock pending 0", "mail pending 0", "sms pending 0"]);
    await deliverPending(given.outbox([onOrder("mail", () => {}, mailLane)]), { lane: "default" });
  },

  "a crashed relay's rows are reclaimed only in their lane": async (given) => {
    const outbox = threeLanes(given);
    await given.fire(outbox, order());
    const receivers = ["stock", "mail"].map((key) => ({ key, leaseMs: 1000 }));
    assert.equal((await given.storage.claim({ worker: "crashed", receivers, limit: 10 })).length, 2);
    const now = later({ minutes: 1 });
    assert.deepEqual(await deliverPending(outbox, { lane: "default", now }), { succeeded: 1 });
    assert.deepEqual(await deliverPending(outbox, { lane: "sms", now }), { succeeded: 1 });
    assert.equal((await given.row("mail")).claimedBy, "crashed");
    assert.deepEqual(await deliverPending(outbox, { lane: "mail", now }), { succeeded: 1 });
  },

  "a removed receiver's rows are orphaned in the default lane": async (given) => {
    await given.fire(given.outbox([onOrder("gone", () => {}, mailLane)]), order());
    await waitFor(async () => (await listed(given)).length === 1, { what: "the announcement" });
    const process = clocked(given, [onOrder("stock"), onOrder("mail", () => {}, mailLane)]);
    assert.deepEqual(await living(process, 18, { lane: "mail" }), {});
    assert.deepEqual(await deliverPending(process.outbox, { lane: "default" }), { orphaned: 1 });
  },

  "relays also orphan rows in the default lane": aboutTime(async (given) => {
    await given.fire(given.outbox([onOrder("gone", () => {}, mailLane)]), order());
    const { outbox, clock } = clocked(given, [onOrder("stock"), onOrder("mail", () => {}, mailLane)], {
      settings: { orphanAfter: { minutes: 3 } },
    });
    const mail = await given.relay(outbox, { lane: "mail" });
    for (const _ of upTo(9)) await clock.step({ minutes: 1 });
    await mail.stop();
    assert.equal((await given.row()).status, "pending");
    await using _all = await given.relay(outbox);
    for (const _ of upTo(5)) await clock.step({ minutes: 1 });
    await waitFor(async () => (await given.row()).status === "orphaned", { what: "the default lane" });
  }),

  "owed deliveries follow a receiver to its new lane": async (given) => {
    const plain = given.outbox([onOrder("stock")]);
    const moved = given.outbox([onOrder("stock", () => {}, mailLane)]);
    await given.fire(plain, order());
    assert.deepEqual(await deliverPending(moved, { lane: "default" }), {});
    assert.deepEqual(await deliverPending(moved, { lane: "mail" }), { succeeded: 1 });
    await given.fire(moved, order());
    assert.deepEqual(await deliverPending(plain, { lane: "default" }), { succeeded: 1 });
  },

  "an eager receiver is attempted where it is fired, whatever its lane": async (given) => {
    await given.fire(given.outbox([onOrder("mail", () => {}, { ...mailLane, eager: true })]), order());
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1"]);
  },

  "a slow lane does not delay another": async (given) => {
    const gate = Promise.withResolvers<void>();
    const outbox = given.outbox([onOrder("mail", () => gate.promise, mailLane), onOrder("stock")]);
    await using _mail = await given.relay(outbox, { lane: "mail" });
    await using _stock = await given.relay(outbox);
    try {
      await given.fire(outbox, order(1), order(2));
      await waitFor(async () => (await given.outcomes()).filter((one) => one === "stock succeeded 1").length === 2, {
        what: "the default lane",
      });
      assert.ok((await given.outcomes()).every((one) => !one.startsWith("mail succeeded")));
    } finally {
      gate.resolve();
    }
  },
};
