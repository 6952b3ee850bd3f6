/**
 * Starts the servers that the selected test files need, runs the files, and prints progress, failures and a total. Never
 * retries a test. `--help` lists the options.
 * @module
 */
import { statfsSync } from "node:fs";
import { availableParallelism } from "node:os";
import process from "node:process";
import { bunPath, installTools } from "../../tools/install.ts";
import { installBun } from "./bun.ts";
import { findTests, PathError, sharedImportsOf } from "./find_tests.ts";
import { runFile, type TestJob } from "./run_file.ts";
import { readRunnerOptions } from "./runner_options.ts";
import { isSlow, runtimesOf, suiteOf } from "./selection.ts";
import { SuiteServers } from "./suite_servers.ts";

interface Summary {
  passed: number;
  failures: string[];
}

const options = readRunnerOptions(process.argv.slice(2));

// Most tests wait most of the time: for a server, a lease, a process.
const workers = 2 * availableParallelism();
// Deno has no per-test timeout, so limit each file.
const timeoutMinutes = 20 * (options.postgresVersions?.length ?? 1);

// Keeping the many small test databases in memory saves CPU.
if (!process.env.TMPDIR && freeBytes("/dev/shm") > 8 * 2 ** 30) process.env.TMPDIR = "/dev/shm";

await using servers = new SuiteServers(options);
const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, async () => {
    interrupted.abort();
    await servers[Symbol.asyncDispose]();
    Deno.exit(signal === "SIGINT" ? 130 : 143);
  });
}

process.exitCode = await main();

async function main(): Promise<number> {
  const sum: Summary = { passed: 0, failures: [] };
  try {
    installTools();
    const jobs = await prepareJobs();
    await runAll(longestFirst(jobs), sum);
    if (sum.passed === 0 && sum.failures.length === 0) sum.failures.push(whyNothingRan(jobs.length));
  } catch (error) {
    if (error instanceof PathError) sum.failures.push(error.message);
    else sum.failures.push(String(error instanceof Error ? error.stack : error));
  }
  if (sum.failures.length > 0) {
    console.log(`\n${sum.failures.map((failure) => `FAILED ${failure}`).join("\n")}`);
  }
  console.log(`\n${sum.passed} passed, ${sum.failures.length} failed`);
  return sum.failures.length > 0 ? 1 : 0;
}

function whyNothingRan(jobCount: number): string {
  const { filter, paths, suites } = options;
  const where = `in ${suites.length > 1 ? "tests" : `tests/${suites[0]}`}`;
  if (jobCount === 0) return `No test file ${where} has "${paths.join('" or "')}" in its path and runs on this runtime`;
  if (filter === undefined) return "Every selected test was skipped";
  return `No test with "${filter}" in its title ran ${where}. To look elsewhere, add the path of a file or a folder`;
}

/** Pairs each selected file with its runtimes, and starts their servers. */
async function prepareJobs(): Promise<TestJob[]> {
  const { files, titles } = await findTests(options.paths);
  const pattern = (options.filter === undefined ? titles : [options.filter])?.map(escapeRegExp).join("|");
  const bun = options.bunVersion === undefined ? bunPath : installBun(options.bunVersion);
  const jobs: TestJob[] = [];
  for (const suite of options.suites) {
    const inSuite = files.filter((file) => suiteOf(file) === suite && (options.withSlow || !isSlow(file)));
    for (const runtime of ["deno", "bun", "node"] as const) {
      const selected = inSuite.filter((file) => runtimesOf(file, suite, options.runtimes).includes(runtime));
      if (selected.length === 0) continue;
      const isPlain = options.usesPlainBun && suite === "core" && runtime === "bun";
      const all = await servers.for(suite, runtime);
      for (const { names, env } of all) {
        const extent = isPlain ? "every file in one process" : `${selected.length} test files`;
        console.log(`${suite} under ${runtime} on ${names}: ${extent}`);
        const common = {
          runtime,
          bun,
          timeoutMinutes,
          env: { ...env, ...(options.withRepeats && { OWED_TEST_REPEATS: "1" }) },
          ...(pattern !== undefined && { titles: pattern }),
          ...(all.length > 1 && { server: names }),
        };
        if (isPlain) jobs.push({ ...common, timeoutMinutes: 2 * timeoutMinutes });
        else jobs.push(...selected.map((file) => ({ ...common, file })));
      }
    }
  }
  return jobs;
}

function escapeRegExp(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}

/**
 * Starts with the files that run many shared cases, and the slow ones, so that the workers finish together. A whole
 * suite in one process outlasts them all, so it comes first, and they give way to it.
 */
function longestFirst(jobs: readonly TestJob[]): TestJob[] {
  const weights = new Map(jobs.map((job) => [job, weightOf(job)]));
  const sorted = jobs.toSorted((a, b) => weights.get(b)! - weights.get(a)!);
  return sorted.map((job) => ({ ...job, givesWay: job.file !== undefined && sorted[0]!.file === undefined }));
}

function weightOf({ file }: TestJob): number {
  return file === undefined ? Infinity : sharedImportsOf(file).size + (isSlow(file) ? 20 : 0);
}

async function runAll(jobs: readonly TestJob[], sum: Summary): Promise<void> {
  const queue = jobs.values();
  let done = 0;
  await Promise.all(Array.from({ length: workers }, async () => {
    for (const job of queue) {
      const { passed, skipped, failures, output, seconds } = await runFile(job, interrupted.signal);
      if (interrupted.signal.aborted) return;
      const title = `${job.runtime} ${job.file ?? "test"}${job.server ? ` on ${job.server}` : ""}`;
      const counts = Object.entries({ passed, skipped, FAILED: failures.length }).filter(([, count]) => count > 0)
        .map(([state, count]) => `${count} ${state}`).join(", ");
      done++;
      if (job.titles !== undefined && passed + failures.length === 0) continue;
      console.log(`[${done}/${jobs.length}] ${title}: ${counts} (${seconds.toFixed(1)} s)`);
      if (options.verbose) console.log(output);
      else if (failures.length > 0) console.log(withoutPassedTests(output));
      sum.passed += passed;
      sum.failures.push(...failures.map((failure) => `${title}: ${failure}`));
    }
  }));
}

function withoutPassedTests(output: string): string {
  return output.split("\n").filter((line) => !/^\((pass|skip)\) |^\s*✔ | \.\.\. ok \(\w+\)$/.test(line)).join("\n");
}

/** Returns 0 if the folder does not exist. */
function freeBytes(folder: string): number {
  try {
    const { bavail, bsize } = statfsSync(folder);
    return bavail * bsize;
  } catch {
    return 0;
  }
}
