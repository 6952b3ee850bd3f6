import { setTimeout as sleep } from "node:timers/promises";
import { type Job, jobOf } from "../harness/job.ts";
import { openTables } from "../harness/tables.ts";
import { now } from "./clock.ts";
import { delays } from "./latency.ts";
import type { Name } from "./peers.ts";
import { BLOCKED_MS, DEFAULTS } from "./production.ts";
import { type Bench, Run } from "./run.ts";
import { Workers } from "./workers.ts";
import type { Workload } from "./workload.ts";

const COMMON = { names: ["pgboss", "owed"], exclusive: true, rounds: 1 } as const;
const SHAPE = { ...DEFAULTS, targets: true };
const HUNG_MS = 3_600_000;
/** The longest time over which a rate is measured. */
const WINDOW_MS = 5_000;

interface Rate {
  readonly perSecond: number;
  readonly peakMegabytes: number;
}

/** Workloads in which healthy work competes with broken or slow targets. */
export const targets: readonly Workload[] = [
  longestWait("targets-hung", "a hung target", 50, 1, HUNG_MS),
  longestWait("targets-slow", "a slow target", 5_000, 1, 2_000),
  longestWait("targets-20-slow", "20 slow targets", 5_000, 20, 2_000),
  {
    ...COMMON,
    name: "targets-all-slow",
    description: "share of the ideal rate when all of 20 targets take 1.2 seconds per call",
    labels: { "targets-all-slow": "Share of the ideal rate" },
    n: 50,
    async run(bench, name, n) {
      const callMs = 1_200;
      await using run = await Run.begin(bench, name, SHAPE);
      await run.fill(2 * n + 100, (id) => ({ callMs, target: `slow${id % 20}` }));
      await using workers = await Workers.start(run);
      // Skip the first calls, before the targets are known to be slow.
      await workers.until(() => workers.received > 20, `${name} to call every target`);
      const calls = Math.ceil(n / SHAPE.concurrency);
      // Calls start in waves, so measure a whole number of them, from the middle of one.
      await sleep(callMs / 2);
      const before = workers.received;
      await sleep(calls * callMs);
      return { "targets-all-slow": (workers.received - before) / (calls * SHAPE.concurrency) };
    },
  },
  {
    ...COMMON,
    name: "targets-backlog",
    description: "jobs per second of five healthy targets as a hung target's backlog grows, or other targets wait",
    labels: {
      "targets-backlog": "Healthy jobs/s beside 10,000 blocked",
      "targets-backlog-1m": "Share of that rate beside 1,000,000",
      "targets-waiting": "Share with 10,000 other targets waiting",
      "targets-memory": "Peak memory in those runs, MB",
    },
    costs: ["targets-memory"],
    n: 10_000,
    // pg-boss's workers fetch one job at a time here, so its rate would mostly show the size of a fetch.
    names: ["owed"],
    async run(bench, name, n) {
      const small = await besideBacklog(bench, name, n, { blocked: n, waiting: 0 });
      const waiting = await besideBacklog(bench, name, n, { blocked: n, waiting: n });
      const large = await besideBacklog(bench, name, n, { blocked: 100 * n, waiting: 0 });
      return {
        "targets-backlog": small.perSecond,
        "targets-backlog-1m": large.perSecond / small.perSecond,
        "targets-waiting": waiting.perSecond / small.perSecond,
        "targets-memory": Math.max(small.peakMegabytes, waiting.peakMegabytes, large.peakMegabytes),
      };
    },
  },
  {
    ...COMMON,
    name: "share",
    description: "share of its rate that a receiver of 50 ms calls keeps beside a backlog of one-second calls",
    labels: { share: "Share of the rate alone" },
    n: 600,
    // pg-boss's queues do not share workers.
    names: ["owed"],
    async run(bench, name, n) {
      async function beside(backlog: number): Promise<number> {
        await using run = await Run.begin(bench, name, { ...DEFAULTS, receivers: 2, routed: true });
        await run.fill(backlog, () => ({ to: 1, callMs: 1_000, background: true }));
        await run.fill(n, () => ({ callMs: 50 }));
        return (await rate(run, n)).perSecond;
      }
      return { share: await beside(1_000) / await beside(0) };
    },
  },
];

function longestWait(name: string, beside: string, backlog: number, count: number, callMs: number): Workload {
  return {
    ...COMMON,
    name,
    description: `longest wait in milliseconds of healthy targets beside ${beside} with ${backlog} jobs`,
    labels: { [name]: `Longest wait beside ${beside}, ms` },
    costs: [name],
    n: 20,
    async run(bench, contestant, n) {
      await using run = await Run.begin(bench, contestant, { ...SHAPE, measuresLatency: true });
      await run.fill(backlog, (id) => ({ target: `broken${id % count}`, callMs }));
      return { [name]: Math.max(...await delays(run, n, BLOCKED_MS)) };
    },
  };
}

async function besideBacklog(
  bench: Bench,
  name: Name,
  n: number,
  { blocked, waiting }: { blocked: number; waiting: number },
): Promise<Rate> {
  await using run = await Run.begin(bench, name, SHAPE);
  await using tables = openTables(run.db.url);
  const job: Job = { ...jobOf(0), callMs: HUNG_MS, background: true };
  await tables.run(run.peer.seed!(`select i, '${JSON.stringify(job)}'::json as payload,
    case when i <= ${blocked} then 'hung' else 'waiting' || i end as target,
    case when i <= ${blocked} then now() else now() + interval '1 day' end as due
    from generate_series(1, ${blocked + waiting}) i`));
  // Enough for several seconds, so that a worker's start-up does not dominate the rate.
  await run.fill(8 * n);
  return await rate(run, 8 * n);
}

/** Measures handler calls from the first until n have started or the window ends. Zero if none starts within a window. */
async function rate(run: Run, n: number): Promise<Rate> {
  await run.db.settle();
  await using workers = await Workers.start(run);
  const startedAt = now();
  const elapsedMs = () => now() - (workers.progress()[0]?.firstAt ?? startedAt);
  await workers.until(() => workers.received >= n || elapsedMs() > WINDOW_MS, `${run.name} to receive ${n} jobs`);
  return { perSecond: workers.received / elapsedMs() * 1000, peakMegabytes: await workers.peakMegabytes() };
}
