import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "amqplib";
import type { Broker } from "../../../mod.ts";
import { rabbitmqBroker, type RabbitmqPublishChannel } from "../../../src/brokers/rabbitmq/mod.ts";
import { rabbitmqTasks } from "../../../src/brokers/rabbitmq/tasks.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { failureCauseOf } from "../../../src/util/failure_policy.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { brokerUrl } from "../../support/brokers.ts";
import { moveClock } from "../../support/monotonic_clock.ts";
import { HANG_LIMIT_MS, turn, waitFor } from "../../support/wait_for.ts";
import { BrokerClock } from "../broker_clock.ts";
import { message, send } from "../suite.ts";

/** Holds back the confirms of chosen topics, as a node without a majority does. tests/clusters has a real one. */
async function setUp() {
  Object.assign(timeouts, { pingMs: 20, silenceMs: 10 * HANG_LIMIT_MS, stallMs: HANG_LIMIT_MS });
  const connection = await connect(brokerUrl("AMQP_URL"));
  const own = await connection.createChannel();
  const exchange = `owed-test-${crypto.randomUUID()}`;
  await own.assertExchange(exchange, "topic", { durable: true });
  await own.bindQueue((await own.assertQueue("", { exclusive: true })).queue, exchange, "#");
  const counts = { channels: 0, pings: 0 };
  const stalled = new Set(["stalled"]);
  return {
    exchange,
    counts,
    stalled,
    async open(): Promise<RabbitmqPublishChannel> {
      const channel = await connection.createConfirmChannel();
      counts.channels++;
      return {
        assertExchange: (...args) => channel.assertExchange(...args).finally(() => counts.pings++),
        waitForConfirms: () => channel.waitForConfirms(),
        on: (event, listener) => channel.on(event, listener),
        publish: (exchange, topic, body, options, confirmed) =>
          channel.publish(exchange, topic, body, options, stalled.has(topic) ? () => {} : confirmed),
      };
    },
    /** Sends a message that gets no confirm, until it fails. */
    async stall(broker: Broker): Promise<void> {
      let hasEnded = false;
      const sending = send(broker, message(1, { topic: "stalled" })).finally(() => hasEnded = true);
      const isStall = (error: Error) => /lost the majority/.test(error.message) && failureCauseOf(error) === "noReply";
      const rejection = assert.rejects(sending, isStall);
      const goal = counts.pings + 3;
      await waitFor(() => counts.pings >= goal, { what: "a ping" });
      await send(broker, message(2, { topic: "healthy" }));
      assert.equal(hasEnded, false, "a confirm may be late");
      moveClock(timeouts.stallMs);
      await rejection;
    },
    async [Symbol.asyncDispose]() {
      await own.deleteExchange(exchange);
      await connection.close();
    },
  };
}

it("RabbitMQ: a topic that gets no confirms moves the publisher, and is reported once", async () => {
  const logs = await recordLogs();
  await using given = await setUp();
  const broker = rabbitmqBroker(given.open, { exchange: given.exchange });
  await given.stall(broker);
  await given.stall(broker);
  assert.equal(given.counts.channels, 2);
  assert.equal(logs.problems().length, 1);
  assert.match(logs.problems()[0]!, /publishing to topic "stalled" has made no progress .* so trying another/);

  given.stalled.clear();
  await send(broker, message(3, { topic: "stalled" }));
  assert.equal(given.counts.channels, 3);
  given.stalled.add("stalled");
  await given.stall(broker);
  assert.equal(logs.problems().length, 2);
});

it("RabbitMQ: a stalled topic fails on the application's own channel, which stays in use", async () => {
  await using given = await setUp();
  const broker = rabbitmqBroker(await given.open(), { exchange: given.exchange });
  await given.stall(broker);
  await assert.rejects(send(broker, message(3, { topic: "stalled" })), /lost the majority/);
  await send(broker, message(4, { topic: "healthy" }));
  assert.equal(given.counts.channels, 1);
});

/** Channels whose confirms the test gives, and whose pings it starts. */
function scripted() {
  Object.assign(timeouts, { pingMs: 1, silenceMs: 10 * HANG_LIMIT_MS, stallMs: HANG_LIMIT_MS });
  const clock = new BrokerClock();
  const published: { topic: string; confirm(): void }[] = [];
  return {
    published,
    open: (): Promise<RabbitmqPublishChannel> =>
      Promise.resolve({
        on() {},
        assertExchange: () => Promise.resolve(),
        waitForConfirms: () => Promise.resolve(),
        publish: (_exchange, topic, _body, _options, confirmed) =>
          published.push({ topic, confirm: () => confirmed(null) }) > 0,
      }),
    /** Lets `ms` pass, and answers one ping. The channels use no timer or socket, so one turn settles everything. */
    async pingAfter(ms: number): Promise<void> {
      await turn();
      moveClock(ms);
      clock.advance({ milliseconds: timeouts.pingMs });
      await turn();
    },
    [Symbol.dispose]: () => clock[Symbol.dispose](),
  };
}

for (const source of ["channel", "function"]) {
  it(`RabbitMQ: with a ${source}, a backlog that is confirmed slowly is no stall`, async () => {
    const logs = await recordLogs();
    using given = scripted();
    const broker = rabbitmqBroker(source === "function" ? given.open : await given.open());
    const sending = Promise.allSettled([1, 2, 3].map((n) => send(broker, message(n))));
    for (const index of [0, 1, 2]) {
      await given.pingAfter(timeouts.stallMs);
      given.published[index]!.confirm();
    }
    assert.deepEqual((await sending).map(({ status }) => status), ["fulfilled", "fulfilled", "fulfilled"]);
    assert.deepEqual([given.published.length, logs.problems()], [3, []]);
  });
}

it("RabbitMQ: a publisher that moves resends a healthy topic's message once", async () => {
  await recordLogs();
  using given = scripted();
  const broker = rabbitmqBroker(given.open);
  const rejection = assert.rejects(send(broker, message(1, { topic: "stalled" })), /lost the majority/);
  await given.pingAfter(0);
  const healthy = send(broker, message(2, { topic: "healthy" }));
  await given.pingAfter(timeouts.stallMs);
  await rejection;
  assert.deepEqual(given.published.map(({ topic }) => topic), ["stalled", "healthy", "healthy"]);
  given.published[2]!.confirm();
  await healthy;
});

it("RabbitMQ: a task that gets no confirm moves the backend, even if its caller has stopped waiting", async () => {
  Object.assign(timeouts, { silenceMs: 20, stallMs: 1 });
  const logs = await recordLogs();
  const caller = new AbortController();
  let channels = 0;
  const tasks = rabbitmqTasks(() => {
    const isCutOff = ++channels === 1;
    return Promise.resolve({
      on() {},
      assertQueue: () => Promise.resolve(),
      sendToQueue(_queue, _content, _options, confirmed) {
        if (isCutOff) caller.abort(new Error("the lease has ended"));
        else confirmed(null);
        return true;
      },
    });
  }, "deliveries");
  const task = { v: 1, deliveryId: "7", claimedBy: "box-1#ab", claimedAt: "1700000000000000" } as const;
  await assert.rejects(tasks.enqueue(task, { signal: caller.signal }), /the lease has ended/);
  const isStall = (line: string) => /enqueueing tasks in "deliveries" has made no progress/.test(line);
  await waitFor(() => logs.problems().some(isStall), { what: "the stall" });
  await tasks.enqueue(task, { signal: new AbortController().signal });
  assert.equal(channels, 2);
});
