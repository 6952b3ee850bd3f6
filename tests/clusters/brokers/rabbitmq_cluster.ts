import { Buffer } from "node:buffer";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { type Channel, connect } from "amqplib";
import { rabbitmqProgram } from "../../support/broker_programs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { ServerProcess } from "../server_process.ts";
import { type Cluster, clusterFolder, type ClusterKind, freePorts, type Host, waitForCluster } from "./cluster.ts";
import { type ErlangNode, startErlangNetwork } from "./erlang_network.ts";

/** Loopback only, with one scheduler that does not spin: the nodes share few cores. */
const ERLANG_FLAGS = "-kernel inet_dist_use_interface {127,0,0,1} +S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none";
/** RabbitMQ deletes what consumers have read, so this queue keeps a copy of every message. */
const COPIES = "copies";

/** Three nodes with default settings. */
export const rabbitmqCluster: ClusterKind = { name: "RabbitMQ cluster", start };

async function start(): Promise<Cluster> {
  const bin = dirname(rabbitmqProgram());
  await using cleanup = new AsyncDisposableStack();
  const folder = clusterFolder(cleanup);
  const { nodes, isolate } = await startErlangNetwork(bin, folder, cleanup);
  const ports = await freePorts(nodes.length);
  writeFileSync(join(folder, ".erlang.cookie"), crypto.randomUUID(), { mode: 0o400 });
  writeFileSync(join(folder, "plugins"), "[].");
  const environmentOf = ({ name, distributionPort, epmdPort }: ErlangNode) => ({
    PATH: `${bin}:/usr/bin:/bin`,
    LC_ALL: "C.UTF-8",
    HOME: folder,
    ERL_EPMD_ADDRESS: "127.0.0.1",
    ERL_EPMD_PORT: `${epmdPort}`,
    RABBITMQ_NODENAME: `${name}@localhost`,
    RABBITMQ_DIST_PORT: `${distributionPort}`,
    RABBITMQ_MNESIA_BASE: join(folder, name),
    RABBITMQ_LOG_BASE: folder,
    RABBITMQ_CONF_ENV_FILE: "/dev/null",
    RABBITMQ_CONFIG_FILE: join(folder, `${name}.conf`),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, "plugins"),
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: ERLANG_FLAGS,
    RABBITMQ_CTL_ERL_ARGS: ERLANG_FLAGS,
  });
  const hosts = nodes.map((node, index): Host => {
    const env = environmentOf(node);
    const peers = nodes.map(({ name }, n) => `cluster_formation.classic_config.nodes.${n + 1} = ${name}@localhost`);
    const account = ["default_user = shop", "default_pass = secret"];
    const lines = [`listeners.tcp.1 = 127.0.0.1:${ports[index]}`, ...peers, ...account, ""];
    writeFileSync(env.RABBITMQ_CONFIG_FILE, lines.join("\n"));
    const logPath = join(folder, `${node.name}.out`);
    const server = new ServerProcess({ program: join(bin, "rabbitmq-server"), args: [], cwd: folder, env, logPath });
    cleanup.use(server).start();
    return { port: ports[index]!, servers: [server] };
  });

  const untilNodesAnswer = async () => {
    for (const port of ports) await waitForCluster("a node to start", () => onChannel(port, (channel) => channel));
  };
  /** The leader of the consumer's queue for a topic, once the other nodes follow it. */
  const leaderName = (topic: string) =>
    waitForCluster("a queue to have a leader and two followers", async () => {
      const args = ["quorum_status", `billing.${topic}`, "--formatter", "json"];
      const { stdout } = await promisify(execFile)(join(bin, "rabbitmq-queues"), args, {
        env: environmentOf(nodes[0]!),
      });
      const members: Record<string, string>[] = JSON.parse(stdout);
      const inState = (state: string) => members.filter((member) => member["Raft State"] === state);
      return inState("follower").length === 2 ? inState("leader")[0]?.["Node Name"] : undefined;
    });
  await untilNodesAnswer();
  await onChannel(ports[0]!, async (channel) => {
    await channel.assertExchange("facts", "topic", { durable: true });
    await channel.assertQueue(COPIES, { durable: true, arguments: { "x-queue-type": "quorum" } });
    await channel.bindQueue(COPIES, "facts", "#");
  });
  const owned = cleanup.move();
  return {
    hosts,
    async untilHealthy(topic) {
      await untilNodesAnswer();
      await leaderName(topic);
    },
    async leaderOf(topic) {
      const leader = await leaderName(topic);
      return hosts[nodes.findIndex(({ name }) => leader === `${name}@localhost`)]!;
    },
    read: (topic) => onChannel(ports[0]!, (channel) => readCopies(channel, topic)),
    isolate: (host) => isolate(nodes[hosts.indexOf(host)]!),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** Reads up to a marker, and acknowledges nothing, so that the messages can be read again. */
async function readCopies(channel: Channel, topic: string): Promise<string[]> {
  const marker = crypto.randomUUID();
  const bodies: string[] = [];
  let isComplete = false;
  channel.sendToQueue(COPIES, Buffer.from(marker));
  await channel.consume(COPIES, (message) => {
    if (message?.fields.routingKey === topic) bodies.push(String(message.content));
    isComplete ||= String(message?.content) === marker;
  });
  await waitFor(() => isComplete, { what: "the copies of the messages" });
  return bodies;
}

async function onChannel<T>(port: number, work: (channel: Channel) => T | Promise<T>): Promise<T> {
  const connection = (await connect(`amqp://shop:secret@127.0.0.1:${port}`)).on("error", () => {});
  try {
    return await work((await connection.createChannel()).on("error", () => {}));
  } finally {
    await connection.close();
  }
}
