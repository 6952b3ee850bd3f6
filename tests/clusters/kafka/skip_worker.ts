/** The consumer `billing`, which dies on the payload "fatal": `skip_worker.ts <client> <address>`, with DATABASE_URL. */
import process from "node:process";
import { createClient } from "@libsql/client";
import { consumer, event, handle, runConsumer } from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { kafkajs, platformatic } from "./clients.ts";

const [id, address] = process.argv.slice(2);
const client = [platformatic, kafkajs].find((one) => one.id === id)!;
const storage = libsqlStorage(createClient({ url: process.env.DATABASE_URL! }));
await storage.migrate();

const onOrder = handle(event<string>("order.placed"), (payload) => {
  if (payload === "fatal") process.kill(process.pid, "SIGKILL");
  else console.log(`handled ${payload}`);
});
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
await runConsumer(
  consumer("billing", { storage, handlers: { "order.placed": onOrder } }),
  // A killed member stays in its group for this long.
  client.subscription([address!], { consumer: { sessionTimeout: 6000 } }),
  { signal: stop.signal },
);
