/** Fails unless the command and `postgresStorage(url)` both connect with the application's own postgres.js. */
import assert from "node:assert/strict";
import process from "node:process";
import postgres from "postgres";
import { createOutbox, type Outbox, type Storage } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";

async function assertOwnDriver(outbox: Outbox): Promise<void> {
  const failure = outbox.transaction((tx) => (tx.client as postgres.TransactionSql)`select 1 / 0`);
  await assert.rejects(failure, postgres.PostgresError);
}

export default async function (storage: Storage): Promise<Outbox> {
  await storage.migrate();
  await using fromUrl = createOutbox({ storage: postgresStorage(process.env.DATABASE_URL), receivers: [] });
  await assertOwnDriver(fromUrl);
  const outbox = createOutbox({ storage, receivers: [] });
  await assertOwnDriver(outbox);
  console.log("own driver");
  return outbox;
}
