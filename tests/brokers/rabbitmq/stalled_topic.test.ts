import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "amqplib";
import { rabbitmqBroker } from "../../../src/brokers/rabbitmq/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { failureCauseOf } from "../../../src/util/failure_policy.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { openBroker } from "../../support/brokers.ts";
import { moveClock } from "../../support/monotonic_clock.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { message, send } from "../suite.ts";

// tests/clusters has a queue that really lacks its majority. Here its confirms are held back, beside a healthy topic.
it("RabbitMQ: a topic that gets no confirms is reported once, while the other topics continue", async () => {
  Object.assign(timeouts, { pingMs: 20, silenceMs: HANG_LIMIT_MS });
  const logs = await recordLogs();
  await using server = await openBroker("AMQP_URL");
  const connection = await connect(server.url);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => connection.close());
  const channel = await connection.createConfirmChannel();
  const exchange = `owed-test-${crypto.randomUUID()}`;
  await channel.assertExchange(exchange, "topic", { durable: true });
  cleanup.defer(async () => void await channel.deleteExchange(exchange));
  await channel.bindQueue((await channel.assertQueue("", { exclusive: true })).queue, exchange, "#");

  let held: (() => void)[] | undefined = [];
  let pings = 0;
  const broker = rabbitmqBroker({
    assertExchange: (...args) => channel.assertExchange(...args).finally(() => pings++),
    waitForConfirms: () => channel.waitForConfirms(),
    on: (event, listener) => channel.on(event, listener),
    publish: (exchange, topic, body, options, confirmed) =>
      channel.publish(exchange, topic, body, options, (error) => {
        if (held && topic === "stalled") held.push(() => confirmed(error));
        else confirmed(error);
      }),
  }, { exchange });
  const untilPinged = () => {
    const goal = pings + 3;
    return waitFor(() => pings >= goal, { what: "a ping" });
  };
  const isStall = (error: Error) => /lost the majority/.test(error.message) && failureCauseOf(error) === "noReply";
  const stall = async () => {
    let hasEnded = false;
    const sending = send(broker, message(1, { topic: "stalled" })).finally(() => hasEnded = true);
    const rejection = assert.rejects(sending, isStall);
    await untilPinged();
    assert.equal(hasEnded, false, "a confirm may be late");
    moveClock(timeouts.silenceMs);
    await waitFor(async () => (await send(broker, message(2, { topic: "healthy" })), hasEnded), { what: "the stall" });
    await rejection;
  };

  await stall();
  await assert.rejects(send(broker, message(3, { topic: "stalled" })), isStall);
  assert.equal(logs.problems().length, 1);
  assert.match(logs.problems()[0]!, /confirmed no message of topic stalled .* rabbitmqctl cluster_status/);

  for (const confirm of held) confirm();
  held = undefined;
  await send(broker, message(4, { topic: "stalled" }));
  held = [];
  await stall();
  assert.equal(logs.problems().length, 2);
  for (const confirm of held) confirm();
});
