import { check } from "../harness/benchmark.ts";
import { checkEffects, openTables } from "../harness/tables.ts";
import { now } from "./clock.ts";
import type { Run } from "./run.ts";
import { Workers } from "./workers.ts";

/** The measurements of one drain. */
export interface Drained {
  readonly perSecond: number;
  readonly peakMegabytes: number;
  readonly calls: number;
}

/** Like `timeDrain`, and verifies that every job ran and succeeded exactly once. */
export async function drain(run: Run, n: number, processes = 1): Promise<Drained> {
  const drained = await timeDrain(run, n, processes);
  // Every job was acknowledged, so n calls means exactly one call per job.
  check(drained.calls === n, `${run.name} received ${drained.calls} jobs of ${n}`);
  await checkSuccesses(run, n);
  return drained;
}

/** Verifies that n jobs succeeded at their first attempt, if the peer keeps a record of that. */
export async function checkSuccesses(run: Run, n: number): Promise<void> {
  const { succeeded } = run.peer;
  await using tables = openTables(run.db.url);
  const [kept] = succeeded ? await tables.numbers(succeeded) : [n];
  check(kept === n, `${run.name} keeps ${kept} successes of ${n}`);
}

/** Drains n queued jobs, timed from the first handler call to the last acknowledgement. */
export async function timeDrain(run: Run, n: number, processes = 1): Promise<Drained> {
  const { unsettled } = run.peer;
  await run.db.settle();
  await using tables = openTables(run.db.url);
  // Also opens the connection before the clock starts.
  const [queued] = await tables.numbers(unsettled);
  check(queued === n, `${run.name} has ${queued} jobs queued of ${n}`);
  await using workers = await Workers.start(run, processes);
  await workers.until(() => workers.received >= n, `${run.name} to receive ${n} jobs`);
  await workers.until(async () => (await tables.numbers(unsettled))[0] === 0, `${run.name} to acknowledge ${n} jobs`);
  const startedAt = Math.min(...workers.progress().map(({ firstAt }) => firstAt));
  const perSecond = n / (now() - startedAt) * 1000;
  if (run.shape.writes || run.shape.ownWrite) await checkEffects(run.db.url, n);
  return { perSecond, calls: workers.received, peakMegabytes: await workers.peakMegabytes() };
}

/** Returns the throughput over the first n jobs, excluding their first and last 10%. */
export async function drainSlice(run: Run, n: number, all: number): Promise<number> {
  await run.db.settle();
  await using workers = await Workers.start(run);
  await workers.until(() => workers.received >= n, `${run.name} to receive ${n} jobs`);
  const [from, to] = [workers.progressAt(n * 0.1), workers.progressAt(n * 0.9)];
  check(to.at > from.at, `all ${n} jobs arrived at once; increase --n to measure a slice`);
  await using tables = openTables(run.db.url);
  const [left] = await tables.numbers(run.peer.unsettled);
  check(all - left! <= workers.received, `${run.name} acknowledged ${all - left!} jobs, and received fewer`);
  return (to.received - from.received) / (to.at - from.at) * 1000;
}
