/** Stands in for Deno Deploy: imports the example, collects its crons and runs each once. */
import assert from "node:assert/strict";

const jobs: (() => Promise<void>)[] = [];
Object.defineProperties(Deno, {
  cron: { value: (_name: string, _schedule: string, job: () => Promise<void>) => jobs.push(job) },
  serve: { value: () => assert.equal(jobs.length, 1) },
});
await import("../../examples/deno_cron.ts");
for (const job of jobs) await job();
// Deploy stops an idle instance; here its pool would keep the process alive.
Deno.exit();
