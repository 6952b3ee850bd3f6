/**
 * Decides which test files each run includes. Every entry is a path prefix.
 * @module
 */
import type { Runtime } from "./processes.ts";

/** Slow tests that run under one runtime by default. `test:matrix` runs them under both. */
export const ONLY_UNDER: Readonly<Record<"deno" | "bun", readonly string[]>> = {
  deno: [
    "tests/dashboard/browser",
    "tests/docs/",
    "tests/e2e/",
    "tests/outbox/as_relay_role",
    "tests/outbox/builtin_sqlite",
    "tests/outbox/pg",
    "tests/storage/pglite.",
    "tests/storage/postgres_conformance",
    "tests/storage/sqlite/",
  ],
  bun: [
    "tests/cli/",
    "tests/compatibility/",
    "tests/consuming/",
    "tests/examples/",
    "tests/outbox/libsql_file",
    "tests/outbox/postgresjs",
    "tests/proof/limits",
    "tests/proof/model",
    "tests/proof/processes",
    "tests/proof/progress",
    "tests/storage/libsql_conformance",
    "tests/storage/postgres/",
  ],
};

/** Repeats of a whole suite with another connection setup, which only `test:matrix` runs. */
export const MATRIX_ONLY: readonly string[] = [
  "tests/brokers/pgbouncer/outbox",
  "tests/brokers/pgbouncer/storage",
  "tests/consuming/pglite",
  "tests/outbox/libsql_memory",
  "tests/outbox/pglite",
  "tests/storage/builtin_sqlite_conformance",
  "tests/storage/bun_sql_conformance",
  "tests/storage/bun_sql_unprepared",
  "tests/storage/pglite_conformance",
  "tests/storage/postgres_drivers_conformance",
  "tests/storage/postgresjs4_conformance",
  "tests/storage/sqlite/remote_conformance",
];

/** Files that take long enough to delay the end of a run. */
export const SLOWEST: readonly string[] = [
  "tests/adapters/orms",
  "tests/docs/examples",
  "tests/e2e/ordered",
  "tests/outbox/",
  "tests/storage/mysql_conformance",
  "tests/storage/postgres/outage",
  "tests/storage/postgres/silence",
  "tests/storage/postgres/switchover",
];

/** Fast tests that need no database server or broker. */
export const QUICK: readonly string[] = [
  "tests/architecture/",
  "tests/catalogue/",
  "tests/consuming/libsql_memory",
  "tests/declaration/",
  "tests/delivery/",
  "tests/maintenance/",
  "tests/operations/",
  "tests/outbox/libsql_memory",
  "tests/proof/mutants",
  "tests/publishing/",
  "tests/relay/",
  "tests/retry/",
  "tests/testing/",
  "tests/util/",
];

/** The core suite, which also runs under Node. */
export const UNDER_NODE: readonly string[] = [
  "tests/consuming/libsql_memory",
  "tests/declaration/",
  "tests/firing/",
  "tests/outbox/libsql_file",
  "tests/outbox/pg.",
  "tests/publishing/customer_webhooks/",
  "tests/relay/",
  "tests/retry/",
  "tests/storage/pglite.",
  "tests/util/",
];

/** Files that test every backend. `test:mysql` runs them on MySQL, and the other tasks on the rest. */
export const ALSO_ON_MYSQL: readonly string[] = [
  "tests/dashboard/confirm",
  "tests/dashboard/deliveries",
  "tests/dashboard/exact",
  "tests/dashboard/messages",
  "tests/dashboard/pages",
  "tests/dashboard/wrapper",
];

export function isListed(file: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => file.startsWith(prefix));
}

export function needsBun(file: string): boolean {
  return file.endsWith(".bun.test.ts");
}

/** Broker tests whose client is a native addon that runs only on Node. */
export function needsNode(file: string): boolean {
  return file.endsWith(".node.test.ts");
}

/** Only `test:mysql` runs these, because npm has no MySQL server. */
export function needsMysql(file: string): boolean {
  return file.includes("mysql");
}

/** The runtimes that can run a file on MySQL, or else its default one: each has a shared suite, and Bun the rest. */
export function runtimesOnMysql(file: string, isEvery: boolean): Runtime[] {
  if (needsBun(file)) return ["bun"];
  // The install tests start every runtime themselves.
  if (needsNode(file) || isListed(file, ["tests/install/", "tests/frameworks/"])) return ["node"];
  if (isEvery) return ["deno", "bun", "node"];
  if (file.startsWith("tests/storage/mysql_conformance")) return ["deno"];
  return file.startsWith("tests/consuming/mysql") ? ["node"] : ["bun"];
}

export function runsByDefault(file: string, runtime: Exclude<Runtime, "node">): boolean {
  if (isListed(file, MATRIX_ONLY)) return false;
  if (needsBun(file)) return runtime === "bun";
  return !isListed(file, ONLY_UNDER[runtime === "deno" ? "bun" : "deno"]);
}
