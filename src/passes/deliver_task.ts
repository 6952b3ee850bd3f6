import { type Core, coreOf, type Outbox } from "../core.ts";
import type { TaskMessage } from "../declaration/task.ts";
import { TaskRefused } from "../errors.ts";
import { logger } from "../util/log.ts";
import { isDeliveryId } from "../storage/contract/keys.ts";
import type { DeliveryRecord } from "../storage/contract/records.ts";
import { workerName } from "../util/worker_name.ts";
import { statusOfOne } from "./deliver_one.ts";
import { withHousekeeping } from "../firing/keep_alive.ts";
import { DeliveryPipeline } from "../delivery/pipeline.ts";
import { localSlotsOf } from "../delivery/limits/local_slots.ts";
import { isInTaskQueue, recordQueuePosition } from "../delivery/attempt/queued_task.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { startUpkeep } from "../maintenance/tasks.ts";

const log = logger(["delivery"]);

/** Options of {@linkcode deliverTask}. */
export interface DeliverTaskOptions {
  /** If aborted before the row is claimed, the call rejects. */
  readonly signal?: AbortSignal;
  /** The worker name stored with the claim. Default: `task`, host and process id. */
  readonly workerId?: string;
}

/**
 * Runs an enqueued delivery in a task queue's worker. Takes the delivery over, in a separate commit, then runs the
 * receiver. Any of a delivery's messages runs it while it awaits a worker, and none does otherwise. Waits first if the
 * receiver has reached its `concurrency` in this process.
 *
 * @returns the delivery's new status, as `deliverOne` gives it, or null if it did not run
 * @throws {TaskRefused} for a malformed message, an unsupported version or another outbox's message. Do not requeue it:
 * the delivery is claimed again when its lease lapses
 * @throws the database's error if it is unreachable; let the queue redeliver the message
 *
 * @example In a worker
 * ```ts
 * import { deliverTask, type Outbox, type TaskMessage } from "@owed/outbox";
 *
 * export async function work(outbox: Outbox, message: TaskMessage) {
 *   console.log(await deliverTask(outbox, message) ?? "nothing to do");
 * }
 * ```
 */
export async function deliverTask(
  outbox: Outbox,
  message: TaskMessage,
  options: DeliverTaskOptions = {},
): Promise<"succeeded" | "failed" | "dead" | "pending" | "cancelled" | null> {
  const core = coreOf(outbox, "deliver a task");
  return await withOutboxName(core.name, () => withHousekeeping(core, runTask(core, checkedMessage(message), options)));
}

async function runTask(core: Core, message: TaskMessage, options: DeliverTaskOptions): ReturnType<typeof deliverTask> {
  const { outbox, deliveryId } = message;
  const isForeign = outbox !== undefined && outbox !== core.name;
  // During a deploy that gives the outbox a name, a worker that has no name yet may still be the right one. It goes on,
  // and refuses the message only if it does not find the claim.
  if (isForeign && core.name !== undefined) throw wrongOutbox(outbox);
  options.signal?.throwIfAborted();
  await core.databaseCheck.requireOnce();
  const [row] = await core.storage.findDeliveries({ deliveryId });
  const receiver = row && core.registry.receivers.get(row.receiverKey);
  // Not an orphan, because the relay that enqueued it lists the receiver. Let the lease lapse.
  if (row && receiver?.policy.mode !== "durable") {
    log.error("this worker does not list receiver {receiver} of delivery {delivery}: nothing is run", {
      receiver: row.receiverKey,
      delivery: deliveryId,
    });
    return null;
  }
  // Announces this worker's receivers and reopens their orphans, in the background.
  startUpkeep(core);
  const status = mayTake(core, message, row) ? await takeAndRun(core, message, row, options) : undefined;
  if (status !== undefined) return status;
  if (isForeign) throw wrongOutbox(outbox);
  // The queue now forgets the task. If a failover lost what ended its wait, the row would wait out its whole lease.
  await core.storage.standby.confirm("deliver a task", {});
  log.warn("delivery {delivery} does not await a worker (settled, released, or taken over): nothing is run", {
    delivery: deliveryId,
  });
  return null;
}

