import assert from "node:assert/strict";
import {
  BrokerUnavailable,
  checkOutbox,
  deliverPending,
  event,
  type Finding,
  type Outbox,
  pause,
  publish,
  type Receiver,
  receiver,
  RetryAfter,
  TopicUnavailable,
} from "../../../../mod.ts";
import { unavailable } from "../../../../src/brokers/shared/errors.ts";
import { createDashboard } from "../../../../src/dashboard/mod.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, later, upTo } from "../given.ts";
import { failing, onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const Sent = event<{ to: string[] }>("sent");
const giveUpAfter = { days: 1 };
const THROTTLED = "throttled or asked to wait (RetryAfter)";

function throttled(seconds = 600): RetryAfter {
  return new RetryAfter({ seconds }, { reason: "429 for jo@example.com", counts: false, pauses: "target" });
}

/** A fan-out receiver that throws the error which `errorOf` returns for a target, if any. */
function hooks(errorOf: (target: string) => Error | undefined): Receiver {
  return receiver(Sent, "hooks", (_, { target }) => {
    const error = errorOf(target);
    if (error) throw error;
  }, { giveUpAfter, targets: ({ to }) => to });
}

async function deferrals(outbox: Outbox, now?: Date): Promise<Finding[]> {
  return (await checkOutbox(outbox, now && { now })).filter(({ id }) => id === "W015");
}

/** The descriptions of the findings, without the ages, which depend on how long the test takes. */
async function described(outbox: Outbox, now?: Date): Promise<string[]> {
  return (await deferrals(outbox, now)).map(({ what }) => what.replace(/\d+ (seconds|minutes)/, "a while"));
}

function finding(receiverKey: string, cause: string, targets = ""): string {
  return `deliveries of receiver "${receiverKey}" are being deferred${targets && ` for ${targets}`}, ` +
    `and the oldest has waited a while: ${cause}`;
}

async function page(outbox: Outbox, query: string): Promise<string> {
  const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "ops" }) });
  return await (await dashboard(new Request(`http://localhost/?page=${query}`))).text();
}

