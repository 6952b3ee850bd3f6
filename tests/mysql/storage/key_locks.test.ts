import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createPool } from "mysql2/promise";
import { Connections } from "../../../src/storage/mysql/connection/connections.ts";
import { LockSweeper } from "../../../src/storage/mysql/lock_sweeper.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { sessionOver } from "../../../src/storage/mysql/session.ts";
import { mysqlTables } from "../../../src/storage/mysql/identifiers.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const tables = mysqlTables("owed_");
const TIMEOUT = Object.assign(new Error("Lock wait timeout exceeded"), { errno: 1205, code: "ER_LOCK_WAIT_TIMEOUT" });

/** A clock on which a minute passes between sweeps. */
class Minutes {
  #ms = 0;
  readonly now = (): number => this.#ms;

  async pass(count: number, sweeper: LockSweeper): Promise<void> {
    for (let minute = 0; minute < count; minute++, this.#ms += 60_000) await sweeper.sweepIfDue();
  }
}

describe("a failed sweep of locks, MySQL", () => {
  it("is a warning at once if a privilege is missing", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { name: user, query, ...database } = cleanup.use(await freshMysqlDatabase());
    await cleanup.adopt(mysqlStorage(database.pool), (storage) => storage.close()).migrate();
    await query("insert into owed_locks values (unhex(sha2('old', 256)), x'01', 0)");
    await query(`create user ${user}`);
    cleanup.defer(async () => void await query(`drop user ${user}`));
    await query(`grant select, insert on owed_locks to ${user}`);
    const url = Object.assign(new URL(database.url), { username: user, password: "" });
    const pool = cleanup.adopt(createPool(url.href), (pool) => pool.end());
    const storage = backendOf(cleanup.adopt(mysqlStorage(pool), (storage) => storage.close()));
    const logs = await recordLogs();

    const connection = cleanup.adopt(await pool.getConnection(), (connection) => connection.release());
    await connection.beginTransaction();
    await storage.join(connection).isStillOpen!();
    await connection.commit();
    await waitFor(() => logs.everything.includes("cannot delete old"), { what: "the sweep" });
    assert.match(logs.lines("warning").join(), /`owed_locks`.*ER_TABLEACCESS_DENIED_ERROR/);
  });

  it("is a warning the third time in a row, and then once an hour", async () => {
    const logs = await recordLogs();
    const minutes = new Minutes();
    let isBroken = true;
    const session = sessionOver(() => isBroken ? Promise.reject(TIMEOUT) : Promise.resolve([]));
    const sweeper = new LockSweeper(session, tables, minutes.now);
    const warningsAfter = async (count: number): Promise<number> => {
      await minutes.pass(count, sweeper);
      return logs.lines("warning").length;
    };
    assert.equal(await warningsAfter(2), 0);
    isBroken = false;
    assert.equal(await warningsAfter(1), 0);
    isBroken = true;
    assert.equal(await warningsAfter(2), 0);
    assert.equal(await warningsAfter(1), 1);
    assert.equal(await warningsAfter(59), 1);
    assert.equal(await warningsAfter(1), 2);
  });

  it("is no warning if the application has closed the pool", async () => {
    await using database = await freshMysqlDatabase();
    await database.pool.end();
    const logs = await recordLogs();
    const minutes = new Minutes();
    const session = new Connections(database.pool, tables, 4, undefined).session("sweep", "work");
    await minutes.pass(5, new LockSweeper(session, tables, minutes.now));
    assert.deepEqual([logs.lines("debug").length, logs.lines("warning")], [5, []]);
  });

  it("is no warning if the storage is closed during it", async () => {
    const logs = await recordLogs();
    const minutes = new Minutes();
    let sweeps = 0;
    const session = sessionOver(() => {
      if (++sweeps === 3) sweeper.stop();
      return Promise.reject(TIMEOUT);
    });
    const sweeper: LockSweeper = new LockSweeper(session, tables, minutes.now);
    await minutes.pass(3, sweeper);
    assert.deepEqual([sweeps, logs.lines("warning")], [3, []]);
  });
});
