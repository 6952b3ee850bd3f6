import { check } from "../harness/benchmark.ts";
import { jobOf } from "../harness/job.ts";
import { openTables } from "../harness/tables.ts";
import { now } from "./clock.ts";
import { checkSuccesses } from "./drain.ts";
import { Run } from "./run.ts";
import { Workers } from "./workers.ts";
import type { Workload } from "./workload.ts";

const WARM_UP_EVENTS = 2;
const TIMED_EVENTS = 5;

/** Sends events to the same n targets, as a webhook to every customer does. Each event waits for the previous one. */
export const broadcast: Workload = {
  name: "broadcast",
  description: "no-op deliveries per second of events that each go to the same n targets",
  labels: { broadcast: "No-op handler, repeated broadcast, deliveries/s" },
  n: 10_000,
  // The peers would write a job for each target, which is the workload `drain`.
  names: ["owed"],
  exclusive: true,
  async run(bench, name, n) {
    await using run = await Run.begin(bench, name, { targetsPerJob: n });
    await using tables = openTables(run.db.url);
    await using writer = await run.peer.openWriter(run.url, run.shape, 1);
    await using workers = await Workers.start(run);
    let elapsedMs = 0;
    for (let fired = 1; fired <= WARM_UP_EVENTS + TIMED_EVENTS; fired++) {
      await writer.fire(jobOf(fired));
      const committedAt = now();
      await workers.until(() => workers.received >= fired * n, `${name} to call ${n} targets`);
      await workers.until(async () => (await tables.numbers(run.peer.unsettled))[0] === 0, `${name} to acknowledge`);
      if (fired > WARM_UP_EVENTS) elapsedMs += now() - committedAt;
      check(workers.received === fired * n, `${name} made ${workers.received} calls for ${fired * n} deliveries`);
    }
    await checkSuccesses(run, workers.received);
    return { broadcast: TIMED_EVENTS * n / elapsedMs * 1000 };
  },
};
