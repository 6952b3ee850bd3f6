import assert from "node:assert/strict";
import {
  checkOutbox,
  consumer,
  deliverPending,
  deliverTask,
  event,
  handle,
  type Outbox,
  pause,
  PermanentFailure,
  publish,
  receiveMessage,
  receiver,
  retryParked,
  showEvent,
  showMessage,
  type TaskMessage,
} from "../../../../mod.ts";
import { unavailable } from "../../../../src/brokers/shared/errors.ts";
import { createDashboard } from "../../../../src/dashboard/mod.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { message } from "../../consuming/samples.ts";
import { clocked } from "../clocked.ts";
import { type Case, type Cases, type Given, later, upTo } from "../given.ts";
import { aboutTime } from "../timing.ts";
import { formatAge } from "../../../../src/util/duration.ts";

const nothing = () => {};
const refuse = () => Promise.reject(new PermanentFailure("refused"));
const Old = event<object>("changed", { key: () => "one" });
const New = event<object>("changed", { version: 2 });
const Added = event<object>("added");
const task = receiver(Old, "encode", nothing, { site: "task" });

/** The findings about work, a line each. */
async function check(outbox: Outbox, now?: Date): Promise<string> {
  const findings = (await checkOutbox(outbox, now && { now })).filter(({ id }) => id.startsWith("W"));
  return findings.map(({ id, level, what }) => `${id} ${level} ${what}`).join("\n");
}

async function page(outbox: Outbox, query: string): Promise<string> {
  const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "ops" }) });
  return await (await dashboard(new Request(`http://localhost/?page=${query}`))).text();
}

function warnings({ logs }: Given): string {
  return ["relay", "delivery", "consuming"].flatMap((category) => logs.lines("warning", category)).join("\n");
}

/** Lets two leases lapse on each delivery of the receiver. */
async function makeSuspects({ storage }: Given, key: string): Promise<void> {
  for (const _ of upTo(2)) {
    await storage.claim({ worker: "killed", receivers: [{ key, leaseMs: 1 }], limit: 100 });
    await takeTime(5);
  }
}

/** The partner accepts no call at first, and then answers every new one. */
function namesHungAttempts(options: { concurrency?: number }, hung: number): Case {
  return aboutTime(async (given) => {
    let isHanging = true;
    let answered = 0;
    const notify = () => isHanging ? takeTime(200_000) : void answered++;
    const receivers = [receiver(Added, "partner", notify, options), receiver(Old, "audit", nothing)];
    const outbox = given.outbox(receivers);
    await given.fire(outbox, ...upTo(30).map(() => Added({})));
    await using _relay = await given.relay(outbox, { concurrency: 10 });
    await takeTime(30_000);
    isHanging = false;
    await takeTime(92_000);

    const cause = (times: string): string => `a slot: ${hung} attempts of "partner" have been running for ${times}`;
    const remedy = "To run the waiting deliveries now, start another relay. If the attempts hang, give their receiver";
    const said = `${cause("2 min, and the first times out in 3 min")}. ${remedy}`;
    assert.match(warnings(given), new RegExp(`receiver partner has a due delivery .* ${cause(".*")}. ${remedy}`));
    const finding = (await checkOutbox(outbox)).find(({ id }) => id === "W007")!;
    assert.match(`${finding.what}. ${finding.hint}`, new RegExp(`^receiver "partner" has waited .* ${said}`));
    const overview = (await page(outbox, "overview")).replaceAll("&quot;", '"');
    assert.match(overview, new RegExp(`partner</strong> waits for ${said}`));

    await using _another = await given.relay(given.outbox(receivers), { concurrency: 10 });
    await takeTime(10_000);
    assert.equal(answered, 30 - hung);
  });
}

