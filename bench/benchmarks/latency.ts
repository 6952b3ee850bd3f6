import { latencyOwed } from "../contestants/latency_owed.ts";
import { latencyRawLibsql } from "../contestants/latency_raw.ts";
import type { LatencyProbe } from "../contestants/latency_probe.ts";
import type { OpenDatabase, Resources } from "../harness/resources.ts";
import type { Benchmark, Contestant } from "../harness/benchmark.ts";
import { quantile } from "../harness/statistics.ts";
import { createUserTables } from "../harness/tables.ts";

/** Measures how quickly an idle relay starts a delivery. */
export function latencyBenchmarks(resources: Resources): Benchmark[] {
  return [
    {
      name: "latency/libsql",
      description: "commit to receiver start with an idle relay that is woken in process; milliseconds",
      n: 200,
      contestants: [
        probe("raw", () => resources.libsql(), latencyRawLibsql),
        probe("owed", () => resources.libsql(), latencyOwed),
      ],
    },
  ];
}

function probe(name: string, open: OpenDatabase, start: (url: string) => Promise<LatencyProbe>): Contestant {
  return {
    name,
    async run(n) {
      await using db = await open();
      await createUserTables(db.url);
      await db.settle();
      await using probe = await start(db.url);
      const times: number[] = [];
      for (let id = 1; id <= n + 5; id++) {
        // Let the relay go idle. Jitter avoids synchronising with its timers.
        await new Promise((resolve) => setTimeout(resolve, 20 + Math.random() * 20));
        const ms = await probe.fireOne(id);
        // Discard warm-up samples.
        if (id > 5) times.push(ms);
      }
      return { "p50": quantile(times, 0.5), "p99": quantile(times, 0.99) };
    },
  };
}
