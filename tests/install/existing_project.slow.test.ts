/**
 * Follows docs/installation.md in projects that already have a lockfile, older major versions, strict compiler settings
 * and a Vite build. The tests then run in a clone of each project.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { writeFiles } from "../frameworks/application.ts";
import { freshDatabase } from "../support/databases.ts";
import { readText } from "../support/source_files.ts";
import { aliasesOf, commandsOf } from "./guide.ts";
import { listen } from "./jsr.ts";
import { nameOf, type PackageManager, terminalWith } from "./package_managers.ts";
import { commitAll, freshClone, root, run, workspace } from "./project.ts";
import { Terminal } from "./terminal.ts";

interface Commands {
  readonly program: string;
  readonly lockfile: string;
  /** Installs exactly what the lockfile lists. */
  readonly frozen: string;
  /** The prefix that runs a package's executable. */
  readonly exec: string;
  readonly runtime: string;
}

const FROZEN = "install --frozen-lockfile";
const MANAGERS: Partial<Record<PackageManager, Commands>> = {
  "Bun": { program: "bun", lockfile: "bun.lock", frozen: FROZEN, exec: "bun run ", runtime: "bun" },
  "Deno": {
    program: "deno",
    lockfile: "deno.lock",
    frozen: "install --frozen",
    exec: "deno run -A npm:",
    runtime: "deno run -A",
  },
  "npm": { program: "npm", lockfile: "package-lock.json", frozen: "ci", exec: "npx --no -- ", runtime: "node" },
  "pnpm 12": { program: "pnpm", lockfile: "pnpm-lock.yaml", frozen: FROZEN, exec: "pnpm exec ", runtime: "node" },
  "Yarn 1": { program: "yarn", lockfile: "yarn.lock", frozen: FROZEN, exec: "yarn run ", runtime: "node" },
  "Yarn 4": {
    program: "yarn",
    lockfile: "yarn.lock",
    frozen: "install --immutable",
    exec: "yarn run ",
    runtime: "yarn node",
  },
};

/** owed's source does not compile with these. */
const STRICT = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noImplicitReturns: true,
  noPropertyAccessFromIndexSignature: true,
  noUncheckedIndexedAccess: true,
  noUnusedLocals: true,
  noUnusedParameters: true,
};
const TSCONFIG = {
  compilerOptions: {
    ...STRICT,
    target: "es2022",
    module: "preserve",
    types: ["node"],
    declaration: true,
    noEmit: true,
    allowImportingTsExtensions: true,
  },
  include: ["src"],
};

/** Prints the installed versions of the named packages, as the application resolves them. */
const PRINT_VERSIONS = String.raw`
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
for (const name of process.argv.slice(2)) {
  const [folder] = createRequire(import.meta.url).resolve(name).match(/.*node_modules\/(@[^/]+\/)?[^/]+/);
  console.log(JSON.parse(readFileSync(folder + "/package.json", "utf8")).version);
}
`.trimStart();

/** Not the latest releases of packages that owed uses too. */
const LOCKED = {
  "@hono/node-server": "2.0.0",
  "hono": "4.7.11",
  "postgres": "3.4.5",
};

const clone = await freshClone();
await run(workspace, "sh", "-ec", commandsOf("Build the package", clone));

/** Makes a project whose ranges allow later versions than its lockfile has. */
async function createProject(manager: PackageManager, locked: Record<string, string>): Promise<Terminal> {
  const { program, lockfile } = MANAGERS[manager]!;
  const terminal = await terminalWith(manager);
  const dependencies = { ...locked, "@types/node": "^26.0.0", typescript: "~5.9.0", vite: "^8.0.0" };
  const imports = Object.fromEntries(
    Object.entries(dependencies).map(([name, range]) => [name, `npm:${name}@${range}`]),
  );
  const [manifest, settings] = manager === "Deno"
    ? ["deno.json", { imports, nodeModulesDir: "auto", compilerOptions: STRICT, fmt: { lineWidth: 120 } }]
    : ["package.json", { name: "shop", private: true, type: "module", dependencies }];
  writeFiles(terminal.cwd, {
    [manifest]: `${JSON.stringify(settings, null, 2)}\n`,
    ...manager !== "Deno" && { "tsconfig.json": JSON.stringify(TSCONFIG) },
    ".gitignore": "node_modules\n.yarn\n.pnp.*\ndist\nlib\nbin\n*.js\n*.d.ts\n*.tgz\n",
    "versions.mjs": PRINT_VERSIONS,
  });
  await terminal.run(`${program} install`);

  // The places where manifests and lockfiles state the requested version, as opposed to the resolved one.
  const names = `(?:${Object.keys(locked).join("|")})`;
  const requested = new RegExp(`("${names}": "|"npm:${names}@|^"?${names}@(?:npm:)?)(?=\\d)`, "gm");
  for (const file of [manifest, lockfile]) edit(terminal, file, (text) => text.replace(requested, "$1^"));
  await terminal.run(`${program} install`);
  return terminal;
}

