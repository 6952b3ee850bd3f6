import { seedOwed } from "../contestants/owed.ts";
import { rawLibsql } from "../contestants/raw_libsql.ts";
import type { Benchmark, Contestant } from "../harness/benchmark.ts";
import { figuresOfChild } from "../harness/child.ts";
import type { Resources } from "../harness/resources.ts";

/** Measures a relay process's peak memory. */
export function memoryBenchmarks(resources: Resources): Benchmark[] {
  return [{
    name: "memory/libsql",
    description: "peak RSS of a process draining a backlog; megabytes",
    n: 100_000,
    contestants: [growing("raw", resources), growing("owed", resources)],
    targets: [{ contestant: "owed", figure: "peak MB", of: "figure", below: 200 }],
  }, {
    name: "memory/outboxes",
    description: "peak RSS of a relay with idle outboxes on one Postgres pool; megabytes",
    n: 100,
    contestants: [{
      name: "owed",
      async run(n) {
        await using db = await resources.postgres();
        return await figuresOfChild(new URL("../idle_child.ts", import.meta.url), [db.url, `${n}`]);
      },
    }],
    targets: [{ contestant: "owed", figure: "peak MB", of: "figure", below: 300 }],
  }];
}

function growing(name: "raw" | "owed", resources: Resources): Contestant {
  return {
    name,
    async run(n) {
      await using db = await resources.libsql();
      if (name === "owed") await seedOwed(db.url, n);
      else {
        await using raw = rawLibsql(db.url);
        await raw.create();
        await raw.seed(n);
      }
      return await figuresOfChild(new URL("../drain_child.ts", import.meta.url), [name, db.url, `${n}`]);
    },
  };
}
