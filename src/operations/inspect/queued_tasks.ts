import type { Core } from "../../core.ts";
import { isInTaskQueue } from "../../delivery/attempt/queued_task.ts";
import type { DeliveryRecord } from "../../storage/contract/records.ts";
import type { Instant } from "../../util/instant.ts";
import { waitingQueries } from "./waiting_queries.ts";

// The dashboard may import from `operations`, but not from `delivery`.
export { isInTaskQueue };

/** What to do about tasks that stay in their queue. */
export const TASK_WORKER_HINT =
  "Run a worker that reads this queue and calls deliverTask; if one is running, see its log, or add workers";

/** The receiver's oldest delivery that waits in a task queue. Sends no query for a receiver that runs in relays. */
export async function oldestQueuedTask(
  { storage, registry }: Pick<Core, "storage" | "registry">,
  receiverKey: string,
  now: Instant | undefined,
): Promise<DeliveryRecord | undefined> {
  if (registry.receivers.get(receiverKey)?.policy.site !== "task") return undefined;
  const task = await storage.queries(waitingQueries).oldestTask(receiverKey, now);
  if (task === null) return undefined;
  return (await storage.findDeliveries({ deliveryId: task.id }, now)).find((row) => isUntaken(row, task.claimedBy));
}

/** Whether a task that `relay` enqueued is still in its queue, or that relay has claimed it to enqueue it again. */
export function isUntaken(row: DeliveryRecord, relay: string | null): boolean {
  return isInTaskQueue(row) || (row.status === "claimed" && row.claimedBy === relay);
}
