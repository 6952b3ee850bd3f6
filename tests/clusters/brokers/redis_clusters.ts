/** Starts Redis with Sentinel, and Redis Cluster. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { installPackage } from "../../support/debian.ts";
import { ServerProcess } from "../server_process.ts";
import { type Cluster, clusterFolder, type ClusterKind, freePorts, type Host, waitForCluster } from "./cluster.ts";

const REDIS = { name: "Redis", aptPackage: "redis-server", program: "/usr/bin/redis-server" };
/** How long a node must be silent before it is replaced. */
const DOWN_AFTER_MS = 5000;
const DATA_SETTINGS = ['save ""', "appendonly yes", "maxmemory-policy noeviction", "repl-diskless-sync-delay 0"];
/** A short listen queue lets a test fill it, after which a frozen server accepts no connection, like a lost host. */
export const LISTEN_QUEUE = 64;

/** Three hosts, each with a server and a Sentinel. */
export const redisSentinel: ClusterKind = {
  name: "Redis Sentinel",
  async start() {
    await using cleanup = new AsyncDisposableStack();
    const folder = clusterFolder(cleanup);
    const [dataPorts, sentinelPorts] = [await freePorts(3), await freePorts(3)];
    const hosts = dataPorts.map((port, index): Host => ({
      port: sentinelPorts[index]!,
      servers: [
        startRedis(folder, port, [...DATA_SETTINGS, index === 0 ? "" : `replicaof 127.0.0.1 ${dataPorts[0]}`]),
        startRedis(folder, sentinelPorts[index]!, [
          `sentinel monitor main 127.0.0.1 ${dataPorts[0]} 2`,
          `sentinel down-after-milliseconds main ${DOWN_AFTER_MS}`,
          "sentinel failover-timeout main 10000",
        ], "--sentinel"),
      ].map((server) => cleanup.use(server)),
    }));
    const primaryPort = () =>
      waitForCluster("the Sentinels to agree on the primary and its replicas", async () => {
        const views = await Promise.all(sentinelPorts.map((port) => cli(port, "INFO", "sentinel")));
        const named = views.map((view) => /status=ok,address=[\d.]+:(\d+),slaves=2,sentinels=3/.exec(view)?.[1]);
        return new Set(named).size === 1 && Number(named[0]) || undefined;
      });
    await primaryPort();
    const owned = cleanup.move();
    return {
      hosts,
      untilHealthy: () => untilReplicated(primaryPort, 2),
      leaderOf: async () => hosts[dataPorts.indexOf(await primaryPort())]!,
      read: async (topic) => await readStream(await primaryPort(), topic),
      [Symbol.asyncDispose]: () => owned.disposeAsync(),
    };
  },
};

/** Three primaries and three replicas, each on its own host. */
export const redisCluster: ClusterKind = {
  name: "Redis Cluster",
  losesUnreplicated: true,
  async start(): Promise<Cluster> {
    await using cleanup = new AsyncDisposableStack();
    const folder = clusterFolder(cleanup);
    const [ports, busPorts] = [await freePorts(6), await freePorts(6)];
    const hosts = ports.map((port, index): Host => {
      const settings = [
        "cluster-enabled yes",
        `cluster-port ${busPorts[index]}`,
        `cluster-node-timeout ${DOWN_AFTER_MS}`,
      ];
      return { port, servers: [cleanup.use(startRedis(folder, port, [...DATA_SETTINGS, ...settings]))] };
    });
    for (const port of ports) await waitForCluster("a server to start", () => cli(port, "PING"));
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    await cli(ports[0]!, "--cluster", "create", ...addresses, "--cluster-replicas", "1", "--cluster-yes");

    /** Each entry has the first slot, the last slot, the primary and its working replicas. */
    type SlotRange = [first: number, last: number, ...nodes: [host: string, port: number][]];
    const slotRanges = () =>
      waitForCluster("the nodes to agree on the primaries and their replicas", async () => {
        const views = await Promise.all(ports.map(async (port) => {
          const isUp = (await cli(port, "CLUSTER", "INFO")).includes("cluster_state:ok");
          // A node lists a replica only once it has replicated something.
          await cli(port, "PUBLISH", "test", "");
          return isUp ? await cli(port, "--json", "CLUSTER", "SLOTS") : "[]";
        }));
        const ranges: SlotRange[] = JSON.parse(views[0]!);
        return new Set(views).size === 1 && ranges.length === 3 && ranges.every(({ length }) => length === 4)
          ? ranges
          : undefined;
      });
    const primaryPort = async (topic: string) => {
      const slot = Number(await cli(ports[0]!, "CLUSTER", "KEYSLOT", streamOf(topic)));
      return (await slotRanges()).find(([first, last]) => first <= slot && slot <= last)![2]![1];
    };
    await slotRanges();
    const owned = cleanup.move();
    return {
      hosts,
      async untilHealthy(topic) {
        await slotRanges();
        await untilReplicated(() => primaryPort(topic), 1);
      },
      leaderOf: async (topic) => hosts[ports.indexOf(await primaryPort(topic))]!,
      voters: async () => (await slotRanges()).map(([, , primary]) => hosts[ports.indexOf(primary![1])]!),
      read: async (topic) => await readStream(await primaryPort(topic), topic),
      [Symbol.asyncDispose]: () => owned.disposeAsync(),
    };
  },
};

/** The settings go in a file, to which Sentinel writes what a restart needs. */
function startRedis(folder: string, port: number, settings: readonly string[], ...flags: string[]): ServerProcess {
  installPackage(REDIS);
  const cwd = join(folder, `${port}`);
  mkdirSync(cwd);
  const path = join(cwd, "redis.conf");
  writeFileSync(path, ["bind 127.0.0.1", `port ${port}`, `tcp-backlog ${LISTEN_QUEUE}`, ...settings, ""].join("\n"));
  const server = new ServerProcess({ program: REDIS.program, args: [path, ...flags], cwd, logPath: join(cwd, "log") });
  server.start();
  return server;
}

/** Waits until the replicas have everything that the primary has now. */
async function untilReplicated(primaryPort: () => Promise<number>, replicas: number): Promise<void> {
  const replication = async () => await cli(await primaryPort(), "INFO", "replication");
  let goal: number | undefined;
  await waitForCluster("the replicas to catch up", async () => {
    const info = await replication();
    goal ??= Number(/master_repl_offset:(\d+)/.exec(info)![1]);
    const offsets = [...info.matchAll(/state=online,offset=(\d+)/g)].map(([, offset]) => Number(offset));
    return offsets.filter((offset) => offset >= goal!).length === replicas || undefined;
  });
}

async function readStream(port: number, topic: string): Promise<string[]> {
  const entries: [id: string, fields: string[]][] = JSON.parse(
    await cli(port, "--json", "XRANGE", streamOf(topic), "-", "+"),
  );
  return entries.map(([, fields]) => fields[fields.indexOf("body") + 1]!);
}

function streamOf(topic: string): string {
  return `facts:${topic}`;
}

async function cli(port: number, ...args: string[]): Promise<string> {
  const address = ["-h", "127.0.0.1", "-p", `${port}`];
  return (await promisify(execFile)("redis-cli", [...address, ...args], { maxBuffer: 2 ** 26 })).stdout;
}
