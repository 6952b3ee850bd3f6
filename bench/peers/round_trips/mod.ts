/**
 * Counts the round trips, connections and statements of owed and its peers. ../../README.md explains the method.
 * @module
 */
import { env } from "node:process";
import { parseArgs } from "node:util";
import { gatedLibsql, gatedMysql, gatedPostgres } from "../../../tests/suite/round_trips/databases.ts";
import { type Costs, countScenarios, type Scenario } from "../../../tests/suite/round_trips/scenarios.ts";
import { startMysql } from "../../../tests/support/mysql_server.ts";
import { installTools } from "../../../tools/install.ts";
import { Resources } from "../../harness/resources.ts";
import { publishSections } from "../publish.ts";
import { markdownTable } from "../report.ts";
import { graphileQueue, pgbossQueue } from "./queues.ts";
import { countQueue } from "./scenarios.ts";

const USAGE = `Usage: deno task bench:peers round-trips [--mysql] [--trace] [--publish]

  --mysql     also count on MySQL: the server at OWED_TEST_MYSQL_URL, or else a private one
  --trace     print each statement with its round and connection
  --publish   write the table into bench/README.md; implies --mysql`;

const FLAG = { type: "boolean" } as const;
const OPTIONS = { mysql: FLAG, trace: FLAG, publish: FLAG, help: { ...FLAG, short: "h" } };

const ROWS: readonly Scenario[] = [
  "write and fire, cold",
  "write and fire, warm",
  "write, fire and deliver, cold",
  "write, fire and deliver, warm",
  "write, fire and deliver without waking, cold",
  "empty pass, cold",
  "empty pass, warm",
  "deliver 1 exactly once, warm",
  "deliver 5 exactly once, warm",
  "empty prune, cold",
  "empty prune, warm",
  "prune with work, cold",
];

/** Each contestant's costs, by the title of its column. */
type Results = Record<string, Partial<Costs>>;

/** Runs the command, and returns its exit code. */
export async function main(args: string[]): Promise<number> {
  let options: Partial<Record<keyof typeof OPTIONS, boolean>>;
  try {
    options = parseArgs({ args, options: OPTIONS }).values;
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : error}\n\n${USAGE}`);
    return 2;
  }
  if (options.help) {
    console.log(USAGE);
    return 0;
  }
  installTools();
  installTools("../bench/peers");
  const results = await countAll(Boolean(options.mysql || options.publish));
  const table = tableOf(results);
  if (options.trace) printTraces(results);
  console.log(`Sequential round trips / connections / statements\n\n${table}`);
  if (options.publish) publishSections({ table }, "counts");
  return 0;
}

async function countAll(includesMysql: boolean): Promise<Results> {
  await using stack = new AsyncDisposableStack();
  const { url } = stack.use(await stack.use(new Resources()).postgres());
  const mysqlUrl = includesMysql && (env.OWED_TEST_MYSQL_URL ?? stack.use(await startMysql()).url);
  return {
    "graphile-worker": await countQueue(url, await graphileQueue()),
    "pg-boss": await countQueue(url, await pgbossQueue()),
    "owed": await countScenarios(() => gatedPostgres(url, "prepared")),
    "owed, `prepare: false`": await countScenarios(() => gatedPostgres(url, "unprepared")),
    "owed on `pg`": await countScenarios(() => gatedPostgres(url, "pg")),
    "owed, bare URL": await countScenarios(() => gatedPostgres(url, "bareUrl")),
    "owed on libSQL": await countScenarios(gatedLibsql),
    ...mysqlUrl && { "owed on MySQL": await countScenarios(() => gatedMysql(mysqlUrl)) },
  };
}

function tableOf(results: Results): string {
  const rows = ROWS.map((scenario) => [
    scenario.replace(/^./, (first) => first.toUpperCase()),
    ...Object.values(results).map((costs) => costs[scenario]?.counts.join("/") ?? "n/a"),
  ]);
  return markdownTable(["Call", ...Object.keys(results)], rows);
}

function printTraces(results: Results): void {
  for (const [title, costs] of Object.entries(results)) {
    for (const [scenario, { counts, trace }] of Object.entries(costs)) {
      console.log(`${title}: ${scenario}: ${counts.join("/")}\n${trace}\n`);
    }
  }
}
