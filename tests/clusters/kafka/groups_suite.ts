import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { message, send, worker } from "../../brokers/suite.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import type { KafkaClient } from "./clients.ts";
import type { Kraft } from "./kraft.ts";
import { expectReceived, groupOf, placeWithTopic, publishNumbers, range, received, withOutages } from "./workload.ts";

const SESSION_MS = 4000;
/** Outlasts a session, and a rebalance that is limited to one. */
const SLOW_MS = 2.5 * SESSION_MS;

/** A group's members while handlers are slow, and while the group or its topic changes. */
export function groupsSuite(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  /** Confluent's client doubles `max.poll.interval.ms`, and librdkafka uses that for rebalances too. */
  const timeouts = (rebalanceMs: number) =>
    client.id === "confluent"
      ? { "session.timeout.ms": SESSION_MS, "max.poll.interval.ms": rebalanceMs / 2 }
      : { sessionTimeout: SESSION_MS, rebalanceTimeout: rebalanceMs };

  /** Records each number that a handler begins. The first handler is slow. */
  function slowAtFirst(begun: number[] = []) {
    const receive = async ({ body }: { body: Uint8Array }) => {
      if (begun.push(Number(new TextDecoder().decode(body))) === 1) await takeTime(SLOW_MS);
    };
    return { begun, receive };
  }

  describe(`a group of ${client.name}`, () => {
    it("keeps a member whose handler outlasts the session", async () => {
      const kafka = await cluster();
      await using place = await placeWithTopic(client, kafka, {}, { consumer: timeouts(60_000) });
      const { begun, receive } = slowAtFirst();
      await publishNumbers(place, range(0, 20));
      await using one = await worker(place, "search", { receive });
      const members = async () => {
        const { groups } = await kafka.administer((admin) => admin.describeGroups([groupOf(place)]));
        return groups[0]!.members.map(({ memberId }) => memberId);
      };
      await waitFor(() => begun.length > 0, { what: "the slow handler" });
      const before = await members();
      await expectReceived(range(0, 20), one);
      await publishNumbers(place, [20]);
      await expectReceived(range(0, 21), one);
      assert.deepEqual([await members(), begun.length], [before, 21]);
    });

    for (const [outcome, rebalanceMs] of [["within", 60_000], ["after", SESSION_MS]] as const) {
      it(`loses nothing if a slow handler ends ${outcome} the time that a rebalance may take`, async () => {
        const kafka = await cluster();
        await using place = await placeWithTopic(client, kafka, {}, { consumer: timeouts(rebalanceMs) });
        const { begun, receive } = slowAtFirst();
        await publishNumbers(place, range(0, 40));
        await using slow = await worker(place, "search", { receive });
        await waitFor(() => begun.length > 0, { what: "the slow handler" });
        let hasOvertaken = false;
        await using other = await worker(place, "search", {
          receive: ({ key }) => void (hasOvertaken ||= key === `k${begun[0]}` && slow.taken.length === 0),
        });
        await waitFor(() => slow.taken.length > 0, { what: "the slow handler to end" });
        await expectReceived(range(0, 40), slow, other);
        // The members of @platformatic/kafka rejoin at once, without waiting for their handlers.
        if (outcome === "within" && client.id !== "platformatic") assert.equal(hasOvertaken, false);
        await other.stop();
        await publishNumbers(place, range(40, 60));
        await expectReceived(range(0, 60), slow, other);
      });
    }

    it("loses nothing if its only member's handler outlasts every timeout", async () => {
      const kafka = await cluster();
      await using place = await placeWithTopic(client, kafka, {}, { consumer: timeouts(SESSION_MS) });
      await publishNumbers(place, range(0, 100));
      await using one = await worker(place, "search", { receive: slowAtFirst().receive, concurrency: 2 });
      await expectReceived(range(0, 100), one);
      await publishNumbers(place, range(100, 120));
      await expectReceived(range(0, 120), one);
    });

    // Only kafkajs keeps a join waiting for another member's handler, and restarts by itself.
    if (client.id === "kafkajs") {
      it("is left for good by a member that stops while it joins", async () => {
        const kafka = await cluster();
        await using place = await placeWithTopic(client, kafka);
        const group = async () =>
          (await kafka.administer((admin) => admin.describeGroups([groupOf(place)]))).groups[0]!;
        const [begun, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
        await using one = await worker(place, "search", { receive: () => (begun.resolve(), gate.promise) });
        const stop = new AbortController();
        let joining: Promise<void> | undefined;
        try {
          await publishNumbers(place, [0]);
          await begun.promise;
          const queues = [{ topic: "order.placed", name: "search.order.placed" }];
          const options = { concurrency: 1, signal: stop.signal, onReady() {} };
          joining = (await place.subscription()).run(queues, () => assert.fail("a message was handed over"), options);
          await waitFor(async () => (await group()).members.length === 2, { what: "the other member to join" });
        } finally {
          stop.abort();
          gate.resolve();
        }
        await joining;
        await publishNumbers(place, range(1, 40));
        await expectReceived(range(0, 40), one);
        assert.equal((await group()).members.length, 1);
      });
    }

    it("reads the partitions that are added to its topic, from their start", async () => {
      const kafka = await cluster();
      // Each client notices them when it next refreshes its metadata, by default after up to five minutes.
      const refresh = {
        platformatic: {},
        kafkajs: { metadataMaxAge: 2000 },
        confluent: { "topic.metadata.refresh.interval.ms": 2000 },
      }[client.id];
      await using place = await placeWithTopic(client, kafka, { partitions: 1 }, {
        producer: refresh,
        consumer: refresh,
      });
      await using one = await worker(place, "search");
      await publishNumbers(place, [0]);
      await expectReceived([0], one);
      let count = 1;
      await kafka.administer(async (admin) => {
        await admin.createPartitions({ topicPartitions: [{ topic: place.topic, count: 4 }] });
        await waitFor(async () => {
          await publishNumbers(place, [count++]);
          const offsets = await admin.fetchTopicOffsets(place.topic).catch(() => []);
          return offsets.filter(({ high }) => high !== "0").length === 4;
        }, { what: "a message in each partition", everyMs: 200 });
      });
      await expectReceived(range(0, count), one);
    });

    // shared_group.slow.test.ts has the other clients, which are refused.
    if (client.id === "confluent") {
      it("serves the topics of two prefixes, each to its own members", async () => {
        const kafka = await cluster();
        const consumer = { kafkaJS: { groupId: crypto.randomUUID(), fromBeginning: true } };
        await using production = await placeWithTopic(client, kafka, {}, { consumer });
        await using staging = await placeWithTopic(client, kafka, {}, { consumer });
        await using one = await worker(production, "search");
        await using other = await worker(staging, "search");
        await publishNumbers(staging, range(100, 120));
        await expectReceived(range(100, 120), other);
        await publishNumbers(production, range(0, 20));
        await expectReceived(range(0, 20), one);
      });
    }

    if (client.id === "kafkajs") return;

    it("shares, hands over and resumes with the new group protocol", async () => {
      const kafka = await cluster();
      const prefix = `${crypto.randomUUID().slice(0, 8)}.`;
      // The cluster sets the heartbeat's interval, and Confluent's client refuses one of its own.
      const consumer = client.id === "confluent"
        ? { "group.protocol": "consumer", kafkaJS: { groupId: `${prefix}search.order.placed`, fromBeginning: true } }
        : { groupProtocol: "consumer", heartbeatInterval: undefined };
      await using place = await placeWithTopic(client, kafka, {}, { prefix, consumer });
      const watched = withOutages(place);
      await publishNumbers(place, range(0, 20));
      await using first = await worker(watched, "search");
      await expectReceived(range(0, 20), first);
      await using second = await worker(watched, "search");
      let count = 20;
      await waitFor(async () => {
        await send(place.broker, message(count, { key: `k${count++}` }));
        return received(second).length >= 5;
      }, { what: "the second member to receive", everyMs: 100 });
      await first.stop();
      await publishNumbers(place, range(count, count += 20));
      await expectReceived(range(0, count), first, second);
      await second.stop();
      await publishNumbers(place, range(count, count + 20));
      await using third = await worker(watched, "search");
      await expectReceived(range(count, count + 20), third);
      assert.deepEqual(watched.outages, []);
    });
  });
}
