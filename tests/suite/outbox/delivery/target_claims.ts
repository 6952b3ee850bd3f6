import assert from "node:assert/strict";
import {
  checkOutbox,
  deliverOne,
  deliverPending,
  deliverTask,
  listPauses,
  pause,
  replayEvents,
  requeueDead,
  resume,
  RetryAfter,
  showEvent,
  type TaskMessage,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { coreOf } from "../../../../src/core.ts";
import { MAX_CANDIDATES } from "../../../../src/delivery/fetcher/target_set.ts";
import { summarizeReceivers } from "../../../../src/operations/summaries/receivers.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { targetKey } from "../../../../src/storage/contract/keys.ts";
import { UPCOMING_ROWS } from "../../../../src/storage/sql/targets.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { range } from "../../storage/samples.ts";
import { clocked } from "../clocked.ts";
import type { Cases, Given } from "../given.ts";
import { failing, keyedOrder, onKeyedOrder, onOrder, order } from "../samples.ts";
import { pauseQueries } from "../../../../src/storage/sql/queries/pauses.ts";

const ACME = { receiver: "hooks", target: "acme" };
const both = { targets: () => ["acme", "other"] };
const nothing = () => {};

/** Fires `count` events, as a release whose receiver has these targets would. */
async function fireTo(given: Given, targets: string[] | undefined, count: number, ordered = false): Promise<void> {
  const outbox = given.outbox([onKeyedOrder("hooks", nothing, { ordered, ...targets && { targets: () => targets } })]);
  await given.fire(outbox, ...range(count).map((n) => keyedOrder(n)));
}

/** Healthy rows, with and without a target, lie between two parts of a paused target's backlog. */
async function deliversAroundBacklog(given: Given, ordered: boolean): Promise<void> {
  const bury = async (): Promise<void> => {
    await fireTo(given, ["other"], 3, ordered);
    await fireTo(given, undefined, 2, ordered);
    await fireTo(given, ["acme"], 110, ordered);
  };
  let delivered = 0;
  const outbox = given.outbox([onKeyedOrder("hooks", () => void delivered++, { ...both, ordered })]);
  await pause(outbox, ACME);
  await fireTo(given, ["acme"], 5, ordered);
  await bury();
  assert.deepEqual(await deliverPending(outbox), { succeeded: 5 });
  await bury();
  await using _relay = await given.relay(outbox);
  await waitFor(() => delivered === 10, { what: "the healthy rows" });
  const claimed = `select id from ${
    given.database.table("deliveries")
  } where target = 'acme' and claimed_at is not null`;
  assert.equal((await given.database.query(claimed)).length, 0);
  await resume(outbox, ACME);
  await waitFor(() => delivered === 235, { what: "the resumed target's backlog" });
}

export const targetClaimCases: Cases = {
  "rows inside a paused target's backlog are delivered": (given) => deliversAroundBacklog(given, false),
  "ordered rows inside a paused target's backlog are delivered": (given) => deliversAroundBacklog(given, true),

  "more targets than are remembered drain in full claims": async (given) => {
    const count = MAX_CANDIDATES + 200;
    await fireTo(given, range(count).map(String), 1);
    const targets = given.storage.targets!;
    let claims = 0;
    const storage = given.changed({ targets: { ...targets, claim: (request) => (claims++, targets.claim(request)) } });
    const outbox = given.outbox([onOrder("hooks", nothing, both)], { storage });
    // A pause keeps every claim by target.
    await pause(outbox, ACME);
    assert.deepEqual(await deliverPending(outbox, { concurrency: 10, batchSize: 100 }), { succeeded: count });
    assert.ok(claims <= count / 100 + 2, `${claims} claims`);
  },

  "a relay delivers a backlog behind many one-row targets": async (given) => {
    await fireTo(given, range(600).map(String), 1);
    await fireTo(given, ["acme"], 120);
    let delivered = 0;
    const { outbox, clock } = clocked(given, [onOrder("hooks", () => void delivered++, both)]);
    clock.advance({ seconds: 5 });
    await using _relay = await given.relay(outbox);
    await waitFor(() => delivered === 720, { what: "all targets" });
    assert.ok((await given.rows()).every(({ lapses }) => lapses === 0));
  },

  "many targets with a backlog each are claimed by target": async (given) => {
    await fireTo(given, range(150).map(String), 3);
    const seen: string[] = [];
    const outbox = given.outbox([onOrder("hooks", (_, { target }) => void seen.push(target), both)]);
    await fireTo(given, ["quiet"], 1);
    await fireTo(given, range(100).map(String), 1);
    await deliverPending(outbox, { concurrency: 10, batchSize: 50 });
    assert.equal(seen.length, 551);
    assert.ok(seen.indexOf("quiet") < 300, `position ${seen.indexOf("quiet")}`);
  },

  "no entry point runs a paused target, even after its receiver has lost its targets": async (given) => {
    const outbox = given.outbox([onOrder("hooks", nothing, { ...both, eager: true })]);
    await pause(outbox, ACME);
    await given.fire(outbox, order(1));
    const rowOf = async (name: string) => (await given.rows()).find(({ target }) => target === name)!;
    assert.equal((await rowOf("other")).status, "succeeded");
    assert.equal(await deliverOne(outbox, (await rowOf("acme")).id), null);
    assert.deepEqual(await outbox.transaction((tx) => deliverPending(tx)), {});
    await fireTo(given, ["other"], 2);
    const without = given.outbox([onOrder("hooks")]);
    assert.deepEqual(await drainOutbox(without), { succeeded: 2 });
    await resume(given.outbox([]), ACME);
    assert.deepEqual(await deliverPending(without), { succeeded: 1 });
    assert.equal((await rowOf("acme")).attempts, 1);
  },

  "a paused target's queued task is released": async (given) => {
    const queue: TaskMessage[] = [];
    const enqueue = (message: TaskMessage) => Promise.resolve(void queue.push(message));
    const outbox = given.outbox([onOrder("hooks", nothing, { ...both, site: "task" })], { tasks: { enqueue } });
    await given.fire(outbox, order(1));
    await deliverPending(outbox);
    await pause(outbox, ACME);
    for (const message of queue.splice(0)) await deliverTask(outbox, message);
    await deliverPending(outbox);
    const statuses = (await given.rows()).map(({ target, status }) => `${target} ${status}`).sort();
    assert.deepEqual([queue, statuses], [[], ["acme pending", "other succeeded"]]);
  },

  "a paused target is next due when its pause ends, spends no giveUpAfter time, and is then forgotten": async (
    given,
  ) => {
    const deferral = new RetryAfter({ seconds: 1 }, { counts: false });
    const { outbox, clock } = clocked(given, [
      failing("hooks", { targets: () => ["acme"], giveUpAfter: { hours: 1 } }, deferral),
    ]);
    const run = () => runOnce(outbox, { deadlineMs: 60_000, concurrency: 2, signal: undefined });
    await pause(outbox, ACME, { for: { hours: 2 } });
    await given.fire(outbox, order(1));
    assert.equal((await run()).nextDueInSeconds, 7_200);
    clock.advance({ hours: 2 });
    assert.equal((await run()).counts.failed, 1);
    clock.advance({ hours: 1, seconds: 1 });
    assert.equal((await run()).counts.dead, 1);
    assert.deepEqual((await given.storage.queries(pauseQueries).read()).records, []);
  },

  "a paused target's scheduled rows do not hide when another target is due": async (given) => {
    const later = (target: string, minutes: number) =>
      clocked(given, [onOrder("hooks", nothing, { targets: () => [target], due: { minutes } })]).outbox;
    await given.fire(later("acme", 1), ...range(UPCOMING_ROWS).map((n) => order(n)));
    const outbox = later("other", 10);
    await given.fire(outbox, order());
    await pause(outbox, ACME);
    const { nextDueInSeconds } = await runOnce(outbox, { deadlineMs: 60_000, concurrency: 2, signal: undefined });
    assert.equal(Math.round(nextDueInSeconds! / 60), 1);
  },

  "a crashed worker's slot of a target is taken over while other targets fill every claim": async (given) => {
    const seen: string[] = [];
    const options = { ...both, perTarget: { globalConcurrency: 1 } };
    const { outbox, clock } = clocked(given, [onOrder("hooks", (_, { target }) => void seen.push(target), options)]);
    await fireTo(given, ["acme"], 1);
    clock.advance({ minutes: 1 });
    const receivers = [{ key: "hooks", leaseMs: 1 }];
    const [held] = await given.storage.claim({ worker: "crashed", receivers, limit: 1, now: clock.now() });
    const record = { receiverKey: targetKey("hooks", "acme"), version: 0, holders: [held!.fence.id], starts: [] };
    await given.storage.limits!.compareAndSet(record);
    await fireTo(given, range(8).map(String), 1);
    clock.advance({ minutes: 1 });
    assert.deepEqual(await deliverPending(outbox, { limit: 1 }), { succeeded: 1 });
    assert.deepEqual(seen, ["acme"]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 8 });
  },

  "a paused target's delivery says so, and holds what is requeued or replayed": async (given) => {
    const outbox = given.outbox([failing("hooks", { ...both, maxAttempts: 1 })]);
    const [id] = await given.fire(outbox, order());
    await deliverPending(outbox);
    await pause(outbox, ACME);
    for (const reopen of [() => requeueDead(outbox), () => replayEvents(outbox, [id!])]) {
      await reopen();
      assert.deepEqual(await deliverPending(outbox), { dead: 1 });
      const { deliveries } = (await showEvent(outbox, id!))!;
      const states = deliveries.map(({ target, status, waiting }) => `${target} ${waiting?.reason ?? status}`);
      assert.deepEqual(states.sort(), ["acme paused", "other dead"]);
    }
  },

  "a target's pause is reported as such, and not as its receiver's": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("hooks", nothing, both)]);
    await given.fire(outbox, order(1), order(2));
    const { name, target, receivers, owed } = await pause(outbox, ACME);
    assert.deepEqual([name, target, receivers, owed], ["hooks", "acme", [], 2]);
    assert.deepEqual(await resume(outbox, { receiver: "hooks" }), {
      resumed: null,
      remaining: await listPauses(outbox),
    });
    assert.deepEqual(await resume(outbox, { ...ACME, target: "other" }), { resumed: null, remaining: [] });
    const [summary] = await summarizeReceivers(coreOf(outbox, "summarize"), clock.date.getTime());
    assert.deepEqual([summary!.condition, summary!.pauses.length], ["healthy", 1]);
    clock.advance({ minutes: 5 });
    const findings = async () => (await checkOutbox(outbox)).filter(({ id }) => id === "W003" || id === "W004");
    assert.deepEqual((await findings()).map(({ id }) => id), ["W003", "W004"]);
    await deliverPending(outbox);
    assert.deepEqual((await findings()).map(({ what }) => what), [
      'target "acme" of receiver "hooks" is paused until resumed',
    ]);
    await assert.rejects(pause(outbox, { ...ACME, target: "" }), /non-empty string/);
    await assert.rejects(pause(outbox, { lane: "default", target: "acme" }), /name its receiver/);
  },
};
