import assert from "node:assert/strict";
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { it } from "node:test";
import { pathToFileURL } from "node:url";
import { DatabaseUnreachable } from "../../../src/errors.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { temporaryFile } from "../../support/databases.ts";
import { app, relay } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

it("a mistyped file URL exits with 4 and names the file; migrate creates it", async () => {
  await using file = temporaryFile("odw.db");
  const options = { env: { DATABASE_URL: file.url } };
  for (const args of [["run", app("function"), "--once"], ["status", app("function")], ["check", app("function")]]) {
    const ended = await relay(args, options);
    assert.match(
      ended.stderr,
      /^owed: Cannot open the database: there is no file \/.*odw\.db, and only the command "migrate" makes one; check .*$/,
      args.join(" "),
    );
    assert.equal(ended.stderr.split("\n").length, 1, ended.stderr);
    assert.deepEqual([ended.stdout, ended.code], ["", 4]);
    assert.deepEqual(readdirSync(dirname(file.path)), []);
  }
  assert.match((await relay(["migrate", app("function")], options)).stdout, /^Applied migration 1 /);
  assert.deepEqual((await relay(["run", app("function"), "--once"], options)).code, 0);
});

it("refuses to choose a database if DATABASE_URL is not set, and creates no file", async () => {
  await using file = temporaryFile();
  const cwd = dirname(file.path);
  const options = { cwd, env: { DATABASE_URL: "", NODE_ENV: "" } };
  const commands = [["migrate"], ["migrate", "--print"], ["migrate", "--wait-for-database"], ["status"], ["dead"]];
  const withModule = [...commands, ["run", "--once"], ["check"]].map((
    [name, ...rest],
  ) => [name!, app("function"), ...rest]);
  for (const args of [...commands, ...withModule]) {
    const { code, stdout, stderr } = await relay(args, options);
    assert.deepEqual([code, stdout], [2, ""], args.join(" "));
    assert.match(stderr, /^owed: Cannot choose a database: DATABASE_URL is not set; set it, for example to /);
  }
  assert.equal((await relay(["catalogue", app("function")], options)).code, 0);
  assert.deepEqual(readdirSync(cwd), []);
});

it("never migrates the example shop's file in place of a database that was not named", async () => {
  await using file = temporaryFile("owed.db");
  writeFileSync(file.path, "");
  const { code } = await relay(["migrate"], { cwd: dirname(file.path), env: { DATABASE_URL: "" } });
  assert.deepEqual([code, statSync(file.path).size], [2, 0]);
});

it("only migrate creates a file, for every URL form", async () => {
  await using file = temporaryFile("o wed.db");
  for (const url of [file.url, `file://${file.path.replace(" ", "%20")}`, pathToFileURL(file.path).href]) {
    const { storage } = await openStorage(url);
    await assert.rejects(backendOf(storage).queries(monitorQueries).health(), DatabaseUnreachable, url);
    assert.equal(existsSync(file.path), false, url);
    await storage.close();
  }
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  assert.equal((await backendOf(storage).queries(monitorQueries).health()).owed, 0);
  await storage.close();
  for (const url of [file.url, `file://${file.path.replace(" ", "%20")}`]) {
    const again = backendOf((await openStorage(url)).storage);
    assert.equal((await again.queries(monitorQueries).health()).owed, 0, url);
    await again.close();
  }
});
