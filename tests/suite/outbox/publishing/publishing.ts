import assert from "node:assert/strict";
import {
  anyEvent,
  type Broker,
  BrokerUnavailable,
  deliverPending,
  event,
  type OutgoingMessage,
  PermanentFailure,
  publish,
  replayEvents,
} from "../../../../mod.ts";
import { inProcessBroker } from "../../../../src/testing/in_process_broker.ts";
import { turn, waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, upTo } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

const Shipped = event<{ orderId: number; weight: string }>("orders.shipped", {
  version: 3,
  topic: "order.shipped",
  key: ({ orderId }) => `order-${orderId}`,
});

const text = ({ body }: OutgoingMessage) => new TextDecoder().decode(body);
const read = (message: OutgoingMessage) => JSON.parse(text(message));

/** A stub broker with the given `send`. */
function broker(send: (message: OutgoingMessage, signal: AbortSignal) => unknown): Broker {
  return { name: "given", send: async (message, { signal }) => void await send(message, signal) };
}

export const publishingCases: Cases = {
  "each event is published in its envelope, under its own id": async (given) => {
    const to = inProcessBroker();
    const outbox = given.outbox([publish(to, [OrderPlaced, Shipped])]);
    const [placed, shipped] = await given.fire(outbox, order(7), Shipped({ orderId: 7, weight: "1.50" }));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    const [first, second] = to.published.map(read);
    const { occurred_at, ...rest } = second;
    assert.match(occurred_at, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
    assert.deepEqual(rest, {
      event_id: shipped,
      topic: "order.shipped",
      version: 3,
      aggregate_id: "order-7",
      correlation_id: shipped,
      causation_id: null,
      payload: { orderId: 7, weight: "1.50" },
    });
    assert.deepEqual([first.event_id, first.topic, first.aggregate_id], [placed, "orders.placed", null]);
    assert.deepEqual(to.published.map(({ id, topic, key }) => [id, topic, key]), [
      [placed, "orders.placed", null],
      [shipped, "order.shipped", "order-7"],
    ]);
    assert.deepEqual(await given.outcomes(), ["publish.in-process succeeded 1", "publish.in-process succeeded 1"]);
  },

  "republishes identical bytes": async (given) => {
    const to = inProcessBroker();
    for (const format of ["envelope", "cloudevents", "cloudevents-binary"] as const) {
      const outbox = given.outbox([publish(to, Shipped, { receiverKey: format, format })]);
      const [id] = await given.fire(outbox, Shipped({ orderId: 1, weight: "0.10" }));
      await deliverPending(outbox);
      await replayEvents(outbox, [id!]);
      await deliverPending(outbox);
      const [once, again] = to.published.slice(-2);
      assert.deepEqual(again, once);
      assert.equal(once!.id, id);
    }
  },

  "publishes the payload as it was fired": async (given) => {
    const to = inProcessBroker();
    const older = event<{ amount: number }>("prices.set", { version: 2 });
    await given.fire(given.outbox([publish(to, older)]), older({ amount: 1e21 }));
    const newer = event("prices.set", { version: 1, upgrade: () => assert.fail("It is not upgraded") });
    const outbox = given.outbox([publish(to, newer)]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.match(text(to.published[0]!), /"version":2,.*"payload":\{"amount":1e\+21\}\}$/);
  },

  "confirms overlap without using concurrency slots": async (given) => {
    let underWay = 0;
    const all = Promise.withResolvers<void>();
    const to = broker(() => {
      if (++underWay === 30) all.resolve();
      return all.promise;
    });
    const outbox = given.outbox([publish(to, OrderPlaced)]);
    await given.fire(outbox, ...upTo(30).map(order));
    assert.deepEqual(await deliverPending(outbox, { concurrency: 1 }), { succeeded: 30 });
  },

  "batch limits the number of pending confirms": async (given) => {
    let underWay = 0;
    let most = 0;
    const to = broker(async () => {
      most = Math.max(most, ++underWay);
      await turn();
      underWay--;
    });
    const outbox = given.outbox([publish(to, OrderPlaced, { batch: 4 })]);
    await given.fire(outbox, ...upTo(20).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 20 });
    assert.equal(most, 4);
  },

  "a waiting message is sent as soon as a publisher slot is free": async (given) => {
    const confirms: (() => void)[] = [];
    const to = broker(() => new Promise<void>((resolve) => confirms.push(resolve)));
    // Neither a poll nor a sleep ends while the clock stands still.
    const { outbox } = clocked(given, [publish(to, OrderPlaced, { batch: 1 })], {
      settings: { poll: { minutes: 5 } },
    });
    await given.fire(outbox, ...upTo(3).map(order));
    await using _relay = await given.relay(outbox);
    for (const n of upTo(3)) {
      await waitFor(() => confirms.length === n, { what: `message ${n}` });
      await waitFor(async () => (await given.outcomes()).filter((one) => one.includes("claimed")).length === 1, {
        what: "the others to be given back",
      });
      confirms.at(-1)!();
    }
  },

  "keeps each key in order through retries while other keys proceed": async (
    given,
  ) => {
    const ofKeys = [1, 2, 3, 1, 2, 3, 1, 2, 3].map((orderId, index) => Shipped({ orderId, weight: String(index) }));
    const underWay = new Set<string>();
    const overlaps: string[] = [];
    const sent: Record<string, string[]> = {};
    let most = 0;
    let failures = 1;
    const everyKey = Promise.withResolvers<void>();
    const to = broker(async (message) => {
      const key = message.key!;
      if (underWay.has(key)) overlaps.push(key);
      underWay.add(key);
      most = Math.max(most, underWay.size);
      if (most === 3) everyKey.resolve();
      await everyKey.promise;
      await turn();
      underWay.delete(key);
      if (key === "order-2" && failures-- > 0) throw new Error("It found no queue");
      (sent[key] ??= []).push(read(message).payload.weight);
    });
    const publisher = publish(to, Shipped, { backoff: { base: { milliseconds: 1 }, cap: { milliseconds: 1 } } });
    const outbox = given.outbox([publisher]);
    await given.fire(outbox, ...ofKeys);
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.outcomes()).every((one) => one.includes("succeeded")), {
      what: "all to be confirmed",
    });
    assert.deepEqual(overlaps, []);
    assert.deepEqual(sent, { "order-1": ["0", "3", "6"], "order-2": ["1", "4", "7"], "order-3": ["2", "5", "8"] });
    assert.equal(most, 3);
  },

  "a key continues past a dead message unless configured to block": async (given) => {
    const to = broker((message) => {
      if (read(message).payload.weight === "never") throw new PermanentFailure("It is too large");
    });
    for (const onDead of ["continue", "block"] as const) {
      const outbox = given.outbox([publish(to, Shipped, { receiverKey: onDead, onDead })]);
      const facts = [[1, "never"], [1, "1"], [2, "1"]] as const;
      await given.fire(outbox, ...facts.map(([orderId, weight]) => Shipped({ orderId, weight })));
      const counts = await deliverPending(outbox);
      assert.deepEqual(counts, { dead: 1, succeeded: onDead === "block" ? 1 : 2 }, onDead);
    }
  },

  "a publisher is ordered by default where any of its events has a key": () => {
    const to = inProcessBroker();
    const isOrdered = (...args: [Parameters<typeof publish>[1], Parameters<typeof publish>[2]?]) =>
      publish(to, ...args).policy.ordered;
    assert.deepEqual([isOrdered(Shipped), isOrdered([OrderPlaced, Shipped]), isOrdered(anyEvent)], [true, true, true]);
    assert.deepEqual([isOrdered(OrderPlaced), isOrdered(Shipped, { ordered: false })], [false, false]);
    assert.equal(isOrdered(OrderPlaced, { ordered: true }), true);
    // Ordering uses the event's key, not the message key.
    assert.equal(isOrdered(OrderPlaced, { key: () => "k" }), false);
    assert.throws(
      () => publish(to, Shipped, { ordered: "yes" as never }),
      /"publish.in-process": ordered must be true/,
    );
    assert.throws(() => publish(to, Shipped, { ordered: false, onDead: "block" }), /set ordered to true/);
    return Promise.resolve();
  },

  "each message is settled by its own confirm": async (given) => {
    const to = broker((message) => {
      const { orderId } = read(message).payload;
      if (orderId === 2) throw new Error("It found no queue");
      if (orderId === 3) throw new PermanentFailure("It is too large");
    });
    const outbox = given.outbox([publish(to, OrderPlaced)]);
    await given.fire(outbox, ...upTo(4).map(order));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, failed: 1, dead: 1 });
    assert.deepEqual(await given.outcomes(), [
      "publish.given succeeded 1",
      "publish.given failed 1",
      "publish.given dead 1",
      "publish.given succeeded 1",
    ]);
  },

  "a broker outage uses no attempts and is probed with one message at a time": aboutTime(async (given) => {
    let isAway = true;
    let sent = 0;
    const to = broker(() => {
      sent++;
      if (isAway) throw new BrokerUnavailable("the broker", "it hangs up");
    });
    const seen: number[] = [];
    const others = onOrder("others", ({ orderId }) => void seen.push(orderId));
    const { outbox, clock } = clocked(given, [publish(to, OrderPlaced), others], {
      settings: { backoff: { base: { milliseconds: 10 }, cap: { milliseconds: 10 } } },
    });
    await given.fire(outbox, ...upTo(10).map(order));
    await using relay = await given.relay(outbox);
    const warnings = () => given.logs.lines("warning", "delivery").filter((line) => /is unavailable/.test(line));
    await waitFor(() => warnings().length === 1, { what: "the first warning" });
    const { seconds, duration } = given.logs.propertiesOf("is unavailable");
    // The first pause is random, around a second.
    assert.ok(typeof seconds === "number" && seconds > 0 && seconds < 2, `${seconds}`);
    assert.match(duration as string, /^[\d.]+ m?s$/);
    // Other receivers are not held up.
    await waitFor(() => seen.length === 10, { what: "the others" });
    await waitFor(async () => (await given.outcomes()).every((one) => !one.includes("claimed")), {
      what: "its answers",
    });
    const first = sent;
    for (const times of [1, 2, 3]) {
      // Longer than any of its pauses by then.
      await clock.step({ seconds: 2 ** times });
      await waitFor(() => warnings().length === 1 + times, { what: "the next warning" });
      assert.equal(sent, first + times);
    }
    isAway = false;
    await clock.step({ seconds: 30 });
    await waitFor(async () => (await given.storage.queries(monitorQueries).health()).owed === 0, {
      what: "all to be published",
    });
    assert.deepEqual(await relay.stop().then(({ succeeded }) => succeeded), 20);
    assert.ok((await given.rows()).every(({ attempts }) => attempts === 1));
  }),

  "a confirm timeout is an outage and uses no attempt": async (given) => {
    const to = broker((_message, signal) => new Promise((resolve) => signal.addEventListener("abort", resolve)));
    const outbox = given.outbox([publish(to, OrderPlaced, { timeout: { milliseconds: 30 } })]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    assert.deepEqual(await given.outcomes(), ["publish.given failed 0"]);
    assert.match((await given.row()).lastError ?? "", /ReceiverTimeout/);
  },

  "giveUpAfter bounds a broker outage": async (given) => {
    const to = broker(() => {
      throw new BrokerUnavailable("the broker", "it hangs up");
    });
    const { outbox, clock } = clocked(given, [publish(to, OrderPlaced, { giveUpAfter: { days: 2 } })]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ days: 2 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    const { lastError } = await given.row();
    assert.match(
      lastError ?? "",
      /^Given up: deferred, and owed for 1728\d\d(\.\d+)? seconds, since .*BrokerUnavailable/,
    );
    assert.deepEqual(await given.outcomes(), ["publish.given dead 0"]);
  },

  "the topic and key are configurable": async (given) => {
    const to = inProcessBroker();
    const outbox = given.outbox([publish(to, OrderPlaced, {
      receiverKey: "publish.chosen",
      topic: ({ eventName, payload }) =>
        `${eventName}.${(payload as { orderId: number }).orderId % 2 ? "odd" : "even"}`,
      key: ({ payload }) => `k${(payload as { orderId: number }).orderId}`,
    })]);
    await given.fire(outbox, order(1), order(2));
    await deliverPending(outbox);
    assert.deepEqual(to.published.map(({ topic, key }) => `${topic} ${key}`), [
      "orders.placed.odd k1",
      "orders.placed.even k2",
    ]);
  },
};
