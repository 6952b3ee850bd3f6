import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { redisBroker, type RedisClient } from "../../../src/brokers/redis/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { FOR_THE_WHOLE_TEST, keepServerState } from "../server_state.ts";
import { message, send } from "../suite.ts";
import { assertWaitsForRepair } from "../waiting.ts";
import { STREAM } from "./full_suite.ts";
import { REDIS, startRedis } from "./server.ts";

// Some waits for a replica take their whole 5 seconds, and a stall must not turn them into a missing reply.
timeouts.redisReplyMs = HANG_LIMIT_MS;

type Server = Awaited<ReturnType<typeof startRedis>>;

const NO_FILE = ["--appendonly", "no", "--repl-diskless-sync-delay", "0"];
const NOT_DURABLE =
  /nor a working replica; run CONFIG SET appendonly yes on the live .* add a replica, or pass acceptLoss: true .* own way$/m;
const messages = (length: number) => Array.from({ length }, (_, n) => message(n));

async function startReplica(primary: Server): Promise<Server> {
  const replica = await startRedis(REDIS, ...NO_FILE, "--replicaof", "127.0.0.1", `${primary.port}`);
  await waitFor(async () => /state=online/.test(await primary.client.info("replication")), { what: "the replica" });
  // It counts as online while it still saves and loads the snapshot. Only a later write shows that it follows.
  await primary.client.set("follows", "yes");
  await waitFor(() => replica.client.get("follows").catch(() => null), { what: "the replica to follow" });
  return replica;
}

