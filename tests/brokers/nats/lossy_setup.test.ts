import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { jetstream, JetStreamApiError, type StreamConfig } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { natsBroker } from "../../../src/brokers/nats/mod.ts";
import { failureCauseOf } from "../../../src/util/failure_policy.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { FOR_THE_WHOLE_TEST, keepServerState } from "../server_state.ts";
import { message, send, worker } from "../suite.ts";
import { assertWaitsForRepair } from "../waiting.ts";
import { isUnavailable, NatsFixture } from "./fixture.ts";
import { startNats } from "./server.ts";

// The run of the mutants starts no broker.
const shared = await startNats();
after(() => shared[Symbol.asyncDispose]());

const DISCARDS =
  /discards unread messages at its limit; replace that limit with max_age.* discard: new, or pass acceptLoss: true/;

const LOSSY_STREAMS: readonly [what: string, config: Partial<StreamConfig>, refusal: RegExp][] = [
  ["in memory", { storage: "memory" }, /is in memory; recreate it with file storage, or pass acceptLoss: true/],
  ["with a limit on messages", { max_msgs: 100 }, DISCARDS],
  ["with a limit on bytes", { max_bytes: 1_000_000 }, DISCARDS],
  ["with a limit per subject", { max_msgs_per_subject: 100, discard: "new" }, /and discard_new_per_subject/],
];

describe("a NATS stream that can lose confirmed messages", () => {
  for (const [what, config, refusal] of LOSSY_STREAMS) {
    it(`is refused ${what} unless loss is accepted, and can still be consumed`, async () => {
      await using place = new NatsFixture({ server: shared.url });
      await place.declare(config);
      await assert.rejects(send(place.broker, message(1)), isUnavailable(refusal));
      await send(place.publisher({ acceptLoss: true }), message(2));
      await using one = await worker(place, "search");
      await waitFor(() => one.taken.length > 0, { what: "the message" });
      assert.deepEqual(one.bodies, [2]);
    });
  }

  it("is refused with the remedy once it is changed, until it is repaired", async () => {
    using _kept = keepServerState(0);
    await using place = new NatsFixture({ server: shared.url });
    await send(place.broker, message(1));
    const { streams } = await place.manager();
    await streams.update(place.stream, { max_msgs: 100, discard: "old" });
    await assertWaitsForRepair(place.broker, {
      stored: DISCARDS,
      logged: DISCARDS,
      checked: /publish\.nats.*: refused, because its setup can lose messages$/,
      repair: () => streams.update(place.stream, { discard: "new" }),
    });
    assert.equal(await place.stored(), 2);
  });

  it("takes messages after one warning if the user may not read its settings", async () => {
    using _kept = keepServerState(0);
    await using server = await startNats({ users: true });
    await using admin = new NatsFixture({ server: server.url, connection: { user: "admin", pass: "s3cret" } });
    await using writer = await connect({ servers: server.url, user: "writer", pass: "s3cret" });
    await admin.declare({ subjects: ["facts.>"], storage: "memory" });
    const logs = await recordLogs();
    const broker = natsBroker(jetstream(writer, { timeout: HANG_LIMIT_MS }), {
      headers,
      stream: admin.stream,
      subjectPrefix: "facts",
    });
    for (const n of [1, 2, 3]) await send(broker, message(n));
    assert.equal(await admin.stored(), 3);
    assert.match(logs.problems().join("\n"), /^warning: cannot read the settings of the stream .* on nats .*$/);
  });

  it("is not looked up for each message", async () => {
    using _kept = keepServerState(FOR_THE_WHOLE_TEST);
    await using server = await startNats();
    await using place = new NatsFixture({ server: server.url });
    await send(place.broker, message(0));
    const manager = await place.manager();
    const requests = async () => (await manager.getAccountInfo()).api.total;
    const [first, second] = [await requests(), await requests()];
    for (let n = 1; n <= 50; n++) await send(place.broker, message(n));
    assert.equal(await requests() - second, second - first);
  });
});

it("a limit that is added to owed's NATS stream makes the publisher wait, and name the cause", async () => {
  await using place = new NatsFixture({ server: shared.url });
  await send(place.broker, message("unread"));
  const { streams } = await place.manager();
  await streams.update(place.stream, { max_msgs: 1 });
  await assertWaitsForRepair(place.broker, {
    stored: /its stream "facts-.*" is full \(.*maximum messages exceeded\); raise its limit/,
    logged: /is unavailable .*: its stream is full/,
    repair: () => streams.update(place.stream, { max_msgs: 2 }),
  });
  await using one = await worker(place, "search");
  await waitFor(() => one.taken.length === 2, { what: "both messages" });
  assert.equal(one.bodies[0], "unread");
});

it("a full NATS stream stays full after it is consumed, until max_age replaces its limit", async () => {
  await using place = new NatsFixture({ server: shared.url });
  await place.declare({ max_msgs: 1, discard: "new" });
  await send(place.broker, message(1));
  const one = await worker(place, "search");
  await waitFor(() => one.taken.length === 1, { what: "the message" }).finally(one.stop);
  const { streams } = await place.manager();
  await assertWaitsForRepair(place.broker, {
    stored: /is full .* replace it with max_age, because consuming frees no space$/m,
    logged: /its stream is full/,
    repair: () => streams.update(place.stream, { max_msgs: -1, max_age: 3600e9 }),
  });
  assert.equal(await place.stored(), 2);
});

it("a NATS stream with one replica causes no warning on a single server", async () => {
  await using place = new NatsFixture({ server: shared.url });
  const logs = await recordLogs();
  await send(place.broker, message(1));
  assert.deepEqual(logs.problems(), []);
});

// Slow tests get the answers below from real clusters and newer servers.
describe("a NATS server's answer", () => {
  const lossyStreams = [
    ["with one replica on a cluster", {}, { name: "east", leader: "east-1" }, /has one replica on a cluster/],
    ["that writes asynchronously", { persist_mode: "async" }, undefined, /without persist_mode: async/],
  ] as const;
  for (const [what, settings, cluster, refusal] of lossyStreams) {
    it(`about a stream ${what} is refused`, async () => {
      const config = { subjects: ["facts.>"], num_replicas: 1, ...settings };
      const streams = { info: () => Promise.resolve({ config, cluster }), add: () => assert.fail() };
      const client = { publish: () => assert.fail(), jetstreamManager: () => Promise.resolve({ streams }) };
      await assert.rejects(send(natsBroker(client, { headers }), message(1)), isUnavailable(refusal));
    });
  }

  const inProcess = new JetStreamApiError({
    code: 409,
    err_code: 10158,
    description: "duplicate message id is in process",
  });
  const duplicates = {
    "2.10": () => Promise.resolve({ stream: "facts", seq: 0, duplicate: true }),
    "2.11": () => Promise.reject(inProcess),
  };
  for (const [version, publish] of Object.entries(duplicates)) {
    it(`about the duplicate of a message that ${version} never stored is no confirmation`, async () => {
      await using place = new NatsFixture({ server: shared.url });
      const broker = natsBroker(Object.assign(await place.client(), { publish }), { headers, stream: place.stream });
      await assert.rejects(send(broker, message(1)), (error) => failureCauseOf(error) === "duplicateNotStored");
    });
  }
});
