/**
 * Follows the Deno steps of docs/installation.md in projects that have Drizzle on postgres.js. Deno chooses Drizzle's
 * driver from every version in the workspace, including those that owed lists.
 * @module
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { aliasesOf, commandsOf } from "../install/guide.ts";
import { buildPackage, freshClone, workspace } from "../install/project.ts";
import { Terminal } from "../install/terminal.ts";
import { freshDatabase } from "../support/databases.ts";
import { readText } from "../support/source_files.ts";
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
const [REMOVE_ALIAS] = /^.*deno remove.*$/m.exec(INSTALL)!;

const POSTGRES_3: string = JSON.parse(readText("package.json")).dependencies.postgres;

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

/** Variants of a URL that only postgres.js 4 can honour, by what the error calls them. */
function urlsForVersion4(url: string): Record<string, string> {
  const { host } = new URL(url);
  return {
    "channel_binding or require_auth": `${url}?require_auth=none,scram-sha-256`,
    "several hosts": url.replace(host, `${host},${host}`),
  };
}

describe("a Deno project with Drizzle", { concurrency: 2 }, () => {
  for (const manifest of ["deno.json", "package.json"] as const) {
    describe(`and postgres.js 3 in its ${manifest}`, { concurrency: 1 }, () => {
      let project: Terminal;
      before(async () => {
        project = await createProject(manifest, POSTGRES_3);
        await project.run(INSTALL);
      });

      it("keeps Drizzle on its own driver", async () => assert.equal(await drizzleDriver(project), "own driver"));

      it("changes nothing when the alias is removed again, or the same version is installed again", async () => {
        const files = () =>
          ["deno.json", "deno.lock", "owed/package.json"].map((file) => readFileSync(join(project.cwd, file), "utf8"));
        const installed = files();
        await project.run(REMOVE_ALIAS);
        assert.deepEqual(files(), installed);
        await project.run(`rm -r owed\n${INSTALL}`);
        assert.deepEqual(files(), installed);
      });

      it("opens an ordinary URL", async () => {
        await using database = await freshDatabase();
        assert.match(await project.with({ DATABASE_URL: database.url }).run("owed migrate"), /applied/i);
      });

      it("refuses a URL that needs version 4, and says what to do", async () => {
        await using database = await freshDatabase();
        for (const [setting, DATABASE_URL] of Object.entries(urlsForVersion4(database.url))) {
          await assert.rejects(
            project.with({ DATABASE_URL }).run("owed migrate"),
            new RegExp(`a URL with ${setting} needs postgres.js 4, .* Under Deno, import version 4 as postgres`),
          );
        }
      });

      it("uses several hosts through the application's client", async () => {
        await using database = await freshDatabase();
        const DATABASE_URL = urlsForVersion4(database.url)["several hosts"]!;
        assert.match(await project.with({ DATABASE_URL }).run("owed migrate ./outbox.ts"), /applied/i);
      });
    });
  }

  it("gets its own driver back from an upgrade, if it was installed with the alias", async () => {
    const project = await createProject("deno.json", POSTGRES_3);
    await project.run(INSTALL.replace(REMOVE_ALIAS, ""));
    assert.equal(await drizzleDriver(project), "another driver", "Deno no longer needs the manual's step");
    await project.run(`rm -r owed\n${INSTALL}`);
    assert.equal(await drizzleDriver(project), "own driver");
  });

  it("is told by the manual which postgres.js 3 it needs", () => {
    const [, minimum] = /If you do, it must be (\S+)\s+or\s+later/.exec(readText("docs/installation.md"))!;
    assert.equal(`^${minimum}`, POSTGRES_3);
  });

  it("gets two drivers if it pins a version before the manual's minimum, and one when it upgrades that", async () => {
    const project = await createProject("deno.json", "3.4.5");
    await project.run(INSTALL);
    assert.equal(await drizzleDriver(project), "another driver");
    await project.run(`deno add npm:postgres@${POSTGRES_3}`);
    assert.equal(await drizzleDriver(project), "own driver");
  });

  it("opens the URLs that need version 4 with the version 4 that it imports", async () => {
    const project = await createProject("deno.json", "^4.4.0");
    await project.run(INSTALL);
    assert.equal(await drizzleDriver(project), "own driver");
    for (const setting of ["channel_binding or require_auth", "several hosts"]) {
      await using database = await freshDatabase();
      const DATABASE_URL = urlsForVersion4(database.url)[setting]!;
      assert.match(await project.with({ DATABASE_URL }).run("owed migrate"), /applied/i);
    }
  });
});
