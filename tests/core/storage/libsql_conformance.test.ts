import { describe } from "node:test";
import { type Client, createClient, type Transaction } from "@libsql/client";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { ofConsumers, type OpenDatabase, type StorageHarness } from "../../suite/storage/harness.ts";
import { oneConnection, oneThread, oneWriter } from "../../suite/storage/one_writer.ts";
import { storageSuite } from "../../suite/storage/suite.ts";
import { temporaryFile } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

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

/** Opens a database. Assertions read through `aside`, so they never wait for the storage's transactions. */
function open(client: Client, aside: Client, second?: Client): OpenDatabase {
  const storage = backendOf(libsqlStorage(client));
  const others = second && backendOf(libsqlStorage(second));
  const table = (name: string) => `"owed_${name}"`;
  return {
    storage,
    ...(others && { second: others }),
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
      for (const each of [storage, others]) await each?.close();
      for (const each of new Set([client, aside, second])) each?.close();
    },
  };
}

const migratedUnasked = {
  reason: "a database in memory is migrated at first use",
  tests: [
    "migrate: all migrations are pending on a new database",
    "migrate: migrate applies them all to an empty database, and it works",
    "migrate: the incremental script updates a partly migrated database",
    "migrate: the incremental script upgrades the migration tables of 0.1.0",
    "migrate: listing pending migrations changes nothing",
  ],
};

const inFile: StorageHarness = {
  name: "libSQL in a file",
  open: async () => {
    const file = temporaryFile();
    const database = open(...[0, 1, 2].map(() => createClient({ url: file.url })) as [Client, Client, Client]);
    const { [Symbol.asyncDispose]: close } = database;
    await database.query("pragma journal_mode = wal");
    return { ...database, [Symbol.asyncDispose]: () => close().then(() => file[Symbol.asyncDispose]()) };
  },
  skip: [oneWriter, oneThread],
};

const inMemory: StorageHarness = {
  name: "libSQL in memory",
  isSecondary: true,
  open: () => {
    const client = createClient({ url: ":memory:" });
    return Promise.resolve(open(client, client));
  },
  skip: [oneWriter, oneThread, oneConnection, migratedUnasked],
};

for (const harness of [inFile, inMemory]) describe(harness.name, () => storageSuite(harness));
