import assert from "node:assert/strict";
import {
  deliverOne,
  deliverPending,
  deliverTask,
  listPauses,
  pause,
  resume,
  RetryAfter,
  type TaskMessage,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, later } from "../given.ts";
import { failing, keyedOrder, onKeyedOrder, onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { pauseQueries } from "../../../../src/storage/sql/queries/pauses.ts";

const MAIL = { receiver: "mail" };
const nothing = () => {};

export const pausingCases: Cases = {
  "no entry point claims a paused receiver's rows": async (given) => {
    const receivers = [onOrder("mail", nothing, { eager: true }), onOrder("stock")];
    await pause(given.outbox(receivers), MAIL);
    const outbox = given.outbox(receivers);
    await given.fire(outbox, order(1));
    assert.deepEqual(await deliverPending(outbox, { limit: 10 }), { succeeded: 1 });
    assert.equal(await deliverOne(outbox, (await given.row("mail")).id), null);
    assert.deepEqual(await outbox.transaction((tx) => deliverPending(tx, { limit: 10 })), {});
    const [row] = await given.database.query(
      `select claimed_at from ${given.database.table("deliveries")} where receiver_key = 'mail'`,
    );
    assert.equal(row!.claimed_at, null);
    assert.deepEqual(await drainOutbox(outbox), {});
    await resume(given.outbox([]), MAIL);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.equal((await given.row("mail")).attempts, 1);
  },

  "a lane's pause covers receivers added later, and ends separately from theirs": async (given) => {
    const mail = onKeyedOrder("mail", nothing, { lane: "slow", ordered: true });
    await pause(given.outbox([mail]), { lane: "slow" });
    const outbox = given.outbox([
      mail,
      onKeyedOrder("sms", nothing, { lane: "slow", globalConcurrency: 1 }),
      onKeyedOrder("stock"),
    ]);
    await given.fire(outbox, keyedOrder(1));
    await pause(outbox, MAIL);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    const { resumed, remaining } = await resume(outbox, { lane: "slow" });
    assert.deepEqual([resumed!.receivers, remaining.map(({ name }) => name)], [["mail", "sms"], ["mail"]]);
    await deliverPending(outbox);
    assert.deepEqual((await given.outcomes()).sort(), ["mail pending 0", "sms succeeded 1", "stock succeeded 1"]);
  },

  "a running relay obeys another process's pause within a poll, and its resume at once": aboutTime(async (given) => {
    const receivers = [onOrder("mail"), onOrder("stock")];
    const { outbox, clock } = clocked(given, receivers, { settings: { poll: { seconds: 1 } } });
    await using _relay = await given.relay(outbox);
    await clock.step({ seconds: 1 });
    const operator = given.outbox(receivers);
    await pause(operator, MAIL);
    await clock.step({ seconds: 1 });
    await given.fire(outbox, order(1));
    await waitFor(async () => (await given.row("stock")).status === "succeeded", { what: "the other receiver" });
    assert.equal((await given.row("mail")).status, "pending");
    await resume(operator, MAIL);
    await waitFor(async () => (await given.row("mail")).status === "succeeded", { what: "the resumed receiver" });
  }),

  "rows claimed before a pause are released, and the running one finishes": async (given) => {
    const claimed: number[] = [];
    const { outbox, clock } = clocked(given, [onOrder("mail", async () => {
      claimed.push((await pause(given.outbox([onOrder("mail")]), MAIL)).claimed);
      clock.advance({ seconds: 1 });
    }, { lease: { minutes: 10 } })]);
    await given.fire(outbox, order(1), order(2), order(3));
    await deliverPending(outbox);
    assert.deepEqual(claimed, [3]);
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1", "mail pending 0", "mail pending 0"]);
  },

  "a queued task is released, and enqueued again after the pause": async (given) => {
    const queue: TaskMessage[] = [];
    const enqueue = (message: TaskMessage) => Promise.resolve(void queue.push(message));
    const open = () => given.outbox([onOrder("mail", nothing, { site: "task" })], { tasks: { enqueue } });
    const outbox = open();
    await given.fire(outbox, order(1));
    await deliverPending(outbox);
    await pause(outbox, MAIL);
    assert.equal(await deliverTask(open(), queue.pop()!), null);
    await deliverPending(outbox);
    assert.deepEqual([queue, await given.outcomes()], [[], ["mail pending 0"]]);
    await resume(outbox, MAIL);
    await deliverPending(outbox);
    assert.equal(await deliverTask(outbox, queue.pop()!), "succeeded");
  },

  "paused rows are next due when the pause ends": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("mail")]);
    const run = () => runOnce(outbox, { deadlineMs: 60_000, concurrency: 1, signal: undefined });
    await given.fire(outbox, order(1));
    const reason = `it's "down" \\ 😀\n\0`;
    const { since } = await pause(outbox, MAIL, { reason });
    assert.equal((await run()).nextDueInSeconds, null);
    clock.advance({ minutes: 1 });
    await pause(outbox, MAIL, { for: { hours: 1 }, actor: "ops" });
    const until = new Date(clock.date.getTime() + 3_600_000);
    assert.deepEqual(await listPauses(outbox), [{
      scope: "receiver",
      name: "mail",
      receivers: ["mail"],
      reason,
      actor: "ops",
      since,
      until,
    }]);
    assert.equal((await run()).nextDueInSeconds, 3600);
    clock.advance({ hours: 1 });
    assert.deepEqual([(await run()).counts.succeeded, await listPauses(outbox)], [1, []]);
  },

  "giveUpAfter excludes every pause, and overlapping ones once": async (given) => {
    const deferral = new RetryAfter({ seconds: 1 }, { counts: false });
    const { outbox, clock } = clocked(given, [failing("mail", { giveUpAfter: { hours: 1 } }, deferral)]);
    await pause(outbox, MAIL);
    clock.advance({ hours: 5 });
    await given.fire(outbox, order(1));
    await pause(outbox, { lane: "default" }, { for: { hours: 1 } });
    clock.advance({ hours: 2 });
    await resume(outbox, MAIL);
    clock.advance({ minutes: 30 });
    await pause(outbox, MAIL, { for: { hours: 3 } });
    clock.advance({ hours: 3, minutes: 29 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ minutes: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
  },

  "a paused receiver's rows are not orphaned": async (given) => {
    const outbox = given.outbox([onOrder("mail")]);
    await given.fire(outbox, order(1));
    await pause(outbox, MAIL);
    await given.quiet();
    const drain = () => drainOutbox(given.outbox([onOrder("stock")]), { now: later({ hours: 1 }) });
    assert.deepEqual(await drain(), {});
    await resume(outbox, MAIL);
    assert.deepEqual(await drain(), { orphaned: 1 });
  },

  "a pause that loses a race builds on the winner's": async (given) => {
    let winner: Promise<unknown> | undefined;
    const compareAndSet: ReturnType<typeof pauseQueries>["compareAndSet"] = async (record) => {
      await (winner ??= pause(given.outbox([onOrder("mail")]), MAIL, { reason: "first" }));
      return await given.storage.queries(pauseQueries).compareAndSet(record);
    };
    const outbox = given.outbox([onOrder("mail")], {
      storage: given.changedQueries(pauseQueries, { compareAndSet }),
    });
    await pause(outbox, MAIL, { actor: "second" });
    assert.deepEqual((await listPauses(outbox)).map(({ reason, actor }) => [reason, actor]), [["first", "second"]]);
  },

  "invalid requests and dry runs pause nothing": async (given) => {
    const outbox = given.outbox([onOrder("mail")]);
    await assert.rejects(pause(outbox, { receiver: "male" }), RangeError);
    await assert.rejects(resume(outbox, { lane: "slow" }), /the lanes are default/);
    await assert.rejects(pause(outbox, "mail" as never), /either \{ receiver/);
    await assert.rejects(pause(outbox, { ...MAIL, lane: "default" }), /either \{ receiver/);
    await assert.rejects(pause(outbox, MAIL, { until: later({ hours: -1 }) }), /has passed/);
    await assert.rejects(pause(outbox, MAIL, { until: later({ hours: 1 }), for: { hours: 1 } }), /not both/);
    await assert.rejects(pause(outbox, MAIL, { reason: "x".repeat(1001) }), /at most 1000/);
    await pause(outbox, MAIL, { dryRun: true });
    assert.deepEqual(await resume(outbox, MAIL), { resumed: null, remaining: [] });
  },
};
