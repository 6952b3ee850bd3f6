/** Real Kafka: nodes that are each a broker and a controller. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { type Admin, Kafka, logLevel } from "kafkajs";
import { kafkaCommand, QUICK_START_FLAGS, runKafkaTool } from "../../support/kafka_programs.ts";
import {
  addMachines,
  addressOf,
  type Cluster,
  clusterFolder,
  freePorts,
  type Host,
  waitForCluster,
} from "../brokers/cluster.ts";
import { type Network, SINGLE_MACHINE } from "../network.ts";
import { ServerProcess } from "../server_process.ts";

const CLUSTER_ID = "b3dlZC10ZXN0LWthZmthMQ";
/** The partitions of a topic that does not choose its own number. */
export const PARTITIONS = 4;

export interface KraftOptions {
  /** The number of nodes. Default 3. */
  readonly size?: number;
  /** By default, every node is on this machine. */
  readonly network?: Network;
  /** Further server properties. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /** Adds a listener named `SECURED` with this protocol. The test's own requests keep using the open one. */
  readonly securedProtocol?: "SASL_PLAINTEXT" | "SASL_SSL";
  /** Further arguments for `kafka-storage.sh format`, such as `--add-scram`. */
  readonly formatArgs?: readonly string[];
  /** Replaces the flags that make Java start quickly and run slowly. */
  readonly javaFlags?: readonly string[];
}

export interface TopicOptions {
  readonly partitions?: number;
  readonly config?: Readonly<Record<string, string | number>>;
}

export interface Kraft extends Cluster {
  /** The addresses of the open listeners, in the order of the node ids, which start at 1. */
  readonly brokers: string[];
  readonly securedBrokers: string[];
  /** Runs requests on a new administrative connection. */
  administer<T>(work: (admin: Admin) => Promise<T>): Promise<T>;
  /** Creates a topic on every node, and waits until they all know it. */
  createTopic(topic: string, options?: TopicOptions): Promise<void>;
}

