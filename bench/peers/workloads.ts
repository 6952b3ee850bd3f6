import type { Figures } from "../harness/benchmark.ts";
import { quantile } from "../harness/statistics.ts";
import { backlogs } from "./backlogs.ts";
import { drain, type Drained } from "./drain.ts";
import { fire } from "./fire.ts";
import { delays } from "./latency.ts";
import type { Shape } from "./peer.ts";
import { production } from "./production.ts";
import { Run } from "./run.ts";
import { targets } from "./targets.ts";
import { DEFAULT_CONTESTANTS, exactlyOnce, LIBRARIES, type Workload } from "./workload.ts";

/** Maps the numbered aliases of workloads and figures to their names. */
export const LEGACY_NAMES: ReadonlyMap<string, string> = new Map([
  ["w1", "fire"],
  ["w2", "drain"],
  ["w3", "drain-parallel"],
  ["w4", "drain-writes"],
  ["w5", "latency"],
  ["w5-p99", "latency-p99"],
  ["w6", "backlog"],
  ["w6-10k", "backlog-10k"],
  ["w6-100k", "backlog-100k"],
  ["w6-500k", "backlog-500k"],
  ["w6-settled", "backlog-settled"],
  ["w6-held", "backlog-snapshot"],
  ["w7", "memory"],
  ["w8", "fan-out"],
  ["w8-in", "fan-out-fire"],
  ["w8-out", "fan-out-drain"],
]);

export const workloads: readonly Workload[] = [
  {
    name: "fire",
    description: "transactions per second, each writing a business row and an event, on 10 connections",
    labels: { fire: "Transactions/s that write a row and fire" },
    n: 4_000,
    names: ["raw", "raw-notify", "graphile", "pgboss", "transactional-outbox", "owed"],
    async run(bench, name, n) {
      await using run = await Run.begin(bench, name);
      return { fire: await fire(run, n) };
    },
  },
  {
    name: "drain",
    secondFigure: "memory",
    description: "jobs per second, one process, no-op receivers; memory: peak RSS in megabytes",
    labels: { drain: "Jobs/s, no-op handler", memory: "Peak memory in that run, MB" },
    n: 40_000,
    names: [...DEFAULT_CONTESTANTS, "owed-lean"],
    run: draining(({ perSecond, peakMegabytes }) => ({ drain: perSecond, memory: peakMegabytes })),
  },
  {
    name: "drain-parallel",
    description: "jobs per second, four processes, no-op receivers",
    n: 40_000,
    names: DEFAULT_CONTESTANTS,
    run: draining(({ perSecond }) => ({ "drain-parallel": perSecond }), {}, 4),
  },
  {
    name: "drain-plain",
    description: "jobs per second, one process, one autocommitted insert per job, 10 at once",
    labels: { "drain-plain": "Jobs/s, one insert each, at least once" },
    n: 10_000,
    names: LIBRARIES,
    exclusive: true,
    run: draining(({ perSecond }) => ({ "drain-plain": perSecond }), { ownWrite: "plain", concurrency: 10 }),
  },
  {
    name: "drain-writes",
    description: "jobs per second, one process, one insert per job that commits exactly once, 10 at once",
    labels: { "drain-writes": "Jobs/s, one insert each, exactly once" },
    n: 5_000,
    names: ["raw", "graphile", "pgboss", "transactional-outbox", "owed"],
    run: (bench, name, n) =>
      draining(({ perSecond }) => ({ "drain-writes": perSecond }), exactlyOnce(name))(bench, name, n),
  },
  {
    name: "drain-batches",
    description: "jobs per second, one process, one insert and one transaction per 500 jobs, 4 at once",
    labels: { "drain-batches": "Jobs/s, one insert and transaction per 500" },
    n: 40_000,
    names: ["pgboss", "owed"],
    exclusive: true,
    run: draining(({ perSecond }) => ({ "drain-batches": perSecond }), { writes: true, batch: 500, concurrency: 4 }),
  },
  {
    name: "latency",
    description: "milliseconds from a commit to the start of a receiver in another process, p50 and p99",
    labels: { latency: "Commit to handler start, median ms", "latency-p99": "The same, p99" },
    n: 150,
    names: DEFAULT_CONTESTANTS,
    async run(bench, name, n) {
      await using run = await Run.begin(bench, name, { measuresLatency: true });
      const times = await delays(run, n);
      return { latency: quantile(times, 0.5), "latency-p99": quantile(times, 0.99) };
    },
  },
  ...backlogs,
  {
    name: "fan-out",
    description: "events per second with five receivers, fired and then drained",
    n: 4_000,
    names: DEFAULT_CONTESTANTS,
    async run(bench, name, n) {
      const receivers = 5;
      await using run = await Run.begin(bench, name, { receivers });
      const rate = await fire(run, n);
      const { perSecond } = await drain(run, n * receivers);
      return { "fan-out-fire": rate, "fan-out-drain": perSecond / receivers };
    },
  },
  ...production,
  ...targets,
];

function draining(
  figuresOf: (drained: Drained) => Figures,
  shape: Partial<Shape> = {},
  processes = 1,
): Workload["run"] {
  return async (bench, name, n) => {
    await using run = await Run.begin(bench, name, shape);
    await run.fill(n);
    return figuresOf(await drain(run, n, processes));
  };
}
