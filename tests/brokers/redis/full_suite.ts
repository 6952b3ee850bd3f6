/** What publishers and consumers do when Redis has reached `maxmemory`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { redisBroker, type RedisConnection, redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { message, send, worker } from "../suite.ts";

/** An empty, private server or cluster. */
export interface PrivateRedis extends AsyncDisposable {
  connect(): RedisConnection;
  /** Changes a setting on every node. */
  configure(name: string, value: string): Promise<unknown>;
}

export const STREAM = "facts:order.placed";
export const GROUP = "search.order.placed";
const FILL = `for _ = 1, tonumber(ARGV[1]) do redis.call("XADD", KEYS[1], "*", "body", string.rep("1", 400)) end`;
/** Trimming removes only whole nodes, which hold at most this many entries. */
export const NODE_ENTRIES = 100;

/** Starts the server or cluster, with a client and helpers. */
export async function openPrivateRedis(start: () => Promise<PrivateRedis>) {
  const redis = await start();
  const client = redis.connect();
  // A command that times out during a stall would change what the test sees.
  const { redisReplyMs } = timeouts;
  timeouts.redisReplyMs = HANG_LIMIT_MS;
  return {
    client,
    subscription: () => Promise.resolve(redisSubscription(() => redis.connect())),
    fill: (stream: string, entries: number) => client.call("EVAL", FILL, "1", stream, `${entries}`),
    lengthOf: async (stream: string) => Number(await client.call("XLEN", stream)),
    limitMemory: (limit: string) => redis.configure("maxmemory", limit),
    async [Symbol.asyncDispose]() {
      timeouts.redisReplyMs = redisReplyMs;
      client.disconnect();
      await redis[Symbol.asyncDispose]();
    },
  };
}

export function fullRedisSuite(name: string, start: () => Promise<PrivateRedis>): void {
  describe(`a full ${name}`, () => {
    it("lets an existing group start, take over, acknowledge, count trimmed messages and leave", async () => {
      await using place = await openPrivateRedis(start);
      const { client } = place;
      const topics = ["order.placed", "order.shipped"];
      await (await worker(place, "search", { topics })).stop();
      await send(redisBroker(client), ...[1, 2, 3, 4].map((n) => message(n)), message(5, { topic: "order.shipped" }));
      await client.call("XTRIM", STREAM, "MAXLEN", "3");
      await place.limitMemory("1");
      const logs = await recordLogs();

      const interrupted = Promise.withResolvers<void>();
      let begun = 0;
      const first = await worker(place, "search", { topics, receive: () => (begun++, interrupted.promise) });
      await waitFor(() => begun === 2, { what: "a message of each topic" });
      await Promise.all([first.stop(), interrupted.reject(new Error("the consumer is stopping"))]);
      await using second = await worker(place, "search", { topics });
      await waitFor(() => second.taken.length === 4, { what: "the retained messages" });
      await second.stop();

      assert.deepEqual(second.bodies.toSorted(), [2, 3, 4, 5]);
      const [pending] = await client.call("XPENDING", STREAM, GROUP) as unknown[];
      assert.equal(Number(pending), 0);
      // Redis 6 keeps no count, so it cannot tell what a group that had read nothing has missed.
      const hasCount = JSON.stringify(await client.call("XINFO", "STREAM", STREAM)).includes("entries-added");
      const dropped = `error: trimming ${STREAM} dropped 1 messages that ${GROUP} had not read; replay them`;
      assert.deepEqual(logs.problems(), hasCount ? [dropped] : []);
    });

    it("tells a new group how to make room, whether or not its stream exists", async () => {
      await using place = await openPrivateRedis(start);
      await (await worker(place, "search")).stop();
      await place.limitMemory("1");
      for (const topic of ["order.placed", "order.shipped"]) {
        await assert.rejects(
          worker(place, "billing", { topics: [topic] }),
          /^Error: Cannot subscribe to Redis: .*group "billing\..* cannot be created in Redis \(.*OOM.*\); raise maxmemory/,
        );
      }
    });

    it("is trimmed to a lowered maxLength, and takes messages again", async () => {
      await using place = await openPrivateRedis(start);
      // More than one XTRIM removes.
      await place.fill(STREAM, 40_000);
      await place.client.call("XGROUP", "CREATE", STREAM, GROUP, "$");
      await place.limitMemory("10mb");
      const broker = redisBroker(place.client, { maxLength: 1000 });
      await send(broker, message(1));
      const length = await place.lengthOf(STREAM);
      assert.ok(length > 1000 && length <= 1000 + NODE_ENTRIES, `${length} entries are left`);
    });

    it("loses no message within maxLength, and none of a stream that is not published to", async () => {
      await using place = await openPrivateRedis(start);
      await place.fill(STREAM, 1000);
      await place.fill("facts:of.another.service", 5000);
      for (const stream of [STREAM, "facts:of.another.service"]) {
        await place.client.call("XGROUP", "CREATE", stream, GROUP, "$");
      }
      await place.limitMemory("1");
      const broker = redisBroker(place.client, { maxLength: 1000 });
      for (const topic of ["order.placed", "order.shipped"]) {
        await assert.rejects(
          send(broker, message(1, { topic })),
          /^BrokerUnavailable: .*OOM.*raise maxmemory, or lower maxLength/,
        );
      }
      assert.deepEqual([await place.lengthOf(STREAM), await place.lengthOf("facts:of.another.service")], [1000, 5000]);

      await assert.rejects(send(broker, message(1, { topic: "of.another.service" })), /OOM/);
      assert.ok(await place.lengthOf("facts:of.another.service") < 1000 + NODE_ENTRIES, "Each topic trims its own");
    });
  });
}
