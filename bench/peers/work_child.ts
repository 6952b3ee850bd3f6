/**
 * A worker process: `work_child.ts <name> <url> <shape>`. Starts on the first line of stdin, reports progress, and
 * prints its peak memory when stdin closes.
 * @module
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { peakMegabytes } from "../harness/peak_memory.ts";
import { now, type Phase } from "./clock.ts";
import type { Shape } from "./peer.ts";
import { type Name, peers } from "./peers.ts";

/** The number of jobs received so far, and when the first arrived. */
export interface Progress {
  readonly received: number;
  readonly firstAt: number;
  readonly at: number;
}

const REPORT_INTERVAL_MS = 5;

const [name, url = "", text = ""] = process.argv.slice(2);
const shape: Shape = JSON.parse(text);
const report = (reported: Progress | Phase | { readonly peakMegabytes: number }) =>
  console.log(JSON.stringify(reported));
const write = shape.ownWrite && (await import("./own_writes.ts")).ownWriter(url, shape);
let received = 0;
let reported = 0;
let firstAt = 0;

const peer = await peers[name as Name]();
const start = await peer.openWorker(url, shape, (job) => {
  if (job.background) return sleep(job.callMs);
  if (shape.measuresLatency && !job.callMs) report({ job: job.id, at: now() });
  received += 1;
  firstAt ||= now();
  return job.callMs ? sleep(job.callMs) : write?.(job);
});
console.log("ready");

for await (const _start of createInterface({ input: process.stdin })) {
  start().catch((error) => (console.error(error), process.exit(1)));
  if (!shape.measuresLatency) setInterval(tellProgress, REPORT_INTERVAL_MS);
}
report({ peakMegabytes: peakMegabytes() });
process.exit(0);

function tellProgress(): void {
  if (received === reported) return;
  reported = received;
  report({ received, firstAt, at: now() });
}
