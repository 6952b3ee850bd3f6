import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { temporaryFile } from "../support/databases.ts";
import { runtimePath } from "../support/processes.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const SUITE = "tests/core/outbox/virtual_time.test.ts";
const LEAKS = `it("is alone", () => { if (globalThis.isTaken) throw new Error("leaked"); globalThis.isTaken = 1; });`;

function runTests(...args: string[]): { status: number | null; stdout: string } {
  return spawnSync(runtimePath("deno"), ["task", "--quiet", "test", ...args], { cwd: root, encoding: "utf8" });
}

/** A folder with these test files below tests/core, for the real runner. */
function projectWith(tests: Record<string, string>) {
  const project = temporaryFile("project");
  for (const [name, source] of Object.entries(tests)) {
    const path = join(project.path, `tests/core/${name}.test.ts`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `import { it } from "node:test";\n${source}`);
  }
  for (const path of ["src", "tests/support", "bunfig.toml", "package.json", "node_modules"]) {
    symlinkSync(join(root, path), join(project.path, path));
  }
  const runner = ["run", "-A", `--config=${root}deno.json`, `${root}tests/support/runner.ts`];
  const run = (...args: string[]) =>
    spawnSync(runtimePath("deno"), [...runner, ...args], { cwd: project.path, encoding: "utf8" }).stdout;
  return { ...project, run };
}

describe("the test runner", () => {
  for (const runtime of ["--deno", "--bun", "--node"]) {
    it(`${runtime} --filter runs one shared case`, () => {
      const { status, stdout } = runTests(runtime, "--filter", "the relay a fire wakes it", SUITE);
      assert.deepEqual([status, stdout.trim().split("\n").at(-1)], [0, "1 passed, 0 failed"]);
    });

    it(`${runtime} --filter fails if no title matches`, () => {
      const { status, stdout } = runTests(runtime, "--filter", "no such title", "util/slot_list", "testing/native");
      assert.match(stdout, /No test with "no such title" in its title ran/);
      assert.equal(status, 1);
    });
  }

  it("with --rest, runs Bun's files in one process, and names the file that fails there", async () => {
    await using project = projectWith({ "a/one": LEAKS, "b/one": LEAKS });
    assert.match(project.run(), /\n2 passed, 0 failed\n$/);
    assert.match(
      project.run("--rest"),
      /\nFAILED bun tests\/core\/: tests\/core\/[ab]\/one\.test\.ts: is alone: leaked\n\n1 passed, 1 failed\n$/,
    );
  });

  it("with --plain, runs the slow files in the same process", async () => {
    await using project = projectWith({ "a/one": LEAKS, "b/one.slow": LEAKS });
    assert.match(
      project.run("--plain"),
      /\nFAILED bun test: tests\/core\/.+: is alone: leaked\n\n1 passed, 1 failed\n$/,
    );
  });

  it("with --rest, fails a file that has no test", async () => {
    await using project = projectWith({ "a/good": `it("passes", () => {});`, "a/empty": "" });
    assert.match(project.run("--rest"), /a\/empty\.test\.ts: ran no test\n\n1 passed, 1 failed\n$/);
  });

  for (
    const [fault, source] of Object.entries({
      "fails a test": `it("fails", () => { throw new Error("broken"); });`,
      "cannot load": `throw new Error("broken");`,
      "leaks a rejection": `it("leaks", () => new Promise((done) => {
        Promise.reject(new Error("broken"));
        setTimeout(done);
      }));`,
    })
  ) {
    it(`fails a group under Deno if one of its files ${fault}`, async () => {
      await using project = projectWith({ "a/good": `it("passes", () => {});`, "a/wrong": source });
      assert.match(project.run(), /broken.*a\/wrong\.test\.ts.*\nFAILED deno tests\/core\/a\/: /s);
    });
  }

  it("fails if one of its paths matches nothing", () => {
    const { status, stdout } = runTests("util/slot_list", "util/nowhere");
    assert.match(stdout, /No test file has "util\/nowhere" in its path/);
    assert.equal(status, 1);
  });
});
