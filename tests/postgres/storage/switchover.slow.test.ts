import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import { adaptPg } from "../../../src/storage/postgres/drivers/pg.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { pg, postgresJs } from "../../suite/storage/open_postgres.ts";
import { switchoverTests } from "../../suite/storage/postgres_switchover.ts";
import { postgresUrls } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

describe("switchover", () => {
  switchoverTests({
    "postgres.js 3, factory": (url) => postgresJs(url, { version: "postgres.js 3" }),
    "postgres.js 3, shared": (url) => postgresJs(url, { version: "postgres.js 3", isShared: true }),
    "postgres.js 4, factory": (url) => postgresJs(url, { version: "postgres.js 4" }),
    "postgres.js 4, shared": (url) => postgresJs(url, { version: "postgres.js 4", isShared: true }),
    "pg, factory": (url) => ({
      ...pg(url),
      storage: (schema) =>
        backendOf(postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema })),
    }),
    "pg, shared": pg,
  }, ["postgres.js 3, shared"]);

  it("pg discards a connection that rejected a write, since a sweep misses busy connections", async () => {
    await using stack = new AsyncDisposableStack();
    const pool = stack.adopt(new Pool({ connectionString: postgresUrls().at(-1)!.url }), (pool) => pool.end());
    const fail = (text: string) => adaptPg(pool).transaction((tx) => tx.run({ name: "write", text }, [], false));
    await pool.query("set default_transaction_read_only = on");

    await assert.rejects(fail("select 1 / 0"), { code: "22012" });
    assert.equal(pool.totalCount, 1);
    await assert.rejects(fail("create table never_created ()"), { code: "25006" });
    assert.equal(pool.totalCount, 0);
  });
});
