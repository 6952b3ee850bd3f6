import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster } from "ioredis";
import { redisBroker } from "../../../src/brokers/redis/mod.ts";
import { installPackage } from "../../support/debian.ts";
import { freePort } from "../../support/free_port.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, send } from "../suite.ts";
import { DEBIAN, startRedis } from "./server.ts";

/** Starts a cluster of one node, and returns a client that has not connected yet. */
async function openCluster(cleanup: AsyncDisposableStack): Promise<Cluster> {
  // The run of the mutants starts no broker, so Redis may not be installed yet.
  installPackage({ name: "Redis", aptPackage: "redis-server", program: DEBIAN });
  const address = ["--cluster-announce-ip", "127.0.0.1", "--cluster-port", `${await freePort()}`];
  const { port, client: node } = cleanup.use(await startRedis(DEBIAN, "--cluster-enabled", "yes", ...address));
  await node.call("CLUSTER", "ADDSLOTSRANGE", "0", "16383");
  const isUp = async () => String(await node.call("CLUSTER", "INFO")).includes("cluster_state:ok");
  await waitFor(isUp, { what: "the cluster to come up" });
  const client = new Cluster([{ host: "127.0.0.1", port }], { lazyConnect: true }).on("error", () => {});
  cleanup.defer(() => client.disconnect());
  return client;
}

/** Does what the late end of an old socket does. In a real outage, it takes a busy process to hit this moment. */
function abandonAttempt(client: Cluster): Promise<void> {
  const attempt = client.connect();
  (client as unknown as { connectionPool: { emit(event: string): void } }).connectionPool.emit("drain");
  return assert.rejects(attempt, /Connection is (aborted|discarded)/);
}

describe("a broker on an ioredis cluster client", () => {
  it("publishes after the client has abandoned an attempt to connect", async () => {
    await using cleanup = new AsyncDisposableStack();
    const client = await openCluster(cleanup);
    const broker = redisBroker(client);
    await abandonAttempt(client);
    await send(broker, message({ orderId: 1 }));
    assert.equal(await client.xlen("facts:order.placed"), 1);
  });

  it("leaves the client closed when the application disconnects it", async () => {
    await using cleanup = new AsyncDisposableStack();
    const client = await openCluster(cleanup);
    redisBroker(client);
    const attempt = client.connect();
    client.disconnect();
    await assert.rejects(attempt, /Connection is aborted/);
    assert.equal(client.status, "disconnecting");
  });

  it("adds one listener to a client that many brokers share", () => {
    const client = new Cluster([], { lazyConnect: true });
    for (let n = 0; n < 20; n++) redisBroker(client);
    assert.equal(client.listenerCount("connecting"), 1);
  });
});
