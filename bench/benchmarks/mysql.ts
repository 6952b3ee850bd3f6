import type { Benchmark, Contestant, Figures } from "../harness/benchmark.ts";
import { figuresOfChild } from "../harness/child.ts";
import { inParallel } from "../harness/parallel.ts";
import type { BenchServer } from "../mysql/server.ts";
import { owedWith } from "../mysql/owed.ts";
import { CLAIM_ROWS, plain } from "../mysql/plain.ts";
import { CONCURRENCY, type Implementation } from "../mysql/implementation.ts";

const WARM_UP_FIRES = 300;
const owed = owedWith();

/** Compares owed on MySQL with plain mysql2 making the same writes to the same tables. */
export function mysqlBenchmarks(server: BenchServer): Benchmark[] {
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
  const script = new URL("../mysql/drain_child.ts", import.meta.url);
  const figures = await figuresOfChild(script, [await server.prepare(n), `${n}`]);
  await server.checkDrained(n, 0);
  return figures;
}
