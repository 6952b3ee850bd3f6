import assert from "node:assert/strict";
import { it } from "node:test";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { startBroker } from "../../support/brokers.ts";
import { waitFor } from "../../support/wait_for.ts";
import { KINDS, Worker } from "./worker.ts";

// RabbitMQ 4.3 cancels the consumer. Earlier versions close its channel, and check only once a minute, so the workers
// wait together.
it("RabbitMQ: subscriptions and task workers outlast the consumer timeout, and name it", async () => {
  await using server = await startBroker("AMQP_URL", "consumer_timeout = 2000");
  await using cleanup = new AsyncDisposableStack();
  const logs = await recordLogs();
  const workers = new Map<Worker, typeof KINDS[number]>();
  for (const kind of KINDS) {
    for (const source of ["channel", "function"] as const) {
      workers.set(cleanup.use(await Worker.start(server.url, kind, source)), kind);
    }
  }
  for (const worker of workers.keys()) await worker.run("long");
  await waitFor(() => logs.problems().length >= workers.size, { what: "the timeouts" });
  for (const line of logs.problems()) assert.match(line, /timed out on the server/);
  for (const [worker, kind] of workers) {
    // A subscription waits for its handlers, to keep the order of messages.
    if (kind === "subscription") worker.finishLongOnes();
    await worker.run("beside");
    worker.finishLongOnes();
    await worker.run("after");
  }
});
