/**
 * Follows docs/installation.md with npm 12, which by default refuses Git dependencies and blocks install scripts.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { aliasesOf, commandsOf } from "./guide.ts";
import { terminalWith } from "./package_managers.ts";
import { freshClone, newApplication, workspace } from "./project.ts";
import { Terminal } from "./terminal.ts";

const clone = await freshClone();
const { profile } = await terminalWith("npm 12");
const fromGit = commandsOf("Git URLs and source copies", clone).split("\n")[0]!;

function newProject(name: string): Terminal {
  const folder = newApplication(name);
  const manifest = { type: "module", dependencies: { "@libsql/client": "0.18" } };
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  return new Terminal(folder, profile);
}

/** Node refuses TypeScript in node_modules, so this also shows that the package was compiled. */
async function assertDelivers(project: Terminal): Promise<void> {
  const script = `${aliasesOf("npm")[0]}\nowed ./outbox.ts --once`;
  assert.match(await project.with({ DATABASE_URL: ":memory:" }).run(script), /delivered order 7/);
}

describe("npm 12", () => {
  it("builds and installs the archive without any setting", async () => {
    const project = newProject("archive");
    assert.match(await project.run("npm --version"), /^12\./);
    await project.run(commandsOf("Build the package", clone) + commandsOf("npm", clone));
    await assertDelivers(project);
    await project.run("npm ci");
    await assertDelivers(project);
  });

  it("refuses a Git URL by default", () => assert.rejects(newProject("refused").run(fromGit), /code EALLOWGIT/));

  it("installs and compiles a Git URL after the opt-in, which npm ci needs too", async () => {
    const project = newProject("git");
    await project.run(commandsOf("npm 12", clone) + fromGit);
    assert.equal(readFileSync(join(project.cwd, ".npmrc"), "utf8"), "allow-git=root\n");
    await assertDelivers(project);

    // As on another machine, the cache has no build of the Git dependency.
    const checkout = newProject("checkout").with({ npm_config_cache: join(workspace, "empty-cache") });
    const copy = (file: string) => cpSync(join(project.cwd, file), join(checkout.cwd, file));
    ["package.json", "package-lock.json"].forEach(copy);
    await assert.rejects(checkout.run("npm ci"), /code EALLOWGIT/);
    copy(".npmrc");
    await checkout.run("npm ci");
    await assertDelivers(checkout);
  });
});
