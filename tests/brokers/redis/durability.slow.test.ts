import assert from "node:assert/strict";
import { it } from "node:test";
import { redisBroker, redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { isAtLeast, redisProgram } from "../../support/broker_programs.ts";
import { hasMicromamba } from "../../support/conda.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, send, worker } from "../suite.ts";
import { fullRedisSuite } from "./full_suite.ts";
import { REDIS, startRedis } from "./server.ts";
import { trimSuite } from "./trim_suite.ts";

const REDIS_8 = hasMicromamba() ? redisProgram("8.8") : undefined;
const STREAM = "facts:order.placed";
const messages = (length: number) => Array.from({ length }, (_, n) => message(n));

it("wait confirms only what a replica acknowledged on the same connection", async () => {
  await using primary = await startRedis(REDIS, "--repl-diskless-sync-delay", "0");
  const client = primary.connect();
  const broker = redisBroker(client, { wait: { replicas: 1 } });
  await assert.rejects(send(broker, message(0)), /^BrokerUnavailable: .*0 of 1 replicas acknowledged/);

  await using replica = await startRedis(REDIS, "--replicaof", "127.0.0.1", `${primary.port}`);
  await waitFor(async () => /state=online/.test(await client.info("replication")), { what: "the replica" });
  const sent = messages(100);
  await send(broker, ...sent);
  const entries = await replica.client.xrange(STREAM, "-", "+");
  assert.deepEqual(entries.slice(1).map(([, fields]) => fields[1]), sent.map(({ id }) => id));
  // The failed wait, its repeat before the next write, and one for all the messages.
  assert.match(await client.info("commandstats"), /cmdstat_wait:calls=3,/);

  await replica.client.call("CLIENT", "PAUSE", "60000", "WRITE");
  const id = await client.client("ID");
  const rejected = assert.rejects(send(broker, message(1)), /^BrokerUnavailable: .*the connection changed/);
  await waitFor(async () => /blocked_clients:1/.test(await primary.client.info("clients")), { what: "WAIT" });
  await primary.client.client("KILL", "ID", id);
  await replica.client.call("CLIENT", "UNPAUSE");
  await rejected;
});

it("leaves a primary that became a replica after a failed wait", async () => {
  await using server = await startRedis(REDIS);
  await using promoted = await startRedis(REDIS);
  const client = server.connect();
  const broker = redisBroker(client, { wait: { replicas: 1 } });
  await assert.rejects(send(broker, message(0)), /0 of 1 replicas acknowledged/);
  const id = await client.client("ID");
  await server.client.call("REPLICAOF", "127.0.0.1", promoted.port);
  await assert.rejects(send(broker, message(0)), /cannot be used with replica instances|READONLY/);
  await waitFor(async () => await client.client("ID") !== id, { what: "a new connection" });
});

it("wait with fsync confirms only with an append-only file", { skip: !REDIS_8 }, async () => {
  await using server = await startRedis(REDIS_8!);
  const broker = redisBroker(server.client, { wait: { fsync: true } });
  await server.client.set("facts:text", "not a stream");
  await Promise.all([
    assert.rejects(send(broker, message(0, { topic: "text" })), /^Error: .* is no stream/),
    send(broker, ...messages(50)),
  ]);
  assert.match(await server.client.info("commandstats"), /cmdstat_waitaof:calls=1,/);
  await server.client.config("SET", "appendonly", "no");
  const accepting = redisBroker(server.client, { wait: { fsync: true }, acceptLoss: true });
  await assert.rejects(send(accepting, message(1)), /^BrokerUnavailable: .*appendonly is disabled/);
});

it("wait and the trim check work with automatic pipelining", { skip: !REDIS_8 }, async () => {
  await using server = await startRedis(REDIS_8!);
  const logs = await recordLogs();
  const connect = () => server.connect({ enableAutoPipelining: true, stringNumbers: true });
  const place = { subscription: () => Promise.resolve(redisSubscription(connect)) };
  await (await worker(place, "search")).stop();
  await send(redisBroker(connect(), { wait: { fsync: true } }), ...messages(8));
  await server.client.xtrim(STREAM, "MAXLEN", 5);
  await using one = await worker(place, "search");
  await waitFor(() => one.taken.length === 5, { what: "the retained messages" });
  assert.match(logs.lines("error").join(), /dropped 3 messages/);
});

it("rejects a wait that guarantees nothing", () => {
  const client = { call: () => assert.fail() };
  for (const wait of [{}, { replicas: -1 }, { fsync: "yes" }, { replica: 1 }, true, null]) {
    assert.throws(() => redisBroker(client, { wait: wait as never }), /Cannot .*wait/);
  }
});

for (const [name, program] of [["the chosen Redis", REDIS], ["Redis 8", REDIS_8]]) {
  const hasCounts = program !== undefined && isAtLeast(program, "7.0");
  it(`reports exactly the unread entries that trimming drops on ${name}`, { skip: !hasCounts }, async () => {
    await using server = await startRedis(program!);
    const logs = await recordLogs();
    const publishAndTrim = async (count: number) => {
      await send(redisBroker(server.client), ...messages(count));
      await server.client.xtrim(STREAM, "MAXLEN", 5);
    };
    // A new group loses nothing, nor does one whose read entries alone are trimmed.
    for (const count of [20, 5, 12, 5, 8]) {
      await publishAndTrim(count);
      await using one = await worker(server, "search");
      await waitFor(() => one.taken.length === 5, { what: "the retained messages" });
    }
    // A running worker falls behind while it handles one message.
    let burst: Promise<void> | undefined;
    await using busy = await worker(server, "search", { receive: () => burst ??= publishAndTrim(9) });
    await send(redisBroker(server.client), message(0));
    await waitFor(() => busy.taken.length === 6, { what: "the rest of the burst" });
    assert.deepEqual(logs.lines("error").map((line) => /dropped (\d+) .* not read/.exec(line)?.[1]), ["7", "3", "4"]);
    assert.deepEqual(logs.lines("warning"), []);
  });

  it(`missing permissions affect only their stream or the trim check on ${name}`, { skip: !program }, async () => {
    await using server = await startRedis(program!);
    const logs = await recordLogs();
    await server.client.call("ACL", "SETUSER", "default", "resetkeys", `~${STREAM}`, "-xinfo");
    const broker = redisBroker(server.client);
    await assert.rejects(send(broker, message(0, { topic: "audit" })), /^Error: .* refuses the stream/);
    await send(broker, ...messages(3));
    await using one = await worker(server, "search");
    await waitFor(() => one.taken.length === 3, { what: "the messages" });
    assert.match(logs.lines("warning", "consuming").join("\n"), /^cannot check .* for trimmed messages .*$/);
  });
}

if (REDIS_8) { for (const suite of [fullRedisSuite, trimSuite]) suite("Redis 8", () => startRedis(REDIS_8)); }
