import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { createPool, type Pool } from "mysql2/promise";
import { createOutbox, event, fire } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { freshMysqlDatabase, inTransactionOf, type MysqlDatabase } from "../../support/mysql.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ n: number }>("orders.placed");
const FAILING = "insert into orders values (null)";

describe("comments, strings and several statements in a MySQL transaction", () => {
  let db: MysqlDatabase;
  let pool: Pool;

  before(async () => {
    db = await freshMysqlDatabase();
    pool = createPool({ uri: db.url, multipleStatements: true });
    await mysqlStorage(pool).migrate();
    await db.query("create table orders (id int primary key)");
    await db.query("create procedure commits() begin select 1; commit; end");
  });
  beforeEach(() => db.query("delete from orders"));
  after(async () => {
    await pool.end();
    await db[Symbol.asyncDispose]();
  });

  /** Writes an order, and then runs the texts and ignores their errors. */
  const writeThenRun = (texts: readonly string[]): Promise<void> =>
    backendOf(mysqlStorage(pool)).transaction(async ({ client }) => {
      await client.query("insert into orders values (1)");
      for (const text of texts) await client.query(text).catch(() => {});
    });

  const undone = {
    "a comment before its name": ["savepoint /* retry */ a", FAILING, "# undo\nrollback to a"],
    "other statements": ["do 0; savepoint a", FAILING, "do 0; rollback to a"],
    "the failed statement": [`savepoint a; ${FAILING}`, "rollback to a"],
  };
  for (const [name, texts] of Object.entries(undone)) {
    it(`commits after a rollback to a savepoint that was sent with ${name}`, async () => {
      await writeThenRun(texts);
      assert.deepEqual(await db.query("select id from orders"), [{ id: 1 }]);
    });
  }

  const notUndone = {
    "a script moved the savepoint past it": ["savepoint a", FAILING, "do 0; savepoint a", "rollback to a"],
    "a failed script moved the savepoint past it": ["savepoint a", FAILING, `savepoint a; ${FAILING}`, "rollback to a"],
    "the rollback is in a string": ["savepoint a", FAILING, "do '; rollback to a'"],
  };
  for (const [name, texts] of Object.entries(notUndone)) {
    it(`commits nothing after a failure if ${name}`, async () => {
      await assert.rejects(writeThenRun(texts), /cannot be null/);
      assert.deepEqual(await db.query("select id from orders"), []);
    });
  }

  for (const text of ["/* report */ call commits()", "do 0; call commits(); select 1"]) {
    it(`refuses a joined fire after "${text}"`, async () => {
      await using outbox = createOutbox({ storage: mysqlStorage(pool), receivers: [], events: [Placed] });
      const work = outbox.joining((join) =>
        inTransactionOf(pool, async (connection) => {
          const tx = join(connection);
          await connection.query(text);
          await fire(tx, Placed({ n: 1 }));
        })
      );
      await assert.rejects(work, /the joined transaction is not open/);
      assert.deepEqual(await db.query("select id from owed_events"), []);
    });
  }

  it("notices a joined transaction's savepoint after a comment, and not in a string", async () => {
    await inTransactionOf(pool, async (connection) => {
      const tx = backendOf(mysqlStorage(pool)).join(connection);
      await connection.query("do '; savepoint a'");
      assert.equal(tx.hadForeignSavepoints, false);
      await connection.query("/* retry */ savepoint a");
      assert.equal(tx.hadForeignSavepoints, true);
    });
  });
});
