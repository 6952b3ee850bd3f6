/** Starts Redis with Sentinel, and Redis Cluster. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { redisProgram } from "../../support/broker_programs.ts";
import { freeRedisClusterPort } from "../../support/free_port.ts";
import { SINGLE_MACHINE } from "../network.ts";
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

/** How long a node must be silent before it is replaced. */
const DOWN_AFTER_MS = 5000;
const DATA_SETTINGS = ['save ""', "appendonly yes", "maxmemory-policy noeviction", "repl-diskless-sync-delay 0"];
/** A short listen queue lets a test fill it, after which a frozen server accepts no connection, like a lost host. */
export const LISTEN_QUEUE = 64;

/** Where a server or a Sentinel listens. */
type Endpoint = Pick<Host, "machine" | "port">;

/** Three hosts, each with a server and a Sentinel. */
export const redisSentinel: ClusterKind = {
  name: "Redis Sentinel",
  async start({ network = SINGLE_MACHINE } = {}) {
    await using cleanup = new AsyncDisposableStack();
    const folder = clusterFolder(cleanup);
    const [dataPorts, sentinelPorts] = [await freePorts(3), await freePorts(3)];
    const servers = (await addMachines(network, 3)).map((machine, index) => ({ machine, port: dataPorts[index]! }));
    const first = `${servers[0]!.machine.address} ${servers[0]!.port}`;
    const hosts = servers.map((server, index): Host => {
      const sentinel = { machine: server.machine, port: sentinelPorts[index]! };
      return {
        ...sentinel,
        servers: [
          startRedis(folder, server, [...DATA_SETTINGS, index === 0 ? "" : `replicaof ${first}`]),
          startRedis(folder, sentinel, [
            `sentinel monitor main ${first} 2`,
            `sentinel down-after-milliseconds main ${DOWN_AFTER_MS}`,
            "sentinel failover-timeout main 10000",
          ], "--sentinel"),
        ].map((process) => cleanup.use(process)),
      };
    });
    const primary = () =>
      waitForCluster("the Sentinels to agree on the primary and its replicas", async () => {
        const views = await Promise.all(hosts.map((host) => cli(host, "INFO", "sentinel")));
        const named = views.map((view) => /status=ok,address=[\d.]+:(\d+),slaves=2,sentinels=3/.exec(view)?.[1]);
        return new Set(named).size === 1 ? servers.find(({ port }) => port === Number(named[0])) : undefined;
      });
    await primary();
    const owned = cleanup.move();
    return {
      hosts,
      untilHealthy: () => untilReplicated(primary, 2),
      leaderOf: async () => hosts[servers.indexOf(await primary())]!,
      read: async (topic) => await readStream(await primary(), topic),
      [Symbol.asyncDispose]: () => owned.disposeAsync(),
    };
  },
};

