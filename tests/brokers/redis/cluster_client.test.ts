import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers";
import { Cluster as LatestCluster } from "ioredis";
import { Cluster as OlderCluster } from "ioredis-6.0";
import { type Broker, BrokerUnavailable } from "../../../mod.ts";
import { redisBroker } from "../../../src/brokers/redis/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { freePort } from "../../support/free_port.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, send } from "../suite.ts";
import { REDIS, startRedis } from "./server.ts";

type Cluster = LatestCluster;

/** The latest ioredis retries an abandoned attempt by itself, so only the older one needs owed's help. */
const CLIENTS = { "the latest ioredis": LatestCluster, "ioredis 6.0": OlderCluster as unknown as typeof LatestCluster };

/** Starts a cluster of one node. The returned client has not connected yet, and is slow to look up a host name. */
async function openCluster(
  cleanup: AsyncDisposableStack,
  Cluster: typeof LatestCluster,
  host: string,
): Promise<Cluster> {
  const address = ["--cluster-announce-ip", "127.0.0.1"];
  const { port, client: node } = cleanup.use(await startRedis(REDIS, "--cluster-enabled", "yes", ...address));
  await node.call("CLUSTER", "ADDSLOTS", ...Array(16_384).keys());
  const isUp = async () => String(await node.call("CLUSTER", "INFO")).includes("cluster_state:ok");
  await waitFor(isUp, { what: "the cluster to come up" });
  const client = new Cluster([{ host, port }], {
    lazyConnect: true,
    dnsLookup: (_host, done) => void setImmediate(() => done(null, "127.0.0.1")),
  }).on("error", () => {});
  cleanup.defer(() => client.disconnect());
  return client;
}

/** Does what the late end of an old socket does. A real outage seldom hits the right moment. */
function endOldSocket(client: Cluster): void {
  (client as unknown as { connectionPool: { emit(event: string): void } }).connectionPool.emit("drain");
}

/** Sends a message that the client only queues, without waiting the usual time for its reply. */
async function failToSend(broker: Broker): Promise<void> {
  const { redisReplyMs } = timeouts;
  timeouts.redisReplyMs = 50;
  try {
    await assert.rejects(send(broker, message("queued")), BrokerUnavailable);
  } finally {
    timeouts.redisReplyMs = redisReplyMs;
  }
}

for (const [version, Cluster] of Object.entries(CLIENTS)) {
  describe(`a broker on a cluster client of ${version}`, () => {
    for (const host of ["127.0.0.1", "localhost"]) {
      it(`publishes again after the client has abandoned an attempt to connect to ${host}`, async () => {
        await using cleanup = new AsyncDisposableStack();
        const client = await openCluster(cleanup, Cluster, host);
        const broker = redisBroker(client);
        const attempt = client.connect();
        // With a host name, the socket must end during the lookup. An address has no lookup, so it ends at once.
        if (host === "localhost") await once(client, "connecting");
        endOldSocket(client);
        await assert.rejects(attempt, /Connection is aborted/);
        if (Cluster !== LatestCluster) await failToSend(broker);
        await send(broker, message("retried", { topic: "retries" }));
        assert.equal(await client.xlen("facts:retries"), 1);
      });
    }

    it("publishes again after an abandoned attempt that began before the broker was created", async () => {
      await using cleanup = new AsyncDisposableStack();
      const client = await openCluster(cleanup, Cluster, "localhost");
      const attempt = client.connect();
      await once(client, "connecting");
      const broker = redisBroker(client);
      endOldSocket(client);
      await assert.rejects(attempt, /Connection is aborted/);
      if (Cluster !== LatestCluster) await failToSend(broker);
      await send(broker, message("retried", { topic: "retries" }));
      assert.equal(await client.xlen("facts:retries"), 1);
    });

    it("leaves the client closed when the application disconnects it", async () => {
      await using cleanup = new AsyncDisposableStack();
      const client = await openCluster(cleanup, Cluster, "localhost");
      const broker = redisBroker(client);
      const attempt = client.connect();
      client.disconnect();
      endOldSocket(client);
      await assert.rejects(attempt, /Connection is aborted/);
      await failToSend(broker);
      // Only the second send tests the connection.
      await failToSend(broker);
      assert.match(client.status, /^(close|end)$/);
    });

    it("leaves the client closed when its retry strategy has given up", async () => {
      let lookups = 0;
      const client = new Cluster([{ host: "localhost", port: await freePort() }], {
        clusterRetryStrategy: () => null,
        dnsLookup: (_host, done) => done(new Error(`lookup ${++lookups} failed`), ""),
      });
      const broker = redisBroker(client);
      await once(client, "end");
      endOldSocket(client);
      await failToSend(broker);
      await failToSend(broker);
      assert.equal(lookups, 1);
    });

    it("listens only once to a client that many brokers share", () => {
      const client = new Cluster([], { lazyConnect: true });
      for (let n = 0; n < 20; n++) redisBroker(client);
      assert.equal(client.listenerCount("connecting"), 1);
    });
  });
}
