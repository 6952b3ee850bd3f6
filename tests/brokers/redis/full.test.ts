import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import type { RedisOptions } from "ioredis";
import { createOutbox, deliverPending, event, fireAll, outboxHealth, publish } from "../../../mod.ts";
import { redisBroker, type RedisConnection } from "../../../src/brokers/redis/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { TrimMonitor } from "../../../src/brokers/redis/trim_monitor.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { isAtLeast } from "../../support/broker_programs.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { keepServerState } from "../server_state.ts";
import { message, send } from "../suite.ts";
import { assertWaitsForRepair } from "../waiting.ts";
import { fullRedisSuite, GROUP, openPrivateRedis, type PrivateRedis, STREAM } from "./full_suite.ts";
import { REDIS, startRedis } from "./server.ts";
import { trimSuite } from "./trim_suite.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

interface BunRedisClient {
  send(command: string, args: string[]): Promise<unknown>;
  close(): void;
}

const { Bun } = globalThis as { Bun?: { RedisClient: new (url: string) => BunRedisClient } };

const OPTIONS: RedisOptions = { enableAutoPipelining: true, stringNumbers: true, protocol: 2 };

const CLIENTS: Record<string, () => Promise<PrivateRedis>> = {
  "Redis": () => startRedis(REDIS),
  [`Redis with ${JSON.stringify(OPTIONS)}`]: async () => {
    const server = await startRedis(REDIS);
    return { ...server, connect: () => server.connect(OPTIONS) };
  },
};

if (Bun) {
  CLIENTS["Redis with Bun's client"] = async () => {
    const server = await startRedis(REDIS);
    function connect(): RedisConnection {
      const client = new Bun!.RedisClient(`redis://127.0.0.1:${server.port}`);
      return { call: (command, ...args) => client.send(command, args), disconnect: () => client.close() };
    }
    return { ...server, connect };
  };
}

for (const [name, start] of Object.entries(CLIENTS)) {
  fullRedisSuite(name, start);
  trimSuite(name, start);
}

it("a relay waits for a full stream without using attempts, and names the abandoned group", async () => {
  await using place = await openPrivateRedis(() => startRedis(REDIS));
  await place.fill(STREAM, 1500);
  await place.client.call("XGROUP", "CREATE", STREAM, GROUP, "$");
  await place.client.call("XGROUP", "CREATE", STREAM, "retired.order.placed", "0");
  const cause = /group "retired\.order\.placed" is more than 1000 messages behind; .* XGROUP DESTROY/;
  await assertWaitsForRepair(redisBroker(place.client, { maxLength: 1000 }), {
    stored: cause,
    logged: cause,
    repair: () => place.client.call("XGROUP", "DESTROY", STREAM, "retired.order.placed"),
  });
});

it("a relay with a lowered maxLength resumes every topic, although only one has filled Redis", async () => {
  await using server = await startRedis(REDIS);
  await recordLogs();
  const client = server.connect({ keyPrefix: "app:" });
  const history = client.pipeline();
  for (let n = 0; n < 10_000; n++) history.xadd("facts:order.placed", "*", "body", "x".repeat(1000));
  await history.exec();
  await server.client.xgroup("CREATE", `app:${STREAM}`, GROUP, "$");
  await server.configure("maxmemory", "8mb");

  const [Placed, Shipped] = [event<null>("order.placed"), event<null>("order.shipped")];
  const publisher = publish(redisBroker(client, { maxLength: 1000 }), [Placed, Shipped]);
  await using outbox = createOutbox({
    storage: libsqlStorage(createClient({ url: ":memory:" })),
    receivers: [publisher],
  });
  await outbox.transaction((tx) => fireAll(tx, [Shipped(null), Shipped(null), Placed(null)]));
  await using _relay = await startRelay(outbox);
  await waitFor(async () => (await outboxHealth(outbox)).owed === 0, { what: "the events to be published" });
  assert.ok(await client.xlen("facts:order.shipped") >= 2);
  assert.deepEqual(
    (await backendOf(outbox.storage).findDeliveries({})).map(({ status }) => status),
    Array(3).fill("succeeded"),
  );
});

it("a full Redis does not make a publisher trim a topic that it declares but only another service fires", async () => {
  await using server = await startRedis(REDIS);
  await recordLogs();
  const fill = `for _ = 1, 3000 do redis.call("XADD", KEYS[1], "*", "body", "read") end`;
  await server.client.eval(fill, 1, "facts:order.placed");
  await server.client.xgroup("CREATE", STREAM, GROUP, "$");
  await server.configure("maxmemory", "1");

  const [Placed, Viewed] = [event<null>("order.placed"), event<null>("page.viewed")];
  await using outbox = createOutbox({
    storage: libsqlStorage(createClient({ url: ":memory:" })),
    receivers: [publish(redisBroker(server.connect(), { maxLength: 1000 }), [Placed, Viewed])],
  });
  await outbox.transaction((tx) => fireAll(tx, [Viewed(null)]));
  assert.deepEqual(await deliverPending(outbox), { failed: 1 });
  assert.equal(await server.client.xlen("facts:order.placed"), 3000);
});

it("a consumer still reports trimmed messages after Redis was out of memory", {
  skip: isAtLeast(REDIS, "7.0") ? undefined : "needs Redis 7",
}, async () => {
  await using server = await startRedis(REDIS);
  const { client } = server;
  await client.xgroup("CREATE", STREAM, GROUP, "0", "MKSTREAM");
  await send(redisBroker(client), message(1), message(2));
  await client.xtrim(STREAM, "MAXLEN", 1);
  const logs = await recordLogs();
  // With this first line, Redis refuses a script while it is full, as older versions refuse the script's XGROUP.
  const call = (command: string, script: string, ...args: string[]) => client.call(command, `#!lua${script}`, ...args);
  const monitor = new TrimMonitor({ call }, STREAM, GROUP);
  await server.configure("maxmemory", "1");
  await monitor.check();
  assert.deepEqual(logs.problems(), []);
  await server.configure("maxmemory", "0");
  await monitor.check();
  assert.deepEqual(logs.problems(), [
    `error: trimming ${STREAM} dropped 1 messages that ${GROUP} had not read; replay them`,
  ]);
});

for (const command of ["eval", "xinfo", "xtrim"]) {
  it(`a user who may not run ${command} publishes without trimming, after one warning`, async () => {
    using _kept = keepServerState(0);
    await using place = await openPrivateRedis(() => startRedis(REDIS));
    await place.fill(STREAM, 1500);
    await place.client.call("XGROUP", "CREATE", STREAM, GROUP, "$");
    await place.client.call("ACL", "SETUSER", "default", `-${command}`);
    const logs = await recordLogs();
    const broker = redisBroker(place.client, { maxLength: 1000 });
    for (const n of [1, 2]) await send(broker, message(n));
    assert.equal(await place.lengthOf(STREAM), 1502);
    assert.match(logs.problems().join("\n"), /^warning: cannot trim facts:order\.placed .* grows past maxLength$/);
  });
}
