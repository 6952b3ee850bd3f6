/** A producer that closes its database client but not the outbox. It must still exit. */
import process from "node:process";
import { fire } from "../../../mod.ts";
import { createHealthApp } from "../../../src/http/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { outbox as bind, Work } from "./app.ts";

const url = process.env.DATABASE_URL!;
const { storage, close } = url.startsWith("file:") ? await libsql() : await postgres();
const outbox = bind(storage);
createHealthApp(outbox, { token: "correct-horse-battery" });
await outbox.transaction((tx) => fire(tx, Work({ n: 1 })));
await close();
console.log("fired");

async function libsql() {
  const { createClient } = await import("@libsql/client");
  const client = createClient({ url });
  return { storage: libsqlStorage(client), close: () => Promise.resolve(client.close()) };
}

async function postgres() {
  const { default: connect } = await import("postgres");
  const sql = connect(url, { max: 2 });
  return { storage: postgresStorage(sql), close: () => sql.end() };
}
