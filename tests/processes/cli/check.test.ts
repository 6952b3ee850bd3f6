import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { it } from "node:test";
import { fire } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { temporaryFile } from "../../support/databases.ts";
import bind, { Noted } from "../../support/cli/apps/function.ts";
import { app, relay } from "../../support/cli/command.ts";

it("check exits with 3 for findings, 0 for none and 4 for an unreachable database", async () => {
  await using file = temporaryFile();
  const env = { DATABASE_URL: file.url };
  const command = (name: string) => relay(["check", app(name), "--json"], { env });

  // An existing file without tables; a missing file is reported differently.
  await writeFile(new URL(file.url), "");
  const bare = await command("function");
  const { ok, findings } = JSON.parse(bare.stdout);
  assert.deepEqual([bare.code, ok, findings[0].id, findings[0].level], [3, false, "M001", "error"]);
  assert.equal(findings.length, 1);

  const { storage } = await openStorage(file.url);
  await storage.migrate();
  const well = await command("function");
  assert.deepEqual([well.code, JSON.parse(well.stdout)], [0, { ok: true, findings: [] }]);

  // What is owed to receivers of another application, none of which runs.
  await using outbox = bind(storage);
  await outbox.transaction((tx) => fire(tx, Noted({ n: 1 })));
  const other = await command("lanes");
  assert.equal(other.code, 3);
  const ids = JSON.parse(other.stdout).findings.map(({ id }: { id: string }) => id);
  assert.ok(ids.includes("W001") || ids.includes("R001"), other.stdout);

  const away = await relay(["check", app("function")], { env: { DATABASE_URL: "postgres://nobody@127.0.0.1:1/away" } });
  assert.equal(away.code, 4);
  assert.match(away.stderr, /^owed: Cannot .*no connection to the database/);
});