describe("a Redis that can lose confirmed messages", () => {
  it("is refused with the remedy until it has an append-only file", async () => {
    await using server = await startRedis(REDIS, ...NO_FILE);
    await assertWaitsForRepair(redisBroker(server.connect()), {
      stored: NOT_DURABLE,
      logged: NOT_DURABLE,
      checked: /publish\.redis.*: refused, because its setup can lose messages$/,
      repair: () => server.configure("appendonly", "yes"),
    });
    assert.equal(await server.client.xlen(STREAM), 1);
  });

  it("keeps its earlier and later messages through a kill, after the remedy's steps", async () => {
    await using server = await startRedis(REDIS, ...NO_FILE);
    await send(redisBroker(server.client, { acceptLoss: true }), message(1));
    await server.configure("appendonly", "yes");
    await waitFor(async () => /aof_rewrite_in_progress:0/.test(await server.client.info()), { what: "the file" });
    await send(redisBroker(server.client), message(2));
    server.signal("SIGKILL");
    await server.exited;
    await using restarted = await startRedis(REDIS, "--dir", server.folder, "--appendonly", "yes");
    assert.equal(await restarted.client.xlen(STREAM), 2);
  });

  it("is refused if it can evict streams, also after the publisher has started", async () => {
    using _kept = keepServerState(0);
    await using server = await startRedis(REDIS, "--maxmemory-policy", "allkeys-lru");
    const broker = redisBroker(server.connect());
    // Without a limit, nothing is evicted.
    await send(broker, message(1));
    await server.configure("maxmemory", "1gb");
    for (const policy of ["allkeys-lru", "allkeys-lfu", "allkeys-random"]) {
      await server.configure("maxmemory-policy", policy);
      await assert.rejects(
        send(broker, message(2)),
        new RegExp(`${policy} evicts .*; set maxmemory-policy noeviction`),
      );
    }
    await server.configure("maxmemory-policy", "volatile-lru");
    await send(broker, message(3));
    assert.equal(await server.client.xlen(STREAM), 2);
  });

  it("confirms no write that the client held until the server had changed", async () => {
    using _kept = keepServerState(0);
    await using before = await startRedis(REDIS);
    await using after = await startRedis(REDIS, ...NO_FILE);
    let server = before;
    const failingOver: RedisClient = {
      call(command, ...args) {
        if (command === "XADD") server = after;
        return server.client.call(command, ...args);
      },
    };
    await assert.rejects(send(redisBroker(failingOver), message(1)), NOT_DURABLE);
  });

  it("takes messages with acceptLoss", async () => {
    const logs = await recordLogs();
    await using server = await startRedis(
      REDIS,
      ...NO_FILE,
      "--maxmemory",
      "1gb",
      "--maxmemory-policy",
      "allkeys-lru",
    );
    await send(redisBroker(server.client, { acceptLoss: true }), message(1));
    assert.deepEqual([await server.client.xlen(STREAM), logs.problems()], [1, []]);
    assert.throws(() => redisBroker(server.client, { acceptLoss: "yes" as never }), /acceptLoss must be true or false/);
  });

  it("takes messages after one warning if the user may not read INFO", async () => {
    using _kept = keepServerState(0);
    const logs = await recordLogs();
    await using server = await startRedis(REDIS, ...NO_FILE);
    await server.client.call("ACL", "SETUSER", "default", "-info");
    const broker = redisBroker(server.client);
    for (const each of messages(3)) await send(broker, each);
    assert.equal(await server.client.xlen(STREAM), 3);
    assert.match(logs.problems().join("\n"), /^warning: cannot read INFO on redis \(.*NOPERM.*$/);
  });

  it("takes messages after one warning if INFO lacks a setting", async () => {
    using _kept = keepServerState(0);
    const logs = await recordLogs();
    await using server = await startRedis(REDIS, ...NO_FILE);
    const hosted: RedisClient = {
      call: (command, ...args) => server.client.call(command, ...command === "INFO" ? ["memory"] : args),
    };
    await send(redisBroker(hosted), ...messages(3));
    assert.match(logs.problems().join("\n"), /^warning: cannot read aof_enabled on redis \(INFO lacks it\).*$/);
  });

  it("is not asked about its settings for each message", async () => {
    using _kept = keepServerState(FOR_THE_WHOLE_TEST);
    await using server = await startRedis(REDIS);
    const commands: string[] = [];
    const broker = redisBroker({ call: (...command) => (commands.push(command[0]), server.client.call(...command)) });
    for (const each of messages(200)) await send(broker, each);
    assert.deepEqual(commands, ["INFO", "EVAL", ...Array(200).fill("XADD")]);
  });
});

describe("a Redis with a replica", () => {
  it("confirms only what the replica has, with one wait for many messages", async () => {
    using _kept = keepServerState(FOR_THE_WHOLE_TEST);
    await using primary = await startRedis(REDIS, ...NO_FILE);
    await using replica = await startReplica(primary);
    const broker = redisBroker(primary.connect());
    await send(broker, ...messages(100));
    assert.equal(await replica.client.xlen(STREAM), 100);
    assert.match(await primary.client.info("commandstats"), /cmdstat_wait:calls=1,/);

    await replica.client.call("CLIENT", "PAUSE", "600000", "WRITE");
    await assert.rejects(send(broker, message(1)), /^BrokerUnavailable: .*0 of 1 replicas acknowledged/);
  });

  it("gets no further copy from retries while a required replica is behind", async () => {
    await using primary = await startRedis(REDIS, ...NO_FILE, "--appendonly", "yes");
    await using replica = await startReplica(primary);
    const broker = redisBroker(primary.connect(), { wait: { replicas: 1 } });
    await send(broker, message(1));
    replica.signal("SIGSTOP");
    const retried = message(2);
    for (let tries = 0; tries < 2; tries++) {
      await assert.rejects(send(broker, retried), /0 of 1 replicas acknowledged within 5 seconds; repair [^;]*$/);
    }
    assert.equal(await primary.client.xlen(STREAM), 2);
    replica.signal("SIGCONT");
    await send(broker, retried);
    assert.equal(await replica.client.xlen(STREAM), 3);
  });

  it("confirms nothing while its replica lags, even with an append-only file, until that one is removed", async () => {
    using _kept = keepServerState(0);
    await using primary = await startRedis(REDIS, ...NO_FILE, "--repl-timeout", "600");
    await using replica = await startReplica(primary);
    const broker = redisBroker(primary.connect());
    await send(broker, message(1));
    replica.signal("SIGSTOP");
    await waitFor(async () => /lag=([5-9]|\d\d)/.test(await primary.client.info()), { what: "the replica to lag" });
    await assert.rejects(send(broker, message(2)), NOT_DURABLE);
    await primary.configure("appendonly", "yes");
    await assert.rejects(send(broker, message(2)), /0 of 1 replicas acknowledged .* remove a stuck one/);
    await primary.client.call("CLIENT", "KILL", "TYPE", "replica");
    await send(broker, message(3));
    assert.equal(await primary.client.xlen(STREAM), 3);
  });

  it("needs an append-only file once the replica is gone", async () => {
    using _kept = keepServerState(0);
    await using primary = await startRedis(REDIS, ...NO_FILE);
    await using replica = await startReplica(primary);
    const broker = redisBroker(primary.connect());
    await send(broker, message(1));
    await replica.client.call("REPLICAOF", "NO", "ONE");
    await waitFor(async () => /connected_slaves:0/.test(await primary.client.info()), { what: "the replica to leave" });
    await assert.rejects(send(broker, message(2)), NOT_DURABLE);
    await primary.configure("appendonly", "yes");
    await send(broker, message(3));
  });

  it("takes messages after one warning if the user may not wait, unless wait is set", async () => {
    const logs = await recordLogs();
    await using primary = await startRedis(REDIS, ...NO_FILE);
    await using _replica = await startReplica(primary);
    await primary.client.call("ACL", "SETUSER", "shop", "on", ">shop", "~*", "+@all", "-wait", "-client");
    const client = primary.connect({ username: "shop", password: "shop" });
    const broker = redisBroker(client);
    for (const each of messages(3)) await send(broker, each);
    assert.match(logs.problems().join("\n"), /^warning: cannot confirm that a replica has each message .*NOPERM.*$/);
    await assert.rejects(send(redisBroker(client, { wait: { replicas: 1 } }), message(1)), /NOPERM/);
  });

  it("reports a former primary as read-only", async () => {
    await using primary = await startRedis(REDIS, ...NO_FILE);
    await using replica = await startReplica(primary);
    await assert.rejects(send(redisBroker(replica.connect()), message(1)), /READONLY/);
  });
});
