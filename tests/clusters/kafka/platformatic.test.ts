import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { compatibilityPartitioner, consumerReceivesChannel, Producer, stringDeserializers } from "@platformatic/kafka";
import { kafkaBroker } from "../../../src/brokers/kafka/mod.ts";
import { message, send, untilSent, worker } from "../../brokers/suite.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { kafkaBrokerSuite } from "./broker_suite.ts";
import { platformatic } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { lossyTopicsSuite } from "./lossy_topics_suite.ts";
import { expectReceived, placeWithTopic, publishNumbers, range } from "./workload.ts";

const cluster = sharedKraft();

kafkaBrokerSuite(platformatic, cluster);
lossyTopicsSuite(platformatic, cluster);

describe("the settings of @platformatic/kafka", () => {
  it("cannot commit a message before it is recorded", async () => {
    const kafka = await cluster();
    const consumer = { autocommit: 100 };
    await using place = await placeWithTopic(platformatic, kafka, { partitions: 1 }, { consumer });
    await publishNumbers(place, range(0, 5));
    // In the first round owed commits nothing, so it cannot overwrite a commit of the client's.
    for (const refused of [0, 2]) {
      let refusals = 0;
      await using one = await worker(place, "search", {
        receive({ key }) {
          if (key === `k${refused}`) throw new Error(`the database is down (${++refusals})`);
        },
      });
      await waitFor(() => refusals > 1, { what: "a retry" });
      assert.deepEqual(one.bodies, range(0, refused));
    }
    await using last = await worker(place, "search");
    await expectReceived(range(2, 5), last);
  });

  it("choose Java's partition by default, and keep a custom partitioner's", async () => {
    const kafka = await cluster();
    async function countsWith(partitioner?: unknown): Promise<string[]> {
      await using place = await placeWithTopic(platformatic, kafka, { partitions: 3 }, { producer: { partitioner } });
      await send(place.broker, ...range(0, 60).map((n) => message(n, { key: `k${n}` })));
      const offsets = await kafka.administer((admin) => admin.fetchTopicOffsets(place.topic));
      return offsets.toSorted((a, b) => a.partition - b.partition).map(({ high }) => high);
    }
    assert.deepEqual(await countsWith(), await countsWith(compatibilityPartitioner));
    assert.deepEqual(await countsWith(() => 1), ["0", "60", "0"]);
  });

  it("end the subscription if they have deserializers, and the message stays", async () => {
    const kafka = await cluster();
    await using place = await placeWithTopic(platformatic, kafka);
    await publishNumbers(place, [0]);
    const consumer = { deserializers: stringDeserializers };
    const running = platformatic.subscription(kafka.brokers, { prefix: place.prefix, consumer }).run(
      [{ topic: "order.placed", name: "search.order.placed" }],
      () => assert.fail("a message was handed over"),
      { concurrency: 1, signal: new AbortController().signal, onReady() {} },
    );
    await assert.rejects(running, /create the consumer without deserializers/);
    await using one = await worker(place, "search");
    await expectReceived([0], one);
  });
});

describe("a broker on @platformatic/kafka", () => {
  it("closes the producer that it created, and not the application's", async () => {
    const options = { clientId: "test", bootstrapBrokers: (await cluster()).brokers };
    const [created, given] = [new Producer(options), new Producer(options)];
    await Promise.all([kafkaBroker(() => created).close(), kafkaBroker(given).close()]);
    assert.deepEqual([created.closed, given.closed], [true, false]);
    await given.close();
  });
});

describe("a worker on @platformatic/kafka", () => {
  it("stops fetching behind a blocked handler, although the idle nodes keep answering", async () => {
    const kafka = await cluster();
    await using place = await placeWithTopic(platformatic, kafka, { partitions: 3 });
    const headers = { padding: "x".repeat(200_000) };
    for (const n of range(0, 20)) await untilSent(place.broker, message(n, { key: "same", headers }));
    let fetched = 0;
    const onMessage = () => void fetched++;
    const subscriber = { start: onMessage, end() {}, asyncStart() {}, asyncEnd() {}, error() {} };
    consumerReceivesChannel.subscribe(subscriber);
    using _subscribed = { [Symbol.dispose]: () => void consumerReceivesChannel.unsubscribe(subscriber) };
    let fetchedWhileBlocked: number | undefined;
    await using one = await worker(place, "search", {
      async receive() {
        if (fetchedWhileBlocked !== undefined) return;
        // An idle node answers twice a second.
        await takeTime(3000);
        fetchedWhileBlocked = fetched;
      },
    });
    await expectReceived(range(0, 20), one);
    assert.ok(fetchedWhileBlocked! > 0 && fetchedWhileBlocked! <= 4, `${fetchedWhileBlocked} were fetched`);
  });

  it("finishes and commits its running message when it stops", async () => {
    await using place = await placeWithTopic(platformatic, await cluster(), { partitions: 1 });
    await publishNumbers(place, range(0, 3));
    const begun = Promise.withResolvers<void>();
    await using first = await worker(place, "search", { receive: () => (begun.resolve(), takeTime(300)) });
    await begun.promise;
    await first.stop();
    await using second = await worker(place, "search");
    await expectReceived(range(first.taken.length, 3), second);
    assert.equal(first.bodies[0], 0);
  });
});
