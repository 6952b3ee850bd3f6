/**
 * Times each call that has no benchmark of its own, at a small size and at ten times a usual one. Run it with
 * `bun bench/growth/mod.ts [--database postgres|sqlite|mysql] [PART OF A NAME]...`.
 * @module
 */
import process from "node:process";
import { parseArgs } from "node:util";
import { figuresOfChild } from "../harness/child.ts";
import { databasesNamed, startDatabase } from "../harness/databases.ts";
import { shown } from "../harness/report.ts";
import type { Workload } from "./workload.ts";
import { WORKLOADS } from "./workloads.ts";

const { values, positionals } = parseArgs({ options: { database: { type: "string" } }, allowPositionals: true });
const chosen = WORKLOADS.filter(({ name }) =>
  positionals.length === 0 || positionals.some((part) => name.includes(part))
);
if (chosen.length === 0) {
  throw new RangeError(`No such workload; available:\n${WORKLOADS.map(({ name }) => name).join("\n")}`);
}

async function cellsOf({ name, unit, sizes: [small, large] }: Workload, url: string): Promise<string[]> {
  const { smallMs, largeMs, smallMb, largeMb } = await figuresOfChild(new URL("child.ts", import.meta.url), [
    url,
    name,
  ]);
  return [
    `${small.toLocaleString("en")} and ${large.toLocaleString("en")} ${unit}`,
    `${shown(smallMs!)} and ${shown(largeMs!)}`,
    `${(largeMs! / large / (smallMs! / small)).toFixed(2)}x`,
    `${shown(smallMb!)} and ${shown(largeMb!)}`,
  ];
}

console.log(
  "| Database | Workload | Sizes | Time, ms | Growth per unit | Peak memory, MB |\n| - | - | - | -: | -: | -: |",
);
for (const database of databasesNamed(values.database)) {
  const workloads = chosen.filter(({ isSqliteOnly }) => !isSqliteOnly || database === "sqlite");
  if (workloads.length === 0) continue;
  await using server = await startDatabase(database);
  for (const workload of workloads) {
    const cells = await cellsOf(workload, server.url).catch((error) => {
      process.exitCode = 1;
      console.error(error.message);
      return ["failed"];
    });
    console.log(`| ${[database, workload.name, ...cells].join(" | ")} |`);
  }
}
