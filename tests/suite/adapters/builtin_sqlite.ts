import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { createOutbox } from "../../../mod.ts";
import { drizzleAdapter } from "../../../src/adapters/mod.ts";
import { sqliteStorage } from "../../../src/storage/sqlite/builtin.ts";
import { temporaryFile } from "../../support/databases.ts";
import { ormsFolder } from "./fixture.ts";

interface Trx {
  run(text: string): void;
}

/** Drizzle's synchronous SQLite drivers are rejected in both directions. */
export function drizzleOnBuiltinSqlite(): void {
  describe("Drizzle on bun:sqlite", () => {
    it("is rejected, because it commits before an async callback finishes", async () => {
      const { drizzle } = await import(`${ormsFolder}node_modules/drizzle-orm/bun-sqlite/index.js`);
      await using file = temporaryFile();
      const open = () => drizzle(fileURLToPath(file.url));
      const db = open();
      using _ = db.$client;
      await using outbox = createOutbox({ storage: sqliteStorage(() => open().$client), receivers: [] });
      db.run("create table orders (id integer)");
      await assert.rejects(db.transaction(async (trx: Trx) => {
        await trx.run("insert into orders values (1)");
        throw new Error("too late to roll back");
      }));
      assert.deepEqual(db.all("select id from orders"), [{ id: 1 }]);

      const advice = /commits before an async callback finishes; use drizzle-orm\/libsql/;
      assert.throws(() => drizzleAdapter(db), advice);
      await assert.rejects(outbox.joining((join) => db.transaction(join)), advice);
    });
  });
}
