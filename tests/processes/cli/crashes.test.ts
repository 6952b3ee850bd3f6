import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres3";
import { isDriverCrash } from "../../../src/cli/crashes.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { app, relay } from "../../support/cli/command.ts";

const { url } = postgresUrls().at(-1)!;

it("exits with the message of the application's unhandled SQL error", async () => {
  const { code, stderr } = await relay(["run", app("unawaited_query"), "--no-http"], { env: { DATABASE_URL: url } });
  assert.match(stderr, /uncaught error: .*division by zero/);
  assert.equal(code, 1);
});

for (const [name, driver] of Object.entries(postgresJsVersions)) {
  it(`does not take the application's errors for crashes of ${name}`, async () => {
    const sql = driver(url, { max: 1 });
    const mistakes: (() => unknown)[] = [
      () => sql`select 1 / 0`,
      () => sql.unsafe("not sql"),
      () => sql`select ${undefined as never}`,
      () => sql("select 1"),
      () => sql.begin((tx) => tx`select 1 / 0`),
      () => sql`select pg_terminate_backend(pg_backend_pid())`,
      () => sql.end({ timeout: 0 }).then(() => sql`select 1`),
    ];
    try {
      for (const mistake of mistakes) {
        await assert.rejects(async () => await mistake(), (error) => !isDriverCrash(error), String(mistake));
      }
    } finally {
      await sql.end({ timeout: 0 });
    }
  });
}

it("tolerates a failure of the queries that postgres.js sends on a new connection", async () => {
  const queries: string[] = [];
  const sql = postgres(url, { max: 1, debug: (_connection, query) => queries.push(query) });
  await sql`select 1`.finally(() => sql.end());
  assert.deepEqual(queries.map((query) => isDriverCrash(Object.assign(new Error(), { query }))), [true, false]);
});
