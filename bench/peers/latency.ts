import { setTimeout as sleep } from "node:timers/promises";
import { check } from "../harness/benchmark.ts";
import { now, type Phase } from "./clock.ts";
import type { Run } from "./run.ts";
import { Workers } from "./workers.ts";

/** Unmeasured jobs that are sent first, for each measured one. */
const WARM_UP_PER_JOB = 0.25;
/** Time for a worker to go idle, or to fill its slots from a backlog. */
const STARTUP_MS = 500;

/**
 * Returns the milliseconds from each commit to the receiver's start in another process. With `timeoutMs`, jobs that
 * have not started that long after the last commit get `Infinity`.
 */
export async function delays(run: Run, n: number, timeoutMs = Infinity): Promise<readonly number[]> {
  const all = Math.ceil(n * WARM_UP_PER_JOB) + n;
  await run.db.settle();
  await using workers = await Workers.start(run);
  await sleep(STARTUP_MS);
  await using firing = run.start("fire_child.ts", all);
  const { code } = await firing.exited;
  const committed = momentsOf(firing.stdout);
  check(code === 0 && committed.size === all, `${run.name} fired ${committed.size} of ${all}: ${firing.stderr}`);
  const deadline = now() + timeoutMs;
  await workers.until(() => workers.lines().length >= all || now() > deadline, `${run.name} to receive ${all} jobs`);
  const received = momentsOf(workers.lines());
  check(received.size === workers.lines().length, `${run.name} received a job twice`);
  return [...committed].slice(-n).map(([job, at]) => (received.get(job) ?? Infinity) - at);
}

function momentsOf(lines: readonly string[]): Map<number, number> {
  return new Map(lines.map((line): Phase => JSON.parse(line)).map(({ job, at }) => [job, at]));
}
