import assert from "node:assert/strict";
import { dirname } from "node:path";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import postgres from "postgres3";
import { exampleShopCases } from "../../suite/example_shop.ts";
import { app, relay } from "../../support/cli/command.ts";
import { places, shop } from "../../support/cli/shop.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { RELAY_READY, startProcess, whenReady } from "../../support/processes.ts";

async function executeInFile(url: string, statement: string): Promise<unknown[]> {
  const client = createClient({ url, timeout: 60_000 });
  try {
    return (await client.execute(statement)).rows.map((row) => row[0]);
  } finally {
    client.close();
  }
}

describe("the example shop on libSQL", () => {
  exampleShopCases(() => {
    const file = temporaryFile();
    return Promise.resolve({ ...file, execute: (statement) => executeInFile(file.url, statement) });
  });
});

describe("the example shop on Postgres", () => {
  exampleShopCases(async () => {
    const database = await freshDatabase();
    const execute = (statement: string) => {
      const sql = postgres(database.url);
      return sql.unsafe(statement).finally(() => sql.end());
    };
    return { ...database, execute };
  });
});

describe("the example shop on the default file", () => {
  const optionsFor = (path: string) => ({ cwd: dirname(path), env: { DATABASE_URL: "" } });

  it("creates it, and runs on it again", async () => {
    await using file = temporaryFile("owed.db");
    for (const _ of [1, 2]) assert.equal((await relay(["--passes", "1", "--no-http"], optionsFor(file.path))).code, 0);
  });

  it("refuses it once an application has used it", async () => {
    await using file = temporaryFile("owed.db");
    for (const command of ["migrate", "--once"]) {
      assert.equal((await relay([command, app("function")], { env: { DATABASE_URL: file.url } })).code, 0);
    }
    const { code, stderr } = await relay(["--once"], optionsFor(file.path));
    assert.match(stderr, /Cannot run the example shop on file:owed\.db/);
    assert.equal(code, 2);
  });

  it("does not migrate it if it holds other tables", async () => {
    await using file = temporaryFile("owed.db");
    await executeInFile(file.url, "create table customers (id integer)");
    for (const command of ["--once", "check"]) assert.equal((await relay([command], optionsFor(file.path))).code, 2);
    assert.deepEqual(await executeInFile(file.url, "select name from sqlite_master"), ["customers"]);
  });
});

it("a running example shop stops when an application begins to use its database", async () => {
  await using given = await shop(await places.libSQL!());
  await using running = await whenReady(
    startProcess(new URL("../../../relay.ts", import.meta.url), {
      args: ["--no-http"],
      env: { DATABASE_URL: given.url },
    }),
    RELAY_READY,
  );
  await given.fire(1);
  assert.equal((await running.exited).code, 2);
  assert.match(running.stderr.at(-1)!, /^owed: Cannot run the example shop on .* not the shop's/);
  assert.deepEqual(await given.statuses(), { pending: 2 });
});
