import assert from "node:assert/strict";
import { it } from "node:test";
import { jetstream } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { natsBroker, natsSubscription } from "../../../src/brokers/nats/mod.ts";
import { failureCauseOf } from "../../../src/util/failure_policy.ts";
import { message, send, untilSent, worker } from "../../brokers/suite.ts";
import { FOR_THE_WHOLE_TEST, keepServerState } from "../../brokers/server_state.ts";
import { assertWaitsForRepair } from "../../brokers/waiting.ts";
import { natsProgram } from "../../support/broker_programs.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { waitForCluster } from "./cluster.ts";
import { natsCluster } from "./nats_cluster.ts";

const VERSIONS = ["2.9", "2.10", "2.15"];
// An installation would otherwise count towards a test's time limit.
for (const version of VERSIONS) natsProgram(version);

async function openCluster(version?: string) {
  const cleanup = new AsyncDisposableStack();
  const { hosts, leaderOf } = cleanup.use(await natsCluster.start({ version }));
  const connection = await connect({ servers: `127.0.0.1:${hosts[0]!.port}` });
  cleanup.defer(() => connection.close());
  const client = jetstream(connection, { timeout: HANG_LIMIT_MS });
  const manager = await client.jetstreamManager();
  return { hosts, leaderOf, connection, client, manager, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

it("NATS cluster: the streams and consumers that owed creates are on three servers", async () => {
  await using cluster = await openCluster();
  const { client, manager } = cluster;
  await untilSent(natsBroker(client, { headers, stream: "published" }), message(1));
  const subscription = () => Promise.resolve(natsSubscription(client, { stream: "subscribed" }));
  await (await worker({ subscription }, "search")).stop();
  const created = [
    await manager.streams.info("published"),
    await manager.streams.info("subscribed"),
    await manager.consumers.info("subscribed", "search_order_placed"),
  ];
  // The list leaves out the leader.
  assert.deepEqual(created.map(({ cluster }) => cluster?.replicas?.length), [2, 2, 2]);
});

it("NATS cluster: a stream with one replica is refused unless loss is accepted, until it gets more", async () => {
  using _kept = keepServerState(0);
  await using cluster = await openCluster();
  const { client, manager: { streams } } = cluster;
  await untilSent(natsBroker(client, { headers, replicas: 1, acceptLoss: true }), message(1));
  const refusal = /has one replica on a cluster; run "nats stream edit facts --replicas 3", or pass acceptLoss: true/;
  await assert.rejects(send(natsBroker(client, { headers, replicas: 1 }), message(2)), refusal);
  // The change of leader can leave a request unanswered.
  await assertWaitsForRepair(natsBroker(jetstream(cluster.connection), { headers }), {
    stored: refusal,
    logged: refusal,
    checked: /publish\.nats.*: refused, because its setup can lose messages$/,
    repair: () => streams.update("facts", { num_replicas: 3 }),
  });
});

it("NATS 2.15 cluster: a new stream gets three replicas though a server has stopped", async () => {
  await using cluster = await openCluster("2.15");
  await cluster.hosts[2]!.servers[0]!.stop();
  const client = jetstream(cluster.connection);
  await untilSent(natsBroker(client, { headers }), message(1));
  assert.equal((await cluster.manager.streams.info("facts")).config.num_replicas, 3);
});

it("NATS 2.9 cluster: no stream is created with fewer replicas while a server is down", async () => {
  await using cluster = await openCluster("2.9");
  await cluster.hosts[2]!.servers[0]!.stop();
  // A request can go unanswered while the others elect a leader.
  const client = jetstream(cluster.connection);
  const { streams } = await client.jetstreamManager(false);
  await waitForCluster("the others to notice", async () => {
    const error = await streams.add({ name: crypto.randomUUID(), num_replicas: 3 }).catch((error) => error);
    return [10005, 10023].includes(error.code);
  });
  await assert.rejects(
    send(natsBroker(cluster.client, { headers }), message(1)),
    /^BrokerUnavailable: .*cannot get 3 replicas; start the cluster's missing servers, or set replicas/,
  );
  await assert.rejects(streams.info("facts"), /stream not found/);
});

for (const version of VERSIONS) {
  it(`NATS ${version} cluster: a message that a full stream has rejected is confirmed only once it is stored`, async () => {
    await using cluster = await openCluster(version);
    const { client, manager: { streams } } = cluster;
    const broker = natsBroker(client, { headers, duplicateWindow: { hours: 1 } });
    await untilSent(broker, message(1));
    await streams.update("facts", { max_msgs: 1 });
    const rejected = message(2);
    await assert.rejects(send(broker, rejected), /its stream "facts" is full/);
    await streams.update("facts", { max_msgs: 2 });
    if (version === "2.10") {
      await assert.rejects(send(broker, rejected), isDuplicateNotStored);
      // Only the leader remembers the id, so replacing it saves waiting for the duplicate window.
      await cluster.connection.request("$JS.API.STREAM.LEADER.STEPDOWN.facts", "", { timeout: HANG_LIMIT_MS });
    }
    await untilSent(natsBroker(jetstream(cluster.connection), { headers }), rejected);
    await using one = await worker({ subscription: () => Promise.resolve(natsSubscription(client)) }, "search");
    await waitFor(() => one.taken.length === 2, { what: "both messages" });
    assert.deepEqual(one.bodies, [1, 2]);
  });
}

// 2.10 answers with the sequence number 0, and later versions with the error 10158.
for (const version of ["2.10", "2.15"]) {
  it(`NATS ${version} cluster: the copy of a message that only the leader has is not confirmed`, async () => {
    await using cluster = await openCluster(version);
    await untilSent(natsBroker(cluster.client, { headers }), message(1));
    const leader = await cluster.leaderOf("order.placed");
    await using connection = await connect({ servers: `127.0.0.1:${leader.port}` });
    using _kept = keepServerState(FOR_THE_WHOLE_TEST);
    const broker = natsBroker(jetstream(connection, { timeout: HANG_LIMIT_MS }), { headers });
    await send(broker, message(2));
    for (const host of cluster.hosts) if (host !== leader) host.servers[0]!.freeze();
    const repeated = message(3);
    // It fails when the connection closes.
    send(broker, repeated).catch(() => {});
    await assert.rejects(send(broker, repeated), isDuplicateNotStored);
  });
}

function isDuplicateNotStored(error: Error): boolean {
  assert.match(String(error), /^BrokerUnavailable: .*not confirmed .*; it is sent again until NATS stores it/);
  return failureCauseOf(error) === "duplicateNotStored";
}
