/**
 * Runs one worker until SIGTERM: `worker.ts <service> <broker>`, with `RUN` and `SERVICE_DB` set. If `DIE_AFTER` is
 * set, the worker crashes after committing the message with that key, before acknowledging it.
 *
 * @module
 */
import process from "node:process";
import { createClient } from "@libsql/client";
import { runConsumer, type Subscription } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { services } from "./services.ts";
import { transports } from "./transports.ts";

const [name = "", kind = ""] = process.argv.slice(2);
const { RUN: run = "demo", SERVICE_DB: url = ":memory:", DIE_AFTER: crashKey } = process.env;

const transport = await transports[kind]!.open(run);
const storage = libsqlStorage(createClient({ url, timeout: 5000 }));
const stop = new AbortController();
for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => stop.abort());

await runConsumer(services[name]!.consumer(`${run}-${name}`, storage), crashBeforeAck(transport.subscription), {
  waitForDatabase: true,
  signal: stop.signal,
  concurrency: 4,
  onReady: () => console.log("ready"),
});
await transport.close();
await storage.close();

/** Wraps a subscription to kill the process between commit and acknowledgement. */
function crashBeforeAck(subscription: Subscription): Subscription {
  if (crashKey === undefined) return subscription;
  return {
    name: subscription.name,
    run: (queues, receive, options) =>
      subscription.run(queues, async (message) => {
        await receive(message);
        if (message.key === crashKey) process.kill(process.pid, "SIGKILL");
      }, options),
  };
}
