/** A first host that accepts connections and answers nothing, while every node of the cluster works. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Consumer, Producer } from "@platformatic/kafka";
import { Kafka, logLevel } from "kafkajs";
import { BrokerUnavailable } from "../../../mod.ts";
import { kafkaBroker, kafkaSubscription } from "../../../src/brokers/kafka/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { message, send, untilSent, worker } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { sharedKraft } from "./kraft.ts";
import { expectReceived } from "./workload.ts";

// A consumer must ask another node before it gives up on its metadata. This gives it several tries.
timeouts.pingMs = 2000;

const cluster = sharedKraft({ size: 1 });

/** Like the guide's factories, gives each new client another first host. It also counts the clients. */
function rotating(...hosts: string[]) {
  const next = () => {
    const listed = [...hosts];
    hosts.push(hosts.shift()!);
    next.calls++;
    return listed;
  };
  next.calls = 0;
  return next;
}

const platformatic = {
  name: "@platformatic/kafka",
  broker: (hosts: () => string[], prefix: string) =>
    kafkaBroker(() => new Producer({ clientId: "test", bootstrapBrokers: hosts(), metadataMaxAge: 0 }), { prefix }),
  subscription: (hosts: () => string[], prefix: string) =>
    kafkaSubscription(
      (group) => new Consumer({ clientId: "test", bootstrapBrokers: hosts(), groupId: prefix + group }),
      {
        prefix,
      },
    ),
};

const kafkaAt = (brokers: string[]) => new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: 10_000 });
const kafkajs = {
  name: "kafkajs",
  broker: (hosts: () => string[], prefix: string) => kafkaBroker(() => kafkaAt(hosts()).producer(), { prefix }),
  subscription: (hosts: () => string[], prefix: string) =>
    kafkaSubscription((group) => kafkaAt(hosts()).consumer({ groupId: prefix + group }), { prefix }),
};

// kafkajs leaves its first host once it knows the cluster's own addresses.
const CASES = [[platformatic, "before they start"], [platformatic, "while they work"], [
  kafkajs,
  "before they start",
]] as const;

for (const [client, when] of CASES) {
  it(`the clients of ${client.name} get past a first host that falls silent ${when}`, async () => {
    const [kafka, logs] = [await cluster(), await recordLogs()];
    const prefix = `${crypto.randomUUID()}.`;
    await kafka.createTopic(`${prefix}order.placed`);
    await using proxy = await tcpProxy(`tcp://${kafka.brokers[0]}`);
    const hosts = [new URL(proxy.url).host, ...kafka.brokers];
    const [ofProducer, ofConsumer] = [rotating(...hosts), rotating(...hosts)];
    await using broker = client.broker(ofProducer, prefix);
    const subscription = () => Promise.resolve(client.subscription(ofConsumer, prefix));

    if (when === "before they start") proxy.stall();
    const publishing = untilSent(broker, message(0));
    await using one = await worker({ subscription }, "search");
    await publishing;
    await expectReceived([0], one);
    proxy.stall();
    await untilSent(broker, message(1));
    // A new member would have to wait for the old one's session to end.
    const keepsMember = when === "while they work";
    const reason = keepsMember
      ? /consuming topic .* does not answer.* trying another/
      : /could not consume .*: no reply/;
    await waitFor(() => reason.test(logs.everything), { what: "the consumer to say why it moves" });
    await untilSent(broker, message(2));
    await expectReceived([0, 1, 2], one);

    assert.equal(ofProducer.calls, 2);
    assert.equal(ofConsumer.calls === 1, keepsMember);
  });
}

it("a producer of kafkajs with SASL is replaced if its first host is silent", async () => {
  await using proxy = await tcpProxy(`tcp://${(await cluster()).brokers[0]}`);
  proxy.stall();
  const hosts = rotating(new URL(proxy.url).host);
  const sasl = { mechanism: "plain", username: "writer", password: "unused" } as const;
  // Without SASL, the retry would count as connected, and the send would fail instead.
  const options = { sasl, requestTimeout: 1000, retry: { retries: 1 }, logLevel: logLevel.NOTHING };
  await using broker = kafkaBroker(() => new Kafka({ ...options, brokers: hosts() }).producer());
  await assert.rejects(send(broker, message(0)), BrokerUnavailable);
  assert.equal(hosts.calls, 2);
});
