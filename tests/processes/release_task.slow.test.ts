import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { env } from "node:process";
import { describe, it } from "node:test";
import { temporaryFile } from "../support/databases.ts";
import { readText } from "../support/source_files.ts";

/** Stands in for Deno. It logs each task and passes two tests, but first runs $FAULT if the task is `test:node`. */
const DENO = `#!/bin/sh
[ "$1" = task ] || exit 0
shift
echo "$*" >> tools/tasks.log
[ "$*" = test:node ] && eval "$FAULT"
echo "2 passed, 0 failed"
`;

/** A repository with the real .ci/run. */
function checkout() {
  const folder = temporaryFile("checkout");
  const cwd = folder.path;
  const write = (name: string, text: string) => {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text, { mode: 0o755 });
  };
  const git = (...args: string[]) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@example.com", ...args], { cwd, stdio: "pipe" });
  const commit = () => git("commit", "--allow-empty", "--no-gpg-sign", "--message=Change");
  write(".ci/run", readText(".ci/run"));
  write(".gitignore", "tools\n");
  write("tools/package-lock.json", "{}");
  write("tools/node_modules/.installed-lock.json", "{}");
  write("tools/node_modules/.bin/deno", DENO);
  git("init");
  git("add", ".");
  commit();

  function run({ args = ["--release"], fault = "", onGitHub = false } = {}) {
    write("tools/tasks.log", "");
    const options = {
      cwd,
      env: { ...env, FAULT: fault, GITHUB_ACTIONS: onGitHub ? "true" : "" },
      encoding: "utf8",
    } as const;
    const { status, stdout } = spawnSync("bash", [".ci/run", ...args], options);
    const tasks = readFileSync(join(cwd, "tools/tasks.log"), "utf8").split("\n").slice(0, -1);
    return { status, stdout, tasks, total: stdout.trim().split("\n").at(-1) };
  }
  return { ...folder, write, git, commit, run };
}

describe("the release task", () => {
  it("reruns only the task that failed, and counts the tests of the others", async () => {
    await using repository = checkout();
    const first = repository.run({ fault: "exit 1" });
    assert.equal(first.status, 1);
    const { status, tasks, total } = repository.run();
    assert.deepEqual([status, tasks, total], [0, ["test:node"], `${2 * first.tasks.length} passed, 0 failed`]);
  });

  it("resumes with the task that was interrupted", async () => {
    await using repository = checkout();
    assert.deepEqual(repository.run({ fault: "kill $PPID" }).tasks, ["test --all", "test:node"]);
    assert.equal(repository.run().tasks[0], "test:node");
  });

  it("runs every task again at another commit, or with --restart", async () => {
    await using repository = checkout();
    const { tasks } = repository.run();
    assert.ok(tasks.includes("proof:mutants"));
    assert.deepEqual(repository.run({ args: ["--release", "--restart"] }).tasks, tasks);
    repository.commit();
    assert.deepEqual(repository.run().tasks, tasks);
  });

  it("keeps its results after a mistyped flag", async () => {
    await using repository = checkout();
    repository.run();
    assert.equal(repository.run({ args: ["--release", "--restrat"] }).status, 2);
    assert.deepEqual(repository.run().tasks, []);
  });

  it("skips nothing while there are uncommitted changes", async () => {
    await using repository = checkout();
    const first = repository.run();
    repository.write("new.ts", "");
    const second = repository.run();
    assert.deepEqual(second.tasks, first.tasks);
    assert.match(second.stdout, /Commit first.*\n.*new\.ts/);
  });

  it("skips nothing if git cannot read the checkout", async () => {
    await using repository = checkout();
    const { tasks } = repository.run();
    for (const damaged of [".git/index", ".git/HEAD"]) {
      repository.write(damaged, "damaged");
      assert.deepEqual(repository.run().tasks, tasks);
    }
  });

  it("records nothing once a file has changed", async () => {
    await using repository = checkout();
    const { tasks } = repository.run({ fault: "touch new.ts" });
    repository.git("clean", "--force");
    assert.deepEqual(repository.run().tasks, tasks.slice(1));
  });

  it("is the only tier that skips tasks", async () => {
    await using repository = checkout();
    const { tasks } = repository.run({ args: [] });
    assert.ok(tasks.includes("test"));
    assert.deepEqual(repository.run({ args: [] }).tasks, tasks);
  });
});

describe("the tasks of the workflow's matrix", () => {
  for (const [name, tier] of [["every change", []], ["a release", ["--release"]]] as const) {
    it(`for ${name} are those of the whole run, one in each job`, async () => {
      await using repository = checkout();
      const run = (...args: string[]) => repository.run({ args, onGitHub: true });
      const listed = run(...tier, "--list");
      assert.deepEqual([listed.status, listed.tasks], [0, []]);
      const jobs = listed.stdout.trim().split("\n").map((task) => run("--only", task).tasks);
      assert.deepEqual(jobs, run(...tier).tasks.map((task) => [task]));
    });
  }

  it("include plain bun test for every change, which other machines leave to a release", async () => {
    await using repository = checkout();
    const tiersWithPlain = (onGitHub: boolean) =>
      [[], ["--release"]].filter((args) => repository.run({ args, onGitHub }).tasks.includes("test --plain"));
    assert.deepEqual([tiersWithPlain(true), tiersWithPlain(false)], [[[]], [["--release"]]]);
  });

  it("fail their job if they fail or are unknown", async () => {
    await using repository = checkout();
    assert.equal(repository.run({ args: ["--only", "test:node"], fault: "exit 1" }).status, 1);
    assert.equal(repository.run({ args: ["--only", "test:nothing"] }).status, 2);
  });
});
