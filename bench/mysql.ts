/**
 * Compares owed on MySQL with plain mysql2 making the same writes to the same tables, on a private server with durable
 * commits. Takes the options of mod.ts.
 * @module
 */
import { execFile } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Benchmark, Contestant, Figures } from "./harness/benchmark.ts";
import { type Options, optionsOf, USAGE } from "./harness/options.ts";
import { inParallel } from "./harness/parallel.ts";
import { jsonOf, runtime, tableOf } from "./harness/report.ts";
import { runBenchmark } from "./harness/rounds.ts";
import { BenchServer } from "./mysql/server.ts";
import { owedWith } from "./mysql/owed.ts";
import { CLAIM_ROWS, plain } from "./mysql/plain.ts";
import { CONCURRENCY, type Implementation } from "./mysql/implementation.ts";

const WARM_UP_FIRES = 300;
const owed = owedWith();

function benchmarksOf(server: BenchServer): Benchmark[] {
  const each = (all: readonly Implementation[], run: (one: Implementation, n: number) => Promise<Figures>) =>
    all.map((one): Contestant => ({ name: one.name, run: (n) => run(one, n) }));
  const sevenTenths = [{ contestant: owed.name, figure: "per second", of: "ratio", atLeast: 0.7 }] as const;
  const backlog = (name: string, factor: number): Contestant => ({
    name,
    run: (n) => drainInChild(server, n * factor),
  });
  return [
    {
      name: "fire/mysql",
      description: `a business row and an event with one receiver in a transaction, ${CONCURRENCY} connections`,
      n: 3_000,
      contestants: each([plain, owed], (one, n) => fire(server, one, n)),
      targets: sevenTenths,
    },
    {
      name: "drain/mysql",
      description: `one relay, a no-op receiver; plain mysql2 claims ${CLAIM_ROWS} rows at a time`,
      n: 20_000,
      contestants: each([plain, owed, owedWith(CLAIM_ROWS)], (one, n) => drain(server, one, n, false)),
      targets: sevenTenths,
    },
    {
      name: "writing/mysql",
      description: `each delivery writes a row in the transaction that acknowledges it, ${CONCURRENCY} at a time`,
      n: 2_000,
      contestants: each([plain, owed], (one, n) => drain(server, one, n, true)),
    },
    {
      name: "backlog/mysql",
      description: "the no-op drain in a new process, with n deliveries and with ten times as many",
      n: 10_000,
      contestants: [backlog("owed, n", 1), backlog("owed, 10n", 10)],
      targets: [
        { contestant: "owed, 10n", figure: "per second", of: "ratio", atLeast: 0.8 },
        { contestant: "owed, 10n", figure: "peak MB", of: "figure", below: 300 },
      ],
    },
  ];
}

async function fire(server: BenchServer, implementation: Implementation, n: number): Promise<Figures> {
  await using producer = implementation.producer(await server.prepare(0));
  await inParallel(CONCURRENCY, WARM_UP_FIRES, producer.fire);
  const startedAt = performance.now();
  await inParallel(CONCURRENCY, n, producer.fire);
  const seconds = (performance.now() - startedAt) / 1000;
  await server.checkFired(n + WARM_UP_FIRES);
  return { "per second": n / seconds };
}

async function drain(
  server: BenchServer,
  implementation: Implementation,
  n: number,
  writes: boolean,
): Promise<Figures> {
  const seconds = await implementation.drain(await server.prepare(n), n, writes);
  await server.checkDrained(n, writes ? n : 0);
  return { "per second": n / seconds };
}

async function drainInChild(server: BenchServer, n: number): Promise<Figures> {
  const script = fileURLToPath(new URL("./mysql/drain_child.ts", import.meta.url));
  const flags = process.versions.bun ? [] : ["-A", "--no-check", "--quiet"];
  const url = await server.prepare(n);
  const { stdout } = await promisify(execFile)(process.execPath, ["run", ...flags, script, url, `${n}`]);
  await server.checkDrained(n, 0);
  return JSON.parse(stdout.trim().split("\n").at(-1)!);
}

async function main(): Promise<number> {
  let options: Options;
  try {
    options = optionsOf(process.argv.slice(2));
  } catch (error) {
    console.error((error as Error).message);
    return 2;
  }
  const { help, only, json, rounds, n } = options;
  await using server = new BenchServer();
  const all = benchmarksOf(server);
  const chosen = all.filter(({ name }) => only.length === 0 || only.some((part) => name.includes(part)));
  if (help || chosen.length === 0) {
    const usage = USAGE.replace("task bench", "task bench:mysql").replace("mod.ts", "mysql.ts");
    console.log([usage, ...all.map(({ name }) => `  ${name}`)].join("\n"));
    return help ? 0 : 2;
  }
  if (!json) console.log(`${runtime}, MySQL ${await server.version()}, ${rounds} rounds, medians\n`);
  for (const benchmark of chosen) {
    const results = await runBenchmark(benchmark, rounds, n ?? benchmark.n, () => {});
    console.log(json ? results.map((result) => jsonOf(result)).join("\n") : tableOf(benchmark, results));
  }
  return 0;
}

process.exitCode = await main();