export const deferredBacklogCases: Cases = {
  "a deferred backlog is reported once it is a minute old, without the error's message": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", { giveUpAfter }, throttled()), onOrder("stock")]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    clock.advance({ seconds: 59 });
    assert.deepEqual(await deferrals(outbox), []);
    assert.doesNotMatch(await page(outbox, "overview"), /being deferred/);

    clock.advance({ seconds: 121 });
    const [only, ...more] = await deferrals(outbox);
    assert.deepEqual([only!.level, only!.what, more], [
      "info",
      `deliveries of receiver "mail" are being deferred, and the oldest has waited 3 minutes: ${THROTTLED}`,
      [],
    ]);
    assert.match(only!.hint, /`owed failed \S+ --receiver mail`/);
    for (const query of ["overview", "receiver&key=mail"]) {
      assert.match(await page(outbox, query), /<strong>mail<\/strong> is being deferred, .*\(RetryAfter\)\./);
    }
  },

  "a deferred backlog names the targets that are behind, the oldest first": async (given) => {
    const errorOf = (target: string) => target === "well" ? undefined : target === "broken" ? new Error() : throttled();
    const { outbox, clock } = clocked(given, [hooks(errorOf)]);
    await given.fire(outbox, Sent({ to: ["z"] }));
    clock.advance({ seconds: 1 });
    await given.fire(outbox, Sent({ to: ["well", "broken", "a", "b", "c", 'd"', "e", "f"] }));
    clock.advance({ minutes: 2 });
    await given.fire(outbox, Sent({ to: ["new"] }));
    await deliverPending(outbox);
    const named = 'target "z", target "a", target "b", target "c", target "d\\"" and 2 other targets';
    assert.deepEqual(await described(outbox), [finding("hooks", THROTTLED, named)]);
    assert.match((await deferrals(outbox))[0]!.hint, /`owed targets \S+ --receiver hooks`/);
    assert.match(await page(outbox, "overview"), /is being deferred for 7 targets.*page=targets.*See targets/);
  },

  "a deferred backlog of one topic is reported while the publisher's other topics work": async (given) => {
    let isInSync = false;
    const send = ({ topic }: { topic: string }) =>
      isInSync || topic !== OrderPlaced.name
        ? Promise.resolve()
        : Promise.reject(new TopicUnavailable("kafka", topic, "too few replicas are in sync"));
    const publisher = () => publish({ name: "kafka", send }, [OrderPlaced, StockReserved]);
    const { outbox, clock } = clocked(given, [publisher()]);
    await given.fire(outbox, order(), StockReserved({ orderId: 1 }));
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 1 });
    clock.advance({ minutes: 2 });
    assert.deepEqual(await described(outbox), [finding("publish.kafka", "a topic is unavailable (TopicUnavailable)")]);
    assert.match(await page(outbox, "overview"), /is being deferred.*TopicUnavailable/);

    isInSync = true;
    // Another process, because a publisher suspends the topic by the real clock.
    assert.deepEqual(await deliverPending(given.outbox([publisher()]), { now: later({ hours: 1 }) }), { succeeded: 1 });
    assert.deepEqual(await deferrals(outbox), []);
  },

  "a deferred backlog is reported for an outage that only a scheduled pass has met": async (given) => {
    const send = () => Promise.reject(new BrokerUnavailable("nats", "down"));
    const outbox = given.outbox([publish({ name: "nats", send }, OrderPlaced)]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(await described(outbox, later({ minutes: 2 })), [
      finding("publish.nats", "the last error was BrokerUnavailable"),
    ]);
  },

  "a deferred backlog is judged by the last attempt, and not hidden by newer ordinary failures": async (given) => {
    const errors: Record<string, Error[]> = {
      recovered: [throttled(), new Error("bug")],
      lately: [new Error("bug"), throttled()],
    };
    const mixed = onOrder("mixed", ({ orderId }) => {
      throw orderId === 1 ? new RetryAfter({ hours: 2 }, { counts: false, pauses: false }) : new Error("bug");
    }, { giveUpAfter });
    const { outbox, clock } = clocked(given, [hooks((target) => errors[target]!.shift()), mixed]);
    await given.fire(outbox, Sent({ to: ["recovered", "lately"] }), order(1), order(2));
    await deliverPending(outbox);
    clock.advance({ minutes: 30 });
    await deliverPending(outbox);
    assert.deepEqual((await described(outbox)).sort(), [
      finding("hooks", THROTTLED, 'target "lately"'),
      finding("mixed", THROTTLED),
    ]);
  },

  "an old failure does not make a new deferral a deferred backlog": async (given) => {
    const mail = onOrder("mail", ({ orderId }) => {
      throw orderId === 1
        ? new RetryAfter({ hours: 9 })
        : new RetryAfter({ hours: 1 }, { counts: false, pauses: false });
    }, { giveUpAfter });
    const { outbox, clock } = clocked(given, [mail]);
    await given.fire(outbox, order(1));
    await deliverPending(outbox);
    clock.advance({ hours: 5 });
    await given.fire(outbox, order(2));
    await deliverPending(outbox);
    assert.deepEqual(await deferrals(outbox), []);
    clock.advance({ minutes: 3 });
    assert.match((await deferrals(outbox))[0]!.what, /the oldest has waited 3 minutes/);
  },

  "an old backlog is not a deferred backlog if it is only waiting, scheduled or failing": async (given) => {
    const outbox = given.outbox([
      failing("buggy"),
      failing("polling", {}, new RetryAfter({ minutes: 10 })),
      onOrder("reminder", () => {}, { due: { days: 1 } }),
      onOrder("unserved", () => {}, { lane: "other" }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { lane: "default" }), { failed: 2 });
    assert.deepEqual(await deferrals(outbox, later({ minutes: 3 })), []);
  },

  "a deferred backlog ends when its retries have long been due": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail", { giveUpAfter }, throttled(1))]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    clock.advance({ minutes: 4 });
    assert.deepEqual(await described(outbox), [finding("mail", THROTTLED)]);
    clock.advance({ minutes: 2 });
    assert.deepEqual(await deferrals(outbox), []);
  },

  "a deferred backlog leaves out what is paused": async (given) => {
    const { outbox, clock } = clocked(given, [hooks(() => throttled())]);
    await given.fire(outbox, Sent({ to: ["a", "b"] }));
    await deliverPending(outbox);
    clock.advance({ minutes: 2 });
    await pause(outbox, { receiver: "hooks", target: "a" });
    assert.deepEqual(await described(outbox), [finding("hooks", THROTTLED, 'target "b"')]);
    await pause(outbox, { receiver: "hooks" });
    assert.deepEqual(await deferrals(outbox), []);
  },

  "every check reports the deferred backlog of a destination that accepts a few calls": aboutTime(async (given) => {
    let acceptsAt = 0;
    const outbox = given.outbox([onOrder("mail", () => {
      if (Date.now() < acceptsAt) throw throttled(1);
      acceptsAt = Date.now() + 4000;
    }, { giveUpAfter })]);
    await given.fire(outbox, ...upTo(40).map(order));
    await using _relay = await given.relay(outbox);
    await takeTime(65_000);
    for (const _ of upTo(20)) {
      assert.deepEqual(await described(outbox), [finding("mail", THROTTLED)]);
      await takeTime(1300);
    }
    await takeTime(200_000);
    assert.deepEqual(await checkOutbox(outbox, { now: new Date() }), []);
  }),

  "a relay's outage is not also a deferred backlog, and hides no throttled target": aboutTime(async (given) => {
    const send = ({ target }: { target?: string }) =>
      Promise.reject(target === "busy" ? throttled(5) : unavailable("hooks", "unreachable", "down"));
    const outbox = given.outbox([
      publish({ name: "hooks", sendsToTargets: true, send }, Sent, { targets: () => ["busy", "down"], giveUpAfter }),
      publish({ name: "nats", send }, Sent),
    ]);
    await given.fire(outbox, Sent({ to: [] }));
    await using _relay = await given.relay(outbox);
    await takeTime(90_000);
    assert.equal((await checkOutbox(outbox)).filter(({ id }) => id === "W008").length, 2);
    assert.deepEqual(await described(outbox), [finding("publish.hooks", THROTTLED, 'target "busy"')]);
  }),
};
