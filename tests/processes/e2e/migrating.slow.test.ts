import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "node:test";
import postgres from "postgres3";
import { postgresUrls, temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";

const relay = new URL("../../../relay.ts", import.meta.url);
const app = new URL("./app.ts", import.meta.url).pathname;

async function migrateTenAtOnce(url: string): Promise<void> {
  await using processes = new AsyncDisposableStack();
  const started = Array.from(
    { length: 10 },
    () => processes.use(startProcess(relay, { args: ["migrate", app], env: { DATABASE_URL: url } })),
  );
  const exits = await Promise.all(started.map((each) => each.exited));
  const said = started.map(({ stdout, stderr }) => [...stdout, ...stderr].join("\n"));
  assert.deepEqual(exits, Array(10).fill({ code: 0, signal: null }), said.join("\n"));
  const lines = started.map(({ stdout }) => stdout.join("\n"));
  assert.equal(lines.filter((line) => line.startsWith("Applied migration 1 ")).length, 1, lines.join("\n"));
  assert.equal(lines.filter((line) => line.startsWith("Nothing to apply")).length, 9, lines.join("\n"));
}

describe("ten concurrent runs of owed migrate", () => {
  it("succeed and apply each migration once on Postgres", async () => {
    const { url } = postgresUrls().at(-1)!;
    const name = `owed_migrating_${randomUUID().slice(0, 8)}`;
    const sql = postgres(url, { max: 1, onnotice: () => {} });
    await sql.unsafe(`create database ${name}`);
    try {
      const database = new URL(url);
      database.pathname = `/${name}`;
      await migrateTenAtOnce(database.href);
    } finally {
      await sql.unsafe(`drop database ${name} with (force)`);
      await sql.end();
    }
  });

  it("succeed and apply each migration once on a libSQL file", async () => {
    await using file = temporaryFile();
    await migrateTenAtOnce(file.url);
  });
});
