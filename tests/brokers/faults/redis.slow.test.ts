import assert from "node:assert/strict";
import { after, it } from "node:test";
import { Redis } from "ioredis";
import { redisBroker, redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { startBroker } from "../../support/brokers.ts";
import { freePort } from "../../support/free_port.ts";
import { readinessAfterFailure, REJECTED } from "../readiness.ts";
import { faultSuite, type Scene } from "./suite.ts";

const server = await startBroker("REDIS_URL");
const admin = new Redis(server.url);
after(async () => {
  admin.disconnect();
  await server[Symbol.asyncDispose]();
});

/** Changes a setting for the length of the fault. */
async function configure({ repair }: Pick<Scene<unknown>, "repair">, name: string, value: string): Promise<void> {
  const before = await admin.call("CONFIG", "GET", name) as object;
  await admin.call("CONFIG", "SET", name, value);
  repair.defer(async () => void await admin.call("CONFIG", "SET", name, Object.values(before).at(-1)));
}

faultSuite("Redis", {
  url: () => server.url,
  connections: 3,
  connect({ url }) {
    const all: Redis[] = [];
    let tls: object | undefined;
    const open = () => {
      const client = new Redis(url, { disconnectTimeout: 100, retryStrategy: () => 200, ...tls && { tls } });
      all.push(client);
      return client;
    };
    const publishing = open().on("error", () => {});
    const setTls = (to: object | undefined) => all.forEach(({ options }) => options.tls = tls = to);
    return {
      broker: redisBroker(publishing),
      subscription: redisSubscription(open, { minIdle: { seconds: 1 } }),
      useTls: () => (setTls({}), () => setTls(undefined)),
      // The subscription closes its own connections.
      [Symbol.asyncDispose]: () => Promise.resolve(publishing.disconnect()),
    };
  },
}, {
  "the connection limit": {
    begin: async (scene) => (await configure(scene, "maxclients", "1"), scene.proxy.cut("end")),
    // Redis resets the connection, which usually discards its reply on the same machine.
    publisher: ["connectionLimit", "unreachable"],
    consumer: ["connectionLimit", "connectionLost", "noReply"],
  },
  "rejected credentials": {
    begin: async (scene) => (await configure(scene, "requirepass", "s3cret"), scene.proxy.cut("end")),
    publisher: ["credentialsRejected"],
    consumer: ["credentialsRejected"],
  },
  "a failover that leaves its connections on a replica": {
    async begin({ proxy, repair, afterwards }) {
      const promoted = afterwards.use(await startBroker("REDIS_URL"));
      await admin.call("REPLICAOF", "127.0.0.1", await freePort());
      afterwards.defer(async () => void await admin.call("REPLICAOF", "NO", "ONE"));
      repair.defer(() => proxy.moveTo(promoted.url));
    },
    publisher: ["readOnly"],
    consumer: ["readOnly"],
  },
  "full memory": {
    begin: (scene) => configure(scene, "maxmemory", "1"),
    publisher: ["full"],
  },
  "a server that holds writes": {
    async begin({ repair }) {
      await admin.call("CLIENT", "PAUSE", "100000", "WRITE");
      repair.defer(async () => void await admin.call("CLIENT", "UNPAUSE"));
    },
    publisher: ["noReply"],
    consumer: ["noReply"],
  },
});

it("Redis: a wrong or missing password fails readiness", async () => {
  await using repair = new AsyncDisposableStack();
  await configure({ repair }, "requirepass", "right");
  for (const options of [{ password: "s3cret" }, { password: "s3cret", enableOfflineQueue: false }, {}]) {
    assert.deepEqual(await readinessAfterFailure(redisSubscription(() => new Redis(server.url, options))), REJECTED);
  }
});
