/** Consumers whose first host leads their partition, and keeps answering while it is cut off from the other nodes. */
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { Admin } from "@platformatic/kafka";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { worker } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { waitForCluster } from "../brokers/cluster.ts";
import { PartitionableNetwork, WITHOUT_NAMESPACES } from "../network.ts";
import { confluent, kafkajs, openPlace, type Place, platformatic } from "./clients.ts";
import { startKraft } from "./kraft.ts";
import { expectReceived, groupOf, publishNumbers, withOutages } from "./workload.ts";

Object.assign(timeouts, { pingMs: 500, stallMs: 5000 });

const SETTINGS = {
  platformatic: {},
  // The guide's metadataMaxAge and the default session only take longer.
  kafkajs: { metadataMaxAge: 2000, sessionTimeout: 15_000 },
  confluent: {},
};
const MOVED = /consuming topic .* its node may be cut off from the majority/;

const cleanup = new AsyncDisposableStack();
after(() => cleanup.disposeAsync());
let starting: ReturnType<typeof start> | undefined;

async function start() {
  const network = cleanup.use(await PartitionableNetwork.create());
  return { network, kafka: cleanup.use(await startKraft({ network })) };
}

/** Asks these nodes, on a new connection, until they answer. */
function ask<T>(bootstrapBrokers: string[], what: string, question: (admin: Admin) => Promise<T>) {
  return waitForCluster(what, async () => {
    const admin = new Admin({ clientId: "test", bootstrapBrokers });
    return await question(admin).finally(() => admin.close());
  });
}

function membersOf(brokers: string[], place: Place): Promise<string[]> {
  const group = groupOf(place);
  return ask(brokers, "the group's members", async (admin) => {
    const groups = await admin.describeGroups({ groups: [group] });
    return [...groups.get(group)!.members.keys()];
  });
}

for (const client of [platformatic, kafkajs, confluent]) {
  describe(`a consumer of ${client.name}`, { skip: WITHOUT_NAMESPACES }, () => {
    for (const isCoordinator of [false, true]) {
      it(`gets past a cut-off leader${isCoordinator ? " that coordinates its group" : ""}`, async () => {
        const { network, kafka } = await (starting ??= start());
        const logs = await recordLogs();
        const prefix = `${crypto.randomUUID().slice(0, 8)}.`;
        const [coordinator] = await ask(
          kafka.brokers,
          "the coordinator",
          (admin) => admin.findCoordinator({ keyType: 0, keys: [`${prefix}search.order.placed`] }),
        );
        const order = [0, 1, 2].map((n) => (coordinator!.nodeId + n + (isCoordinator ? 2 : 0)) % 3);
        const [brokers, machines] = [order.map((i) => kafka.brokers[i]!), order.map((i) => kafka.hosts[i]!.machine)];
        const majority = brokers.slice(1);
        await using place = openPlace(client, brokers, { prefix, consumer: SETTINGS[client.id] });
        await using publisher = openPlace(platformatic, majority, { prefix });
        const { topic } = place;
        const replicaAssignment = [{ partition: 0, replicas: order.map((i) => i + 1) }];
        await kafka.administer((admin) =>
          admin.createTopics({ topics: [{ topic, replicaAssignment }], waitForLeaders: false })
        );
        await kafka.untilHealthy(topic);
        const untilCommitted = (offset: bigint) =>
          ask(majority, `offset ${offset} to be committed`, async (admin) => {
            const [group] = await admin.listConsumerGroupOffsets({ groups: [groupOf(place)] });
            return group?.topics[0]?.partitions[0]?.committedOffset === offset;
          });
        await publishNumbers(publisher, [0]);
        const watched = withOutages(place);
        await using one = await worker(watched, "search");
        await untilCommitted(1n);

        // An idle topic is no stall.
        const members = await membersOf(majority, place);
        await takeTime(timeouts.stallMs + 4 * timeouts.pingMs);
        assert.deepEqual([await membersOf(majority, place), logs.problems("consuming")], [members, []]);

        network.cut(machines.slice(0, 1), machines.slice(1));
        try {
          await ask(majority, "a new leader", async (admin) => {
            const { topics } = await admin.metadata({ topics: [topic] });
            return topics.get(topic)!.partitions[0]!.leader !== order[0]! + 1;
          });
          // In the other cases, the client moves by itself.
          if (client === platformatic || (client === kafkajs && isCoordinator)) {
            await waitFor(() => MOVED.test(logs.everything), { what: "the consumer to say why it moves" });
          }
          await publishNumbers(publisher, [1]);
          await expectReceived([0, 1], one);
          await untilCommitted(2n);
          if (client === platformatic) assert.deepEqual(await membersOf(majority, place), members);
          assert.ok(!watched.outages.includes("unknown cause"), logs.everything);
        } finally {
          network.heal();
          await kafka.untilHealthy(topic);
        }
      });
    }
  });
}
