import type { OutboxSetup } from "../core.ts";
import { isUntaken, oldestQueuedTask, TASK_WORKER_HINT } from "../operations/inspect/queued_tasks.ts";
import type { UntakenTask } from "../operations/monitor/workers.ts";
import type { DeliveryRecord } from "../storage/contract/records.ts";
import { describeDuration } from "../util/duration.ts";
import { logger } from "../util/log.ts";
import { forgetWarning, warnOnce } from "../util/once.ts";

const log = logger(["relay"]);

/** How long a task may stay in its queue before it is reported. */
const UNTAKEN_AFTER_MS = 60_000;

/**
 * Finds tasks that no worker takes. They look like running deliveries, and the oldest gets a new claim whenever it is
 * enqueued again. So this follows one task of each receiver, across claims, until a worker takes it.
 */
export class TaskMonitor {
  readonly #core: OutboxSetup;
  readonly #receivers: readonly string[];
  /** Each receiver's followed task as it was first seen, and the monotonic time of that. */
  readonly #followed = new Map<string, { readonly task: DeliveryRecord; readonly since: number }>();

  constructor(core: OutboxSetup, receivers: readonly string[]) {
    this.#core = core;
    this.#receivers = receivers.filter((key) => core.registry.receivers.get(key)!.policy.site === "task");
  }

  /** Returns the receivers whose task has waited too long, and logs the new ones. */
  async sample(): Promise<UntakenTask[]> {
    const untaken: UntakenTask[] = [];
    for (const receiverKey of this.#receivers) {
      const forMs = Math.round(await this.#waitedMs(receiverKey));
      if (forMs < UNTAKEN_AFTER_MS) continue;
      untaken.push({ receiverKey, forMs });
      warnOnce(this, "untaken", receiverKey, () => {
        log.warn(
          `no task worker has taken a delivery of receiver {receiver} for {duration}. ${TASK_WORKER_HINT}`,
          {
            receiver: receiverKey,
            seconds: Math.round(forMs / 1000),
            duration: describeDuration(forMs),
          },
        );
      });
    }
    return untaken;
  }

  async #waitedMs(key: string): Promise<number> {
    const { storage, clock } = this.#core;
    const followed = this.#followed.get(key);
    if (followed) {
      const [row] = await storage.findDeliveries({ deliveryId: followed.task.id }, clock.now());
      if (row && isStillUntaken(row, followed.task)) return clock.monotonic() - followed.since;
      this.#followed.delete(key);
    }
    const task = await oldestQueuedTask(this.#core, key, clock.now());
    if (task) this.#followed.set(key, { task, since: clock.monotonic() });
    else forgetWarning(this, "untaken", key);
    return 0;
  }
}

function isStillUntaken(row: DeliveryRecord, before: DeliveryRecord): boolean {
  const hasRun = (["attempts", "lapses", "dueAt", "lastError"] as const).some((field) => row[field] !== before[field]);
  return !hasRun && isUntaken(row, before.claimedBy);
}
