import { createOutbox, event, fire, type Lanes, type Outbox, type Receiver, receiver, runRelay } from "../../mod.ts";
import { idle, seed, storageAt } from "../contestants/owed.ts";
import { type Job, jobOf } from "../harness/job.ts";
import type { OpenDatabase, Resources } from "../harness/resources.ts";
import { type Benchmark, check, type Contestant } from "../harness/benchmark.ts";
import { quantile } from "../harness/statistics.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

const Flood = event<Job>("bench.flood");
const Single = event<Job>("bench.single");

const CLAIMS = 20;
const CLAIMED = 100;

/** Measures how one receiver's backlog affects receivers in the same lane and in other lanes. */
export function laneBenchmarks(resources: Resources): Benchmark[] {
  return (["postgres", "libsql"] as const).flatMap((backend): Benchmark[] => {
    const open = () => resources[backend]();
    return [
      {
        name: `lanes/${backend}`,
        description: "claiming 100 rows with a backlog in another lane; milliseconds",
        n: 100_000,
        contestants: [claiming("owed, no backlog", open, () => 0), claiming("owed", open, (n) => n)],
        targets: [{ contestant: "owed", figure: "ms", of: "ratio", below: 1.5 }],
      },
      {
        name: `fair/${backend}`,
        description: "commit to receiver start while another receiver in the lane has a backlog; milliseconds",
        n: 100_000,
        contestants: [
          waiting("owed, oldest first", open),
          waiting("owed, fair", open, { default: { order: "fair" } }),
        ],
        targets: [{ contestant: "owed, fair", figure: "ms", of: "figure", below: 1_000 }],
      },
    ];
  });
}

function claiming(name: string, open: OpenDatabase, beside: (n: number) => number): Contestant {
  return {
    name,
    async run(n) {
      await using db = await open();
      await using outbox = outboxAt(db.url, [
        receiver(Flood, "bench.flooded", idle, { lane: "bulk" }),
        receiver(Single, "bench.other", idle),
      ]);
      await seed(outbox, beside(n), Flood);
      await seed(outbox, CLAIMS * CLAIMED, Single);
      await db.settle();
      const receivers = [{ key: "bench.other", leaseMs: 60_000 }];
      const times: number[] = [];
      for (let i = 0; i < CLAIMS; i++) {
        const began = performance.now();
        const rows = await backendOf(outbox.storage).claim({ worker: "bench", receivers, limit: CLAIMED });
        times.push(performance.now() - began);
        check(rows.length === CLAIMED, `a claim returned ${rows.length} rows, expected ${CLAIMED}`);
      }
      return { ms: quantile(times, 0.5) };
    },
  };
}

function waiting(name: string, open: OpenDatabase, lanes: Lanes = {}): Contestant {
  return {
    name,
    async run(n) {
      await using db = await open();
      const [flooded, received, stop] = [
        Promise.withResolvers<void>(),
        Promise.withResolvers<void>(),
        new AbortController(),
      ];
      await using outbox = outboxAt(db.url, [
        receiver(Flood, "bench.flooded", () => flooded.resolve()),
        receiver(Single, "bench.other", () => received.resolve()),
      ], lanes);
      await seed(outbox, n, Flood);
      await db.settle();
      const relaying = runRelay(outbox, { signal: stop.signal });
      await flooded.promise;
      await outbox.transaction((tx) => fire(tx, Single(jobOf(n))));
      const committedAt = performance.now();
      await received.promise;
      const ms = performance.now() - committedAt;
      stop.abort();
      await relaying;
      return { ms };
    },
  };
}

function outboxAt(url: string, receivers: readonly Receiver[], lanes: Lanes = {}): Outbox {
  return createOutbox({ storage: storageAt(url), receivers, lanes });
}
