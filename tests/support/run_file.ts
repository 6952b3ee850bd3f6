/**
 * Runs one test file, or plain `bun test`, in a process of its own. With `deno test --parallel`, files would share
 * environment variables, so one file's `PGSSLMODE` would reach the commands that another starts.
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import process from "node:process";
import { bunPath } from "../../tools/install.ts";
import { KEEP_FREED_MEMORY } from "./allocator.ts";
import { temporaryFile } from "./databases.ts";
import { readJunit } from "./junit.ts";
import { nodePath } from "./node.ts";
import { NODE_FLAGS, type Runtime } from "./processes.ts";

export interface TestJob {
  readonly runtime: Runtime;
  /** Without one, the runtime finds the files by its own configuration, and runs them in one process. */
  readonly file?: string;
  readonly env: Record<string, string>;
  /** Bun's executable, for the file and for the processes that it starts. By default, the pinned one. */
  readonly bun?: string;
  readonly timeoutMinutes: number;
  /** A regular expression for the titles of the tests to run. The file may have none that match. */
  readonly titles?: string;
  /** Tells apart the runs of one file on several servers. */
  readonly server?: string;
  /** Lowers the process's priority, so that a longer job gets a whole core. */
  readonly givesWay?: boolean;
}

export interface FileResult {
  readonly passed: number;
  readonly skipped: number;
  /** The failed tests' names and errors, or why the file as a whole failed. */
  readonly failures: readonly string[];
  readonly output: string;
  readonly seconds: number;
}

/** Aborting the signal kills the process. */
export async function runFile(
  { runtime, file, env, bun = bunPath, timeoutMinutes, titles, givesWay }: TestJob,
  signal: AbortSignal,
): Promise<FileResult> {
  await using report = temporaryFile("junit.xml");
  // Not a pipe, which a process left behind by a test would keep open.
  const logPath = `${report.path}.log`;
  const log = openSync(logPath, "a");
  const [command, ...args] = testCommand(runtime, bun, report.path, titles);
  const startedAt = performance.now();
  const child = spawn(command, file === undefined ? args : [...args, `./${file}`], {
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
  if (givesWay && child.pid !== undefined) setPriority(child.pid, Math.min(getPriority() + 5, 19));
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
    (runtime === "deno" ? new RegExp(titles).test(name.replaceAll(" > ", " ")) : !name.endsWith(file!));
  for (const test of inState("failed")) {
    failures.push(`${file === undefined ? `${test.file}: ` : ""}${test.name}: ${test.error}`);
  }
  if (failures.length === 0 && code !== 0) failures.push(`ended with ${killedBy ?? `exit code ${code}`}`);
  if (failures.length === 0 && cases.length === 0 && titles === undefined) failures.push("ran no test");
  return {
    passed: inState("passed").filter(({ name }) => isSelected(name)).length,
    skipped: inState("skipped").length,
    failures,
    output: readFileSync(logPath, "utf8"),
    seconds: (performance.now() - startedAt) / 1000,
  };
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
        nodePath(),
        ...NODE_FLAGS,
        "--test",
        ...["--test-reporter=spec", "--test-reporter-destination=stdout"],
        ...["--test-reporter=junit", `--test-reporter-destination=${report}`],
        ...titles === undefined ? [] : [`--test-name-pattern=${titles}`],
      ];
  }
}
