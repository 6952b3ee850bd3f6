import { execFileSync } from "node:child_process";
import { availableParallelism, cpus, totalmem } from "node:os";
import { type Runtime, runtimePath } from "../../tests/support/processes.ts";
import type { Resources } from "../harness/resources.ts";
import { openTables } from "../harness/tables.ts";
import manifest from "./package.json" with { type: "json" };
import { titleOf } from "./report.ts";

/** Returns a sentence with the date, the hardware and the versions. */
export async function describeEnvironment(resources: Resources, runtimes: readonly Runtime[]): Promise<string> {
  await using db = await resources.postgres();
  await using tables = openTables(db.url);
  const [server = 0] = await tables.numbers("show server_version_num");
  const facts = [
    `${availableParallelism()} cores (${cpus()[0]?.model})`,
    `${Math.round(totalmem() / 2 ** 30)} GB`,
    `PostgreSQL ${Math.floor(server / 10_000)}.${server % 10_000}`,
    ...runtimes.map((runtime) => `${titleOf(runtime)} ${versionOf(runtime)}`),
    ...(["graphile-worker", "pg-boss"] as const).map((name) => `${name} ${manifest.dependencies[name]}`),
  ];
  return `Measured on ${new Date().toISOString().slice(0, 10)} with ${facts.join(", ")}.`;
}

function versionOf(runtime: Runtime): string {
  return /[\d.]+/.exec(execFileSync(runtimePath(runtime), ["--version"], { encoding: "utf8" }))![0];
}
