/**
 * Starts the servers that the selected test files need, runs the files, and prints progress, failures and a total. Never
 * retries a test.
 *
 * Usage: runner.ts [--SUITE ...] [--deno | --bun | --node] [--all] [--verbose] [part of a path ...]
 *
 * - `selection.ts` defines the suites. The default is `core`; a path or `--node` adds those that need only Postgres.
 * - Deno uses the oldest supported Postgres, and the others the newest. `--postgres=15,18` and `--mysql=8.0,9` run on
 *   each listed version.
 * - `--all` adds the repeats on other runtimes and drivers, and `--verbose` prints all output.
 * @module
 */
import { globSync, statfsSync } from "node:fs";
import { availableParallelism } from "node:os";
import process from "node:process";
import postgres from "postgres";
import { installTools } from "../../tools/install.ts";
import { brokerVariables, openBroker } from "./brokers.ts";
import { installPackage } from "./debian.ts";
import { DEFAULT_MYSQL_VERSION, startMysql } from "./mysql_server.ts";
import { pgbouncer } from "./pgbouncer.ts";
import type { Runtime } from "./processes.ts";
import { availablePostgresVersion } from "./postgres_binaries.ts";
import { startPostgres } from "./postgres_server.ts";
import { runFile, type TestJob } from "./run_file.ts";
import {
  isListed,
  possibleRuntimes,
  runtimesOf,
  SLOWEST,
  type Suite,
  SUITES,
  suitesOf,
  UNDER_NODE,
} from "./selection.ts";

interface Summary {
  passed: number;
  failures: string[];
}

const flags = process.argv.slice(2).filter((argument) => argument.startsWith("--"));
const paths = process.argv.slice(2).filter((argument) => !argument.startsWith("--"));
const flag = (name: string) => flags.find((given) => given.startsWith(`--${name}=`))?.split("=")[1];
const SWITCHES = [...SUITES, "deno", "bun", "node", "all", "verbose"].map((name) => `--${name}`);
const unknown = flags.filter((given) =>
  !SWITCHES.includes(given) && !/^--(postgres=[\d,]+|mysql=[\d.,]+)$/.test(given)
);
if (unknown.length > 0) {
  console.error(
    `Unknown option: ${unknown.join(" ")}. Use ${SWITCHES.join(", ")}, --postgres=15,18, --mysql=8.0,9 and ` +
      `parts of paths`,
  );
  process.exit(2);
}
const named = flag("postgres")?.split(",").map(Number);
const defaultVersions = { deno: 15, bun: 18, node: 18 };
const only = (["deno", "bun", "node"] as const).find((runtime) => flags.includes(`--${runtime}`));
const withRepeats = flags.includes("--all");
const chosen = SUITES.filter((suite) => flags.some((given) => given.split("=")[0] === `--${suite}`));
const suites: readonly Suite[] = chosen.length > 0
  ? chosen
  : paths.length > 0 || only === "node"
  ? ["core", "postgres", "processes", "browser", "proof"]
  : ["core"];
/** Servers that have been started, so that suites and runtimes share them. */
const started = new Map<string, Servers>();

// Most tests wait most of the time: for a server, a lease, a process.
const workers = 2 * availableParallelism();
// Deno has no per-test timeout, so limit each file.
const timeoutMinutes = 20 * (named?.length ?? 1);

// Keeping the many small test databases in memory saves CPU.
if (!process.env.TMPDIR && freeBytes("/dev/shm") > 8 * 2 ** 30) process.env.TMPDIR = "/dev/shm";

await using cleanup = new AsyncDisposableStack();
const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, async () => {
    interrupted.abort();
    await cleanup.disposeAsync();
    Deno.exit(signal === "SIGINT" ? 130 : 143);
  });
}

process.exitCode = await main();

