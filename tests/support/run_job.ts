/**
 * Runs a group of test files in a process of its own. With `deno test --parallel`, every file would share environment
 * variables, so one file's `PGSSLMODE` would reach the commands that another starts.
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import process from "node:process";
import { bunPath } from "../../tools/install.ts";
import { KEEP_FREED_MEMORY } from "./allocator.ts";
import { temporaryFile } from "./databases.ts";
import { readJunit } from "./junit.ts";
import type { TestGroup } from "./plan.ts";
import { NODE_FLAGS, type Runtime, runtimePath } from "./processes.ts";

export interface TestJob extends TestGroup {
  readonly runtime: Runtime;
  readonly env: Record<string, string>;
  /** Bun's executable, for the tests and for the processes that they start. By default, the pinned one. */
  readonly bun?: string;
  readonly timeoutMinutes: number;
  /** A regular expression for the titles of the tests to run. The files may have none that match. */
  readonly titles?: string;
  /** Tells apart the runs of one file on several servers. */
  readonly server?: string;
}

export interface JobResult {
  readonly passed: number;
  readonly skipped: number;
  /** The failed tests' names and errors, or why the process as a whole failed. */
  readonly failures: readonly string[];
  readonly output: string;
  readonly seconds: number;
}

/** Aborting the signal kills the process. */
export async function runJob(
  { runtime, files, env, bun = bunPath, timeoutMinutes, titles }: TestJob,
  signal: AbortSignal,
): Promise<JobResult> {
  await using report = temporaryFile("junit.xml");
  // Not a pipe, which a process left behind by a test would keep open.
  const logPath = `${report.path}.log`;
  const log = openSync(logPath, "a");
  const [command, ...args] = testCommand(runtime, bun, report.path, titles);
  const startedAt = performance.now();
  const child = spawn(command, [...args, ...fileArguments(runtime, files)], {
    env: {
      ...KEEP_FREED_MEMORY,
      ...process.env,
      ...env,
      OWED_TEST_DENO: Deno.execPath(),
      OWED_TEST_BUN: bun,
      OWED_TEST_TITLES: titles ?? "",
      NO_COLOR: "1",
    },
    stdio: ["ignore", log, log],
  });
  const failures: string[] = [];
  const kill = () => void child.kill("SIGKILL");
  signal.addEventListener("abort", kill);
  let timer = setTimeout(() => {
    failures.push(`still running after ${timeoutMinutes} minutes`);
    process.kill(child.pid!, "SIGINT"); // Deno then names the tests that were pending
    timer = setTimeout(kill, 5_000);
  }, timeoutMinutes * 60_000);
  const [code, killedBy] = await once(child, "exit").finally(() => {
    clearTimeout(timer);
    signal.removeEventListener("abort", kill);
    closeSync(log);
  });

  const cases = existsSync(report.path) ? readJunit(readFileSync(report.path, "utf8")) : [];
  const inState = (state: string) => cases.filter((test) => test.state === state);
  // Under a filter, Deno reports groups without tests as passed, and Node the file itself.
  const isSelected = (name: string): boolean =>
    titles === undefined ||
    (runtime === "deno" ? new RegExp(titles).test(name.replaceAll(" > ", " ")) : !name.endsWith(files[0]!));
  for (const test of inState("failed")) {
    failures.push(`${runtime === "bun" && files.length !== 1 ? `${test.file}: ` : ""}${test.name}: ${test.error}`);
  }
  if (failures.length === 0 && code !== 0) failures.push(`ended with ${killedBy ?? `exit code ${code}`}`);
  if (failures.length === 0 && cases.length === 0 && titles === undefined) failures.push("ran no test");
  // Only Bun's report says which file a test belongs to.
  if (failures.length === 0 && runtime === "bun" && titles === undefined) {
    const reported = new Set(cases.map(({ file }) => file));
    failures.push(...files.filter((file) => !reported.has(file)).map((file) => `${file}: ran no test`));
  }
  return {
    passed: inState("passed").filter(({ name }) => isSelected(name)).length,
    skipped: inState("skipped").length,
    failures,
    output: readFileSync(logPath, "utf8"),
    seconds: (performance.now() - startedAt) / 1000,
  };
}

function fileArguments(runtime: Runtime, files: readonly string[]): string[] {
  const paths = files.map((file) => `./${file}`);
  return runtime === "deno" && files.length > 1 ? ["tests/support/deno_group.spec.ts", "--", ...paths] : paths;
}

function testCommand(runtime: Runtime, bun: string, report: string, titles: string | undefined): [string, ...string[]] {
  switch (runtime) {
    case "deno":
      return [
        Deno.execPath(),
        "test",
        "--no-check",
        "-A",
        "--preload=tests/support/deno_guard.ts",
        `--junit-path=${report}`,
        ...titles === undefined ? [] : ["--import-map=tests/support/title_filter.json"],
      ];
    case "bun":
      return [
        bun,
        "test",
        ...["--reporter=junit", `--reporter-outfile=${report}`],
        ...titles === undefined ? [] : [`--test-name-pattern=${titles}`, "--pass-with-no-tests"],
      ];
    case "node":
      return [
        runtimePath("node"),
        ...NODE_FLAGS,
        "--test",
        ...["--test-reporter=spec", "--test-reporter-destination=stdout"],
        ...["--test-reporter=junit", `--test-reporter-destination=${report}`],
        ...titles === undefined ? [] : [`--test-name-pattern=${titles}`],
      ];
  }
}
