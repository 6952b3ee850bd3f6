import { waitFor } from "../../tests/support/wait_for.ts";
import { check } from "../harness/benchmark.ts";
import { median } from "../harness/statistics.ts";
import { openTables } from "../harness/tables.ts";
import { withConnectionLimit, withDelay } from "./access.ts";
import { now } from "./clock.ts";
import { drain, timeDrain } from "./drain.ts";
import { fire } from "./fire.ts";
import { delays } from "./latency.ts";
import type { Shape } from "./peer.ts";
import { type Name, peers } from "./peers.ts";
import { type Bench, Run } from "./run.ts";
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
      const { perSecond } = await timeDrain(run, await count(peers[name].unsettled));
      const succeeded = await count("select count(*) from owed.every_delivery where status = 'succeeded'");
      check(succeeded === n, `${succeeded} of ${n} jobs succeeded`);
      return { crash: idealRate(DEFAULTS.concurrency, callMs) / perSecond };
    },
  },
  {
    ...COMMON,
    name: "receivers",
    description: "jobs per second spread over 300 receivers, and as a share of the rate with one",
    labels: { receivers: "Jobs/s over 300 receivers", "receivers-share": "Share of the rate with one" },
    n: 15_000,
    rounds: 3,
    async run(bench, name, n) {
      const one = await noOpRate(bench, name, n, {});
      const many = await noOpRate(bench, name, n, { receivers: 300, routed: true });
      return { receivers: many, "receivers-share": many / one };
    },
  },
  {
    ...COMMON,
    name: "hotkey",
    description: "jobs per second on one ordered key, and as a share of the unordered rate",
    labels: { hotkey: "Jobs/s on one ordered key", "hotkey-share": "Share of the unordered rate" },
    n: 500,
    async run(bench, name, n) {
      // The unordered run needs more jobs to last long enough to be timed.
      const unordered = await noOpRate(bench, name, 10 * n, {});
      const ordered = await noOpRate(bench, name, n, { ordered: true });
      return { hotkey: ordered, "hotkey-share": ordered / unordered };
    },
  },
  {
    ...COMMON,
    name: "connection-limit",
    description: "handler calls per job, two processes, 50 ms writes, 20 connections allowed",
    labels: { "connection-limit": "Handler calls per job" },
    n: 600,
    async run(bench, name, n) {
      const shape = { ...DEFAULTS, writes: true, writeMs: 50 };
      await using run = await Run.begin(bench, name, shape, (url) => withConnectionLimit(url, 20));
      await run.fill(n);
      return { "connection-limit": (await timeDrain(run, n, 2)).calls / n };
    },
  },
  { ...largePayloads("large-payloads", 1), labels: { "large-payloads": "Peak memory, MB" } },
  { ...largePayloads("large-payloads-10x", 10), names: ["owed"] },
  {
    ...COMMON,
    name: "round-trip",
    description: "fire, drain-writes and drain through a proxy that adds 2 ms to each round trip",
    labels: {
      "round-trip-ms": "Measured round trip, ms",
      "round-trip-fire": "Transactions/s that write a row and fire",
      "round-trip-writes": "Jobs/s, one insert each, exactly once",
      "round-trip-drain": "Jobs/s, no-op handler",
    },
    n: 1_000,
    async run(bench, name, n) {
      const begin = (shape: Partial<Shape>) => Run.begin(bench, name, shape, (url) => withDelay(url, 2));
      await using writing = await begin(exactlyOnce(name));
      await using noOp = await begin({});
      await noOp.fill(15 * n);
      return {
        "round-trip-ms": await roundTripMs(writing.url),
        "round-trip-fire": await fire(writing, n),
        "round-trip-writes": (await drain(writing, n)).perSecond,
        "round-trip-drain": (await drain(noOp, 15 * n)).perSecond,
      };
    },
  },
];

function isolation(name: string, backlog: number, callMs: number): Workload {
  return {
    ...COMMON,
    name,
    description: `longest wait in milliseconds of a healthy receiver beside a ${name} one with ${backlog} jobs`,
    labels: { [name]: `Longest wait beside a ${name} receiver, ms` },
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
    n: 800,
    async run(bench, contestant, n) {
      const note = "x".repeat(1_000_000);
      await using run = await Run.begin(bench, contestant, DEFAULTS);
      await run.fill(times * n, () => ({ note }), 10);
      return { [name]: (await drain(run, times * n)).peakMegabytes };
    },
  };
}

async function noOpRate(bench: Bench, name: Name, n: number, shape: Partial<Shape>): Promise<number> {
  await using run = await Run.begin(bench, name, { settings: {}, ...shape });
  await run.fill(n, (id) => ({ to: id % run.shape.receivers }));
  return (await drain(run, n)).perSecond;
}

function idealRate(concurrency: number, callMs: number): number {
  return concurrency * 1000 / callMs;
}

async function roundTripMs(url: string): Promise<number> {
  await using tables = openTables(url);
  const times: number[] = [];
  for (let i = 0; i < 25; i++) {
    const startedAt = now();
    await tables.run("select 1");
    times.push(now() - startedAt);
  }
  return median(times);
}
