/**
 * Decides which task runs each test file, and under which runtimes. Every list holds path prefixes below `tests/`.
 * @module
 */
import type { Runtime } from "./processes.ts";

/** `core` is `deno task test`, and needs only npm. Each other suite has the task `test:<name>`. */
export const SUITES = [
  "core",
  "postgres",
  "processes",
  "browser",
  "proof",
  "mysql",
  "brokers",
  "install",
  "frameworks",
] as const;
export type Suite = typeof SUITES[number];

/** The suite of a file is the one with its longest prefix. A path that contains `mysql` always belongs to `mysql`. */
export const FILES: Readonly<Record<Exclude<Suite, "mysql">, readonly string[]>> = {
  core: [
    "",
    "adapters/driver_detection",
    "cli/any_arguments",
    "cli/commands",
    "cli/env_syntax",
    "cli/id_list",
    "cli/input",
    "cli/pure",
    "cli/table",
    "compatibility/behaviour/consumed_values",
    "examples/shop",
    "proof/mutants",
  ],
  postgres: [
    "adapters/",
    "compatibility/behaviour/",
    "compatibility/postgres",
    "consuming/pg.",
    "consuming/plans",
    "consuming/postgres",
    "firing/driver_savepoints",
    "firing/early_end",
    "firing/from_sql/",
    "firing/join_transaction",
    "http/deliver_stalled",
    "outbox/as_relay_role",
    "outbox/bun_sql",
    "outbox/pg.",
    "outbox/postgres",
    "outbox/test_outbox_postgres",
    "storage/bun_sql",
    "storage/postgres",
    "storage/runners",
  ],
  processes: [
    "bench/peers",
    "cli/",
    "compatibility/cli_http",
    "consuming/crashing",
    "docs/cli_output",
    "e2e/",
    "examples/",
  ],
  browser: ["dashboard/browser"],
  proof: ["proof/"],
  brokers: ["brokers/"],
  install: ["install/"],
  frameworks: ["frameworks/"],
};

/** Files of `core` that the `postgres` and `mysql` suites repeat on their database. */
export const ON_EVERY_DATABASE: readonly string[] = [
  "dashboard/confirm",
  "dashboard/deliveries",
  "dashboard/exact",
  "dashboard/messages",
  "dashboard/pages",
  "dashboard/running",
  "dashboard/wrapper",
  "operations/preview",
];

/** Slow files, which run under one runtime. `test:matrix` runs them under both. */
export const ONLY_UNDER: Readonly<Record<"deno" | "bun", readonly string[]>> = {
  deno: [
    "architecture/",
    "brokers/aws/",
    "dashboard/browser",
    "docs/",
    "e2e/",
    "outbox/as_relay_role",
    "outbox/libsql_file",
    "outbox/pg.",
    "storage/pglite",
    "storage/postgres_",
    "storage/sqlite/",
  ],
  bun: [
    "brokers/faults/aws",
    "cli/",
    "compatibility/",
    "consuming/",
    "examples/",
    "outbox/libsql_memory",
    "outbox/pglite",
    "outbox/postgresjs",
    "proof/limits",
    "proof/model",
    "proof/processes",
    "proof/progress",
    "storage/libsql_conformance",
    "storage/postgres/",
    "storage/postgresjs3",
  ],
};

/** Repeats of a whole suite behind PgBouncer, which only `test:matrix` runs. */
export const MATRIX_ONLY: readonly string[] = ["brokers/pgbouncer/outbox", "brokers/pgbouncer/storage"];

/** Files that take long enough to delay the end of a run. */
export const SLOWEST: readonly string[] = [
  "adapters/orms",
  "brokers/faults/",
  "dashboard/browser",
  "e2e/ordered",
  "outbox/",
  "publishing/faults",
  "storage/mysql/failures",
  "storage/mysql_conformance",
  "storage/postgres/failures",
  "storage/postgres/outage",
  "storage/postgres/silence",
  "storage/postgres/switchover",
  "storage/sqlite/failures",
  "storage/sqlite/remote_conformance",
];

/** The files that `test:node` runs. */
export const UNDER_NODE: readonly string[] = [
  "cli/imports",
  "cli/process",
  "consuming/libsql_memory",
  "declaration/",
  "firing/",
  "outbox/libsql_file",
  "outbox/pg.",
  "publishing/customer_webhooks/",
  "relay/",
  "retry/",
  "storage/pglite.",
  "util/",
];

export function isListed(file: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => file.startsWith(`tests/${prefix}`));
}

/** The suites that run a file. */
export function suitesOf(file: string): Suite[] {
  if (file.includes("mysql")) return ["mysql"];
  if (isListed(file, ON_EVERY_DATABASE)) return ["core", "postgres", "mysql"];
  const matches = Object.entries(FILES)
    .flatMap(([suite, prefixes]) => prefixes.map((prefix) => ({ suite: suite as Suite, prefix })))
    .filter(({ prefix }) => isListed(file, [prefix]))
    .sort((a, b) => b.prefix.length - a.prefix.length);
  return [matches[0]!.suite];
}

/** The runtimes that can run a file. */
export function possibleRuntimes(file: string): Runtime[] {
  if (file.endsWith(".bun.test.ts")) return ["bun"];
  // The install tests start every runtime themselves.
  if (file.endsWith(".node.test.ts") || isListed(file, ["install/", "frameworks/"])) return ["node"];
  return ["deno", "bun", "node"];
}

/** The runtimes under which a suite runs a file, with or without the repeats of `test:matrix`. */
export function runtimesOf(file: string, suite: Suite, withRepeats: boolean): Runtime[] {
  const possible = possibleRuntimes(file);
  if (possible.length === 1) return possible;
  if (withRepeats) return suite === "mysql" ? possible : ["deno", "bun"];
  if (isListed(file, MATRIX_ONLY)) return [];
  if (suite === "mysql") {
    // Each runtime gets one of the shared suites.
    return [isListed(file, ["storage/mysql_conformance"]) ? "deno" : isListed(file, ["consuming/"]) ? "node" : "bun"];
  }
  if (isListed(file, ON_EVERY_DATABASE)) return [suite === "core" ? "deno" : "bun"];
  const only = (["deno", "bun"] as const).find((runtime) => isListed(file, ONLY_UNDER[runtime]));
  return only ? [only] : ["deno", "bun"];
}
