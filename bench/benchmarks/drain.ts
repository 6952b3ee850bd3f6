import { drainOwed, idle, seedOwed, writeEffect } from "../contestants/owed.ts";
import type { Raw } from "../contestants/raw.ts";
import { rawLibsql } from "../contestants/raw_libsql.ts";
import type { OpenDatabase, Resources } from "../harness/resources.ts";
import type { Benchmark, Contestant } from "../harness/benchmark.ts";
import { checkEffects, createUserTables } from "../harness/tables.ts";

/** Measures backlog throughput with no-op receivers and with receivers that write one row. */
export function drainBenchmarks(resources: Resources): Benchmark[] {
  const postgres = () => resources.postgres();
  const libsql = () => resources.libsql();
  return [
    {
      name: "drain/libsql",
      description: "one relay, no-op receivers; both keep settled rows",
      n: 50_000,
      contestants: [rawDrain(libsql), owedDrain(libsql, 500), owedDrain(libsql, 100)],
    },
    {
      name: "ordered/postgres",
      description: "one relay, no-op receivers; ordered with many keys and with one key, against unordered",
      n: 20_000,
      contestants: [owedDrain(postgres, 500), orderedDrain(postgres, 1_000), orderedDrain(postgres, 1)],
    },
    {
      name: "ordered/libsql",
      description: "one relay, no-op receivers; ordered with many keys and with one key, against unordered",
      n: 20_000,
      contestants: [owedDrain(libsql, 500), orderedDrain(libsql, 1_000), orderedDrain(libsql, 1)],
    },
    {
      name: "writing/libsql",
      description: "each receiver writes a row in ctx.transaction(); the file has one writer",
      n: 5_000,
      contestants: [rawWriting(libsql), owedWriting(libsql)],
    },
  ];
}

function rawDrain(open: OpenDatabase): Contestant {
  return { name: "raw, 500 a claim", run: (n) => runRaw(open, n, (queue) => queue.drain(n)) };
}

function rawWriting(open: OpenDatabase): Contestant {
  return { name: "raw, one transaction per row", run: (n) => runRaw(open, n, (queue) => queue.drainWriting(n)) };
}

async function runRaw(
  open: OpenDatabase,
  n: number,
  drain: (queue: Raw) => Promise<number>,
) {
  await using db = await open();
  await createUserTables(db.url);
  await using queue = rawLibsql(db.url);
  await queue.create();
  await queue.seed(n);
  await db.settle();
  const seconds = await drain(queue);
  await queue.check(n);
  return { "per second": n / seconds };
}

function owedDrain(open: OpenDatabase, batchSize: number): Contestant {
  return {
    name: `owed, batchSize ${batchSize}`,
    async run(n) {
      await using db = await open();
      await seedOwed(db.url, n);
      await db.settle();
      return await drainOwed(db.url, n, batchSize, idle);
    },
  };
}

function orderedDrain(open: OpenDatabase, keys: number): Contestant {
  return {
    name: `owed, ordered, ${keys} key${keys === 1 ? "" : "s"}`,
    async run(n) {
      await using db = await open();
      await seedOwed(db.url, n, keys);
      await db.settle();
      return await drainOwed(db.url, n, 500, idle, keys);
    },
  };
}

function owedWriting(open: OpenDatabase): Contestant {
  return {
    name: "owed, ctx.transaction()",
    async run(n) {
      await using db = await open();
      await createUserTables(db.url);
      await seedOwed(db.url, n);
      await db.settle();
      const figures = await drainOwed(db.url, n, 500, writeEffect);
      await checkEffects(db.url, n);
      return figures;
    },
  };
}
