/**
 * Checks "Workspaces" in docs/installation.md, in a workspace whose packages have different versions of Hono.
 * @module
 */
import assert from "node:assert/strict";
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { writeFiles } from "../frameworks/application.ts";
import { freshDatabase } from "../support/databases.ts";
import { readText } from "../support/source_files.ts";
import { aliasesOf, commandsOf } from "./guide.ts";
import { nameOf, type PackageManager, terminalWith } from "./package_managers.ts";
import { buildPackage, freshClone } from "./project.ts";
import type { Terminal } from "./terminal.ts";

const clone = await freshClone();
const archive = await buildPackage(clone);

/** The package `worker` declares the outbox, and `web` fires. Both also get the `shared` dependencies. */
async function createWorkspace(manager: PackageManager, shared: Record<string, string> = {}): Promise<Terminal> {
  const terminal = await terminalWith(manager);
  const manifest = (name: string, dependencies: object) =>
    JSON.stringify({ name, version: "1.0.0", type: "module", dependencies: { ...dependencies, ...shared } });
  writeFiles(terminal.cwd, {
    "package.json": JSON.stringify({ private: true, workspaces: ["web", "worker"] }),
    "pnpm-workspace.yaml": "packages: [web, worker]\n",
    "worker/package.json": manifest("worker", { hono: "^5", postgres: "^3" }),
    "worker/outbox.ts": readText("tests/install/existing_app/outbox.ts"),
    "web/package.json": manifest("web", { hono: "^4" }),
    "web/server.ts": readText("tests/install/existing_app/server.ts").replace("./outbox.ts", "../worker/outbox.ts"),
  });
  await terminal.run(`${nameOf(manager).toLowerCase()} install`);
  return terminal;
}

function installInRoot(terminal: Terminal, manager: PackageManager): Promise<string> {
  return terminal.run(commandsOf(nameOf(manager), clone).replace("pnpm add", "$& -w"));
}

async function fireAndDeliver(terminal: Terminal, manager: PackageManager): Promise<string> {
  await using database = await freshDatabase();
  return await terminal.with({ DATABASE_URL: database.url }).run(`${aliasesOf(nameOf(manager))[0]}
    cd worker
    owed migrate ./outbox.ts
    ${manager === "Bun" ? "bun" : "node"} ../web/server.ts
    owed ./outbox.ts --once`);
}

describe("a workspace with two versions of Hono", { concurrency: 2 }, () => {
  for (const manager of ["Bun", "npm", "pnpm 12"] as const) {
    it(`shares the owed that ${manager} installs in its root`, async () => {
      const terminal = await createWorkspace(manager);
      await installInRoot(terminal, manager);
      assert.match(await fireAndDeliver(terminal, manager), /^receipt for order 7$/m);
    });
  }

  for (const manager of ["Bun", "pnpm 12"] as const) {
    it(`gets a remedy that works if ${manager} installs owed for each package`, async () => {
      const terminal = await createWorkspace(manager, { "@owed/outbox": `file:${archive}` });
      await assert.rejects(fireAndDeliver(terminal, manager), /only in the root package\.json, .* versions of Hono/);

      for (const name of ["web", "worker"]) {
        await terminal.run(`cd ${name}\n${nameOf(manager).toLowerCase()} remove @owed/outbox`);
      }
      await installInRoot(terminal, manager);
      assert.match(await fireAndDeliver(terminal, manager), /^receipt for order 7$/m);
    });
  }

  it("keeps one Drizzle under pnpm 10", async () => {
    const terminal = await createWorkspace("pnpm 10", { "drizzle-orm": "^0.45.0" });
    const copies = () =>
      new Set(["web", "worker"].map((name) => realpathSync(join(terminal.cwd, name, "node_modules/drizzle-orm")))).size;
    await installInRoot(terminal, "pnpm 10");
    assert.equal(copies(), 1);
  });
});
