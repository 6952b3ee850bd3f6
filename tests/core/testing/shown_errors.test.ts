import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { it } from "node:test";
import { root } from "../../support/doc_pages.ts";
import { NODE_FLAGS, runtimePath, startExecutable, thisRuntime } from "../../support/processes.ts";
import { temporaryFile } from "../../support/databases.ts";

const RUNNERS = {
  deno: ["test", "--no-check", "-A", `--config=${root}deno.json`],
  bun: ["test"],
  node: [...NODE_FLAGS, "--test"],
};

/** Runs `buggy_app.ts` under this runtime's test runner, and returns all its output. */
async function outputOf(variables: Record<string, string>): Promise<string> {
  await using file = temporaryFile("app.test.mts");
  writeFileSync(file.path, `import "${new URL("buggy_app.ts", import.meta.url)}";\n`);
  // Node refuses to start a runner that inherits this variable.
  const args = ["-u", "NODE_TEST_CONTEXT", runtimePath(thisRuntime), ...RUNNERS[thisRuntime], file.path];
  await using runner = startExecutable("env", { cwd: dirname(file.path), args, env: { OWED_LOG: "", ...variables } });
  const { code } = await runner.exited;
  const output = [...runner.stdout, ...runner.stderr].join("\n");
  assert.equal(code, 0, output);
  return output;
}

for (const SCENARIO of ["testOutbox", "createOutbox", "resetOutbox"]) {
  it(`a test with ${SCENARIO} shows each handler's masked error and stack once`, async () => {
    const output = await outputOf({ SCENARIO });
    const shown = /(\w+) failed to handle .*\n.*RangeError: No mailbox \[private\] on try \d\n.*buggy_app\.ts:\d+/g;
    const handlers = Array.from(output.matchAll(shown), ([, handler]) => handler);
    assert.deepEqual(handlers, ["cache", "mail", "crm", "cache", "mail", "crm"], output);
    assert.doesNotMatch(output, /ann@example/);
  });
}

it("a test can fail on purpose in silence", async () => {
  assert.doesNotMatch(await outputOf({ SCENARIO: "on purpose" }), /RangeError/);
  assert.doesNotMatch(await outputOf({ OWED_LOG: "off" }), /RangeError/);
});

it("neither NODE_ENV nor a file's name makes a program print an error's message", async () => {
  const commands = { deno: ["run", "-A", `--config=${root}deno.json`], bun: [], node: NODE_FLAGS };
  for (const [name, NODE_ENV] of [["relay.mts", "test"], ["load_test.mts", ""]] as const) {
    await using file = temporaryFile(name);
    writeFileSync(file.path, `import "${new URL("staging_app.ts", import.meta.url)}";\n`);
    const args = [...commands[thisRuntime], file.path];
    const env = { NODE_ENV, NODE_TEST_CONTEXT: "", OWED_LOG: "warning" };
    await using app = startExecutable(runtimePath(thisRuntime), { cwd: dirname(file.path), args, env });
    await app.exited;
    assert.match(app.stderr.join("\n"), /receiver mail failed .*\(RangeError at \w+\.ts:\d+\)/);
    assert.doesNotMatch(app.stderr.join("\n"), /ann@example/);
  }
});
