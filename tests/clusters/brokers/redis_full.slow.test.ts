import { Cluster, Redis } from "ioredis";
import { fullRedisSuite, type PrivateRedis } from "../../brokers/redis/full_suite.ts";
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

fullRedisSuite("Redis Cluster", () => start(redisCluster, (nodes) => new Cluster(nodes)));
fullRedisSuite(
  "Redis with Sentinel",
  () => start(redisSentinel, (sentinels) => new Redis({ sentinels, name: "main" })),
);
