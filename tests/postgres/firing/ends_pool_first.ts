// A script that fires in its own transaction and exits with its pool ended and the outbox still open.
import process from "node:process";
import { configure } from "@logtape/logtape";
import { Client, Pool } from "pg";
import { createOutbox, event, fire, joinTransaction, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";

await configure({
  sinks: { stdout: ({ message }) => console.log(message.join("")) },
  loggers: [{ category: [], sinks: ["stdout"], lowestLevel: "warning" }],
});

const [url, schema] = process.argv.slice(2) as [string, string];
const Placed = event<{ id: number }>("placed");
const pool = new Pool({ connectionString: url });
const outbox = createOutbox({
  storage: postgresStorage(pool, { schema }),
  receivers: [receiver(Placed, "notify", () => {}, { mode: "on-commit" })],
});
// Ended first, so that no poll can get ahead of it.
await pool.end();

const client = new Client(url);
await client.connect();
await client.query("begin");
await fire(joinTransaction(outbox, client), Placed({ id: 1 }));
await client.query("commit");
await client.end();
