import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { type Ended, relay } from "../../support/cli/command.ts";
import { temporaryFile } from "../../support/databases.ts";
import { NODE_FLAGS, runtimePath, startExecutable } from "../../support/processes.ts";

// Inside the repository, so that the modules find their dependencies.
const folder = mkdtempSync(fileURLToPath(new URL("../../.examples-", import.meta.url)));

const BUILT_IN = `
  import { DatabaseSync } from "node:sqlite";
  import { sqliteStorage } from "../../src/sqlite.ts";
  export const db = new DatabaseSync(path);
  db.exec("create table orders (id)");`;

const LIBSQL = `
  import { createClient } from "@libsql/client";
  export const db = createClient({ url: "file:" + path });
  await db.execute("create table orders (id)");`;

/** Migrates with a module that opens the file, and exports a function that uses `storage`. */
async function migrate(opening: string, storage = "given"): Promise<Ended> {
  await using file = temporaryFile();
  const module = join(folder, `${crypto.randomUUID()}.ts`);
  writeFileSync(
    module,
    `import { createOutbox } from "../../mod.ts";
    const path = ${JSON.stringify(file.path)};
    ${opening}
    export const outbox = (given) => createOutbox({ storage: ${storage}, receivers: [] });`,
  );
  return await relay(["migrate", module], { env: { DATABASE_URL: file.url } });
}

describe("a module that exports a function, and opens the SQLite file itself", () => {
  after(() => rmSync(folder, { recursive: true }));

  it("is refused if it uses another driver than libSQL", async () => {
    const { code, stderr } = await migrate(BUILT_IN);
    assert.match(stderr, /has opened it with another driver.*export an outbox on sqliteStorage/);
    assert.equal(code, 2);
  });

  it("is accepted if it uses libSQL", async () => {
    const { stdout, stderr } = await migrate(LIBSQL);
    assert.match(stdout, /^Applied migration 1 /, stderr);
  });

  it("is accepted if its function builds a storage of its own", async () => {
    const { stdout, stderr } = await migrate(BUILT_IN, "sqliteStorage(() => new DatabaseSync(path))");
    assert.match(stdout, /^Applied migration 1 /, stderr);
  });
});

it("a command without a module accepts a file whose descriptor it has inherited, as from flock", async () => {
  await using file = temporaryFile();
  writeFileSync(file.path, "");
  const owed = [runtimePath("node"), ...NODE_FLAGS, fileURLToPath(new URL("../../../relay.ts", import.meta.url))];
  await using command = startExecutable("sh", {
    args: ["-c", 'exec "$@" 9< "$0"', file.path, ...owed, "migrate"],
    env: { DATABASE_URL: file.url },
  });
  assert.equal((await command.exited).code, 0, command.stderr.join("\n"));
});
