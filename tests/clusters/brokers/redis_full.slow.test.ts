import assert from "node:assert/strict";
import { it } from "node:test";
import { Cluster, Redis } from "ioredis";
import { TopicUnavailable } from "../../../mod.ts";
import { redisBroker } from "../../../src/brokers/redis/mod.ts";
import { fullRedisSuite, type PrivateRedis } from "../../brokers/redis/full_suite.ts";
import { trimSuite } from "../../brokers/redis/trim_suite.ts";
import { FOR_THE_WHOLE_TEST, keepServerState } from "../../brokers/server_state.ts";
import { message, send } from "../../brokers/suite.ts";
import type { ClusterKind } from "./cluster.ts";
import { redisCluster, redisSentinel } from "./redis_clusters.ts";

type Address = { host: string; port: number };

async function start(kind: ClusterKind, open: (hosts: Address[]) => Redis | Cluster): Promise<PrivateRedis> {
  const cluster = await kind.start();
  const connect = () => open(cluster.hosts.map(({ port }) => ({ host: "127.0.0.1", port })));
  const admin = connect();
  await admin.ping();
  return {
    connect,
    // Replicas ignore maxmemory.
    configure(name, value) {
      const primaries = admin instanceof Cluster ? admin.nodes("master") : [admin];
      return Promise.all(primaries.map((node) => node.call("CONFIG", "SET", name, value)));
    },
    async [Symbol.asyncDispose]() {
      admin.disconnect();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

for (const suite of [fullRedisSuite, trimSuite]) {
  suite("Redis Cluster", () => start(redisCluster, (nodes) => new Cluster(nodes)));
  suite("Redis with Sentinel", () => start(redisSentinel, (sentinels) => new Redis({ sentinels, name: "main" })));
}

it("Redis Cluster: a publisher reads the settings of the primary that has its stream", async () => {
  using _kept = keepServerState(0);
  await using cleanup = new AsyncDisposableStack();
  const cluster = cleanup.use(await redisCluster.start());
  const closing = <T extends Redis | Cluster>(client: T) => cleanup.adopt(client, () => client.disconnect());
  const topics = ["a", "b", "c", "d", "e", "f"];
  const ports: number[] = [];
  for (const topic of topics) ports.push((await cluster.leaderOf(topic)).port);
  assert.equal(new Set(ports).size, 3);
  const evicting = closing(new Redis(ports[0]!, "127.0.0.1"));
  await evicting.call("CONFIG", "SET", "maxmemory", "1gb");
  await evicting.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");

  const nodes = cluster.hosts.map(({ port }) => ({ host: "127.0.0.1", port }));
  const plain = closing(new Cluster(nodes));
  const pipelining = closing(new Cluster(nodes, { enableAutoPipelining: true, scaleReads: "slave" }));
  for (const client of [plain, pipelining]) {
    const broker = redisBroker(client);
    const outcomes = topics.map((topic) =>
      send(broker, message(1, { topic })).then(() => "sent", (error) => /evicts/.test(error) ? "refused" : error)
    );
    assert.deepEqual(await Promise.all(outcomes), ports.map((port) => port === ports[0] ? "refused" : "sent"));
  }
});

it("Redis Cluster: a topic waits while its stream moves to another primary, and then follows it", async () => {
  using _kept = keepServerState(FOR_THE_WHOLE_TEST);
  await using cleanup = new AsyncDisposableStack();
  const cluster = cleanup.use(await redisCluster.start());
  const closing = <T extends Redis | Cluster>(client: T) => cleanup.adopt(client, () => client.disconnect());
  const from = await cluster.leaderOf("a");
  const to = (await cluster.voters!()).find((host) => host !== from)!;
  const [source, target] = [closing(new Redis(from.port, "127.0.0.1")), closing(new Redis(to.port, "127.0.0.1"))];
  const broker = redisBroker(closing(new Cluster([{ host: "127.0.0.1", port: from.port }])));
  const publish = (n: number) => send(broker, message(n, { topic: "a" }));
  await publish(1);

  const slot = await source.cluster("KEYSLOT", "facts:a");
  const [sourceId, targetId] = [await source.cluster("MYID"), await target.cluster("MYID")];
  await target.cluster("SETSLOT", slot, "IMPORTING", sourceId);
  await source.cluster("SETSLOT", slot, "MIGRATING", targetId);
  await source.call("MIGRATE", "127.0.0.1", to.port, "facts:a", 0, 60_000);
  await assert.rejects(publish(2), TopicUnavailable);
  for (const node of [target, source]) await node.cluster("SETSLOT", slot, "NODE", targetId);
  await publish(2);
  assert.equal(await target.xlen("facts:a"), 2);
});
