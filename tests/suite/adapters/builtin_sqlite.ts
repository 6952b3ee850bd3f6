import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { createOutbox } from "../../../mod.ts";
import { drizzleAdapter } from "../../../src/adapters/mod.ts";
import { sqliteStorage } from "../../../src/storage/sqlite/builtin.ts";
import { temporaryFile } from "../../support/databases.ts";
import { copyOf } from "../guards/driver_copies.ts";
import { recordLogs } from "../outbox/logs.ts";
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
      await assert.rejects(
        db.transaction(async (trx: Trx) => {
          await trx.run("insert into orders values (1)");
          throw new Error("too late to roll back");
        }),
        /too late to roll back/,
      );
      assert.deepEqual(db.all("select id from orders"), [{ id: 1 }]);

      const advice = /commits before an async callback finishes; .* call fireSync.* See docs\/guides\/sqlite.md/;
      assert.throws(() => drizzleAdapter(db), advice);
      await assert.rejects(outbox.joining((join) => db.transaction(join)), advice);
    });

    it("does not take a query for a database that has lost a guard", async () => {
      const { drizzle } = await import(`${ormsFolder}node_modules/drizzle-orm/bun-sqlite/index.js`);
      const db = drizzle(":memory:");
      using _ = db.$client;
      const logs = await recordLogs();
      assert.throws(() => drizzleAdapter(db.select()), /Cannot make a Drizzle adapter/);
      assert.deepEqual(logs.lines("warning", "drivers"), []);
    });

    const openRenamed = async (member: string) => {
      await using copy = await copyOf([`${ormsFolder}node_modules/drizzle-orm/bun-sqlite/index.js`], member);
      return createRequire(import.meta.url)(copy.path).drizzle(":memory:");
    };

    it("is refused if its session's client is renamed", async () => {
      const db = await openRenamed("client");
      assert.throws(() => drizzleAdapter(db), /lacks the private member "client"/);
    });

    // The process keeps this warning, so the adapters' contract must run first.
    it("causes a warning if the member that marks it as synchronous is renamed", async () => {
      const db = await openRenamed("resultKind");
      const logs = await recordLogs();
      assert.throws(() => drizzleAdapter(db), /Cannot make a Drizzle adapter/);
      assert.match(logs.lines("warning", "drivers").join(), /Drizzle lacks SQLiteDatabase.resultKind/);
    });
  });
}
