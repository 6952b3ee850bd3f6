import assert from "node:assert/strict";
import { it } from "node:test";
import postgres, { type TransactionSql } from "postgres3";
import { createOutbox, event, fire, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

it("an event fired in a rolled-back driver savepoint triggers nothing", async () => {
  const { url } = postgresUrls()[0]!;
  await using place = await freshSchema(url);
  const sql = postgres(url, { max: 2, onnotice: () => {} });
  const Happened = event<{ n: number }>("test.happened");
  const ran: number[] = [];
  const note = receiver(Happened, "note", ({ n }) => void ran.push(n), { mode: "on-commit" });
  const outbox = createOutbox({ storage: postgresStorage(sql, { schema: place.schema }), receivers: [note] });
  try {
    await outbox.storage.migrate();
    await outbox.transaction(async (tx) => {
      const client = tx.client as TransactionSql;
      await fire(tx, Happened({ n: 1 }));
      await client.savepoint(async () => {
        await fire(tx, Happened({ n: 2 }));
        throw new Error("undo");
      }).catch(() => {});
      await client.savepoint(() => fire(tx, Happened({ n: 3 })));
    });
    const names = await backendOf(outbox.storage).findEvents({});
    assert.deepEqual(names.map(({ payload }) => JSON.parse(payload).n).sort(), [1, 3]);
    assert.deepEqual(ran.sort(), [1, 3]);
  } finally {
    await outbox.close();
    await sql.end();
  }
});
