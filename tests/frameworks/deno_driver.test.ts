/**
 * Follows the Deno steps of docs/installation.md in projects that have Drizzle on postgres.js. Deno chooses Drizzle's
 * driver from every version in the workspace, so owed must list none.
 * @module
 */
import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { aliasesOf, commandsOf } from "../install/guide.ts";
import { buildPackage, freshClone, workspace } from "../install/project.ts";
import { Terminal } from "../install/terminal.ts";
import { freshDatabase } from "../support/databases.ts";
import { writeFiles } from "./application.ts";

const SOURCES = {
  "driver.ts": `
import { drizzle } from "drizzle-orm/postgres-js";
import postgres from "postgres";
const { $client } = drizzle("postgres://127.0.0.1/unused"); // never connects
console.log($client.PostgresError === postgres.PostgresError ? "own driver" : "another driver");`,
  "outbox.ts": `
import { createOutbox } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import { drizzle } from "drizzle-orm/postgres-js";
export const outbox = createOutbox({ storage: postgresStorage(drizzle(process.env.DATABASE_URL!).$client), receivers: [] });`,
};

const clone = await freshClone();
await buildPackage(clone);
const INSTALL = commandsOf("Deno", clone);

type Manifest = "deno.json" | "package.json";

/** Makes a project with a lockfile, and lists the folder that the commands will fill. */
async function createProject(manifest: Manifest, postgresRange: string): Promise<Terminal> {
  const project = new Terminal(mkdtempSync(join(workspace, "project-")), aliasesOf("Deno"));
  const dependencies = { "drizzle-orm": "0.45.4", postgres: postgresRange };
  const imports = { "drizzle-orm": "npm:drizzle-orm@0.45.4", postgres: `npm:postgres@${postgresRange}` };
  const config = manifest === "deno.json" ? { imports } : {};
  writeFiles(project.cwd, {
    ...SOURCES,
    "deno.json": JSON.stringify(config),
    ...manifest === "package.json" && { "package.json": JSON.stringify({ type: "module", dependencies }) },
  });
  await project.run("deno install");
  writeFiles(project.cwd, { "deno.json": JSON.stringify({ ...config, workspace: ["./owed"] }) });
  return project;
}

async function drizzleDriver(project: Terminal): Promise<string> {
  return (await project.run("deno run -A driver.ts")).trim();
}

const AUTH_REQUIREMENT = "?require_auth=none,scram-sha-256";

describe("a Deno project with Drizzle", { concurrency: 2 }, () => {
  for (const manifest of ["deno.json", "package.json"] as const) {
    describe(`and an older postgres.js 3 in its ${manifest}`, { concurrency: 1 }, () => {
      let project: Terminal;
      before(async () => {
        project = await createProject(manifest, "3.4.5");
        await project.run(INSTALL);
      });

      it("keeps Drizzle on its own driver", async () => assert.equal(await drizzleDriver(project), "own driver"));

      it("opens a URL with one host or several", async () => {
        await using database = await freshDatabase();
        assert.match(await project.with({ DATABASE_URL: database.url }).run("owed migrate"), /applied/i);
        const { host } = new URL(database.url);
        const severalHosts = project.with({ DATABASE_URL: database.url.replace(host, `${host},${host}`) });
        assert.equal(JSON.parse(await severalHosts.run("owed status --json")).owed, 0);
      });

      it("refuses a URL that needs version 4, and says what to do", async () => {
        await using database = await freshDatabase();
        await assert.rejects(
          project.with({ DATABASE_URL: database.url + AUTH_REQUIREMENT }).run("owed migrate"),
          /postgres.js 3 would ignore it; upgrade with "deno add npm:postgres@4"/,
        );
      });

      it("migrates through the application's client", async () => {
        await using database = await freshDatabase();
        assert.match(await project.with({ DATABASE_URL: database.url }).run("owed migrate ./outbox.ts"), /applied/i);
      });
    });
  }

  it("opens a URL that needs version 4 with the version 4 that it imports", async () => {
    const project = await createProject("deno.json", "^4.4.0");
    await project.run(INSTALL);
    assert.equal(await drizzleDriver(project), "own driver");
    await using database = await freshDatabase();
    const terminal = project.with({ DATABASE_URL: database.url + AUTH_REQUIREMENT });
    assert.match(await terminal.run("owed migrate"), /applied/i);
  });
});