async function main(): Promise<number> {
  const files = globSync("tests/**/*.test.ts", { exclude: ["tests/adapters/orms"] }).sort()
    .filter((file) => paths.length === 0 || paths.some((path) => file.includes(path.replace(/^\.\//, ""))));
  const sum: Summary = { passed: 0, failures: [] };
  try {
    installTools();
    const jobs = await prepareJobs(files);
    if (jobs.length === 0) sum.failures.push(whyNothingRuns(files));
    // Slow files go first, so that workers finish together.
    await runAll(jobs.sort((a, b) => Number(isListed(b.file, SLOWEST)) - Number(isListed(a.file, SLOWEST))), sum);
  } catch (error) {
    sum.failures.push(String(error instanceof Error ? error.stack : error));
  }
  if (sum.failures.length > 0) {
    console.log(`\n${sum.failures.map((failure) => `FAILED ${failure}`).join("\n")}`);
  }
  console.log(`\n${sum.passed} passed, ${sum.failures.length} failed`);
  return sum.failures.length > 0 ? 1 : 0;
}

function whyNothingRuns([file]: string[]): string {
  if (file === undefined) return `No test file has "${paths.join('" or "')}" in its path`;
  const [suite] = suitesOf(file);
  const task = suite === "core" ? "test" : `test:${suite}`;
  return `This task and runtime run none of these files: use \`deno task ${task} ${file}\``;
}

/** Pairs each file with its suites and runtimes, and starts their servers. */
async function prepareJobs(files: string[]): Promise<TestJob[]> {
  const jobs: TestJob[] = [];
  for (const suite of suites) {
    for (const runtime of ["deno", "bun", "node"] as const) {
      const selected = files.filter((file) => suitesOf(file).includes(suite) && runsUnder(runtime, file, suite));
      if (selected.length === 0) continue;
      const all = await serversFor(suite, runtime);
      for (const { names, env } of all) {
        console.log(`${suite} under ${runtime} on ${names}: ${selected.length} test files`);
        const common = { runtime, timeoutMinutes, env: { ...env, ...(withRepeats && { OWED_TEST_REPEATS: "1" }) } };
        jobs.push(...selected.map((file) => ({ ...common, file, ...(all.length > 1 && { server: names }) })));
      }
    }
  }
  return jobs;
}

function runsUnder(runtime: Runtime, file: string, suite: Suite): boolean {
  if (only === undefined) return runtimesOf(file, suite, withRepeats || paths.length > 0).includes(runtime);
  if (only === "node" && chosen.length + paths.length === 0 && !isListed(file, UNDER_NODE)) return false;
  return runtime === only && possibleRuntimes(file).includes(runtime);
}

/** The files of the suite run once on each of these. */
async function serversFor(suite: Suite, runtime: Runtime): Promise<Servers[]> {
  if (suite === "core") return [{ names: "SQLite, libSQL and PGlite", env: { OWED_TEST_BACKEND: "libsql" } }];
  if (suite === "brokers") return [await startOnce("brokers", runningBrokers)];
  if (suite !== "mysql") return [await postgresFor(runtime)];
  const servers: Servers[] = [];
  for (const version of flag("mysql")?.split(",") ?? [DEFAULT_MYSQL_VERSION]) {
    servers.push(await startOnce(`MySQL ${version}`, () => runningMysql(version)));
  }
  return servers;
}

async function startOnce(name: string, start: () => Promise<Servers>): Promise<Servers> {
  if (!started.has(name)) started.set(name, await start());
  return started.get(name)!;
}

function postgresFor(runtime: Runtime): Promise<Servers> {
  const versions = named ?? [defaultVersions[runtime]];
  return startOnce(`Postgres ${versions}`, () => databases(versions));
}

async function runningMysql(version: string): Promise<Servers> {
  const given = flag("mysql") ? undefined : process.env.OWED_TEST_MYSQL_URL;
  const url = given || cleanup.use(await startMysql({ version })).url;
  return {
    names: given ? "OWED_TEST_MYSQL_URL" : `MySQL ${version}`,
    env: { OWED_TEST_BACKEND: "mysql", OWED_TEST_MYSQL_URL: url, OWED_TEST_MYSQL_VERSION: version },
  };
}

async function runAll(jobs: readonly TestJob[], sum: Summary): Promise<void> {
  const queue = jobs.values();
  let done = 0;
  await Promise.all(Array.from({ length: workers }, async () => {
    for (const job of queue) {
      const { passed, skipped, failures, output, seconds } = await runFile(job, interrupted.signal);
      if (interrupted.signal.aborted) return;
      const title = `${job.runtime} ${job.file}${job.server ? ` on ${job.server}` : ""}`;
      const counts = Object.entries({ passed, skipped, FAILED: failures.length }).filter(([, count]) => count > 0)
        .map(([state, count]) => `${count} ${state}`).join(", ");
      console.log(`[${++done}/${jobs.length}] ${title}: ${counts} (${seconds.toFixed(1)} s)`);
      if (flags.includes("--verbose")) console.log(output);
      else if (failures.length > 0) console.log(withoutPassedTests(output));
      sum.passed += passed;
      sum.failures.push(...failures.map((failure) => `${title}: ${failure}`));
    }
  }));
}

function withoutPassedTests(output: string): string {
  return output.split("\n").filter((line) => !/^\((pass|skip)\) |^\s*✔ | \.\.\. ok \(\w+\)$/.test(line)).join("\n");
}

/** Running servers, and the environment variables that point tests to them. */
interface Servers {
  readonly names: string;
  readonly env: Record<string, string>;
}

/** Starts the brokers and the newest Postgres. */
async function runningBrokers(): Promise<Servers> {
  installPackage(pgbouncer);
  const { names, env: { ...env } } = await postgresFor("bun");
  // Sequential, because concurrent installations would contend for the package lock.
  for (const variable of brokerVariables) env[variable] = cleanup.use(await openBroker(variable)).url;
  return { names: `Redis, RabbitMQ, NATS, Kafka's mock, PgBouncer, ${names}`, env };
}

async function databases(versions: number[]): Promise<Servers> {
  const given = process.env.OWED_TEST_POSTGRES_URL;
  if (given) {
    const sql = postgres(given, { max: 1 });
    const [row] = await sql`select current_setting('server_version_num')::int / 10000 as version`
      .catch((cause) => Promise.reject(new Error(`Cannot use OWED_TEST_POSTGRES_URL (${given}): ${cause.message}`)))
      .finally(() => sql.end());
    return serversOf([{ version: row?.version, url: given }]);
  }
  // Requested versions are required; a default may fall back to an installed version.
  const available = named ?? versions.map(availablePostgresVersion);
  const starting = available.map(async (version) => cleanup.use(await startPostgres(version)));
  await Promise.allSettled(starting); // so that those that did start are stopped if another did not
  return serversOf((await Promise.all(starting)).map(({ version, url }) => ({ version, url })));
}

function serversOf(servers: { version: number; url: string }[]): Servers {
  return {
    names: `Postgres ${servers.map(({ version }) => version).join(", ")}`,
    env: { OWED_TEST_BACKEND: "postgres", OWED_TEST_POSTGRES_SERVERS: JSON.stringify(servers) },
  };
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
