import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, deliverPending, event, fireAll, receiver } from "@owed/outbox";
import { AttemptTimeouts } from "../../../../src/delivery/executor/attempt_timeouts.ts";
import { TransactionBudget, TransactionSlots } from "../../../../src/delivery/executor/transaction_slots.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { range } from "../../../suite/storage/samples.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { attemptOf, coreOf } from "../given.ts";
import { VirtualTime } from "../../../support/virtual_time.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const slotsFor = (capacity: number, reserved: number, receivers: number) =>
  new TransactionSlots(new TransactionBudget(capacity), receivers, reserved);
const takeAll = (slots: TransactionSlots, key: string) => range(20).filter(() => slots.tryAcquire(key)).length;

it("reserves slots only for other receivers that have none", () => {
  assert.equal(takeAll(slotsFor(15, 3, 1), "a"), 15);
  assert.equal(takeAll(slotsFor(15, 3, 2), "a"), 14);
  const slots = slotsFor(15, 3, 9);
  assert.deepEqual(["a", "b", "c", "d", "e"].map((key) => takeAll(slots, key)), [12, 1, 1, 1, 0]);
});

it("reserves a slot for another outbox's receiver of the same name, until its relay stops", async () => {
  const budget = new TransactionBudget(4);
  const [first, second] = [new TransactionSlots(budget, 1, 2), new TransactionSlots(budget, 1, 2)];
  const relay = second.addWorker();
  assert.equal(takeAll(first, "a"), 3);
  second.tryAcquire("a")!();
  const waiting = first.wait("a", undefined);
  relay[Symbol.dispose]();
  assert.ok(await waiting);
  assert.equal(budget.free, 0);
});

it("keeps nothing of a member that no longer holds a slot or waits for one", async () => {
  const budget = new TransactionBudget(2);
  const earlier = new TransactionSlots(budget, 5, 1);
  const release = earlier.tryAcquire("a")!;
  assert.equal(earlier.tryAcquire("a"), undefined);
  const abort = new AbortController();
  const [granted, aborted] = [earlier.wait("a", undefined), earlier.wait("a", abort.signal)];
  abort.abort();
  await aborted;
  release();
  (await granted)!();
  assert.equal(budget.active.size, 0);
  assert.equal(takeAll(new TransactionSlots(budget, 5, 0), "a"), 2);
});

it("keeps connections for a receiver's other targets", () => {
  const slots = slotsFor(15, 3, 1);
  const taken = ["hung", "healthy"].map((target) => range(20).filter(() => slots.tryAcquire("a", target)).length);
  assert.deepEqual(taken, [12, 1]);
});

it("serves waiting receivers in turn", async () => {
  const slots = slotsFor(1, 0, 2);
  const release = slots.tryAcquire("a")!;
  const served: string[] = [];
  const waits = ["a1", "a2", "a3", "b1", "b2"].map(async (name) => {
    const release = await slots.wait(name[0]!, new AbortController().signal);
    served.push(name);
    release!();
  });
  release();
  await Promise.all(waits);
  assert.deepEqual(served, ["a1", "b1", "a2", "b2", "a3"]);
});

it("keeps its capacity after an aborted wait and a repeated release", async () => {
  const slots = slotsFor(1, 0, 1);
  const release = slots.tryAcquire("a")!;
  const abort = new AbortController();
  const wait = slots.wait("a", abort.signal);
  abort.abort();
  assert.equal(await wait, undefined);
  release();
  release();
  assert.equal(takeAll(slots, "a"), 1);
});

it("a paused timeout keeps its remaining time", async () => {
  using time = new VirtualTime();
  const { attempt, interruptions } = attemptOf(coreOf({}, {}, { timeout: { seconds: 5 } }), 1);
  const timeouts = new AttemptTimeouts();
  timeouts.add(attempt, performance.now());
  await time.pass(2_000);
  await timeouts.excluding([attempt], time.pass(61_000));
  await time.pass(2_990);
  assert.equal(interruptions.length, 0);
  await time.pass(10);
  assert.equal(interruptions.length, 1);
});

it("on libSQL, other writes overtake receivers that wait for a transaction", async () => {
  await using file = temporaryFile();
  const Sent = event<number>("parcel.sent");
  const gate = Promise.withResolvers<void>();
  let calls = 0;
  let opened = 0;
  const mail = receiver(Sent, "mail", async (_, ctx) => {
    calls++;
    await ctx.transaction();
    opened++;
    await gate.promise;
  });
  await using outbox = createOutbox({
    storage: libsqlStorage(() => queuedClient(createClient({ url: file.url }))),
    receivers: [mail],
  });
  await outbox.storage.migrate();
  await outbox.transaction((tx) => fireAll(tx, range(30).map((n) => Sent(n))));
  const delivering = deliverPending(outbox, { concurrency: 30 });
  await waitFor(() => calls === 30 && opened === 1, { what: "all handlers to start" });
  const openedBeforeWrite = backendOf(outbox.storage).transaction(() => Promise.resolve(opened));
  gate.resolve();
  assert.deepEqual(await delivering, { succeeded: 30 });
  assert.equal(await openedBeforeWrite, 1);
});
