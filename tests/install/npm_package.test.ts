/**
 * Builds the npm package for every change. Emitting declarations can fail on code that `deno check` accepts, such as
 * an inferred return type that names an unexported interface. The slow files cover each way to install it.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { build, type BuildOptions } from "esbuild";
import { readText } from "../support/source_files.ts";
import { type Bundler, bundlesTheCommand, compilesToBytecode, runsOnImportAlone } from "./bundles.ts";
import { buildPackage, freshClone, newApplication, run } from "./project.ts";
import { worksWithTypeScript5 } from "./typescript5.ts";

/** If an import between declaration files failed, its types would become `any`, and the expected error would vanish. */
const TYPED_MODULE = `
import { event } from "@owed/outbox";
export const Paid = event<{ total: number }>("orders.paid");
// @ts-expect-error
Paid({ total: "1" });`;

describe("the npm package, built from a fresh clone", () => {
  const { devDependencies } = JSON.parse(readText("package.json"));
  const app = newApplication("app");

  before(async () => {
    const tarball = await buildPackage(await freshClone());
    const pinned = ["typescript", "pg", "postgres", "mysql2"].map((name) => `${name}@${devDependencies[name]}`);
    await run(app, "npm", "install", tarball, "@libsql/client", ...pinned);
  });

  it("runs the README example under Node", async () => {
    assert.equal(await run(app, "node", "readme.ts"), "receipt for order 1\n{ succeeded: 1 }\n");
  });

  it("gives its types to tsc and to Deno", async () => {
    writeFileSync(join(app, "typed.ts"), TYPED_MODULE);
    const flags = ["--noEmit", "--declaration", "--strict", "--skipLibCheck", "--module", "nodenext"];
    assert.equal(await run(app, "node", "node_modules/typescript/bin/tsc", ...flags, "typed.ts"), "");
    assert.equal(await run(app, "deno", "check", "typed.ts"), "");
  });

  worksWithTypeScript5(app);

  describe("in a bundle by esbuild", () => {
    const flags = readText("docs/operations/deployment.md").matchAll(/--external:(\S+)/g);
    const external = Array.from(flags, ([, name]) => name!);
    const options: BuildOptions = { bundle: true, format: "esm", platform: "node", external };
    const esbuild: Bundler = (entry, outfile) => build({ entryPoints: [entry], outfile, ...options });
    bundlesTheCommand(app, esbuild);
    runsOnImportAlone(app, esbuild);

    it("can load pg and mysql2, with the manual's flags", async () => {
      const source = 'import pg from "pg"; import mysql from "mysql2/promise"; ' +
        "console.log(typeof pg.Pool, typeof mysql.createPool);";
      writeFileSync(join(app, "drivers.js"), source);
      await esbuild(join(app, "drivers.js"), join(app, "drivers.mjs"));
      assert.equal(await run(app, "node", "drivers.mjs"), "function function\n");
    });
  });

  describe("in an executable with Bun's bytecode", () => compilesToBytecode(app));

  it("adds little to the bundle of a module that only declares an event", async () => {
    writeFileSync(join(app, "events.js"), 'export { event } from "@owed/outbox";');
    const bundle = await run(app, "bun", "build", "--minify", "--target=node", "events.js");
    assert.ok(bundle.length < 60_000, `${bundle.length} bytes`);
  });

  it("bundles without warnings from outside node_modules, where a Deno project has it", async () => {
    cpSync(join(app, "node_modules/@owed/outbox"), join(app, "owed"), { recursive: true });
    const entryPoints = [join(app, "owed/esm/relay.js")];
    const { warnings } = await build({ entryPoints, bundle: true, format: "esm", packages: "external", write: false });
    assert.deepEqual(warnings, []);
  });

  it("parses with TypeScript, which compiles it for Jest", async () => {
    const files = globSync("node_modules/@owed/outbox/esm/**/*.js", { cwd: app });
    assert.ok(files.length > 0);
    const flags = ["--allowJs", "--noCheck", "--noEmit", "--noResolve", "--ignoreConfig"];
    assert.equal(await run(app, "node", "node_modules/typescript/bin/tsc", ...flags, ...files), "");
  });
});