function edit({ cwd }: Terminal, file: string, change: (text: string) => string): void {
  writeFiles(cwd, { [file]: change(readFileSync(join(cwd, file), "utf8")) });
}

/** Follows the manual, including the steps that it gives in prose. */
async function addOwed(terminal: Terminal, heading: string): Promise<void> {
  if (heading === "Deno") {
    edit(terminal, "deno.json", (text) => text.replace("{", '{\n  "workspace": ["./owed"],'));
    const [, setting] = /`(ssr: .*?)`/.exec(readText("docs/installation.md"))!;
    writeFiles(terminal.cwd, { "vite.config.mjs": `export default { ${setting} };\n` });
  }
  await terminal.run(commandsOf(heading, clone));
  if (heading === "Yarn") await terminal.run("yarn add @logtape/logtape");
  cpSync(join(root, "tests/install/existing_app"), join(terminal.cwd, "src"), { recursive: true });
}

describe("an existing project", { concurrency: 2 }, () => {
  for (const manager of Object.keys(MANAGERS) as PackageManager[]) {
    describe(`that uses ${manager}`, { concurrency: 1 }, () => {
      const { program, lockfile, frozen, exec, runtime } = MANAGERS[manager]!;
      const heading = nameOf(manager);
      const registryRequests: unknown[] = [];
      const cleanup = new DisposableStack();
      let project: Terminal;

      before(async () => {
        const original = await createProject(manager, LOCKED);
        const registry = await listen(({ url }, response) => {
          registryRequests.push(url);
          response.writeHead(404).end();
        });
        cleanup.defer(registry.close);
        writeFiles(original.cwd, {
          ".npmrc": `@owed:registry=${registry.url}\n`,
          ".yarnrc.yml": `npmScopes: { owed: { npmRegistryServer: "${registry.url}" } }\n`,
        });
        const terminal = original.with({ JSR_URL: registry.url });
        await addOwed(terminal, heading);

        project = new Terminal(`${original.cwd}-cloned`, [...terminal.profile, aliasesOf(heading)[0]!]);
        await commitAll(original.cwd);
        await run(workspace, "git", "clone", original.cwd, project.cwd);
        rmSync(original.cwd, { recursive: true });
        await project.run(`${program} ${frozen}`);
      });
      after(() => cleanup.dispose());

      it("keeps its versions", async () => {
        const versions = await project.run(`${runtime} versions.mjs ${Object.keys(LOCKED).join(" ")}`);
        assert.deepEqual(versions.trim().split("\n"), Object.values(LOCKED));
      });

      it("depends neither on the clone of owed nor on its development dependencies", () => {
        assert.doesNotMatch(readFileSync(join(project.cwd, lockfile), "utf8"), /owed-install-|playwright|pglite/);
      });

      it("passes its own checks", async () => {
        await project.run(manager === "Deno" ? "deno check\ndeno lint\ndeno fmt --check" : `${exec}tsc`);
      });

      it("fires from its Vite build, and the command delivers", async () => {
        await using database = await freshDatabase();
        const terminal = project.with({ DATABASE_URL: database.url });
        await terminal.run(`${exec}vite build --ssr src/server.ts\nowed migrate ./src/outbox.ts`);
        assert.equal(await terminal.run(`${runtime} dist/server.*js`), "status 201\n");
        assert.match(await terminal.run("owed ./src/outbox.ts --once"), /^receipt for order 7$/m);
      });

      it("lends its driver to a command without a module, and gets no other", async () => {
        await using database = await freshDatabase();
        assert.match(await project.with({ DATABASE_URL: database.url }).run("owed migrate"), /applied/i);
        assert.doesNotMatch(readFileSync(join(project.cwd, lockfile), "utf8"), /postgres@(npm:)?\^?4|@libsql\/core/);
      });

      it("has asked no registry for owed", () => assert.deepEqual(registryRequests, []));
    });
  }
});
