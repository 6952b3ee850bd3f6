import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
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

  it("fails if one of its paths matches nothing", () => {
    const { status, stdout } = runTests("util/slot_list", "util/nowhere");
    assert.match(stdout, /No test file has "util\/nowhere" in its path/);
    assert.equal(status, 1);
  });
});
