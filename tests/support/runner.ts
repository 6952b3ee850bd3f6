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
import { planGroups } from "./plan.ts";
import { runJob, type TestJob } from "./run_job.ts";
import { readRunnerOptions } from "./runner_options.ts";
import { isSlow } from "./selection.ts";
import { SuiteServers } from "./suite_servers.ts";

interface Summary {
  passed: number;
  failures: string[];
}

const options = readRunnerOptions(process.argv.slice(2));

// Both the runner and the test processes start brokers.
Object.assign(process.env, options.brokerVersions);

// Most tests wait most of the time: for a server, a lease, a process.
const workers = 2 * availableParallelism() + 1;
// Deno has no per-test timeout, so limit each process. The limit only ends a hang: most of core in one process can
// take over 20 minutes on a slow machine.
const timeoutMinutes = 40 * (options.postgresVersions?.length ?? 1);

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

/** Plans a job for each process, and starts the servers that the jobs need. */
async function prepareJobs(): Promise<TestJob[]> {
  const { files, titles } = await findTests(options.paths);
  const pattern = (options.filter === undefined ? titles : [options.filter])?.map(RegExp.escape).join("|");
  const bun = options.bunVersion === undefined ? bunPath : installBun(options.bunVersion);
  const jobs: TestJob[] = [];
  for (const suite of options.suites) {
    for (const runtime of ["deno", "bun", "node"] as const) {
      const groups = planGroups(files, suite, runtime, options);
      if (groups.length === 0) continue;
      const all = await servers.for(suite, runtime);
      for (const { names, env } of all) {
        const count = groups.flatMap(({ files }) => files).length || "all";
        console.log(`${suite} under ${runtime} on ${names}: ${count} test files`);
        const common = {
          runtime,
          bun,
          timeoutMinutes,
          env: { ...env, ...(options.withRepeats && { OWED_TEST_REPEATS: "1" }) },
          ...(pattern !== undefined && { titles: pattern }),
          ...(all.length > 1 && { server: names }),
        };
        jobs.push(...groups.map((group) => ({ ...common, ...group })));
      }
    }
  }
  return jobs;
}

/** Starts with the jobs that have many files, many shared cases or a slow file, so that the workers finish together. */
function longestFirst(jobs: readonly TestJob[]): TestJob[] {
  const weights = new Map(jobs.map((job) => [job, weightOf(job)]));
  return jobs.toSorted((a, b) => weights.get(b)! - weights.get(a)!);
}

function weightOf({ files }: TestJob): number {
  return files.reduce((sum, file) => sum + sharedImportsOf(file).size + (isSlow(file) ? 20 : 1), 0);
}

async function runAll(jobs: readonly TestJob[], sum: Summary): Promise<void> {
  const queue = jobs.values();
  let done = 0;
  await Promise.all(Array.from({ length: workers }, async () => {
    for (const job of queue) {
      const { passed, skipped, failures, output, seconds } = await runJob(job, interrupted.signal);
      if (interrupted.signal.aborted) return;
      const title = `${job.runtime} ${job.name}${job.server ? ` on ${job.server}` : ""}`;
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
