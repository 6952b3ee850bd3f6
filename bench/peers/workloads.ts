import type { Figures } from "../harness/benchmark.ts";
import { quantile } from "../harness/statistics.ts";
import { backlogs } from "./backlogs.ts";
import { broadcast } from "./broadcast.ts";
import { drain, type Drained } from "./drain.ts";
import { fire } from "./fire.ts";
import { delays } from "./latency.ts";
import type { Shape } from "./peer.ts";
import { production } from "./production.ts";
import { Run } from "./run.ts";
import { targets } from "./targets.ts";
import { DEFAULT_CONTESTANTS, exactlyOnce, LIBRARIES, type Workload } from "./workload.ts";

/** The workloads whose results are in the README files, in the order of their rows. */
export const PUBLISHED: readonly string[] = [
  "fire",
  "drain",
  "receivers",
  "broadcast",
  "hotkey",
  "ten-keys",
  "drain-writes",
  "round-trip-writes",
  "latency",
  "drain-batches",
];

export const workloads: readonly Workload[] = [
  {
    name: "fire",
    description: "transactions per second, each writing a business row and an event, on 10 connections",
    labels: { fire: "Write a row and fire, transactions/s" },
    n: 8_000,
    names: ["raw", "raw-notify", "graphile", "pgboss", "transactional-outbox", "owed"],
    async run(bench, name, n) {
      await using run = await Run.withBacklog(bench, name, 0);
      return { fire: await fire(run, n) };
    },
  },
  {
    name: "drain",
    description: "jobs per second, one process, no-op receivers; memory: peak RSS in megabytes",
    labels: { drain: "No-op handler, jobs/s", memory: "Peak memory in that run, MB" },
    costs: ["memory"],
    n: 150_000,
    names: [...DEFAULT_CONTESTANTS, "owed-lean"],
    run: draining(({ perSecond, peakMegabytes }) => ({ drain: perSecond, memory: peakMegabytes })),
  },
  {
    name: "drain-keyed",
    description: "the same with a key on each event, which a context must keep out of logs",
    costs: ["memory-keyed"],
    n: 150_000,
    names: ["owed"],
    run: draining(
      ({ perSecond, peakMegabytes }) => ({ "drain-keyed": perSecond, "memory-keyed": peakMegabytes }),
      { unorderedKeys: true },
    ),
  },
  {
    name: "drain-10x",
    description: "drain with n jobs and with ten times as many; share-10x: the second rate divided by the first",
    costs: ["memory-1x", "memory-10x"],
    n: 150_000,
    names: ["owed"],
    async run(bench, name, n) {
      async function drainBacklog(size: number): Promise<Drained> {
        await using run = await Run.withBacklog(bench, name, size);
        return await drain(run, size);
      }
      const small = await drainBacklog(n);
      const large = await drainBacklog(10 * n);
      return {
        "drain-1x": small.perSecond,
        "drain-10x": large.perSecond,
        "share-10x": large.perSecond / small.perSecond,
        "memory-1x": small.peakMegabytes,
        "memory-10x": large.peakMegabytes,
      };
    },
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
    labels: { "drain-plain": "One insert each, at least once, jobs/s" },
    n: 10_000,
    names: LIBRARIES,
    exclusive: true,
    run: draining(({ perSecond }) => ({ "drain-plain": perSecond }), { ownWrite: "plain", concurrency: 10 }),
  },
  {
    name: "drain-writes",
    description: "jobs per second, one process, one insert per job that commits exactly once, 10 at once",
    labels: { "drain-writes": "One insert each, exactly once, jobs/s", "writes-memory": "Peak memory in that run, MB" },
    costs: ["writes-memory"],
    n: 15_000,
    names: ["raw", "graphile", "pgboss", "transactional-outbox", "owed"],
    async run(bench, name, n) {
      await using run = await Run.withBacklog(bench, name, n, exactlyOnce(name));
      const { perSecond, peakMegabytes } = await drain(run, n);
      return { "drain-writes": perSecond, "writes-memory": peakMegabytes };
    },
  },
  {
    name: "drain-batches",
    description: "jobs per second, one process, one insert and one transaction per 500 jobs, 4 at once",
    labels: { "drain-batches": "One insert and transaction per 500, jobs/s" },
    n: 100_000,
    names: ["pgboss", "owed"],
    exclusive: true,
    run: draining(({ perSecond }) => ({ "drain-batches": perSecond }), { writes: true, batch: 500, concurrency: 4 }),
  },
  {
    name: "latency",
    description: "milliseconds from a commit to the start of a receiver in another process, p50, p95 and p99",
    labels: { latency: "Commit to handler start, median ms", "latency-p95": "The same, 95th percentile, ms" },
    costs: ["latency", "latency-p95"],
    n: 100,
    names: DEFAULT_CONTESTANTS,
    async run(bench, name, n) {
      await using run = await Run.withBacklog(bench, name, 0, { measuresLatency: true });
      const times = await delays(run, n);
      return {
        latency: quantile(times, 0.5),
        "latency-p95": quantile(times, 0.95),
        "latency-p99": quantile(times, 0.99),
      };
    },
  },
  broadcast,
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
    await using run = await Run.withBacklog(bench, name, n, shape);
    return figuresOf(await drain(run, n, processes));
  };
}
