import { Buffer } from "node:buffer";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { type Channel, connect } from "amqplib";
import { rabbitmqProgram } from "../../support/broker_programs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type Machine, SINGLE_MACHINE } from "../network.ts";
import { ServerProcess } from "../server_process.ts";
import {
  addMachines,
  addressOf,
  type Cluster,
  clusterFolder,
  type ClusterKind,
  freePorts,
  type Host,
  waitForCluster,
} from "./cluster.ts";

/** One scheduler that does not spin: the nodes share few cores. */
const ERLANG_FLAGS = "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none";
/** RabbitMQ deletes what consumers have read, so this queue keeps a copy of every message. */
const COPIES = "copies";

/** Three nodes with default settings. */
export const rabbitmqCluster: ClusterKind = { name: "RabbitMQ cluster", start };

async function start({ network = SINGLE_MACHINE } = {}): Promise<Cluster> {
  const bin = dirname(rabbitmqProgram());
  await using cleanup = new AsyncDisposableStack();
  const folder = clusterFolder(cleanup);
  const machines = await addMachines(network, 3);
  const [ports, distributionPorts, [epmdPort]] = [await freePorts(3), await freePorts(3), await freePorts(1)];
  const names = machines.map(({ address }, index) => `node${index}@${address}`);
  writeFileSync(join(folder, ".erlang.cookie"), crypto.randomUUID(), { mode: 0o400 });
  writeFileSync(join(folder, "plugins"), "[].");
  const environments = machines.map(({ address }, index) => {
    const flags = `-kernel inet_dist_use_interface {${address.replaceAll(".", ",")}} ${ERLANG_FLAGS}`;
    return {
      PATH: `${bin}:/usr/bin:/bin`,
      LC_ALL: "C.UTF-8",
      HOME: folder,
      ERL_EPMD_ADDRESS: address,
      ERL_EPMD_PORT: `${epmdPort}`,
      RABBITMQ_NODENAME: names[index],
      RABBITMQ_USE_LONGNAME: "true",
      RABBITMQ_DIST_PORT: `${distributionPorts[index]}`,
      RABBITMQ_MNESIA_BASE: join(folder, `node${index}`),
      RABBITMQ_LOG_BASE: folder,
      RABBITMQ_CONF_ENV_FILE: "/dev/null",
      RABBITMQ_CONFIG_FILE: join(folder, `node${index}.conf`),
      RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, "plugins"),
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: flags,
      RABBITMQ_CTL_ERL_ARGS: flags,
    };
  });
  // A node that finds no name server starts one, which would outlive the test.
  for (const machine of new Set(machines)) {
    const args = ["-address", machine.address, "-port", `${epmdPort}`];
    const command = { program: "epmd", args, env: environments[0], logPath: join(folder, "epmd.log") };
    cleanup.use(new ServerProcess(machine.place(command))).start();
    await waitForCluster("a name server", () => accepts(machine, epmdPort!));
  }
  const hosts = machines.map((machine, index): Host => {
    const [env, port] = [environments[index]!, ports[index]!];
    const peers = names.map((name, n) => `cluster_formation.classic_config.nodes.${n + 1} = ${name}`);
    const account = ["default_user = shop", "default_pass = secret"];
    const lines = [`listeners.tcp.1 = ${machine.address}:${port}`, ...peers, ...account, ""];
    writeFileSync(env.RABBITMQ_CONFIG_FILE, lines.join("\n"));
    const logPath = join(folder, `node${index}.out`);
    const command = { program: join(bin, "rabbitmq-server"), args: [], cwd: folder, env, logPath };
    const server = new ServerProcess(machine.place(command));
    cleanup.use(server).start();
    return { machine, port, servers: [server] };
  });

  const untilNodesAnswer = async () => {
    for (const host of hosts) await waitForCluster("a node to start", () => onChannel(host, (channel) => channel));
  };
  /** The leader of the consumer's queue for a topic, once the other nodes follow it. */
  const leaderName = (topic: string) =>
    waitForCluster("a queue to have a leader and two followers", async () => {
      const { program, args } = machines[0]!.place({
        program: join(bin, "rabbitmq-queues"),
        args: ["quorum_status", `billing.${topic}`, "--formatter", "json"],
      });
      const { stdout } = await promisify(execFile)(program, args, { env: environments[0] });
      const members: Record<string, string>[] = JSON.parse(stdout);
      const inState = (state: string) => members.filter((member) => member["Raft State"] === state);
      return inState("follower").length === 2 ? inState("leader")[0]?.["Node Name"] : undefined;
    });
  await untilNodesAnswer();
  await onChannel(hosts[0]!, async (channel) => {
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
    leaderOf: async (topic) => hosts[names.indexOf(await leaderName(topic))]!,
    read: (topic) => onChannel(hosts[0]!, (channel) => readCopies(channel, topic)),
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

async function accepts({ address }: Machine, port: number): Promise<boolean> {
  const socket = createConnection(port, address);
  await once(socket, "connect").finally(() => socket.destroy());
  return true;
}

async function onChannel<T>(host: Host, work: (channel: Channel) => T | Promise<T>): Promise<T> {
  const connection = (await connect(`amqp://shop:secret@${addressOf(host)}`)).on("error", () => {});
  try {
    return await work((await connection.createChannel()).on("error", () => {}));
  } finally {
    await connection.close();
  }
}
