import assert from "node:assert/strict";
import { it } from "node:test";
import { lentConnection } from "../../../src/adapters/lent_connection.ts";
import { lendThrough } from "../../../src/adapters/mod.ts";

/** Methods that an application may add to a `pg` pool or client, and that mysql2 has too. */
const HELPERS = { execute() {}, getConnection() {}, beginTransaction() {} };

it("lends through a pg pool that has helpers named like mysql2's methods", async () => {
  const connect = () => Promise.resolve("a client");
  const pool = { ...HELPERS, connect, query() {} };
  lendThrough(pool);
  assert.notEqual(pool.connect, connect);
  assert.equal(await pool.connect(), "a client");
});

it("lends a pg client that has helpers named like mysql2's methods", async () => {
  const client = { ...HELPERS, on() {}, query: (text: string) => Promise.resolve(`ran ${text}`) };
  const lent = lentConnection(client, () => true) as { query(text: string): unknown };
  assert.equal(await lent.query("select 1"), "ran select 1");
});
