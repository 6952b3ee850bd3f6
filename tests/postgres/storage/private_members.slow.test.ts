import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  copyOf,
  type Database,
  lacking,
  lostGuardsOf,
  migratedDatabase,
  moduleOf,
} from "../../suite/guards/driver_copies.ts";
import { startProcess, thisRuntime } from "../../support/processes.ts";

const QUERY_MEMBERS = ["executed", "strings", "args", "handle", "handler", "reject"];
const POSTGRES_JS = [
  "postgres.js by URL",
  "a postgres.js client",
  "a postgres.js factory",
  "a postgres.js proxy",
  "a postgres.js wrapper",
] as const;
const DRIVERS = [
  {
    name: "postgres3",
    setups: POSTGRES_JS,
    members: [...QUERY_MEMBERS, "resolve", "cancelled", "canceller", "state"],
  },
  { name: "postgres", setups: POSTGRES_JS, members: QUERY_MEMBERS },
  {
    name: "pg",
    setups: ["a pg pool", "a pg wrapper"],
    members: ["connection", "stream", "_clients", "commandComplete", "errorMessage", "readyForQuery"],
  },
] as const;

describe("the private members of Postgres drivers", () => {
  let db: Database;
  before(async () => void (db = await migratedDatabase()));
  after(() => db[Symbol.asyncDispose]());

  for (const { name, setups, members } of DRIVERS) {
    for (const setup of setups) {
      it(`check reports nothing for ${setup} from ${name}`, async () => {
        await using driver = await copyOf([name]);
        assert.equal(await lostGuardsOf(setup, driver, db.url), "");
      });
    }

    for (const member of members) {
      it(`check reports that ${name} renamed ${member}`, async () => {
        await using driver = await copyOf([name], member);
        assert.match(await lostGuardsOf(setups[0], driver, db.url), lacking(member));
      });
    }
  }

  for (
    const [name, member, warnings] of [["postgres", "executed", 3], ["postgres3", "canceller", 1], [
      "postgres3",
      "strings",
      3,
    ]] as const
  ) {
    it(`transactions work, and each warning is printed once, if ${name} renamed ${member}`, async () => {
      await using driver = await copyOf([name], member);
      await using app = startProcess(new URL("../../suite/guards/transactions.ts", import.meta.url), {
        env: {
          SETUP: "a postgres.js factory",
          DRIVER_PATH: driver.path,
          SERVER_URL: db.url,
          NODE_ENV: "",
          OWED_LOG: "",
        },
      });
      await app.exited;
      assert.deepEqual(app.stdout, ["committed", "division by zero", "committed"]);
      assert.deepEqual(
        app.stderr.map((line) => line.split(",")[0]),
        Array(warnings).fill(`owed warning: this version of postgres.js lacks Query.${member}`),
      );
    });
  }

  it("check reports that idle connections stay open if postgres.js 4 renamed idle_timeout", async () => {
    await using driver = await copyOf(["postgres"], "idle_timeout");
    assert.match(await lostGuardsOf("a postgres.js factory", driver, db.url), lacking("idle_timeout", "info"));
  });

  it("check reports that Bun.sql's pool size is read-only", { skip: thisRuntime !== "bun" }, async () => {
    await using driver = moduleOf(`exports.SQL = function (...args) {
      const sql = new Bun.SQL(...args);
      Object.defineProperty(sql.options, "max", { writable: false });
      return sql;
    };`);
    assert.match(await lostGuardsOf("a Bun.sql factory", driver, db.url), lacking("max", "info"));
  });

  it("check reports nothing for Bun.sql", { skip: thisRuntime !== "bun" }, async () => {
    await using driver = moduleOf("exports.SQL = Bun.SQL;");
    assert.equal(await lostGuardsOf("Bun.sql", driver, db.url), "");
    assert.equal(await lostGuardsOf("a Bun.sql factory", driver, db.url), "");
  });

  // Bun.sql is part of the runtime, and cannot be copied.
  it("check reports a member that is removed from Bun.sql", { skip: thisRuntime !== "bun" }, async () => {
    await using driver = moduleOf(`exports.SQL = Bun.SQL;
      const query = new Bun.SQL(process.env.SERVER_URL).unsafe("select 1");
      delete Object.getPrototypeOf(query)[Bun.inspect.custom];`);
    assert.match(await lostGuardsOf("Bun.sql", driver, db.url), lacking("inspect"));
  });
});
