import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import type { RedisOptions } from "ioredis";
import { createOutbox, deliverPending, event, fireAll, outboxHealth, publish } from "../../../mod.ts";
import { redisBroker, type RedisConnection } from "../../../src/brokers/redis/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { startRelay } from "../../support/relay.ts";
import { readText } from "../../support/source_files.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, send } from "../suite.ts";
import { fullRedisSuite } from "./full_suite.ts";
import { DEBIAN, startRedis } from "./server.ts";

interface BunRedisClient {
  send(command: string, args: string[]): Promise<unknown>;
  close(): void;
}

const { Bun } = globalThis as { Bun?: { RedisClient: new (url: string) => BunRedisClient } };

fullRedisSuite("Redis", () => startRedis(DEBIAN));

if (Bun) {
  fullRedisSuite("Redis with Bun's client", async () => {
    const server = await startRedis(DEBIAN);
    function connect(): RedisConnection {
      const client = new Bun!.RedisClient(`redis://127.0.0.1:${server.port}`);
      return { call: (command, ...args) => client.send(command, args), disconnect: () => client.close() };
    }
    return { ...server, connect };
  });
}

const OPTIONS: RedisOptions = { enableAutoPipelining: true, stringNumbers: true, protocol: 2 };
fullRedisSuite(`Redis with ${JSON.stringify(OPTIONS)}`, async () => {
  const server = await startRedis(DEBIAN);
  return { ...server, connect: () => server.connect(OPTIONS) };
});

it("a relay with a lowered maxLength resumes every topic, although only one has filled Redis", async () => {
  await using server = await startRedis(DEBIAN);
  await recordLogs();
  const client = server.connect({ keyPrefix: "app:" });
  const history = client.pipeline();
  for (let n = 0; n < 10_000; n++) history.xadd("facts:order.placed", "*", "body", "x".repeat(1000));
  await history.exec();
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
  assert.deepEqual((await outbox.storage.findDeliveries({})).map(({ status }) => status), Array(3).fill("succeeded"));
});

it("a full Redis does not make a publisher trim a topic that it declares but only another service fires", async () => {
  await using server = await startRedis(DEBIAN);
  await recordLogs();
  const fill = `for _ = 1, 3000 do redis.call("XADD", KEYS[1], "*", "body", "unread") end`;
  await server.client.eval(fill, 1, "facts:order.placed");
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

it("a full Redis is still an outage for a user who may not trim, and the error says so", async () => {
  await using server = await startRedis(DEBIAN);
  await server.client.call("ACL", "SETUSER", "shop", "on", ">s3cret", "~*", "+@all", "-xtrim");
  await server.configure("maxmemory", "1");
  const broker = redisBroker(server.connect({ username: "shop", password: "s3cret" }));
  await assert.rejects(
    send(broker, message(1)),
    /^BrokerUnavailable: .*OOM.*"facts:order\.placed" could not be trimmed to maxLength \(.*NOPERM/,
  );
});

it("the guide's XTRIM makes room when the large stream is not published to", async () => {
  await using server = await startRedis(DEBIAN);
  const fill = `for _ = 1, 300000 do redis.call("XADD", KEYS[1], "*", "body", string.rep("x", 100)) end`;
  await server.client.eval(fill, 1, "facts:order.placed");
  await server.configure("maxmemory", "25mb");
  const broker = redisBroker(server.connect());
  const shipped = message(1, { topic: "order.shipped" });
  await assert.rejects(send(broker, shipped), /^BrokerUnavailable: .*shorten other streams with XTRIM/);
  const [, args] = /^redis-cli XTRIM (.+)$/m.exec(readText("docs/messaging/brokers.md"))!;
  await server.client.call("XTRIM", ...args!.split(" "));
  await send(broker, shipped);
});
