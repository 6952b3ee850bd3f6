import assert from "node:assert/strict";
import { it } from "node:test";
import { probe, startWaiting, waitForDatabaseTests } from "../../suite/wait_for_database.ts";
import { app } from "../../support/cli/command.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";

waitForDatabaseTests(freshDatabase);

it("a relay waits until migrate has created its libSQL file", async () => {
  await using file = temporaryFile();
  await using running = startWaiting(file.url, app("function"));
  await running.line(/waiting for the database.*there is no file/);
  assert.deepEqual(await probe(running), [200, 503]);
  await using migrating = startWaiting(file.url, "migrate", app("function"));
  assert.equal((await migrating.exited).code, 0);
  await running.line("the relay is ready");
});
