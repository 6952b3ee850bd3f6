import assert from "node:assert/strict";
import { it } from "node:test";
import { redisBroker, redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { redisProgram } from "../../support/broker_programs.ts";
import { hasMicromamba } from "../../support/conda.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, send, worker } from "../suite.ts";
import { GROUP, STREAM } from "./full_suite.ts";
import { REDIS, startRedis } from "./server.ts";

// Redis 6 keeps a trimmed entry pending, and later versions drop it.
const PROGRAMS = { "the chosen Redis": REDIS, "Redis 6.2": hasMicromamba() ? redisProgram("6.2") : undefined };
const DAY_MS = 86_400_000;

for (const [name, program] of Object.entries(PROGRAMS)) {
  for (const protocol of [2, 3] as const) {
    it(`a crashed worker's messages are handled though some were trimmed, on ${name} with RESP${protocol}`, {
      skip: !program && "needs micromamba",
    }, async () => {
      await using server = await startRedis(program!);
      const { client } = server;
      const logs = await recordLogs();
      await client.xgroup("CREATE", STREAM, GROUP, "0", "MKSTREAM");
      await send(redisBroker(client), ...[1, 2, 3, 4].map((n) => message(n)));
      const ids = (await client.xrange(STREAM, "-", "+")).map(([id]) => id);
      await client.xreadgroup("GROUP", GROUP, "a dead worker", "STREAMS", STREAM, ">");
      await client.call("XCLAIM", STREAM, GROUP, "a dead worker", 0, ...ids, "IDLE", DAY_MS, "JUSTID");
      await client.xtrim(STREAM, "MAXLEN", 2);

      const subscription = () => Promise.resolve(redisSubscription(() => server.connect({ protocol })));
      await using one = await worker({ subscription }, "search", { concurrency: 10 });
      await waitFor(async () => (await client.xpending(STREAM, GROUP))[0] === 0, { what: "no message to be pending" });
      assert.deepEqual(one.bodies, [3, 4]);
      assert.match(logs.problems().join("\n"), /^error: trimming .* dropped 2 messages that .* had read but not .*$/);
    });
  }
}

it("Redis 6.2, which keeps no count, warns that trimming may have dropped unread messages", {
  skip: !PROGRAMS["Redis 6.2"] && "needs micromamba",
}, async () => {
  await using server = await startRedis(PROGRAMS["Redis 6.2"]!);
  const logs = await recordLogs();
  await send(redisBroker(server.client), ...[1, 2, 3].map((n) => message(n)));
  const [[readId]] = await server.client.xrange(STREAM, "-", "+") as [[string, string[]]];
  await server.client.xgroup("CREATE", STREAM, GROUP, readId);
  await server.client.xtrim(STREAM, "MAXLEN", 1);
  await using one = await worker(server, "search");
  await waitFor(() => one.taken.length === 1, { what: "the retained message" });
  assert.match(logs.problems().join("\n"), /^warning: trimming .* may have dropped messages that .* had not read;.*$/);
});