/** Starts a cluster with a replica of everything on each node, of which a write needs two. */
export async function startKraft(options: KraftOptions = {}): Promise<Kraft> {
  const { size = 3, settings, securedProtocol, formatArgs = [], javaFlags = QUICK_START_FLAGS } = options;
  await using cleanup = new AsyncDisposableStack();
  const folder = clusterFolder(cleanup);
  const [ports, controllerPorts, securedPorts] = [await freePorts(size), await freePorts(size), await freePorts(size)];
  const machines = await addMachines(options.network ?? SINGLE_MACHINE, size);
  const paths = machines.map(({ address }, index) => {
    const secured = securedProtocol ? `,SECURED://${address}:${securedPorts[index]}` : "";
    const listeners = `OPEN://${address}:${ports[index]}${secured}`;
    return writeProperties(join(folder, `${index + 1}.properties`), {
      "node.id": index + 1,
      "controller.quorum.voters": controllerPorts.map((voter, i) => `${i + 1}@${machines[i]!.address}:${voter}`).join(),
      "listeners": `${listeners},CONTROLLER://${address}:${controllerPorts[index]}`,
      "advertised.listeners": listeners,
      "listener.security.protocol.map": `OPEN:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURED:${securedProtocol ?? "PLAINTEXT"}`,
      "log.dirs": join(folder, `${index + 1}`),
      ...commonSettings(size),
      ...settings,
    });
  });
  await Promise.all(
    paths.map((path) => runKafkaTool("kafka-storage.sh", ["format", "-t", CLUSTER_ID, "-c", path, ...formatArgs])),
  );
  const hosts = paths.map((path, index): Host => {
    const command = kafkaCommand("kafka-server-start.sh", [path], [...javaFlags, "-Dlog4j2.level=WARN"]);
    const machine = machines[index]!;
    const server = cleanup.use(new ServerProcess(machine.place({ ...command, logPath: `${path}.log` })));
    server.start();
    return { machine, port: ports[index]!, servers: [server] };
  });
  const brokers = hosts.map(addressOf);

  /** Each node answers from its own copy of the metadata, so all of them are asked. */
  async function untilEveryNodeSays(what: string, question: (admin: Admin) => Promise<boolean>): Promise<void> {
    for (const broker of brokers) await waitForCluster(what, () => administer([broker], question));
  }
  async function untilInSync(topic?: string): Promise<void> {
    await untilEveryNodeSays("every replica to be in sync", async (admin) => {
      if ((await admin.describeCluster()).brokers.length < size) return false;
      const { topics } = await admin.fetchTopicMetadata();
      if (topic !== undefined && !topics.some(({ name }) => name === topic)) return false;
      const partitions = topics.flatMap(({ partitions }) => partitions);
      return partitions.every(({ leader, isr, replicas }) => leader > 0 && isr.length === replicas.length);
    });
  }

  await untilInSync();
  const owned = cleanup.move();
  return {
    hosts,
    brokers,
    securedBrokers: machines.map(({ address }, index) => `${address}:${securedPorts[index]}`),
    administer: (work) => administer(brokers, work),
    async createTopic(topic, { partitions = PARTITIONS, config = {} } = {}) {
      const configEntries = Object.entries(config).map(([name, value]) => ({ name, value: `${value}` }));
      const topics = [{ topic, numPartitions: partitions, replicationFactor: size, configEntries }];
      await administer(brokers, (admin) => admin.createTopics({ topics, waitForLeaders: false }));
      await untilInSync(topic);
    },
    untilHealthy: untilInSync,
    async leaderOf(topic) {
      await untilInSync(topic);
      const { topics } = await administer(brokers, (admin) => admin.fetchTopicMetadata({ topics: [topic] }));
      return hosts[topics[0]!.partitions.find(({ partitionId }) => partitionId === 0)!.leader - 1]!;
    },
    read: (topic) => readTopic(brokers, topic),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** A cluster for all tests of a file that leave it healthy. It starts on first use, and stops after the last test. */
export function sharedKraft(options?: KraftOptions): () => Promise<Kraft> {
  let starting: Promise<Kraft> | undefined;
  after(async () => await (await starting)?.[Symbol.asyncDispose]());
  return () => starting ??= startKraft(options);
}

export function writeProperties(path: string, properties: Readonly<Record<string, unknown>>): string {
  writeFileSync(path, Object.entries(properties).map(([name, value]) => `${name}=${value}\n`).join(""));
  return path;
}

function commonSettings(size: number): Record<string, string | number> {
  const inSync = Math.min(size, 2);
  return {
    "process.roles": "broker,controller",
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "OPEN",
    "num.partitions": PARTITIONS,
    "default.replication.factor": size,
    "min.insync.replicas": inSync,
    "offsets.topic.replication.factor": size,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.replication.factor": size,
    "transaction.state.log.min.isr": inSync,
    "transaction.state.log.num.partitions": 1,
    // These save the tests' time and memory.
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1000,
    "log.cleaner.dedupe.buffer.size": 8 * 1024 * 1024,
    "log.index.size.max.bytes": 1024 * 1024,
  };
}

async function administer<T>(brokers: string[], work: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = new Kafka({ brokers, connectionTimeout: 10_000, logLevel: logLevel.NOTHING }).admin();
  try {
    await admin.connect();
    return await work(admin);
  } finally {
    await admin.disconnect();
  }
}

/** Reads with Java's client. The topic must have no gaps, and its values no line breaks. */
async function readTopic(brokers: string[], topic: string): Promise<string[]> {
  const offsets = await waitForCluster(
    "the topic's offsets",
    () => administer(brokers, (admin) => admin.fetchTopicOffsets(topic)),
  );
  const count = offsets.reduce((sum, { low, high }) => sum + Number(high) - Number(low), 0);
  if (count === 0) return [];
  const args = ["--bootstrap-server", brokers.join(), "--topic", topic, "--from-beginning"];
  const output = await runKafkaTool("kafka-console-consumer.sh", [...args, "--max-messages", `${count}`]);
  return output.trimEnd().split("\n");
}
