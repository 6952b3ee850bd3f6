import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { it } from "node:test";
import { pathToFileURL } from "node:url";
import { DatabaseUnreachable } from "../../../src/errors.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { temporaryFile } from "../../support/databases.ts";
import { app, relay } from "../../support/cli/command.ts";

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

it("migrate ends by saying that it created the default file and migrated no other database", async () => {
  const lastLine = async (DATABASE_URL: string, ...args: string[]) => {
    await using file = temporaryFile();
    const options = { cwd: dirname(file.path), env: { DATABASE_URL } };
    const { code, stdout, stderr } = await relay(["migrate", ...args], options);
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stdout, /no other database/);
    assert.doesNotMatch((await relay(["migrate", ...args], options)).stderr, /created/);
    return stderr.split("\n").at(-1)!;
  };
  const notice = /^owed: created owed\.db, and migrated no other database; .* set DATABASE_URL or pass --env-file /;
  assert.match(await lastLine(""), new RegExp(`${notice.source}.*, or name the module`));
  assert.match(await lastLine("", app("function")), new RegExp(`${notice.source}with a file that sets it$`));
  assert.doesNotMatch(await lastLine("file:owed.db", app("function")), /created/);
  assert.doesNotMatch(await lastLine("", app("bound")), /created/);
});

it("only migrate creates a file, for every URL form", async () => {
  await using file = temporaryFile("o wed.db");
  for (const url of [file.url, `file://${file.path.replace(" ", "%20")}`, pathToFileURL(file.path).href]) {
    const { storage } = await openStorage(url);
    await assert.rejects(storage.health(), DatabaseUnreachable, url);
    assert.equal(existsSync(file.path), false, url);
    await storage.close();
  }
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  assert.equal((await storage.health()).owed, 0);
  await storage.close();
  for (const url of [file.url, `file://${file.path.replace(" ", "%20")}`]) {
    const again = (await openStorage(url)).storage;
    assert.equal((await again.health()).owed, 0, url);
    await again.close();
  }
});
