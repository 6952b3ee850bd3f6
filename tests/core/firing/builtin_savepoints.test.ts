import assert from "node:assert/strict";
import { it } from "node:test";
import { createOutbox, event, fire, receiver } from "../../../mod.ts";
import { openBuiltinSqlite } from "../../suite/storage/open_builtin_sqlite.ts";

interface Connection {
  exec(sql: string): void;
  createTagStore?(): { run(strings: TemplateStringsArray): void };
}

it("runs no on-commit receiver after a rollback to a savepoint, set in a tag store if the driver has one", async () => {
  await using database = await openBuiltinSqlite({ queuesWrites: true });
  const Happened = event<number>("test.happened");
  const ran: number[] = [];
  const note = receiver(Happened, "note", (n) => void ran.push(n), { mode: "on-commit" });
  await using outbox = createOutbox({ storage: database.storage, receivers: [note] });
  await outbox.storage.migrate();
  await outbox.transaction(async (tx) => {
    const db = tx.client as Connection;
    await fire(tx, Happened(1));
    if (db.createTagStore) db.createTagStore().run`savepoint attempt`;
    else db.exec("savepoint attempt");
    await fire(tx, Happened(2));
    db.exec("rollback to attempt");
  });
  assert.deepEqual(ran, [1]);
});
