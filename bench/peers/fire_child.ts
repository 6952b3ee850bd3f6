/**
 * A producer process: `fire_child.ts <name> <url> <shape> <n>`. Prints its throughput or, in latency runs, the time of
 * each commit.
 * @module
 */
import process from "node:process";
import { jobOf } from "../harness/job.ts";
import { inParallel } from "../harness/parallel.ts";
import { now, type Phase } from "./clock.ts";
import type { Shape } from "./peer.ts";
import { type Name, peers } from "./peers.ts";

const CONNECTIONS = 10;
/** The fraction of jobs used to warm up connections and prepared statements before timing. */
const WARM_UP = 0.25;

const [name, url = "", text = "", count] = process.argv.slice(2);
const shape: Shape = JSON.parse(text);
const n = Number(count);
const peer = await peers[name as Name]();
const writer = await peer.openWriter(url, shape, shape.measuresLatency ? 1 : CONNECTIONS);

if (shape.measuresLatency) await fireNowAndThen();
else await fireAtOnce();
await writer[Symbol.asyncDispose]();
process.exit(0);

async function fireAtOnce(): Promise<void> {
  const warm = Math.ceil(n * WARM_UP);
  await inParallel(CONNECTIONS, warm, (id) => writer.fire(jobOf(id)));
  const startedAt = now();
  await inParallel(CONNECTIONS, n - warm, (id) => writer.fire(jobOf(warm + id)));
  console.log(JSON.stringify({ perSecond: (n - warm) / (now() - startedAt) * 1000 }));
}

async function fireNowAndThen(): Promise<void> {
  const commits: Phase[] = [];
  for (let id = 0; id < n; id++) {
    await writer.fire(jobOf(id));
    commits.push({ job: id, at: now() });
    // Let the workers go idle, and the last notification leave. Jitter avoids synchronising with their timers.
    await new Promise((resolve) => setTimeout(resolve, 20 + Math.random() * 20));
  }
  // Printing after each commit would delay owed's notification, which postgres.js 4 writes once this code has yielded.
  for (const commit of commits) console.log(JSON.stringify(commit));
}
