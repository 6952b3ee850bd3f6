/**
 * Runs tests against the newest release of each runtime, driver, ORM and library, in a temporary copy of this checkout.
 * Users install those releases, while all other tests use pinned ones. Arguments replace the list of test files.
 * @module
 */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import process from "node:process";

const ORMS = "tests/suite/adapters/orms";

/** Every package follows npm's `latest`, except these. */
const RANGES: Readonly<Record<string, string>> = {
  // Older major versions that are still supported. Their successors are `postgres` and `@prisma/orm-postgres`.
  "postgres3": "npm:postgres@3",
  "prisma": "7",
  "@prisma/client": "7",
  "@prisma/adapter-pg": "7",
  // An alias must name its package.
  "ioredis-6.0": "npm:ioredis@6.0.0",
};

/** Only the tests and the build call these, so they stay pinned. */
const TEST_TOOLS = /^(@types\/.*|@sinonjs\/fake-timers|esbuild|fast-check|playwright-core|typescript|@typescript\/.*)$/;

/** Drizzle's quick start installs its release candidate, so the ORMs' tests run on that too. */
const DRIZZLE: readonly string[] = ["drizzle-orm", "drizzle-kit"];
const ORM_TESTS: readonly string[] = ["postgres/adapters/orms.slow.bun", "mysql/orms.slow.bun"].map(testFile);

const NODE_TESTS: readonly string[] = ["mysql/storage/transactions"].map(testFile);

/** For the libraries that need no guard: Hono, Optique, LogTape, OpenTelemetry, and the clients of Kafka and AWS. */
const LIBRARY_TESTS: readonly string[] = [
  "core/dashboard/access",
  "core/cli/any_arguments",
  "core/util/console_log",
  "core/telemetry/opentelemetry",
  "brokers/kafka/topic",
  "clusters/kafka/platformatic",
  "brokers/aws/topic",
].map(testFile);

const GUARD_TESTS: readonly string[] = [
  "core/adapters/driver_detection",
  "core/catalogue/catalogue",
  "core/declaration/validate",
  "core/storage/builtin_sqlite",
  "core/storage/pglite",
  "core/storage/sqlite/application_writes",
  "core/storage/sqlite/turso_serverless",
  "better_sqlite3/driver",
  "better_sqlite3/storage",
  "postgres/adapters/late_fire",
  "postgres/compatibility/connection_settings",
  "postgres/firing/driver_savepoints",
  "postgres/firing/early_end",
  "postgres/storage/bun_sql.bun",
  "postgres/storage/closed_socket",
  "postgres/storage/dropped_statements",
  "postgres/storage/ended_pool",
  "postgres/storage/foreign_helpers",
  "postgres/storage/idle_connections.slow",
  "postgres/storage/interrupted_setup",
  "postgres/storage/late_statements",
  "postgres/storage/postgresjs4",
  "postgres/storage/private_members.slow",
  "postgres/storage/unsent_queries",
  "postgres/storage/unawaited",
  "mysql/storage/idle_connections",
  "mysql/storage/own_database_join",
  "mysql/storage/pooled_state.slow",
  "mysql/storage/private_members.slow",
  "mysql/storage/transactions",
  "brokers/pgbouncer/commits",
  "brokers/pgbouncer/concurrent_statements",
  "brokers/private_members.slow",
  "brokers/rabbitmq/connections",
  "brokers/rabbitmq/delivery_limit.slow",
].map(testFile);

const checkout = dirname(import.meta.dirname!);
const copy = mkdtempSync(join(tmpdir(), "owed-newest-"));
const deno = join(copy, "tools/node_modules/.bin/deno");

