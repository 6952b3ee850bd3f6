/**
 * Runs the relay or the consumer of `application.ts`, on the clients that a module exports. Prints "ready" when it is.
 * Usage: worker.ts publisher|consumer MODULE DATABASE_URL SCHEMA
 * @module
 */
import process from "node:process";
import postgres from "postgres";
import { consumer, createOutbox, handle, publish, runConsumer, runRelay } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { eventOf } from "./event.ts";

const [role, clientsPath, url, schema] = process.argv.slice(2) as [string, string, string, string];
const { broker, subscription } = await import(clientsPath);
const Counted = eventOf(schema);
const storage = postgresStorage(url, { driver: postgres, schema });
const stop = new AbortController();
const options = { signal: stop.signal, onReady: () => console.log("ready") };
process.once("SIGTERM", () => stop.abort());
// Input ends when the test's process does.
process.stdin.on("end", () => process.exit(1)).resume();

if (role === "publisher") {
  await runRelay(
    createOutbox({ storage, app: "shop", receivers: [publish(broker, Counted, { receiverKey: "publisher" })] }),
    options,
  );
} else {
  const outbox = createOutbox({ storage, app: "billing", receivers: [] });
  const record = handle(Counted, async ({ n }, ctx) => {
    await (ctx.client as postgres.Sql).unsafe(`insert into ${schema}.handled (n) values ($1)`, [n]);
  });
  await runConsumer(consumer("billing", { outbox, handlers: { [Counted.name]: record } }), subscription, options);
}
// Each example has its own way to close its clients.
process.exit(0);
