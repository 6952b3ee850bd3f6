/**
 * Checks every entry point and every example of the documentation in projects made by `deno init` and `bun init`, with
 * their compiler settings and the registry's current postgres.js, libSQL and Hono.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { packageOf, readText } from "../support/source_files.ts";
import { assertPrints, type Example, examples } from "../support/doc_examples.ts";
import { aliasesOf, commandsOf, definesTheAlias } from "./guide.ts";
import { buildPackage, freshClone, root, run, workspace } from "./project.ts";

const all = examples();
const clone = await freshClone();
await buildPackage(clone);
const imported = all.flatMap(({ code }) => [...code.matchAll(/^(?:import|\}) .*?"([^"]+)";$/gm)])
  .flatMap(([, specifier]) => packageOf(specifier!) ?? []);
const { dependencies, peerDependencies, devDependencies } = JSON.parse(readText("package.json"));
// Brokers' clients and the like keep the versions of the other tests, since their newest may not fit each other.
const PACKAGES = [...new Set(imported), "@types/pg"].filter((name) => name !== "@owed/outbox")
  .map((name) => name in dependencies || name in peerDependencies ? name : `${name}@${devDependencies[name]}`);

const fileOf = (example: Example) => `example_${all.indexOf(example)}.ts`;

async function install(cwd: string, heading: string): Promise<void> {
  await run(cwd, "sh", "-ec", commandsOf(heading, clone));
}

function writeSources(cwd: string, chosen: readonly Example[]): void {
  const entryPoints = Object.keys(JSON.parse(readText("deno.json")).exports)
    .map((entry, index) => `export * as entry${index} from "@owed/outbox${entry.slice(1)}";\n`);
  writeFileSync(join(cwd, "entry_points.ts"), entryPoints.join(""));
  cpSync(join(root, "tests/install/shop_outbox.ts"), join(cwd, "shop/outbox.ts"));
  // The example of `lazy` imports this handler.
  writeFileSync(join(cwd, "email_receipt.ts"), "export default () => {};\n");
  for (const example of chosen) writeFileSync(join(cwd, fileOf(example)), `${example.code}\nexport {};\n`);
}

/** Runs a type checker, and names the examples in its errors by their place in the documentation. */
async function assertCompiles(cwd: string, command: string, ...args: string[]): Promise<void> {
  await run(cwd, command, ...args).catch(({ message }: Error) => {
    const withoutCommand = message.slice(message.indexOf("\n"));
    assert.fail(withoutCommand.replace(/\S*example_(\d+)\.ts/g, (_, index) => all[Number(index)]!.title));
  });
}

function runsExamples(cwd: string, chosen: readonly Example[], command: string, ...args: string[]): void {
  it("loads every entry point", async () => assert.equal(await run(cwd, command, ...args, "entry_points.ts"), ""));

  for (const example of chosen.filter(({ onlyChecked }) => !onlyChecked)) {
    it(`${example.title}: runs${example.prints.length > 0 ? " and prints what it says" : ""}`, async () => {
      assertPrints(await run(cwd, command, ...args, fileOf(example)), example.prints);
    });
  }
}

describe("the documentation's examples", { concurrency: 2 }, () => {
  describe("in a new Deno project", { concurrency: 1 }, () => {
    const cwd = join(workspace, "deno");
    before(async () => {
      await run(workspace, "deno", "init", cwd);
      // A new project imports only @std/assert, which needs the real JSR.
      const { imports: _, ...config } = JSON.parse(readFileSync(join(cwd, "deno.json"), "utf8"));
      writeFileSync(join(cwd, "deno.json"), JSON.stringify({ ...config, workspace: ["./owed"] }));
      await install(cwd, "Deno");
      await run(cwd, "deno", "add", ...PACKAGES.map((name) => `npm:${name}`));
      writeSources(cwd, all);
    });

    it("pass deno check", () => assertCompiles(cwd, "deno", "check", "--quiet", "entry_points.ts", ...all.map(fileOf)));
    definesTheAlias(cwd, aliasesOf("Deno")[0]!);
    runsExamples(cwd, all, "deno", "run", "-A");
  });

  describe("in a new Bun project", { concurrency: 1 }, () => {
    const cwd = join(workspace, "bun");
    const chosen = all.filter(({ code }) => !/\bDeno\./.test(code));
    before(async () => {
      mkdirSync(cwd);
      await run(cwd, "bun", "init", "--yes");
      await install(cwd, "Bun");
      await run(cwd, "bun", "add", ...PACKAGES);
      writeSources(cwd, chosen);
    });

    it("pass bun check", () => assertCompiles(cwd, "bun", "check"));
    it("pass the project's tsc with exactOptionalPropertyTypes", () =>
      assertCompiles(cwd, "node_modules/.bin/tsc", "--exactOptionalPropertyTypes"));
    definesTheAlias(cwd, aliasesOf("Bun")[0]!);
    runsExamples(cwd, chosen, "bun");
  });
});

it("asks for a module in a Bun project with a Git URL, which lacks the example shop's dependencies", async () => {
  const cwd = join(workspace, "bare-bun");
  mkdirSync(cwd);
  await run(cwd, "bun", "init", "--yes");
  await run(cwd, "bun", "add", `git+file://${clone}`);
  const output = await run(cwd, "sh", "-c", 'bun run --bun owed check 2>&1; echo "exit code $?"');
  assert.match(output, /does not load; name the module that exports your outbox, as \.\/outbox\.ts/);
  assert.match(output, /^exit code 1$/m);
});