/**
 * A relay leaves a row in the queue only once it is due and within its limits, so it does not matter which message
 * arrives. Requiring the latest claim's would starve a row that is enqueued again before each message arrives.
 */
function mayTake(
  core: Pick<Core, "name">,
  message: TaskMessage,
  row: DeliveryRecord | undefined,
): row is DeliveryRecord {
  // `deliverOne` runs a scheduled row early, under a lease that may happen to end when the row is due.
  if (!row || !isInTaskQueue(row) || row.dueAt === row.availableAt) return false;
  // Ids repeat among outboxes, so unless the names agree, only the claim shows whose message this is.
  return message.outbox === core.name ||
    (message.claimedBy === row.claimedBy && BigInt(message.claimedAt) === row.claimedAt);
}

/** Resolves to undefined if the row no longer awaits a worker. */
async function takeAndRun(
  core: Core,
  message: TaskMessage,
  found: DeliveryRecord,
  { signal, workerId }: DeliverTaskOptions,
): Promise<Awaited<ReturnType<typeof deliverTask>> | undefined> {
  const receiver = core.registry.receivers.get(found.receiverKey)!;
  const worker = workerName(workerId, "task-");
  // Only this process's `concurrency` is left to check: the relay applied the global limits before it enqueued the
  // task.
  using slot = receiver.policy.limits === undefined ? null : await localSlotsOf(core).acquire(
    receiver,
    found.target,
    signal ? AbortSignal.any([signal, core.closing]) : core.closing,
  );
  await recordQueuePosition(core, found.receiverKey, BigInt(message.claimedAt));
  // A relay may have enqueued the row again during the wait for a slot.
  const [row] = slot ? await core.storage.findDeliveries({ deliveryId: found.id }) : [found];
  if (!mayTake(core, message, row)) return undefined;
  using pipeline = new DeliveryPipeline(core, { worker, concurrency: 1, runsTasks: true });
  // A row leaves the queue only by losing this claim, so at most one worker gets it.
  const fence = { id: row.id, claimedBy: row.claimedBy!, claimedAt: row.claimedAt! };
  const claim = await pipeline.fetcher.takeOver(fence, row.receiverKey);
  return claim.rows.length > 0 ? statusOfOne(await pipeline.deliver(claim)) : undefined;
}

/** Also logs, because queue adapters log only an error's class. */
function wrongOutbox(name: string): TaskRefused {
  const advice = "pass deliverTask the outbox that message.outbox names";
  log.error(`a task of outbox {expected} reached another outbox; ${advice}`, { expected: name });
  return new TaskRefused(`it belongs to outbox ${JSON.stringify(name)}`, advice);
}

/**
 * Validates a message from the queue. An invalid value would cause a database error, which the queue would retry in
 * vain.
 */
function checkedMessage(message: TaskMessage): TaskMessage {
  const given = message as Partial<Record<keyof TaskMessage, unknown>> | null | undefined;
  if (typeof given !== "object" || given === null) throw new TaskRefused("the message is not an object");
  const { v, outbox, deliveryId, claimedBy, claimedAt } = given;
  if (v !== 1) throw new TaskRefused("the message is of another version");
  if (!isInt64Text(deliveryId)) throw new TaskRefused("its deliveryId is not a valid id");
  if (!isInt64Text(claimedAt)) throw new TaskRefused("its claimedAt is not a timestamp");
  if (typeof claimedBy !== "string" || claimedBy === "" || claimedBy.includes("\0") || !claimedBy.isWellFormed()) {
    throw new TaskRefused("its claimedBy is not a worker name");
  }
  // A queue with a schema may fill in null.
  if (typeof (outbox ?? "") !== "string") throw new TaskRefused("its outbox is not a name");
  return { v, deliveryId, claimedBy, claimedAt, ...outbox ? { outbox: outbox as string } : {} };
}

// Timestamps have the same 64-bit range as ids.
function isInt64Text(value: unknown): value is string {
  return typeof value === "string" && isDeliveryId(value);
}
