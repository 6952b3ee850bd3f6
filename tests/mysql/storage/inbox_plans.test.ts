import assert from "node:assert/strict";
import { it } from "node:test";
import { createPool } from "mysql2/promise";
import { consumer, event, handle, receiveMessage } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { freshMysqlDatabase, rowsOf } from "../../support/mysql.ts";

it("one key's backlog is not read for an arriving message on MySQL", async () => {
  await using db = await freshMysqlDatabase();
  await using cleanup = new AsyncDisposableStack();
  // One session counts every read.
  const pool = cleanup.adopt(createPool({ uri: db.url, connectionLimit: 1 }), (pool) => pool.end());
  const storage = cleanup.adopt(mysqlStorage(pool), (storage) => storage.close());
  await storage.migrate();
  const handlers = { "order.placed": handle(event<object>("order.placed"), () => {}) };
  const billing = consumer("billing", { storage, ordered: true, handlers });
  const body = new TextEncoder().encode(JSON.stringify({ payload: {} }));
  const receive = (key: string) =>
    receiveMessage(billing, { topic: "order.placed", id: crypto.randomUUID(), key, headers: {}, body });
  const reads = async () =>
    rowsOf(await pool.query("show session status like 'Handler_read%'")).reduce(
      (sum, row) => sum + Number(row.Value),
      0,
    );

  // With the clock stopped, only the first call does the inbox's upkeep.
  using _clock = new StoppedClock();
  await receive("free");
  await db.query(`
    insert into owed_inbox (consumer, message_id, \`key\`, blocks_key, received_at, available_at, max_attempts, status)
    with recursive hundred(n) as (select 0 union all select n + 1 from hundred where n < 99)
    select 'billing', high.n * 100 + low.n, 'blocked', true, 1, 9000000000000000, 5, 'parked'
    from hundred high, hundred low`);
  for (const statistics of ["do 0", "analyze table owed_inbox"]) {
    await db.query(statistics);
    for (const [key, outcome] of [["free", "processed"], ["blocked", "parked"]] as const) {
      const before = await reads();
      assert.equal(await receive(key), outcome);
      const count = await reads() - before;
      assert.ok(count > 0 && count < 2_000, `${count} reads for the ${key} key after "${statistics}"`);
    }
  }
});
