import { type KafkaClient, kafkajs, platformatic } from "../../tests/clusters/kafka/clients.ts";
import { CONCURRENCY } from "../contestants/consumer.ts";
import { drainOwed, idle, seedOwed } from "../contestants/owed.ts";
import { CLAIM_SIZE, publishOwed, seedPublishing } from "../contestants/publish_owed.ts";
import type { Benchmark, Contestant, Figures } from "../harness/benchmark.ts";
import { figuresOfChild } from "../harness/child.ts";
import type { Resources } from "../harness/resources.ts";
import { createUserTables } from "../harness/tables.ts";
import type { BenchCluster } from "../kafka/cluster.ts";
import { consumeByHand } from "../kafka/consume_by_hand.ts";
import { consumeOwed } from "../kafka/consume_owed.ts";
import type { Group } from "../kafka/group.ts";
import { KEYS } from "../kafka/keys.ts";

const PUBLISHING_CLIENTS = [platformatic, kafkajs];
/** Makes the smaller backlog exceed the consumer's read-ahead, and the larger one too big to hold unnoticed. */
const PADDING_BYTES = 4096;
const CHILD = new URL("../kafka/consume_child.ts", import.meta.url);

/** Measures publishing, consuming and a consumer's memory on a real cluster. */
export function kafkaBenchmarks(resources: Resources, cluster: BenchCluster): Benchmark[] {
  async function inNewGroup(n: number, padding: number, consume: (group: Group) => Promise<Figures>): Promise<Figures> {
    const topic = await cluster.backlog(n, padding);
    await using db = await resources.postgres();
    await createUserTables(db.url);
    await db.settle();
    const group: Group = { id: crypto.randomUUID(), topic, n, databaseUrl: db.url };
    const figures = await consume(group);
    await cluster.checkCommitted(group);
    return figures;
  }
  const timed = (name: string, consume: (group: Group) => Promise<number>): Contestant => ({
    name,
    run: (n) => inNewGroup(n, 0, async (group) => ({ "per second": n / await consume(group) })),
  });
  const inChild = (name: string, factor: number): Contestant => ({
    name,
    run: (n) => inNewGroup(n * factor, PADDING_BYTES, (group) => figuresOfChild(CHILD, [JSON.stringify(group)])),
  });
  return [{
    name: "publish/kafka",
    description: `a backlog in Postgres over ${KEYS} ordered keys, confirmed by all in-sync replicas`,
    n: 30_000,
    contestants: [noOpDrain(resources), ...PUBLISHING_CLIENTS.map((client) => publisher(resources, cluster, client))],
    targets: PUBLISHING_CLIENTS.map(({ id }) => ({ contestant: id, figure: "per second", of: "ratio", atLeast: 0.5 })),
  }, {
    name: "consume/kafka",
    description: `a message's id and a business row in a Postgres transaction, ${CONCURRENCY} partitions at once`,
    n: 8_000,
    contestants: [timed("hand-written inbox", consumeByHand), timed("owed", consumeOwed)],
    targets: [{ contestant: "owed", figure: "per second", of: "ratio", atLeast: 0.7 }],
  }, {
    name: "memory/kafka",
    description: "peak RSS of a process that consumes n messages of 4 KB, and ten times as many; megabytes",
    n: 10_000,
    contestants: [inChild("owed, n", 1), inChild("owed, 10n", 10)],
    targets: [{ contestant: "owed, 10n", figure: "peak MB", of: "ratio", below: 1.25 }],
  }];
}

function noOpDrain(resources: Resources): Contestant {
  return {
    name: "no-op drain",
    async run(n) {
      await using db = await resources.postgres();
      await seedOwed(db.url, n, KEYS);
      await db.settle();
      return await drainOwed(db.url, n, CLAIM_SIZE, idle, KEYS);
    },
  };
}

function publisher(resources: Resources, cluster: BenchCluster, client: KafkaClient): Contestant {
  return {
    name: client.id,
    async run(n) {
      const topic = await cluster.emptyTopic();
      await using broker = client.broker(topic.brokers, { prefix: topic.prefix });
      await using db = await resources.postgres();
      await seedPublishing(db.url, n, broker, KEYS);
      await db.settle();
      const figures = await publishOwed(db.url, n, broker, KEYS);
      await cluster.checkPublished(topic, n);
      return figures;
    },
  };
}