try {
  copyWithoutLockfiles();
  for (const folder of ["tools", "tools/better_sqlite3", ".", ORMS]) installNewest(join(copy, folder));
  requireNewestPrisma();
  const isFullRun = Deno.args.length === 0;
  const tests = isFullRun ? [...GUARD_TESTS, ...ORM_TESTS, ...LIBRARY_TESTS] : Deno.args;
  runTests(tests);
  if (isFullRun) runTests([...NODE_TESTS, "--node"]);
  const ormTests = ORM_TESTS.filter((file) => tests.some((part) => file.includes(part)));
  if (ormTests.length > 0 && installCandidates(DRIZZLE)) runTests(ormTests);
} finally {
  rmSync(copy, { recursive: true, force: true });
}

function testFile(name: string): string {
  return `tests/${name}.test.ts`;
}

function runTests(args: readonly string[]): void {
  const { status } = spawnSync(deno, ["task", "test", ...args], { cwd: copy, stdio: "inherit" });
  if (status !== 0) process.exitCode = 1;
}

/** A lockfile would hold back the drivers' own dependencies, such as pg-pool. */
function copyWithoutLockfiles(): void {
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  for (const file of execFileSync("git", args, { cwd: checkout, encoding: "utf8" }).split("\0")) {
    if (file === "" || /\block(\.json)?$/.test(file) || !existsSync(join(checkout, file))) continue;
    cpSync(join(checkout, file), join(copy, file));
  }
}

function installNewest(folder: string): void {
  const path = join(folder, "package.json");
  const manifest = JSON.parse(readFileSync(path, "utf8"));
  const upgraded = new Set<string>();
  for (const group of [manifest.dependencies, manifest.devDependencies]) {
    for (const name of Object.keys(group ?? {}).filter((name) => !TEST_TOOLS.test(name))) {
      group[name] = RANGES[name] ?? "latest";
      upgraded.add(name);
    }
  }
  writeFileSync(path, JSON.stringify(manifest));
  if (folder === copy) execFileSync(deno, ["install", "--quiet"], { cwd: folder, stdio: "inherit" });
  else npmInstall(folder, []);
  for (const name of upgraded) console.log(`Installed ${name} ${installedVersion(folder, name)}`);
}

/** Prisma 8 moved its client to a new package. If that happens again, `latest` of the old one would hide it. */
function requireNewestPrisma(): void {
  const newest = npmView<string>("prisma@latest", "version");
  const tested = installedVersion(join(copy, ORMS), "@prisma/orm-postgres");
  if (parseInt(newest) <= parseInt(tested)) return;
  throw new Error(`Cannot test Prisma ${newest}: @prisma/orm-postgres is at ${tested}; add the new client to ${ORMS}`);
}

/** Installs the release candidates of these ORM packages' next major versions. Returns false if there are none. */
function installCandidates(names: readonly string[]): boolean {
  const folder = join(copy, ORMS);
  const candidates = names.flatMap((name) => {
    const major = parseInt(installedVersion(folder, name));
    // Mirrors may lack the `rc` tag, and a range would also match snapshots such as 1.0.0-rc.2-203eab8.
    const newest = npmView<string[]>(name, "versions")
      .filter((version) => /-rc\.\d+$/.test(version) && parseInt(version) > major)
      .sort(new Intl.Collator("en", { numeric: true }).compare)
      .at(-1);
    return newest === undefined ? [] : [`${name}@${newest}`];
  });
  if (candidates.length === 0) return false;
  npmInstall(folder, ["--save-exact", ...candidates]);
  console.log(`Installed ${candidates.join(" and ")}`);
  return true;
}

function installedVersion(folder: string, name: string): string {
  return JSON.parse(readFileSync(join(folder, "node_modules", name, "package.json"), "utf8")).version;
}

function npmInstall(cwd: string, args: readonly string[]): void {
  execFileSync("npm", ["install", "--no-audit", "--no-fund", "--loglevel=error", ...args], { cwd, stdio: "inherit" });
}

function npmView<Value>(name: string, field: string): Value {
  return JSON.parse(execFileSync("npm", ["view", "--json", name, field], { encoding: "utf8" }));
}
