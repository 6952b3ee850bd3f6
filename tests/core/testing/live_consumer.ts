/** An application that only consumes. Its arguments are the database's URL, and the function that it uses. */
import { argv } from "node:process";
import { createClient } from "@libsql/client";
import { consumer, event, handle, receiveMessage, runConsumer } from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { inProcessBroker } from "../../../src/testing/in_process_broker.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { applicationQueries } from "../../../src/storage/sql/queries/applications.ts";
import { waitFor } from "../../support/wait_for.ts";

const [url, how] = argv.slice(2);
const storage = libsqlStorage(() => createClient({ url: url!, timeout: 5000 }));
const billing = consumer("billing", { storage, handlers: { orders: handle(event("orders.placed"), () => {}) } });

if (how === "receiveMessage") {
  const body = new TextEncoder().encode('{"event_id":"1","version":1,"payload":{}}');
  await receiveMessage(billing, { topic: "orders", id: null, key: null, headers: {}, body });
} else {
  const stop = new AbortController();
  const running = runConsumer(billing, inProcessBroker(), { signal: stop.signal });
  const declarations = () => backendOf(storage).queries(applicationQueries).declarations();
  await waitFor(async () => (await declarations()).some(({ kind }) => kind === "consumes"), { what: "its upkeep" });
  stop.abort();
  await running;
}
await storage.close();
