/**
 * Starts the servers, runs the selected test files, and prints progress, failures and a total. Never retries a test.
 * Deno uses the oldest supported Postgres and Bun the newest; with --postgres, both use every listed version.
 * With --all, a runtime or a path, the repeats that `selection.ts` omits run too. --verbose prints all output.
 * --mysql runs the MySQL tests, which every other run omits: each under one runtime, or with --all under all three.
 * Usage: runner.ts [--brokers | --quick | --install | --frameworks | --mysql[=8.0,9]] [--deno | --bun | --node] [--all]
 *                  [--postgres=15,18] [--verbose] [part of a path ...]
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
  ALSO_ON_MYSQL,
  isListed,
  needsBun,
  needsMysql,
  needsNode,
  QUICK,
  runsByDefault,
  runtimesOnMysql,
  SLOWEST,
  UNDER_NODE,
} from "./selection.ts";

interface Summary {
  passed: number;
  failures: string[];
}

const flags = process.argv.slice(2).filter((argument) => argument.startsWith("--"));
const paths = process.argv.slice(2).filter((argument) => !argument.startsWith("--"));
const flag = (name: string) => flags.find((given) => given.startsWith(`--${name}=`))?.split("=")[1];
const SWITCHES = [
  "--quick",
  "--brokers",
  "--install",
  "--frameworks",
  "--mysql",
  "--deno",
  "--bun",
  "--node",
  "--all",
  "--verbose",
];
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
const isQuick = flags.includes("--quick");
const onBrokers = flags.includes("--brokers");
const onFrameworks = flags.includes("--frameworks");
const onMysql = flags.includes("--mysql") || flag("mysql") !== undefined;
const isInstall = flags.includes("--install") || onFrameworks;
// The install tests start every runtime themselves.
const runtimes: Runtime[] = only
  ? [only]
  : isInstall
  ? ["node"]
  : onBrokers || onMysql
  ? ["deno", "bun", "node"]
  : ["deno", "bun"];

// Most tests wait most of the time: for a server, a lease, a process.
const workers = 2 * availableParallelism();
// Deno has no per-test timeout, so limit each file.
const timeoutMinutes = 10 * (named?.length ?? 1);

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
  const matching = globSync("tests/**/*.test.ts", { exclude: ["tests/adapters/orms"] }).sort()
    .filter((file) => paths.length === 0 || paths.some((path) => file.includes(path.replace(/^\.\//, ""))));
  const files = matching.filter(belongsToTask);
  const sum: Summary = { passed: 0, failures: [] };
  if (files.length === 0 && matching.some(needsMysql)) {
    sum.failures.push("These tests need MySQL: use `deno task test:mysql`");
  } else if (files.length === 0) {
    sum.failures.push(`No test file has "${paths.join('" or "')}" in its path`);
  } else if (!runtimes.includes("bun") && files.every(needsBun)) {
    sum.failures.push("These tests run only under Bun: use `deno task test:bun`");
  } else if (!runtimes.includes("node") && files.every(needsNode)) {
    sum.failures.push("These tests run only under Node: use `deno task test:brokers --node`");
  } else {
    try {
      installTools();
      const jobs = await (onMysql ? prepareMysqlJobs(files) : prepareJobs(files));
      if (jobs.length === 0) throw new Error("None of these files runs under the chosen runtime");
      // Slow files go first, so that workers finish together.
      await runAll(jobs.sort((a, b) => Number(isListed(b.file, SLOWEST)) - Number(isListed(a.file, SLOWEST))), sum);
    } catch (error) {
      sum.failures.push(String(error instanceof Error ? error.stack : error));
    }
  }
  if (sum.failures.length > 0) {
    console.log(`\n${sum.failures.map((failure) => `FAILED ${failure}`).join("\n")}`);
  }
  console.log(`\n${sum.passed} passed, ${sum.failures.length} failed`);
  return sum.failures.length > 0 ? 1 : 0;
}

function belongsToTask(file: string): boolean {
  if (onMysql) return needsMysql(file) || isListed(file, ALSO_ON_MYSQL);
  return !needsMysql(file) &&
    file.startsWith("tests/brokers/") === onBrokers &&
    file.startsWith("tests/install/") === flags.includes("--install") &&
    file.startsWith("tests/frameworks/") === onFrameworks &&
    (!isQuick || isListed(file, QUICK));
}

function filesOf(runtime: Runtime, all: string[]): string[] {
  const files = all.filter((file) => runtime === "bun" || !needsBun(file))
    .filter((file) => runtime === "node" || !needsNode(file));
  if (runtime === "node") {
    if (onBrokers && !only) return files.filter(needsNode);
    return files.filter((file) => isInstall || onBrokers || paths.length > 0 || isListed(file, UNDER_NODE));
  }
  if (flags.includes("--all") || only || paths.length > 0) return files;
  return files.filter((file) => runsByDefault(file, runtime));
}

/** Starts the servers and pairs each file with its runtimes. */
async function prepareJobs(files: string[]): Promise<TestJob[]> {
  const shared = await sharedServers();
  const jobs: TestJob[] = [];
  for (const runtime of runtimes) {
    const selected = filesOf(runtime, files);
    if (selected.length === 0) continue;
    const { names, env } = shared ?? await databases([defaultVersions[runtime]]);
    console.log(`${runtime} on ${names}: ${selected.length} test files`);
    jobs.push(...selected.map((file) => ({ runtime, file, env, timeoutMinutes })));
  }
  return jobs;
}

/** Starts each MySQL version, and pairs each file with its runtimes on each. */
async function prepareMysqlJobs(files: string[]): Promise<TestJob[]> {
  const versions = flag("mysql")?.split(",");
  const given = versions ? undefined : process.env.OWED_TEST_MYSQL_URL;
  const pairs = files.flatMap((file) =>
    runtimesOnMysql(file, only !== undefined || flags.includes("--all"))
      .filter((runtime) => runtimes.includes(runtime)).map((runtime) => ({ runtime, file }))
  );
  const jobs: TestJob[] = [];
  for (const version of versions ?? [DEFAULT_MYSQL_VERSION]) {
    const url = given || cleanup.use(await startMysql({ version })).url;
    const server = given ? "OWED_TEST_MYSQL_URL" : `MySQL ${version}`;
    const env = { OWED_TEST_BACKEND: "mysql", OWED_TEST_MYSQL_URL: url, OWED_TEST_MYSQL_VERSION: version };
    console.log(`${server}: ${pairs.length} runs of ${files.length} test files`);
    jobs.push(...pairs.map((pair) => ({ ...pair, env, timeoutMinutes, ...(versions && { server }) })));
  }
  return jobs;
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

/** Starts the servers that both runtimes use. Returns undefined if each needs its own Postgres. */
async function sharedServers(): Promise<Servers | undefined> {
  if (isQuick) return { names: "libSQL", env: {} };
  if (onBrokers) return await runningBrokers();
  return named && await databases(named);
}

/** Running servers, and the environment variables that point tests to them. */
interface Servers {
  readonly names: string;
  readonly env: Record<string, string>;
}

/** Starts the brokers and the newest Postgres. */
async function runningBrokers(): Promise<Servers> {
  installPackage(pgbouncer);
  const { names, env } = await databases([18]);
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
    names: `Postgres ${servers.map(({ version }) => version).join(", ")} and libSQL`,
    env: {
      OWED_TEST_POSTGRES_SERVERS: JSON.stringify(servers),
      ...(servers.length > 1 ? { OWED_TEST_EVERY_PAIR: "1" } : {}),
    },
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