export const namedWaitCases: Cases = {
  "check names a queue of crash suspects, although one starts every few seconds": aboutTime(async (given) => {
    const outbox = given.outbox([receiver(Added, "report", () => takeTime(8000))]);
    await given.fire(outbox, ...upTo(20).map(() => Added({})));
    await makeSuspects(given, "report");
    await using _ = await given.relay(outbox);
    await takeTime(20_000);
    assert.equal(await check(outbox), "");
    await takeTime(105_000);
    assert.match(await check(outbox), /^W007 info receiver "report" .* crash .*$/);
    await pause(outbox, { receiver: "report" });
    await takeTime(20_000);
    assert.doesNotMatch(await check(outbox), /crash/);
  }),

  "crash suspects that wait their turn behind quick handlers are not stalled": aboutTime(async (given) => {
    const storage = given.changed({ claim: (...args) => takeTime(700).then(() => given.storage.claim(...args)) });
    const receivers = [receiver(Added, "report", () => takeTime(100_000)), receiver(New, "mail", nothing)];
    const outbox = given.outbox(receivers, { storage, settings: { batchSize: 2 } });
    await given.fire(outbox, Added({}), Added({}));
    await makeSuspects(given, "report");
    await given.fire(outbox, ...upTo(400).map(() => New({})));
    await using _ = await given.relay(outbox);
    await takeTime(170_000);
    assert.match(await check(outbox), /^W007 info receiver "report" .* crash .*$/);
    assert.doesNotMatch(warnings(given), /stalled/);
  }),

  "after a rollback, show and check name the events that need the other release": async (given) => {
    const ids = await given.fire(given.outbox([receiver([New, Added], "sync", nothing)]), New({}), Added({}));
    const old = given.outbox([receiver(Old, "sync", nothing), receiver(Added, "other", nothing)]);
    await deliverPending(old);
    for (const id of ids) assert.equal((await showEvent(old, id))!.deliveries[0]!.waiting!.reason, "undeclared");
    assert.match(
      await check(old),
      /^W009 info 1 delivery .* "added" is not declared.*\nW009 info .* version 2, which is newer.*$/,
    );
  },

  "a count of deliveries that need another release is marked if it is partial": async (given) => {
    await given.fire(given.outbox([receiver(New, "sync", nothing)]), ...upTo(1001).map(() => New({})));
    assert.match(await check(given.outbox([receiver(Old, "sync", nothing)])), /W009 info at least 1000 deliveries/);
  },

  "a rolled-back relay warns once, and tells operators who have the newer release": aboutTime(async (given) => {
    const newer = given.outbox([receiver(New, "sync", nothing)]);
    const [id] = await given.fire(newer, New({}), New({}));
    await using _old = await given.relay(given.outbox([receiver(Old, "sync", nothing)]));
    await takeTime(50_000);
    assert.equal(warnings(given), "");
    await takeTime(110_000);
    assert.match(warnings(given), /^deliveries of receiver sync are waiting for another release.*Deploy.*$/);
    assert.match(await check(newer), /^W009 info 2 deliveries .* newer than relay .*$/);
    assert.match((await showEvent(newer, id!))!.deliveries[0]!.waiting!.message, /version 2/);
    assert.match(await page(newer, "overview"), /waits for another release/);
    await deliverPending(newer, { now: later({ minutes: 1 }) });
    assert.equal(await check(newer), "");
  }),

  "short-lived processes warn of a rollback too": aboutTime(async (given) => {
    await given.fire(given.outbox([receiver(New, "sync", nothing)]), New({}));
    for (const _ of upTo(3)) {
      assert.equal(warnings(given), "");
      await deliverPending(given.outbox([receiver(Old, "sync", nothing)]));
      await takeTime(40_000);
    }
    assert.match(warnings(given), /another release/);
  }),

  "messages that need another release are named, and logged once": async (given) => {
    const { outbox, clock } = clocked(given, []);
    const billing = consumer("billing", { outbox, handlers: { changed: handle(Old, nothing) } });
    for (const id of ["a", "b"]) await receiveMessage(billing, message({ id, key: id, topic: "changed", version: 2 }));
    assert.equal(warnings(given), "");
    for (const _ of upTo(4)) {
      clock.advance({ seconds: 30 });
      await retryParked(billing);
    }
    assert.match(warnings(given), /^messages of consumer billing are waiting for another release.*$/);
    assert.match(await check(outbox), /^W009 info consumer "billing" has 2 messages .* version 2 of topic "changed"$/);
    assert.match((await showMessage(outbox, "a"))[0]!.lastError!, /version 2/);
  },

  "a key waits for another release once for each version, and then goes on": async (given) => {
    const { outbox, clock } = clocked(given, []);
    let handled = 0;
    const billing = consumer("billing", { outbox, handlers: { changed: handle(Old, () => void handled++) } });
    for (const version of [2, 2, 3, 2, 3, 1]) await receiveMessage(billing, message({ topic: "changed", version }));
    const counts: number[] = [];
    for (const _ of upTo(33)) {
      clock.advance({ minutes: 1 });
      await retryParked(billing);
      counts.push(handled);
    }
    assert.deepEqual([counts[28], counts[32]], [0, 1]);
  },

  "reports dead messages, and retries that no consumer runs": async (given) => {
    const outbox = given.outbox([]);
    const handlers = { changed: handle(Old, refuse), added: handle(Added, () => Promise.reject(new Error("later"))) };
    const billing = consumer("billing", { outbox, handlers });
    for (const topic of ["changed", "added"]) await receiveMessage(billing, message({ topic }));
    assert.equal(await check(outbox), 'W012 info consumer "billing" has 1 dead message');
    assert.match(await check(outbox, later({ hours: 1 })), /^W012 warning .* parked messages whose retry has been due/);
  },

  "tells a blocked key from an ordered receiver without a relay": async (given) => {
    const outbox = given.outbox([receiver(Old, "sync", refuse, { ordered: true, onDead: "block" })]);
    await given.fire(outbox, Old({}), Old({}));
    assert.match(await check(outbox, later({ minutes: 2 })), /^W003 info .*"sync"$/);
    await deliverPending(outbox);
    assert.match(await check(outbox, later({ minutes: 2 })), /^W005 .*\nW010 info .* 1 ordering key blocked.*$/);
  },

  "reports orphaned deliveries": async (given) => {
    await given.fire(given.outbox([receiver(Old, "gone", nothing)]), Old({}));
    const [row] = await given.storage.claim({ worker: "w", receivers: [{ key: "gone", leaseMs: 60_000 }], limit: 1 });
    await given.storage.settle([{ fence: row!.fence, settlement: { kind: "orphaned", error: "unlisted" } }]);
    assert.equal(await check(given.outbox([])), 'W011 info 1 delivery is orphaned, for "gone" (1)');
  },

  "reports a task until a worker takes it": async (given) => {
    const queue: TaskMessage[] = [];
    const tasks = { enqueue: (sent: TaskMessage) => Promise.resolve(void queue.push(sent)) };
    const outbox = given.outbox([task], { tasks, settings: { lease: { hours: 1 } } });
    await given.fire(outbox, Old({}));
    await deliverPending(outbox);
    assert.equal(await check(outbox), "");
    assert.match(await check(outbox, later({ minutes: 2 })), /^W013 info receiver "encode" .*$/);
    assert.match(await page(outbox, `delivery&id=${queue[0]!.deliveryId}`), /Waiting for a task worker/);
    await deliverTask(outbox, queue[0]!);
    assert.equal(await check(outbox, later({ minutes: 2 })), "");
  },

  "a relay warns once of tasks that it keeps enqueueing": aboutTime(async (given) => {
    const tasks = { enqueue: () => Promise.resolve() };
    const outbox = given.outbox([task], { tasks, settings: { lease: { seconds: 5 } } });
    await given.fire(outbox, Old({}), Old({}));
    await using _relay = await given.relay(outbox);
    await takeTime(119_000);
    assert.match(warnings(given), /^no task worker has taken a delivery of receiver encode .*$/);
    const { seconds, duration } = given.logs.propertiesOf("no task worker");
    assert.equal(duration, formatAge(seconds as number));
    assert.match(await check(outbox), /^W013 .*$/);
    assert.match(await page(outbox, "receiver&key=encode"), /waits for a task worker/);
  }),

  "a task that a worker takes late and runs for long is not reported": aboutTime(async (given) => {
    const sent = Promise.withResolvers<TaskMessage>();
    const slow = receiver(Old, "encode", () => takeTime(120_000), { site: "task" });
    const outbox = given.outbox([slow], { tasks: { enqueue: (one) => Promise.resolve(sent.resolve(one)) } });
    await given.fire(outbox, Old({}));
    await using _relay = await given.relay(outbox);
    await takeTime(20_000);
    const working = deliverTask(outbox, await sent.promise);
    await takeTime(100_000);
    assert.deepEqual([await check(outbox), await working, warnings(given)], ["", "succeeded", ""]);
  }),

  "reports a task backend that accepts nothing": aboutTime(async (given) => {
    const outbox = given.outbox([task], { tasks: { enqueue: () => Promise.reject(new RangeError("full")) } });
    const [id] = await given.fire(outbox, Old({}));
    await using _relay = await given.relay(outbox);
    await takeTime(10_000);
    assert.match(await check(outbox), /^W008 info .* the task backend accepts no tasks \(RangeError\)$/);
    assert.match((await showEvent(outbox, id!))!.deliveries[0]!.waiting!.message, /^postponed/);
  }),

  "another process sees open circuits, and is led to the handlers' errors": aboutTime(async (given) => {
    const down = () => Promise.reject(new Error("503"));
    const receivers = [
      receiver(Added, "mail", down, { circuitBreaker: true, giveUpAfter: { days: 1 } }),
      receiver(Added, "hooks", down, { circuitBreaker: true, giveUpAfter: { days: 1 }, targets: () => ["a", "b"] }),
    ];
    const other = given.outbox(receivers);
    await given.fire(other, ...upTo(30).map(() => Added({})));
    await using _relay = await given.relay(given.outbox(receivers));
    await takeTime(120_000);
    const [mail, hooks] = (await checkOutbox(other)).filter(({ id }) => id === "W008");
    assert.match(`${mail!.what} ${mail!.hint}`, /"mail" .*: circuit breaker open .*owed failed .*--receiver mail/);
    assert.match(hooks!.what, /"hooks" .* for 2 targets: circuit breaker open/);
    assert.match(await page(other, "overview"), /waits for 2 of its targets to recover: circuit breaker open/);
  }),

  "names each cause if targets are unavailable for different ones": aboutTime(async (given) => {
    const send = ({ target }: { target?: string }) =>
      Promise.reject(unavailable("hooks", target === "hung" ? "noReply" : "unreachable", "down"));
    const targets = () => ["hung", "closed", "closed too"];
    const outbox = given.outbox([publish({ name: "hooks", sendsToTargets: true, send }, Added, { targets })]);
    await given.fire(outbox, Added({}));
    await using _relay = await given.relay(outbox);
    await takeTime(30_000);
    assert.match(await check(outbox), /^W008 info .* for 3 targets: no connection; no reply$/);
  }),

  "the log names a forgotten pause, and a receiver that no process lists": aboutTime(async (given) => {
    const mail = receiver(Added, "mail", nothing);
    await given.fire(given.outbox([mail, receiver(Added, "gone", nothing)]), Added({}));
    const outbox = given.outbox([mail]);
    await pause(outbox, { receiver: "mail" });
    await using _relay = await given.relay(outbox);
    await takeTime(120_000);
    assert.match(warnings(given), /receiver mail .* it is paused/);
    assert.match(warnings(given), /receiver gone are waiting, and no running process lists it/);
  }),

  "names a hung target while the receiver's other targets are served": aboutTime(async (given) => {
    const Sent = event<{ to: string }>("sent");
    const send = ({ to }: { to: string }) => to === "hung" ? takeTime(130_000) : undefined;
    const outbox = given.outbox([receiver(Sent, "hooks", send, { targets: ({ to }) => [to] })]);
    await given.fire(outbox, ...upTo(30).map(() => Sent({ to: "hung" })));
    await using _relay = await given.relay(outbox);
    for (const _ of upTo(40)) {
      await given.fire(outbox, Sent({ to: "well" }));
      await takeTime(3_000);
    }
    assert.match(warnings(given), /receiver hooks has a due delivery .* slot/);
    const { seconds, duration } = given.logs.propertiesOf("has a due delivery");
    assert.equal(duration, formatAge(seconds as number));
    assert.match(await check(outbox), /^W007 info receiver "hooks" \(target "hung"\).*$/);
  }),

  "the log names the handler that has long kept a receiver from starting": aboutTime(async (given) => {
    const outbox = given.outbox([receiver(Old, "slow", () => takeTime(130_000)), receiver(Added, "mail", nothing)]);
    await given.fire(outbox, Old({}), Added({}));
    await using _relay = await given.relay(outbox, { concurrency: 1 });
    await takeTime(120_000);
    assert.equal(warnings(given).match(/receiver mail has a due delivery .* 1 attempt of "slow"/g)?.length, 1);
  }),

  "names the hung attempts that hold a receiver's slots, and another relay runs the rest": namesHungAttempts({}, 9),
  "names the hung attempts that use up a receiver's own concurrency": namesHungAttempts({ concurrency: 2 }, 2),
};
