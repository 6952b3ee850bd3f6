import type { OpenProducer } from "../contestants/producer.ts";
import { firesOwedLibsql, firesOwedPostgres } from "../contestants/fire_owed.ts";
import { firesRawLibsql, firesRawPostgres } from "../contestants/fire_raw.ts";
import { inParallel } from "../harness/parallel.ts";
import type { OpenDatabase, Resources } from "../harness/resources.ts";
import type { Benchmark, Contestant } from "../harness/benchmark.ts";
import { createUserTables } from "../harness/tables.ts";

/** Measures the overhead that firing adds to a transaction. */
export function fireBenchmarks(resources: Resources): Benchmark[] {
  return [1, 5].flatMap((receivers): Benchmark[] => [
    {
      name: `fire-${receivers}/postgres`,
      description: `a business row and an event with ${receivers} receiver(s) in a transaction, 10 connections`,
      n: 4_000,
      contestants: [
        firing("raw, same rows as owed", () => resources.postgres(), receivers, 10, firesRawPostgres),
        firing("owed", () => resources.postgres(), receivers, 10, firesOwedPostgres),
      ],
      targets: [{ contestant: "owed", figure: "statements per fire", of: "figure", below: 2 }],
    },
    {
      name: `fire-${receivers}/libsql`,
      description: `a business row and an event with ${receivers} receiver(s) in a transaction, one at a time`,
      n: 2_000,
      contestants: [
        firing("raw, same rows as owed", () => resources.libsql(), receivers, 1, firesRawLibsql),
        firing("owed", () => resources.libsql(), receivers, 1, firesOwedLibsql),
      ],
      targets: [{ contestant: "owed", figure: "statements per fire", of: "figure", below: 3 }],
    },
  ]);
}

function firing(
  name: string,
  open: OpenDatabase,
  receivers: number,
  connections: number,
  fireBy: OpenProducer,
): Contestant {
  return {
    name,
    async run(n) {
      await using db = await open();
      await createUserTables(db.url);
      await using firing = await fireBy(db.url, receivers, connections);
      const statements = await firing.statements?.();
      // Warm up connections and prepared statements.
      await inParallel(connections, 20 * connections, firing.fire);
      await db.settle();
      const startedAt = performance.now();
      await inParallel(connections, n, firing.fire);
      const seconds = (performance.now() - startedAt) / 1000;
      await firing.check(n + 20 * connections + (statements === undefined ? 0 : 1));
      return { "per second": n / seconds, ...(statements !== undefined && { "statements per fire": statements }) };
    },
  };
}
