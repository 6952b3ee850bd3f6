import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Redis as LatestRedis } from "ioredis";
import { Redis as OlderRedis } from "ioredis-6.0";
import { redisBroker, type RedisClient, redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freePort } from "../../support/free_port.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { message, send, worker } from "../suite.ts";
import { STREAM } from "./full_suite.ts";
import { REDIS, startRedis, untilReplicasFollow } from "./server.ts";

Object.assign(timeouts, { redisReplyMs: HANG_LIMIT_MS, pingMs: 20, stallMs: 0 });

type Server = Awaited<ReturnType<typeof startRedis>>;
type Address = { host: string; port: number };

const CLIENTS = { "the latest ioredis": LatestRedis, "ioredis 6.0": OlderRedis as unknown as typeof LatestRedis };
const LEAVING = /^warning: (\w+) has made no progress on redis .*the primary has 0 of 1 working replicas.*$/i;

async function startSentinel(cleanup: AsyncDisposableStack, primary: Server): Promise<Address> {
  const port = await freePort();
  const path = join(primary.folder, "sentinel.conf");
  writeFileSync(path, `bind 127.0.0.1\nport ${port}\nsentinel monitor main 127.0.0.1 ${primary.port} 2\n`);
  const sentinel = spawn(REDIS, [path, "--sentinel"], { cwd: primary.folder, stdio: "ignore" });
  const exited = once(sentinel, "exit");
  cleanup.defer(async () => void (sentinel.kill("SIGKILL"), await exited));
  const isMonitored = async () => (await primary.client.pubsub("CHANNELS")).length > 0;
  await waitFor(isMonitored, { what: "the Sentinel to monitor its primary" });
  return { host: "127.0.0.1", port };
}

/** The two sides of a long partition. The first Sentinel names a former primary, which has dropped its replicas. */
async function startSides(cleanup: AsyncDisposableStack, ...formerSettings: string[]) {
  const former = cleanup.use(await startRedis(REDIS, ...formerSettings));
  const current = cleanup.use(await startRedis(REDIS, "--repl-diskless-sync-delay", "0"));
  const replica = cleanup.use(await startRedis(REDIS, "--replicaof", "127.0.0.1", `${current.port}`));
  await untilReplicasFollow(current.client, 1);
  const sentinels = [await startSentinel(cleanup, former), await startSentinel(cleanup, current)];
  return { former, current, replica, sentinels };
}

function closing(cleanup: AsyncDisposableStack, client: LatestRedis): LatestRedis {
  return cleanup.adopt(client.on("error", () => {}), () => client.disconnect());
}

function subscribe(open: () => LatestRedis) {
  return worker({ subscription: () => Promise.resolve(redisSubscription(open)) }, "billing");
}

describe("a former primary that its Sentinel still names", () => {
  it("confirms nothing, even through a wrapper that hides the Sentinels", async () => {
    await using cleanup = new AsyncDisposableStack();
    const former = cleanup.use(await startRedis(REDIS));
    const sentinels = [await startSentinel(cleanup, former)];
    const open = () => closing(cleanup, new LatestRedis({ sentinels, name: "main" }));
    const wrapped = open();
    const clients: RedisClient[] = [open(), { call: wrapped.call.bind(wrapped) }];
    await Promise.all(
      clients.map((client) =>
        assert.rejects(send(redisBroker(client), message(1)), /0 of 1 replicas acknowledged .* add a replica/)
      ),
    );
    await send(redisBroker(open(), { acceptLoss: true }), message(2));
  });

  for (const [version, Redis] of Object.entries(CLIENTS)) {
    for (const failoverDetector of [false, true]) {
      it(`is left by a publisher on ${version}, with failoverDetector ${failoverDetector}`, async () => {
        await using cleanup = new AsyncDisposableStack();
        const logs = await recordLogs();
        // This setting makes a write fail at once, without the wait for a replica.
        const { current, replica, sentinels } = await startSides(cleanup, "--min-replicas-to-write", "1");
        const client = closing(cleanup, new Redis({ sentinels, name: "main", failoverDetector }));
        const broker = redisBroker(client);
        await assert.rejects(send(broker, message(1)), /NOREPLICAS/);
        const hasMoved = () => client.status === "ready" && client.stream.remotePort === current.port;
        await waitFor(hasMoved, { what: "the client to reach the current primary" });
        await send(broker, message(1));
        assert.equal(await replica.client.xlen(STREAM), 1);
        assert.equal(LEAVING.exec(logs.problems().join("\n"))?.[1], "publishing");
        assert.equal(client.options.failoverDetector, failoverDetector);
      });
    }

    it(`is left by a consumer on ${version}, which closes all its clients`, async () => {
      await using cleanup = new AsyncDisposableStack();
      const logs = await recordLogs();
      const { former, current, sentinels } = await startSides(cleanup);
      await send(redisBroker(current.client), message(1));
      const billing = cleanup.use(await subscribe(() => new Redis({ sentinels, name: "main" })));
      await waitFor(() => billing.taken.length === 1, { what: "the current primary's message" });
      assert.equal(LEAVING.exec(logs.problems().join("\n"))?.[1], "consuming");
      await billing.stop();
      for (const { client } of [former, current]) {
        const others = async () => String(await client.client("LIST", "TYPE", "NORMAL")).match(/ name= /g)!.length - 1;
        await waitFor(async () => await others() === 0, { what: "the consumer's connections to close" });
      }
    });
  }

  it("is left by a consumer that only reads from it", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { former, current, sentinels } = await startSides(cleanup);
    await send(redisBroker(current.client), message(1));
    let opened = 0;
    // The second connection is the first one for reading.
    const open = () => new LatestRedis({ sentinels: [sentinels[++opened === 2 ? 0 : 1]!], name: "main" });
    await former.client.xgroup("CREATE", STREAM, "billing.order.placed", "0", "MKSTREAM");
    const billing = cleanup.use(await subscribe(open));
    await waitFor(() => billing.taken.length === 1, { what: "the current primary's message" });
  });
});

it("a single Redis whose other clients subscribe to channels needs no replica", async () => {
  await using server = await startRedis(REDIS);
  await server.connect().subscribe("chat");
  await send(redisBroker(server.client), message(1));
  assert.equal(await server.client.xlen(STREAM), 1);
});

it("an idle consumer stays with a Sentinel's primary that has a replica, and logs nothing", async () => {
  await using cleanup = new AsyncDisposableStack();
  const logs = await recordLogs();
  const { current, sentinels } = await startSides(cleanup);
  let [opened, probes] = [0, 0];
  cleanup.use(
    await subscribe(() => {
      opened++;
      const client = new LatestRedis({ sentinels: sentinels.toReversed(), name: "main" });
      const call = client.call.bind(client) as RedisClient["call"];
      return Object.assign(client, {
        call: (command: string, ...args: string[]) => (command === "INFO" && probes++, call(command, ...args)),
      });
    }),
  );
  await waitFor(() => probes > 4, { what: "several probes" });
  assert.deepEqual([opened, logs.problems(), await current.client.exists(STREAM)], [2, [], 1]);
});
