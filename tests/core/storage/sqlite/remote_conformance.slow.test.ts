import { describe } from "node:test";
import { type Client, createClient, type Transaction } from "@libsql/client";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import { ofConsumers, type OpenDatabase, type StorageHarness } from "../../../suite/storage/harness.ts";
import { oneThread, oneWriter } from "../../../suite/storage/one_writer.ts";
import { storageSuite } from "../../../suite/storage/suite.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { startHrana } from "../../../support/hrana_server.ts";
import { tursoClient } from "../../../support/turso_client.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const tables = [
  "events",
  "deliveries",
  "receivers",
  "declarations",
  "cancellations",
  "receiver_successes",
  "receiver_limits",
  "pauses",
  "notes",
  ...ofConsumers,
];

const behindServer = (name: string, connect: (config: { url: string }) => Client): StorageHarness => ({
  name,
  isSecondary: true,
  open: async (): Promise<OpenDatabase> => {
    const file = temporaryFile();
    const server = await startHrana(file.path);
    // All through the server: another SQLite library in this process would not see the server's locks on the file.
    const config = { url: server.url };
    const [client, other, aside] = [connect(config), connect(config), createClient(config)];
    const [storage, second] = [libsqlStorage(client), libsqlStorage(other)];
    const table = (name: string) => `"owed_${name}"`;
    return {
      storage: backendOf(storage),
      second: backendOf(second),
      client,
      table,
      query: async (sql) => (await aside.execute(sql)).rows,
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
      nextDeliveryId: async (id) => {
        await aside.execute(`delete from sqlite_sequence where name = 'owed_deliveries'`);
        await aside.execute(`insert into sqlite_sequence (name, seq) values ('owed_deliveries', ${id - 1n})`);
      },
      clear: () => aside.executeMultiple(tables.map((name) => `delete from ${table(name)};`).join(" ")),
      [Symbol.asyncDispose]: async () => {
        for (const each of [storage, second]) await each.close();
        for (const each of [client, other, aside]) each.close();
        await server[Symbol.asyncDispose]();
        await file[Symbol.asyncDispose]();
      },
    };
  },
  skip: [oneWriter, oneThread, {
    reason: "nothing but the client tells that two of them reach one database; the poll finds the work",
    tests: ["wake: reaches other processes", "wake: neither waits for nor blocks transactions"],
  }],
});

const harnesses = [
  behindServer("libSQL behind a server", createClient),
  behindServer("Turso's serverless client", tursoClient),
];
for (const harness of harnesses) describe(harness.name, () => storageSuite(harness));
