/** Runs the steps of docs/operations/staging.md on dumps of a database that is in use. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { describe, it } from "node:test";
import postgres from "postgres3";
import { event, receiver } from "../../../mod.ts";
import { sqlIntake } from "../../../src/delivery/sql_intake.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { runSteps, Shop } from "../../suite/staging_copy.ts";
import { freshDatabase, postgresUrls } from "../../support/databases.ts";
import { postgresBinaries } from "../../support/postgres_binaries.ts";

const binaries = postgresBinaries(postgresUrls().at(-1)!.version);
const SignedUp = event<string>("users.signed_up");
const SIGN_UP_BY_TRIGGER = `
  create table users (name text);
  create function announce() returns trigger language plpgsql as $$
    begin perform owed.fire('users.signed_up', to_jsonb(new.name)); return null; end $$;
  create trigger announce after insert on users for each row execute function announce();
  insert into users values ('customer')`;

async function query(url: string, text: string): Promise<unknown[]> {
  const sql = postgres(url, { max: 1 });
  return [...await sql.unsafe(text).finally(() => sql.end())];
}

async function startProduction() {
  const cleanup = new AsyncDisposableStack();
  const { url } = cleanup.use(await freshDatabase());
  const { url: copyUrl } = cleanup.use(await freshDatabase());
  const welcomed: string[] = [];
  const welcome = receiver(SignedUp, "welcome", (name) => welcomed.push(name));
  const open = (url: string, schema = "owed") =>
    cleanup.use(new Shop(postgresStorage(url, { schema }), [sqlIntake(), welcome]));
  const { eventId } = cleanup.use(
    await open(url).leaveUnfinished(),
  );
  await query(url, SIGN_UP_BY_TRIGGER);
  return { url, copyUrl, eventId, welcomed, open, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

function copyWithoutRows(from: string, to: string, schema = "owed"): Promise<string> {
  const PATH = `${binaries}:${process.env.PATH}`;
  return runSteps("pg_dump", { PATH, PRODUCTION_URL: from, STAGING_URL: to, OWED_SCHEMA: schema });
}

describe("a staging copy on Postgres", () => {
  it("resends production's work, unless it has its own schema", async () => {
    await using production = await startProduction();
    const { url, copyUrl, eventId, welcomed, open } = production;
    const dump = execFileSync(join(binaries, "pg_dump"), ["--format=custom", url]);
    execFileSync(join(binaries, "pg_restore"), ["--dbname", copyUrl], { input: dump });

    const schema = await runSteps("OWED_SCHEMA", { DATABASE_URL: copyUrl });
    await open(copyUrl, schema).assertSendsOnlyNewWork(eventId);
    assert.deepEqual(welcomed, []);

    await open(copyUrl).assertSendsOldWork(eventId);
    assert.deepEqual(welcomed, ["customer"]);
  });

  it("without the outbox's rows keeps the application's rows and triggers", async () => {
    await using production = await startProduction();
    const { url, copyUrl, eventId, welcomed, open } = production;
    await copyWithoutRows(url, copyUrl);
    assert.deepEqual(await query(copyUrl, "select name from users"), [{ name: "customer" }]);
    const staging = open(copyUrl);
    await staging.assertSendsOnlyNewWork(eventId);
    await query(copyUrl, "insert into users values ('tester')");
    await staging.deliver();
    assert.deepEqual(welcomed, ["tester"]);
  });

  it("leaves production's work alone if the steps are run there", async () => {
    await using production = await startProduction();
    const { url, eventId, welcomed, open } = production;
    await assert.rejects(copyWithoutRows(url, url), /schema "owed" already exists/);
    await open(url, await runSteps("OWED_SCHEMA", { DATABASE_URL: url })).assertSendsOnlyNewWork(eventId);
    await open(url).assertSendsOldWork(eventId);
    assert.deepEqual(welcomed, ["customer"]);
  });

  it("does not start without the schema's name", async () => {
    await using original = await freshDatabase();
    await using copy = await freshDatabase();
    await assert.rejects(copyWithoutRows(original.url, copy.url, ""), /Set OWED_SCHEMA/);
  });
});
