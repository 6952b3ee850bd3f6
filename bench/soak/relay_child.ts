/**
 * A relay that delivers, prunes and reports progress until SIGTERM: `relay_child.ts <url>`.
 * @module
 */
import process from "node:process";
import postgres from "postgres";
import { createOutbox, event, receiver, runRelay } from "../../mod.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import type { Job } from "../harness/job.ts";
import { quantile } from "../harness/statistics.ts";
import type { RelayReport } from "./sample.ts";

/** The only setting that is not a default. With it, the tables reach their final size within minutes. */
const RETENTION = { seconds: 60 };
/** Kept short, because deliveries count as owed until they are reported. */
const REPORT_INTERVAL_MS = 100;
/** The latency is recomputed once per this many reports. */
const REPORTS_PER_SECOND = 1_000 / REPORT_INTERVAL_MS;

const [url = ""] = process.argv.slice(2);
let delivered = 0;
let latenciesMs: number[] = [];
let latencyP99Ms: number | null = null;
let reports = 0;

// Matches the producer's `outboxAt`. Importing that would also load libSQL, and add to the memory that is measured.
await using outbox = createOutbox({
  storage: postgresStorage(url, { driver: postgres }),
  receivers: [receiver(event<Job>("bench.fired"), "bench.receiver1", (_job, ctx) => {
    delivered++;
    latenciesMs.push(Date.now() - ctx.occurredAt.getTime());
  })],
  settings: { retention: RETENTION },
});
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
const timer = setInterval(report, REPORT_INTERVAL_MS);
await runRelay(outbox, { signal: stop.signal });
clearInterval(timer);

function report(): void {
  if (++reports % REPORTS_PER_SECOND === 0) {
    latencyP99Ms = latenciesMs.length === 0 ? null : quantile(latenciesMs, 0.99);
    latenciesMs = [];
  }
  const { rss, heapUsed } = process.memoryUsage();
  const [relayMegabytes, heapMegabytes] = [rss / 2 ** 20, heapUsed / 2 ** 20];
  console.log(JSON.stringify({ delivered, latencyP99Ms, relayMegabytes, heapMegabytes } satisfies RelayReport));
}
