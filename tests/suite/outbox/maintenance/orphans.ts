import assert from "node:assert/strict";
import {
  type CreateOutboxOptions,
  deliverPending,
  deliverTask,
  dismissDeliveries,
  event,
  type Outbox,
  receiver,
  type TaskMessage,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { aboutTime } from "../timing.ts";
import { untilIdle } from "../../../support/virtual_time.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { clocked, living } from "../clocked.ts";
import type { Cases, Given } from "../given.ts";
import { failing, onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

/** Firing announces receivers in the background. Other cases' outboxes may still be announcing theirs. */
async function announced({ database }: Given, ...keys: string[]): Promise<void> {
  const listed = `select * from ${database.table("receivers")} where receiver_key in ('${keys.join("', '")}')`;
  await waitFor(async () => (await database.query(listed)).length === keys.length, { what: "the announcement" });
}

/** An order is owed to `gone`, and the outbox of a release that does not list it any more. */
async function removed(given: Given, options: Partial<CreateOutboxOptions> = {}) {
  const before = given.outbox([onOrder("stays"), onOrder("gone")]);
  await given.fire(before, order());
  await announced(given, "stays", "gone");
  const process = clocked(given, [onOrder("stays")], options);
  process.clock.advance({ seconds: 1 }); // what was fired went by the database's clock, which is finer
  return process;
}

const announce = (given: Given, { clock }: ReturnType<typeof clocked>) =>
  given.storage.announce({ app: "app", release: "other", receivers: ["gone"], now: clock.now() });

/** Orphans every due delivery, as a release without receivers would. */
async function orphanAll(given: Given, firing: Outbox, orphaned: number): Promise<void> {
  await backgroundWork(firing);
  assert.deepEqual(await drainOutbox(given.outbox([])), { orphaned });
}

/** The ways in which a process delivers. Each resolves once nothing is owed. */
const DELIVERERS: Record<string, (given: Given, outbox: Outbox) => Promise<unknown>> = {
  "a pass": (_, outbox) => deliverPending(outbox),
  "a drain": (_, outbox) => drainOutbox(outbox),
  "a single run": (_, outbox) => runOnce(outbox, { deadlineMs: 600_000, concurrency: 1, signal: undefined }),
  async "a relay"(given, outbox) {
    await using _relay = await given.relay(outbox, { concurrency: 1 });
    await waitFor(
      async () =>
        (await given.rows()).every(({ status }) => status !== "orphaned") &&
        (await given.storage.queries(monitorQueries).health()).owed === 0,
      { what: "the deliveries" },
    );
  },
};

const Moved = event<{ step: number }>("parcel.moved", { key: () => "parcel-1" });

const reopeningCases: Cases = Object.fromEntries(
  Object.entries(DELIVERERS).flatMap(([name, deliver]) => [
    [`${name} runs the orphans of a receiver that is back, but not a dismissed one`, async (given: Given) => {
      const before = given.outbox([onOrder("mail")]);
      await given.fire(before, order(1), order(2), order(3));
      await orphanAll(given, before, 3);
      await dismissDeliveries(before, { deliveryIds: [(await given.rows())[1]!.id], reason: "sent by hand" });
      const sent: number[] = [];
      const outbox = given.outbox([onOrder("mail", ({ orderId }) => void sent.push(orderId))]);
      // Its announcement after a fire does not look for orphans.
      await given.fire(outbox, order(4));
      await backgroundWork(outbox);
      await deliver(given, outbox);
      assert.deepEqual(sent.toSorted(), [1, 3, 4]);
    }],

    [`${name} runs an ordering key's orphans before its later deliveries`, async (given: Given) => {
      const steps: number[] = [];
      const track = receiver(Moved, "track", ({ step }) => void steps.push(step), { ordered: true });
      const before = given.outbox([track]);
      await given.fire(before, Moved({ step: 1 }), Moved({ step: 2 }));
      await orphanAll(given, before, 2);
      await given.fire(before, Moved({ step: 3 }));
      const storage = given.changed({
        // Slow enough for a claim to come first, unless it waits.
        async announce(announcement) {
          await takeTime(50);
          return await given.storage.announce(announcement);
        },
      });
      await deliver(given, given.outbox([track], { storage }));
      assert.deepEqual(steps, [1, 2, 3]);
    }],
  ]),
);

export const orphanCases: Cases = {
  ...reopeningCases,

  "an eager attempt does not overtake its key's orphans": async (given) => {
    const steps: number[] = [];
    const track = (eager: boolean) =>
      receiver(Moved, "track", ({ step }) => void steps.push(step), { ordered: true, eager });
    const before = given.outbox([track(false)]);
    await given.fire(before, Moved({ step: 1 }));
    await orphanAll(given, before, 1);
    const web = given.outbox([track(true)]);
    await given.fire(web, Moved({ step: 2 }));
    await backgroundWork(web);
    await deliverPending(web);
    assert.deepEqual(steps, [1, 2]);
  },

  "a pass whose announcement fails does not overtake its key's orphans": async (given) => {
    const steps: number[] = [];
    const track = receiver(Moved, "track", ({ step }) => void steps.push(step), { ordered: true });
    const before = given.outbox([track]);
    await given.fire(before, Moved({ step: 1 }));
    await orphanAll(given, before, 1);
    await given.fire(before, Moved({ step: 2 }));
    let isReachable = false;
    const storage = given.changed({
      announce: (announcement) =>
        isReachable ? given.storage.announce(announcement) : Promise.reject(new Error("lost")),
    });
    const outbox = given.outbox([track], { storage });
    await assert.rejects(deliverPending(outbox), /lost/);
    isReachable = true;
    await deliverPending(outbox);
    assert.deepEqual(steps, [1, 2]);
  },

  "a relay that was cut off does not overtake its key's orphans": aboutTime(async (given) => {
    const steps: number[] = [];
    const track = receiver(Moved, "track", ({ step }) => void steps.push(step), { ordered: true });
    let connection = Promise.resolve();
    const storage = given.changed({
      async announce(announcement) {
        await connection;
        return await given.storage.announce(announcement);
      },
    });
    const { outbox, clock } = clocked(given, [track], { storage, settings: { wake: "poll" } });
    await using _relay = await given.relay(outbox);
    await untilIdle();
    const web = given.outbox([track]);
    await given.fire(web, Moved({ step: 1 }));
    await orphanAll(given, web, 1);
    await given.fire(web, Moved({ step: 2 }));
    const reconnected = Promise.withResolvers<void>();
    connection = reconnected.promise;
    await clock.step({ hours: 2 });
    reconnected.resolve();
    await waitFor(() => steps.length === 2, { what: "the deliveries" });
    assert.deepEqual(steps, [1, 2]);
  }),

  "a reopened orphan keeps its attempts, due time and place in the queue": async (given) => {
    const mail = failing("mail", { due: { minutes: 1 } });
    const first = clocked(given, [mail]);
    await given.fire(first.outbox, order());
    assert.deepEqual(await living(first, 2), { failed: 1 });
    const failed = await given.row("mail");
    assert.deepEqual(await living(clocked(given, [onOrder("other")]), 40), { orphaned: 1 });
    const outbox = given.outbox([mail]);
    await deliverPending(outbox, { limit: 0 });
    await backgroundWork(outbox);
    const { status, attempts, dueAt, availableAt } = await given.row("mail");
    assert.deepEqual([status, attempts, dueAt, availableAt], ["pending", 1, failed.dueAt, failed.availableAt]);
  },

  "a process that only fires reopens nothing": async (given) => {
    const before = given.outbox([onOrder("mail")]);
    await given.fire(before, order(1));
    await orphanAll(given, before, 1);
    const web = given.outbox([onOrder("mail")]);
    await given.fire(web, order(2));
    await backgroundWork(web);
    assert.deepEqual(await given.outcomes(), ["mail orphaned 0", "mail pending 0"]);
  },

  "a task worker reopens the orphans of its receivers": async (given) => {
    const messages: TaskMessage[] = [];
    const tasks = { enqueue: (message: TaskMessage) => Promise.resolve(void messages.push(message)) };
    const encode = receiver(StockReserved, "encode", () => {}, { site: "task" });
    const before = given.outbox([onOrder("mail")]);
    await given.fire(before, order());
    await orphanAll(given, before, 1);
    const relay = given.outbox([encode], { tasks });
    await given.fire(relay, StockReserved({ orderId: 1 }));
    await deliverPending(relay);
    const worker = given.outbox([encode, onOrder("mail")], { tasks });
    assert.equal(await deliverTask(worker, messages[0]!), "succeeded");
    await backgroundWork(worker);
    assert.deepEqual(await given.outcomes(), ["mail pending 0", "encode succeeded 1"]);
  },

  "an unknown receiver's row is orphaned after the grace period": async (given) => {
    const process = await removed(given);
    assert.deepEqual(await living(process, 14), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
    assert.deepEqual(await living(process, 3), { orphaned: 1 });
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone orphaned 0"]);
    assert.match((await given.row("gone")).lastError!, /No process has listed receiver "gone" lately/);
    assert.match(given.logs.problems().join("\n"), /^warning: deliveries of receiver gone are orphaned[^\n]*$/);
    assert.match(given.logs.problems()[0]!, /run "owed dismiss .*--receiver gone --status orphaned --reason removed"$/);
  },

  "each row's grace period starts at its due time": async (given) => {
    const before = given.outbox([failing("gone")]);
    await given.fire(before, order(1));
    await deliverPending(before); // due again in five minutes
    await given.fire(before, order(2));
    const process = clocked(given, [onOrder("stays")]);
    assert.deepEqual(await living(process, 18), { orphaned: 1 });
    assert.deepEqual(await given.outcomes(), ["gone failed 1", "gone orphaned 0"]);
    assert.deepEqual(await living(process, 5), { orphaned: 1 });
  },

  "rows are kept while another process registers the receiver": async (given) => {
    const process = await removed(given);
    assert.deepEqual(await living(process, 10), { succeeded: 1 });
    await announce(given, process);
    assert.deepEqual(await living(process, 14), {});
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
    assert.deepEqual(await living(process, 2), { orphaned: 1 });
  },

  "other processes get the grace period to return after an outage": async (
    given,
  ) => {
    const process = await removed(given);
    assert.deepEqual(await living(process, 1), { succeeded: 1 });
    await announce(given, process);
    process.clock.advance({ hours: 3 }); // nobody could announce
    assert.deepEqual(await living(process, 14), {});
    await announce(given, process); // the other process is back
    assert.deepEqual(await living(process, 14), {});
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
  },

  "a process whose announcements fail orphans nothing": async (given) => {
    let failing = true;
    const storage = given.changed({
      announce: (announcement) =>
        failing && announcement.app === "app"
          ? Promise.reject(new Error("down"))
          : given.storage.announce(announcement),
    });
    const process = await removed(given, { storage });
    assert.deepEqual(await living(process, 40), { succeeded: 1 });
    failing = false;
    assert.deepEqual(await living(process, 14), {});
    assert.deepEqual(await living(process, 10), { orphaned: 1 });
  },

  "a newly started process orphans nothing": async (given) => {
    const { clock } = await removed(given);
    clock.advance({ hours: 3 });
    const outbox = given.outbox([onOrder("stays")]);
    assert.deepEqual(await deliverPending(outbox, { now: clock.date }), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stays succeeded 1", "gone pending 0"]);
  },

  "the grace period is configurable": async (given) => {
    const process = await removed(given, { settings: { orphanAfter: { minutes: 4 } } });
    assert.deepEqual(await living(process, 3), { succeeded: 1 });
    assert.deepEqual(await living(process, 4), { orphaned: 1 });
  },

  "draining skips the grace period": async (given) => {
    const { outbox } = await removed(given);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1, orphaned: 1 });
  },

  "a receiver that is not durable any more has no rows to run": async (given) => {
    let ran = 0;
    await removed(given);
    const outbox = given.outbox([onOrder("stays"), onOrder("gone", () => ran++, { mode: "inline" })]);
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1, orphaned: 1 });
    assert.equal(ran, 0);
  },

  "orphaning is not counted or logged as a failed attempt": async (given) => {
    await drainOutbox((await removed(given)).outbox);
    assert.deepEqual(given.logs.lines("warning"), []);
  },

  "one call orphans many rows": async (given) => {
    const before = given.outbox([onOrder("gone"), receiver(StockReserved, "gone too", () => {})]);
    await given.fire(before, ...Array(30).fill(order()), ...Array(30).fill(StockReserved({ orderId: 1 })));
    await announced(given, "gone", "gone too");
    const outbox = given.outbox([], { events: [OrderPlaced, StockReserved], settings: { batchSize: 7 } });
    assert.deepEqual(await drainOutbox(outbox), { orphaned: 60 });
  },
};
