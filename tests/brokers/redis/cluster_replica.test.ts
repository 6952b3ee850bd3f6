import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster, type ClusterOptions } from "ioredis";
import { countLiveReplicas, slotOf } from "../../../src/brokers/redis/cluster.ts";
import { redisBroker } from "../../../src/brokers/redis/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { message, send } from "../suite.ts";
import { STREAM } from "./full_suite.ts";
import { REDIS, startRedis, untilReplicasFollow } from "./server.ts";

// A wait for a replica can take its whole 5 seconds, and a stall must not turn it into a missing reply.
timeouts.redisReplyMs = HANG_LIMIT_MS;

async function startNode(cleanup: AsyncDisposableStack) {
  const address = ["--cluster-announce-ip", "127.0.0.1"];
  // No node is declared failed during a test.
  const timing = ["--cluster-node-timeout", "600000", "--repl-diskless-sync-delay", "0"];
  return cleanup.use(await startRedis(REDIS, "--cluster-enabled", "yes", ...address, ...timing));
}

type Node = Awaited<ReturnType<typeof startNode>>;

/** Starts the primary's `nth` replica. */
async function addReplica(cleanup: AsyncDisposableStack, { client, port }: Node, nth: number): Promise<Node> {
  const replica = await startNode(cleanup);
  await replica.client.call("CLUSTER", "MEET", "127.0.0.1", port);
  const id = await client.cluster("MYID");
  await waitFor(() => replica.client.cluster("REPLICATE", id).catch(() => false), { what: "the nodes to meet" });
  const countListed = async () => String(await client.cluster("NODES")).split(`slave ${id}`).length - 1;
  await waitFor(async () => await countListed() === nth, { what: "the primary to list the replica" });
  await untilReplicasFollow(client, nth);
  return replica;
}

/** Starts one primary with all slots, and its replica. */
async function startShard(cleanup: AsyncDisposableStack) {
  const primary = await startNode(cleanup);
  await primary.client.call("CLUSTER", "ADDSLOTS", ...Array(16_384).keys());
  await waitFor(async () => /cluster_state:ok/.test(await primary.client.cluster("INFO")), { what: "the cluster" });
  const replica = await addReplica(cleanup, primary, 1);
  const connect = (options: ClusterOptions = {}) => {
    const client = new Cluster([{ host: "127.0.0.1", port: primary.port }], options as object).on("error", () => {});
    return cleanup.adopt(client, () => client.disconnect());
  };
  return { primary, replica, connect };
}

describe("a primary of Redis Cluster", () => {
  it("confirms what its replica has, under the key that the client's options give", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { replica, connect } = await startShard(cleanup);
    await replica.client.readonly();
    const clients = {
      "": connect({ lazyConnect: true }),
      "a:": connect({ keyPrefix: "a:", enableAutoPipelining: true, scaleReads: "slave" }),
      "{b}": connect({ redisOptions: { keyPrefix: "{b}" } }),
    };
    for (const [prefix, client] of Object.entries(clients)) {
      await send(redisBroker(client), message(1), message(2));
      assert.equal(await replica.client.xlen(prefix + STREAM), 2);
    }
    const conflicting = connect({ keyPrefix: "a:", redisOptions: { keyPrefix: "b:" } });
    await assert.rejects(send(redisBroker(conflicting), message(1)), /keyPrefix differ; set only one/);
  });

  it("confirms nothing without a replica that the cluster has not declared failed", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { primary, replica, connect } = await startShard(cleanup);
    await addReplica(cleanup, primary, 2);
    replica.signal("SIGKILL");
    await waitFor(async () => /connected_slaves:1/.test(await primary.client.info()), { what: "the replica to leave" });
    const brokers = [
      redisBroker(connect()),
      redisBroker(connect(), { acceptLoss: true, wait: { replicas: 2 } }),
      redisBroker(primary.connect()),
    ];
    await Promise.all(brokers.map((broker) => assert.rejects(send(broker, message(1)), /1 of 2 replicas ack/)));
    await send(redisBroker(connect(), { acceptLoss: true }), message(2));
  });

  it("waits for a connected replica that the cluster does not list yet", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { primary } = await startShard(cleanup);
    const unaware = {
      isCluster: false,
      async call(command: string, ...args: string[]) {
        const reply = await primary.client.call(command, ...args);
        return command === "CLUSTER" ? String(reply).replace(/.* slave .*\n/, "") : reply;
      },
    };
    await primary.client.config("RESETSTAT");
    await send(redisBroker(unaware), message(1));
    assert.match(await primary.client.info("commandstats"), /cmdstat_wait:calls=1,/);
  });

  it("is refused through a wrapper, unless loss is accepted", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { primary, connect } = await startShard(cleanup);
    const client = connect();
    const wrapper = { call: client.call.bind(client) };
    await assert.rejects(send(redisBroker(wrapper), message(1)), /cannot wait for a replica; pass an ioredis Cluster/);
    await send(redisBroker(wrapper, { acceptLoss: true }), message(2));
    assert.equal(await primary.client.xlen(STREAM), 1);
  });

  it("waits for its own replicas, until the majority has declared them failed or they are replaced", () => {
    const listing = (flags: string) =>
      `a 127.0.0.1:1@11 myself,master - 0 0 1 connected 0-99
b 127.0.0.1:2@12 ${flags} a 0 0 1 disconnected
c 127.0.0.1:3@13 master - 0 0 2 connected 100-16383
d 127.0.0.1:4@14 slave c 0 0 2 connected
e 127.0.0.1:5@15 slave a 0 0 1 connected
`;
    const flags = ["slave", "slave,fail?", "slave,fail", "slave,noaddr"];
    assert.deepEqual(flags.map(listing).map(countLiveReplicas), [2, 2, 1, 1]);
  });

  it("puts each key in the slot that owed computes", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { client } = await startNode(cleanup);
    const keys = [STREAM, "größe.✓", "{a}b", "a{b}{c}", "a{}{b}", "a{{b}}c", "a}{b", "a\n{b\n}"];
    assert.deepEqual(keys.map(slotOf), await Promise.all(keys.map((key) => client.cluster("KEYSLOT", key))));
  });
});
