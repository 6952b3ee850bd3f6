import type { Core, OutboxSetup } from "../core.ts";
import { deliveryStateOf } from "../delivery/state.ts";
import { ALL_EVENTS } from "../storage/sql/fragments.ts";
import type { UpkeepTask } from "./upkeep.ts";
import { eventLogQueries } from "../storage/sql/queries/event_log.ts";

/** How many full runs follow any activity. The second finds rows that were uncommitted or locked during the first. */
const FULL_RUNS = 2;
/** The longest time between full runs. It is under an hour, so that an hourly task always runs in full. */
const MAX_IDLE_MS = 55 * 60_000;

/**
 * Wraps a periodic maintenance task, and tells it whether the outbox is idle: over its last runs, no process has fired
 * an event and this one has settled no attempt. The task can then skip its full run, which reads every scheduled row
 * and would cost money on a database that meters reads.
 *
 * This misses operators' changes and other processes' deliveries, so the task also runs in full about once an hour.
 */
export function idleAware(
  core: OutboxSetup & Pick<Core, "observers">,
  run: (isIdle: boolean, signal: AbortSignal) => Promise<void>,
): UpkeepTask["run"] {
  let previous: string | undefined;
  let runsSinceActivity = 0;
  let fullRunAt = -Infinity;
  return async (signal) => {
    const now = core.clock.monotonic();
    // A custom storage may be unable to list events. In an outage, the task itself reports the error.
    const current = await latestActivity(core).catch(() => undefined);
    if (current === undefined || current !== previous) runsSinceActivity = 0;
    previous = current;
    const isIdle = runsSinceActivity >= FULL_RUNS && now - fullRunAt < MAX_IDLE_MS;
    await run(isIdle, signal);
    runsSinceActivity++;
    if (!isIdle) fullRunAt = now;
  };
}

/** Identifies the newest event and this process's latest settlement. */
async function latestActivity(core: OutboxSetup & Pick<Core, "observers">): Promise<string> {
  const [newest] = await core.storage.queries(eventLogQueries).headers({ ...ALL_EVENTS, order: "desc" }, {}, 1);
  return `${newest?.id} ${deliveryStateOf(core).settledAttempts}`;
}
