import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { fire } from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { freePort } from "../../support/free_port.ts";
import { freshMysqlDatabase, type MysqlDatabase } from "../../support/mysql.ts";
import outboxOn, { Noted } from "../../support/cli/apps/function.ts";
import { app, commandHost, relay } from "../../support/cli/command.ts";
import { assertKeepsToExistingTables } from "../../suite/other_tables.ts";

const APP = app("function");

describe("the command on MySQL", () => {
  let database: MysqlDatabase;
  before(async () => void (database = await freshMysqlDatabase()));
  after(() => database[Symbol.asyncDispose]());

  it("does not take the default prefix if the outbox has another", async () => {
    await using other = await freshMysqlDatabase();
    await assertKeepsToExistingTables(other.url, "OWED_PREFIX", "owed_");
  });

  it("migrates, delivers, inspects and repairs an outbox with a prefix", async () => {
    await using host = commandHost({ DATABASE_URL: database.url, OWED_PREFIX: "shop_", OWED_MAX_CONNECTIONS: "4" });
    const run = async (command: string, ...args: string[]) => {
      const { code, stdout, stderr } = await host.relay([command, APP, ...args]);
      assert.equal(code, 0, `${command}: ${stderr}`);
      return stdout;
    };
    assert.match((await host.relay(["status", APP])).stderr, /migrate/);
    assert.match(await run("migrate", "--print"), /create table (if not exists )?`shop_events`/i);
    assert.match(await run("migrate", "--print", "--roles"), /grant/i);
    assert.match(
      await run("migrate"),
      new RegExp(`^Applied migration 1 tables to mysql://.*/${database.name}\\.$`, "m"),
    );

    const storage = mysqlStorage(database.pool, { prefix: "shop_" });
    await using outbox = outboxOn(storage);
    const id = await outbox.transaction((tx) => fire(tx, Noted({ n: 1 })));
    assert.equal(JSON.parse(await run("status")).owed, 2);
    await run("pause", "--receiver", "note");
    await run("resume", "--receiver", "note");
    const { succeeded, dead } = JSON.parse(await run("run", "--once"));
    assert.deepEqual({ succeeded, dead }, { succeeded: 1, dead: 1 });
    assert.match(await run("dead"), /no mail server/);
    assert.match(await run("show", String(id)), /cli\.noted/);
    await run("requeue", "--receiver", "fail", "--yes");
    assert.equal(JSON.parse(await run("status")).owed, 1);
    await run("cancel", "--receiver", "fail", "--reason", "test", "--yes");
    assert.equal(JSON.parse(await run("status")).owed, 0);
    await run("prune", "--yes");
    const { ok, findings } = JSON.parse(await run("check"));
    assert.equal(ok, true);
    assert.match(findings.find(({ id }: { id: string }) => id === "D006").what, /XA transactions/);
  });

  const failures: [what: string, change: (url: URL) => unknown, code: number, message: RegExp][] = [
    ["a wrong password", (url) => url.password = "secret", 2, /check the user and password.*Access denied/],
    ["an unknown database", (url) => url.pathname += "_missing", 2, /migrate creates only tables.*Unknown database/],
    ["an invalid option", (url) => url.search = "charset=klingon", 2, /mysql2 rejects a parameter.*klingon/],
    [
      "a refused connection",
      async (url) => Object.assign(url, { password: "secret", host: `127.0.0.1:${await freePort()}` }),
      4,
      /no connection to the database at mysql:\/\/\w+@127\.0\.0\.1:\d+\/\w+; .*DATABASE_URL is right/,
    ],
  ];
  for (const [what, change, expected, message] of failures) {
    it(`explains ${what}`, async () => {
      const url = new URL(database.url);
      await change(url);
      const { code, stdout, stderr } = await relay(["status"], { env: { DATABASE_URL: url.href, OWED_LOG: "debug" } });
      assert.match(stderr, message);
      assert.doesNotMatch(stdout + stderr, /secret/);
      assert.equal(code, expected);
    });
  }
});
