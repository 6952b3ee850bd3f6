import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres";
import { probe, startWaiting, waitForDatabaseTests } from "../../suite/wait_for_database.ts";
import { app, relay } from "../../support/cli/command.ts";
import { freshDatabase, postgresUrls, temporaryFile } from "../../support/databases.ts";

waitForDatabaseTests(freshDatabase);

it("a relay waits out a closed database and a locked table, but not a wrong parameter", async () => {
  await using database = await freshDatabase();
  await relay(["migrate", app("function")], { env: { DATABASE_URL: database.url } });
  await using stack = new AsyncDisposableStack();
  const connect = (url: string) => stack.adopt(postgres(url, { max: 1 }), (sql) => sql.end());
  const [admin, locker] = [connect(postgresUrls().at(-1)!.url), connect(database.url)];
  const alter = (change: string) => admin.unsafe(`alter database ${new URL(database.url).pathname.slice(1)} ${change}`);
  await locker.unsafe("begin; lock table owed.migrations");
  await alter("allow_connections false");
  await using running = startWaiting(`${database.url}?lock_timeout=100`, app("function"));
  await running.line(/55000.*trying again/);
  await alter("allow_connections true");
  await running.line(/55P03.*trying again/);
  await locker`rollback`;
  await running.line("the relay is ready");

  await using mistaken = startWaiting(`${database.url}?no_such_setting=1`, app("function"));
  assert.equal((await mistaken.exited).code, 2);
});

it("a relay waits until migrate has created its libSQL file", async () => {
  await using file = temporaryFile();
  await using running = startWaiting(file.url, app("function"));
  await running.line(/waiting for the database.*there is no file/);
  assert.deepEqual(await probe(running), [200, 503]);
  await using migrating = startWaiting(file.url, "migrate", app("function"));
  assert.equal((await migrating.exited).code, 0);
  await running.line("the relay is ready");
});
