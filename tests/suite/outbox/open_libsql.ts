import { type Client, createClient, type Transaction } from "@libsql/client";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startHrana } from "../../support/hrana_server.ts";
import { tursoClient } from "../../support/turso_client.ts";
import { ofConsumers, type OpenDatabase } from "../storage/harness.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const tables = [
  "events",
  "deliveries",
  "receivers",
  "declarations",
  "cancellations",
  "receiver_successes",
  "receiver_limits",
  "heartbeats",
  "pauses",
  "notes",
  ...ofConsumers,
];

/** A file database. `second` has a separate client, simulating another process. */
export function openLibsqlFile(): Promise<OpenDatabase> {
  const file = temporaryFile();
  const connect = () => createClient({ url: file.url });
  return Promise.resolve(open(connect(), connect(), connect(), async () => await file[Symbol.asyncDispose]()));
}

/** A database in memory, which has one connection. */
export function openLibsqlMemory(): Promise<OpenDatabase> {
  const client = createClient({ url: ":memory:" });
  return Promise.resolve(open(client, client));
}

/** A stand-in server, which the storages reach through Turso's serverless client. */
export async function openTursoServerless(): Promise<OpenDatabase> {
  const file = temporaryFile();
  const server = await startHrana(file.path);
  return open(tursoClient(server), createClient({ url: server.url }), tursoClient(server), async () => {
    await server[Symbol.asyncDispose]();
    await file[Symbol.asyncDispose]();
  });
}

function open(client: Client, aside: Client, second?: Client, remove = () => Promise.resolve()): OpenDatabase {
  const storage = backendOf(libsqlStorage(client, client.protocol === "file" ? {} : { address: "stand-in" }));
  const other = second && backendOf(libsqlStorage(second));
  // Serializes writes with the outbox's background work, and reads too if there is only one connection.
  const turn = <R>(work: () => Promise<R>) => storage.yielding(work);
  const free = (sql: string) => aside !== client && sql.startsWith("select");
  const table = (name: string) => `"owed_${name}"`;
  return {
    storage,
    ...(other && { second: other }),
    client,
    table,
    query: async (sql) => (await (free(sql) ? aside.execute(sql) : turn(() => aside.execute(sql)))).rows,
    execute: async (tx, sql) => (await (tx as Transaction).execute(sql)).rows,
    begin: async (work) => {
      const tx = await client.transaction("write");
      try {
        const result = await work(tx);
        await tx.commit();
        return result;
      } finally {
        tx.close();
      }
    },
    nextDeliveryId: () => Promise.reject(new Error("not needed here")),
    clear: () => turn(() => aside.executeMultiple(tables.map((name) => `delete from ${table(name)};`).join(" "))),
    [Symbol.asyncDispose]: async () => {
      for (const each of [storage, other]) await each?.close();
      for (const each of new Set([client, aside, second])) each?.close();
      await remove();
    },
  };
}
