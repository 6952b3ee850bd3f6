import { waitFor } from "../../tests/support/wait_for.ts";
import { check } from "../harness/benchmark.ts";
import { openTables } from "../harness/tables.ts";
import { type Access, withConnectionLimit, withDelay } from "./access.ts";
import { drain, timeDrain } from "./drain.ts";
import { fire } from "./fire.ts";
import { delays } from "./latency.ts";
import type { Shape } from "./peer.ts";
import { Run } from "./run.ts";
import { Workers } from "./workers.ts";
import { exactlyOnce, LIBRARIES, type Workload } from "./workload.ts";

const COMMON = { names: LIBRARIES, exclusive: true, rounds: 1 };
/** owed's default settings, and the same concurrency for the peers. */
export const DEFAULTS = { settings: {}, concurrency: 10 };
/** How long a healthy job may wait before it counts as blocked. */
export const BLOCKED_MS = 3_000;

/** Workloads with slow services, many receivers, crashes and a constrained database. */
export const production: readonly Workload[] = [
  isolation("hung", 50, 3_600_000),
  isolation("slow", 500, 2_000),
  {
    ...COMMON,
    name: "io",
    description: "share of the ideal rate with 100 ms calls, 200 at once",
    labels: { io: "Share of the ideal rate" },
    n: 6_000,
    async run(bench, name, n) {
      const [concurrency, callMs] = [200, 100];
      await using run = await Run.begin(bench, name, { ...DEFAULTS, concurrency });
      await run.fill(n, () => ({ callMs }));
      return { io: (await drain(run, n)).perSecond / idealRate(concurrency, callMs) };
    },
  },
  {
    ...COMMON,
    name: "crash",
    description: "multiple of the ideal time for 200 ms calls, after a SIGKILL and the expiry of its leases",
    labels: { crash: "Multiple of the ideal time" },
    costs: ["crash"],
    n: 100,
    names: ["owed"],
    async run(bench, name, n) {
      const callMs = 200;
      await using run = await Run.begin(bench, name, { ...DEFAULTS, settings: { lease: { seconds: 2 } } });
      await run.fill(n, () => ({ callMs }));
      {
        await using killed = await Workers.start(run);
        await killed.until(() => killed.received >= Math.min(n, DEFAULTS.concurrency), "every slot to be in use");
      }
      await using tables = openTables(run.db.url);
      const count = async (sql: string) => (await tables.numbers(sql))[0]!;
      const leased = "select count(*) from owed.deliveries where leased_until > now()";
      await waitFor(async () => await count(leased) === 0, { what: "the leases to lapse" });
      const { perSecond } = await timeDrain(run, await count(run.peer.unsettled));
      const succeeded = await count("select count(*) from owed.every_delivery where status = 'succeeded'");
      check(succeeded === n, `${succeeded} of ${n} jobs succeeded`);
      return { crash: idealRate(DEFAULTS.concurrency, callMs) / perSecond };
    },
  },
  noOp("receivers", "300 receivers", 100_000, { receivers: 300, routed: true }),
  noOp("hotkey", "one ordered key", 1_500, { keys: 1 }),
  noOp("ten-keys", "ten ordered keys", 5_000, { keys: 10 }),
  {
    ...COMMON,
    name: "connection-limit",
    description: "handler calls per job, two processes, 50 ms writes, 20 connections allowed",
    labels: { "connection-limit": "Handler calls per job" },
    costs: ["connection-limit"],
    n: 600,
    async run(bench, name, n) {
      const shape = { ...DEFAULTS, writes: true, writeMs: 50 };
      await using run = await Run.begin(bench, name, shape, (url) => withConnectionLimit(url, 20));
      await run.fill(n);
      return { "connection-limit": (await timeDrain(run, n, 2)).calls / n };
    },
  },
  largePayloads("large-payloads", 1),
  { ...largePayloads("large-payloads-10x", 10), names: ["owed"] },
  delayed("fire", "Write a row and fire at 2 ms, transactions/s", 1_000, async (bench, name, n) => {
    await using run = await Run.withBacklog(bench, name, 0, {}, withTwoMs);
    return await fire(run, n);
  }),
  delayed("writes", "One insert each, exactly once, at 2 ms, jobs/s", 3_000, async (bench, name, n) => {
    await using run = await Run.withBacklog(bench, name, n, exactlyOnce(name), withTwoMs);
    return (await drain(run, n)).perSecond;
  }),
  delayed("drain", "No-op handler at 2 ms, jobs/s", 15_000, async (bench, name, n) => {
    await using run = await Run.withBacklog(bench, name, n, {}, withTwoMs);
    return (await drain(run, n)).perSecond;
  }),
];

function delayed(
  what: string,
  label: string,
  n: number,
  rate: (...args: Parameters<Workload["run"]>) => Promise<number>,
): Workload {
  const name = `round-trip-${what}`;
  return {
    ...COMMON,
    name,
    description: `${what} through a proxy that adds at least 2 ms to each round trip; per second`,
    labels: { [name]: label },
    n,
    run: async (...args) => ({ [name]: await rate(...args) }),
  };
}

function withTwoMs(url: string): Promise<Access> {
  return withDelay(url, 2);
}

function isolation(name: string, backlog: number, callMs: number): Workload {
  return {
    ...COMMON,
    name,
    description: `longest wait in milliseconds of a healthy receiver beside a ${name} one with ${backlog} jobs`,
    labels: { [name]: `Longest wait beside a ${name} receiver, ms` },
    costs: [name],
    n: 20,
    async run(bench, contestant, n) {
      const shape = { ...DEFAULTS, receivers: 2, routed: true, measuresLatency: true };
      await using run = await Run.begin(bench, contestant, shape);
      await run.fill(backlog, () => ({ to: 1, callMs }));
      return { [name]: Math.max(...await delays(run, n, BLOCKED_MS)) };
    },
  };
}

function largePayloads(name: string, times: number): Workload {
  return {
    ...COMMON,
    name,
    description: `peak RSS in megabytes while draining ${(times * 800).toLocaleString("en")} payloads of 1 MB`,
    labels: { [name]: "Peak memory, MB" },
    costs: [name],
    n: 800,
    async run(bench, contestant, n) {
      const note = "x".repeat(1_000_000);
      await using run = await Run.begin(bench, contestant, DEFAULTS);
      await run.fill(times * n, () => ({ note }), 10);
      return { [name]: (await drain(run, times * n)).peakMegabytes };
    },
  };
}

function noOp(name: string, over: string, n: number, shape: Partial<Shape>): Workload {
  return {
    ...COMMON,
    name,
    description: `no-op jobs per second over ${over}`,
    labels: { [name]: `No-op handler, ${over}, jobs/s` },
    n,
    rounds: 3,
    async run(bench, contestant, n) {
      await using run = await Run.withBacklog(bench, contestant, n, { settings: {}, ...shape });
      return { [name]: (await drain(run, n)).perSecond };
    },
  };
}

function idealRate(concurrency: number, callMs: number): number {
  return concurrency * 1000 / callMs;
}
