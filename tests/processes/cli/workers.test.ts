import assert from "node:assert/strict";
import { hostname } from "node:os";
import { it } from "node:test";
import { consumer, handle, type ListedWorker, listWorkers, runConsumer } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { createDashboard } from "../../../src/dashboard/mod.ts";
import { ManualClock, testOutbox } from "../../../src/testing/mod.ts";
import { message, OrderPlaced } from "../../suite/consuming/samples.ts";
import { Source } from "../../suite/consuming/source.ts";
import { freshDatabase } from "../../support/databases.ts";
import { startRelayProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { app, relay } from "../../support/cli/command.ts";

it("owed workers lists a relay and a busy consumer, and a killed relay becomes lost", async () => {
  await using place = await freshDatabase();
  const { storage } = await openStorage(place.url);
  await storage.migrate();
  const clock = new ManualClock();
  await using outbox = testOutbox({ storage, receivers: [], clock });
  const env = { DATABASE_URL: place.url };
  await using running = await startRelayProcess({
    args: [app("ordered"), "--no-http", "--concurrency", "3"],
    env,
  });

  const [stop, source, finish] = [new AbortController(), new Source(), Promise.withResolvers<void>()];
  const billing = consumer("billing", {
    storage,
    handlers: { "order.placed": handle(OrderPlaced, () => finish.promise) },
  });
  const onReady = () => source.publish(message());
  const consuming = runConsumer(billing, source, { signal: stop.signal, concurrency: 2, onReady });
  try {
    await waitFor(async () => (await listWorkers(outbox))!.length === 2, { what: "heartbeats" });
    const { workers } = JSON.parse((await relay(["workers"], { env })).stdout) as { workers: ListedWorker[] };
    assert.deepEqual(
      workers.map((
        { kind, host, lanes, topics, busySlots, slots },
      ) => [kind, host, ...lanes, ...topics, busySlots, slots])
        .sort(),
      [["consumer", hostname(), "order.placed", 1, 2], ["relay", hostname(), "default", 0, 3]],
    );
  } finally {
    finish.resolve();
    stop.abort();
    await consuming;
  }

  running.kill();
  await running.exited;
  clock.advance({ milliseconds: Date.now() + 30_000 - Number(clock.now() / 1000n) });
  assert.deepEqual((await listWorkers(outbox))!.map(({ kind, isLost }) => [kind, isLost]), [["relay", true]]);
  const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "ops" }) });
  assert.match(await (await dashboard(new Request("http://localhost/?page=workers"))).text(), />Lost<.*0 of 3/s);
});
