import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { env } from "node:process";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { temporaryFile } from "../support/databases.ts";
import { runtimePath } from "../support/processes.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const SUITE = "tests/core/outbox/virtual_time.test.ts";

function runTests(...args: string[]): { status: number | null; stdout: string } {
  return spawnSync(runtimePath("deno"), ["task", "--quiet", "test", ...args], { cwd: root, encoding: "utf8" });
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

  it("in CI, runs Bun's files in one process, and names the file that fails there", async () => {
    await using project = temporaryFile("project");
    mkdirSync(join(project.path, "tests/core"), { recursive: true });
    const test = `import { it } from "node:test";
      it("is alone", () => { if (globalThis.isTaken) throw new Error("leaked"); globalThis.isTaken = true; });`;
    for (const name of ["a", "b"]) writeFileSync(join(project.path, `tests/core/${name}.test.ts`), test);
    const args = ["run", "-A", `--config=${root}deno.json`, `${root}tests/support/runner.ts`, "--bun"];
    const run = (CI: string) =>
      spawnSync(runtimePath("deno"), args, { cwd: project.path, env: { ...env, CI }, encoding: "utf8" }).stdout;
    assert.match(run(""), /\n2 passed, 0 failed\n$/);
    assert.match(
      run("true"),
      /\nFAILED bun test: tests\/core\/[ab]\.test\.ts: is alone: leaked\n\n1 passed, 1 failed\n$/,
    );
  });

  it("fails if one of its paths matches nothing", () => {
    const { status, stdout } = runTests("util/slot_list", "util/nowhere");
    assert.match(stdout, /No test file has "util\/nowhere" in its path/);
    assert.equal(status, 1);
  });
});