/** Three primaries and three replicas, each on its own host. */
export const redisCluster: ClusterKind = {
  name: "Redis Cluster",
  async start({ network = SINGLE_MACHINE } = {}): Promise<Cluster> {
    await using cleanup = new AsyncDisposableStack();
    const folder = clusterFolder(cleanup);
    const ports = await Promise.all(Array.from({ length: 6 }, freeRedisClusterPort));
    const hosts = (await addMachines(network, 6)).map((machine, index): Host => {
      const node = { machine, port: ports[index]! };
      const settings = ["cluster-enabled yes", `cluster-node-timeout ${DOWN_AFTER_MS}`];
      return { ...node, servers: [cleanup.use(startRedis(folder, node, [...DATA_SETTINGS, ...settings]))] };
    });
    for (const host of hosts) await waitForCluster("a server to start", () => cli(host, "PING"));
    const addresses = hosts.map(addressOf);
    await cli(hosts[0]!, "--cluster", "create", ...addresses, "--cluster-replicas", "1", "--cluster-yes");

    /** Each entry has the first slot, the last slot, the primary and its working replicas. */
    type SlotRange = [first: number, last: number, ...nodes: [host: string, port: number][]];
    const slotRanges = () =>
      waitForCluster("the nodes to agree on the primaries and their replicas", async () => {
        const views = await Promise.all(hosts.map(async (host) => {
          const isUp = (await cli(host, "CLUSTER", "INFO")).includes("cluster_state:ok");
          // A node lists a replica only once it has replicated something.
          await cli(host, "PUBLISH", "test", "");
          return isUp ? await cli(host, "--json", "CLUSTER", "SLOTS") : "[]";
        }));
        const ranges: SlotRange[] = JSON.parse(views[0]!);
        return new Set(views).size === 1 && ranges.length === 3 && ranges.every(({ length }) => length === 4)
          ? ranges
          : undefined;
      });
    const primaryOf = ([, , primary]: SlotRange) => hosts[ports.indexOf(primary![1])]!;
    const leaderOf = async (topic: string) => {
      const slot = Number(await cli(hosts[0]!, "CLUSTER", "KEYSLOT", streamOf(topic)));
      return primaryOf((await slotRanges()).find(([first, last]) => first <= slot && slot <= last)!);
    };
    await slotRanges();
    const owned = cleanup.move();
    return {
      hosts,
      async untilHealthy(topic) {
        await slotRanges();
        await untilReplicated(() => leaderOf(topic), 1);
      },
      leaderOf,
      voters: async () => (await slotRanges()).map(primaryOf),
      read: async (topic) => await readStream(await leaderOf(topic), topic),
      [Symbol.asyncDispose]: () => owned.disposeAsync(),
    };
  },
};

/** The settings go in a file, to which Sentinel writes what a restart needs. */
function startRedis(
  folder: string,
  { machine, port }: Endpoint,
  settings: readonly string[],
  ...flags: string[]
): ServerProcess {
  const cwd = join(folder, `${port}`);
  mkdirSync(cwd);
  const path = join(cwd, "redis.conf");
  // Protected mode admits only 127.0.0.1, and each machine has another loopback address.
  const listening = [`bind ${machine.address}`, `port ${port}`, `tcp-backlog ${LISTEN_QUEUE}`, "protected-mode no"];
  writeFileSync(path, [...listening, ...settings, ""].join("\n"));
  const command = { program: redisProgram(), args: [path, ...flags], cwd, logPath: join(cwd, "log") };
  const server = new ServerProcess(machine.place(command));
  server.start();
  return server;
}

/** Waits until the replicas have everything that the primary has now. */
async function untilReplicated(primary: () => Promise<Endpoint>, replicas: number): Promise<void> {
  const replication = async () => await cli(await primary(), "INFO", "replication");
  let goal: number | undefined;
  await waitForCluster("the replicas to catch up", async () => {
    const info = await replication();
    goal ??= Number(/master_repl_offset:(\d+)/.exec(info)![1]);
    const offsets = [...info.matchAll(/state=online,offset=(\d+)/g)].map(([, offset]) => Number(offset));
    return offsets.filter((offset) => offset >= goal!).length === replicas || undefined;
  });
}

async function readStream(server: Endpoint, topic: string): Promise<string[]> {
  const entries: [id: string, fields: string[]][] = JSON.parse(
    await cli(server, "--json", "XRANGE", streamOf(topic), "-", "+"),
  );
  return entries.map(([, fields]) => fields[fields.indexOf("body") + 1]!);
}

function streamOf(topic: string): string {
  return `facts:${topic}`;
}

async function cli({ machine, port }: Endpoint, ...args: string[]): Promise<string> {
  const address = ["-h", machine.address, "-p", `${port}`];
  // The system's, because that of Redis 6.2 has no --json.
  const program = join(redisProgram("system"), "../redis-cli");
  return (await promisify(execFile)(program, [...address, ...args], { maxBuffer: 2 ** 26 })).stdout;
}
