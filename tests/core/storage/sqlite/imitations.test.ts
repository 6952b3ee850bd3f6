import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { describe, it } from "node:test";
import { createOutbox, event, fire, receiver } from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import { type SqliteDatabase, sqliteStorage } from "@owed/outbox/sqlite";

const require = createRequire(import.meta.url);
const Placed = event<string>("orders.placed");

async function deliverOn(open: () => SqliteDatabase): Promise<string[]> {
  const received: string[] = [];
  const receivers = [receiver(Placed, "note", (note) => void received.push(note))];
  await using outbox = createOutbox({ storage: sqliteStorage(open), receivers });
  await outbox.transaction((tx) => fire(tx, Placed("a")));
  await drainOutbox(outbox);
  return received;
}

describe("sqliteStorage on a driver that imitates better-sqlite3, but binds by position", () => {
  it("delivers on the libsql package", async () => {
    const Database = createRequire(require.resolve("@libsql/client"))("libsql");
    assert.deepEqual(await deliverOn(() => new Database(":memory:")), ["a"]);
  });

  it("delivers on a subclass of Bun's Database", { skip: !("Bun" in globalThis) }, async () => {
    class Compatible extends require("bun:sqlite").Database {
      pragma(): void {}
      unsafeMode(): void {}
    }
    assert.deepEqual(await deliverOn(() => Reflect.construct(Compatible, [":memory:"])), ["a"]);
  });
});
