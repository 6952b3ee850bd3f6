/**
 * Measures owed on SQLite, MySQL and brokers, and whatever else the peers cannot do. See README.md.
 * @module
 */
import process from "node:process";
import { type Options, optionsOf, USAGE } from "./harness/options.ts";
import { Resources } from "./harness/resources.ts";
import type { Benchmark } from "./harness/benchmark.ts";
import { jsonOf, runtime, tableOf } from "./harness/report.ts";
import { runBenchmark } from "./harness/rounds.ts";
import { consumeBenchmarks } from "./benchmarks/consume.ts";
import { consumeOrderBenchmarks } from "./benchmarks/consume_order.ts";
import { consumeRabbitmqBenchmarks } from "./benchmarks/consume_rabbitmq.ts";
import { drainBenchmarks } from "./benchmarks/drain.ts";
import { embeddedBenchmarks } from "./benchmarks/embedded.ts";
import { fireBenchmarks } from "./benchmarks/fire.ts";
import { fireFromSqlBenchmarks } from "./benchmarks/fire_from_sql.ts";
import { kafkaBenchmarks } from "./benchmarks/kafka.ts";
import { laneBenchmarks } from "./benchmarks/lanes.ts";
import { latencyBenchmarks } from "./benchmarks/latency.ts";
import { memoryBenchmarks } from "./benchmarks/memory.ts";
import { mysqlBenchmarks } from "./benchmarks/mysql.ts";
import { publishBenchmarks } from "./benchmarks/publish.ts";
import { sqliteDriverBenchmarks } from "./benchmarks/sqlite_drivers.ts";
import { BenchCluster } from "./kafka/cluster.ts";
import { BenchServer } from "./mysql/server.ts";

process.exitCode = await main();

async function main(): Promise<number> {
  let options: Options;
  try {
    options = optionsOf(process.argv.slice(2));
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    return 2;
  }
  await using resources = new Resources();
  await using mysql = new BenchServer();
  await using kafka = new BenchCluster();
  const asked = [
    fireBenchmarks,
    fireFromSqlBenchmarks,
    drainBenchmarks,
    laneBenchmarks,
    embeddedBenchmarks,
    publishBenchmarks,
    consumeBenchmarks,
    consumeOrderBenchmarks,
    consumeRabbitmqBenchmarks,
    latencyBenchmarks,
    memoryBenchmarks,
    sqliteDriverBenchmarks,
    () => mysqlBenchmarks(mysql),
    () => kafkaBenchmarks(resources, kafka),
  ];
  const all = asked.flatMap((benchmarks) => benchmarks(resources));
  const names = all.map((benchmark) => `  ${benchmark.name}`).join("\n");
  if (options.help) {
    console.log(`${USAGE}\n${names}`);
    return 0;
  }
  const chosen = all.filter(({ name }) =>
    options.only.length === 0 || options.only.some((part) => name.includes(part))
  );
  if (chosen.length === 0) {
    console.error(`No benchmark name contains "${options.only.join('" or "')}"; available:\n${names}`);
    return 2;
  }
  const narrowed = options.contestant === undefined ? chosen : withContestant(chosen, options.contestant);
  if (narrowed.length === 0) {
    const known = new Set(chosen.flatMap(({ contestants }) => contestants.map(({ name }) => name)));
    console.error(`No contestant is named "${options.contestant}"; available:\n  ${[...known].join("\n  ")}`);
    return 2;
  }
  if (!options.json) console.log(`${runtime}, ${options.rounds} rounds, medians\n`);
  for (const benchmark of narrowed) await measure(benchmark, options);
  return 0;
}

/** The benchmarks that have this contestant, each without its others. */
function withContestant(benchmarks: readonly Benchmark[], name: string): Benchmark[] {
  return benchmarks
    .map((benchmark) => ({ ...benchmark, contestants: benchmark.contestants.filter((each) => each.name === name) }))
    .filter(({ contestants }) => contestants.length > 0);
}

async function measure(benchmark: Benchmark, { n, rounds, json }: Options): Promise<void> {
  const results = await runBenchmark(benchmark, rounds, n ?? benchmark.n, showProgress);
  showProgress("");
  if (json) { for (const result of results) console.log(jsonOf(result)); }
  else console.log(tableOf(benchmark, results));
}

/** Overwrites the progress line when attached to a terminal. */
function showProgress(line: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${line}`);
}
