import { type Core, coreOf, type Outbox } from "../core.ts";
import type { TaskMessage } from "../declaration/task.ts";
import { TaskRefused } from "../errors.ts";
import { logger } from "../util/log.ts";
import { isDeliveryId } from "../storage/contract/keys.ts";
import { workerName } from "../util/worker_name.ts";
import { statusOfOne } from "./deliver_one.ts";
import { withHousekeeping } from "../firing/keep_alive.ts";
import { DeliveryPipeline } from "./pipeline.ts";
import { localSlotsOf } from "./limits/local_slots.ts";
import { withOutboxName } from "../util/outbox_name.ts";

const log = logger(["delivery"]);

/** Options of {@linkcode deliverTask}. */
export interface DeliverTaskOptions {
  /** If aborted before the row is claimed, the call rejects. */
  readonly signal?: AbortSignal;
  /** The worker name stored with the claim. Default: `task`, host and process id. */
  readonly workerId?: string;
}

/**
 * Runs an enqueued delivery in a task queue's worker. Takes over the claim named in the message, in a separate commit,
 * then runs the receiver. Duplicate and stale messages run nothing. Waits first if the receiver has reached its
 * `concurrency` in this process.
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
): Promise<"succeeded" | "failed" | "dead" | "pending" | null> {
  const core = coreOf(outbox, "deliver a task");
  return await withOutboxName(core.name, () => withHousekeeping(core, runTask(core, checkedMessage(message), options)));
}

async function runTask(core: Core, message: TaskMessage, options: DeliverTaskOptions): ReturnType<typeof deliverTask> {
  const { outbox, deliveryId, claimedBy, claimedAt } = message;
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
  core.startUpkeep();
  const worker = workerName(options.workerId, "task-");
  // Only this process's `concurrency` is left to check: the relay applied the global limits before it enqueued the
  // task.
  using _slot = receiver?.policy.limits === undefined ? null : await localSlotsOf(core).acquire(
    receiver,
    row!.target,
    options.signal ? AbortSignal.any([options.signal, core.closing]) : core.closing,
  );
  using pipeline = new DeliveryPipeline(core, { worker, concurrency: 1, runsTasks: true });
  const fence = { id: deliveryId, claimedBy, claimedAt: BigInt(claimedAt) };
  const claim = row && await pipeline.fetcher.takeOver(fence, row.receiverKey);
  if (claim?.rows.length) return statusOfOne(await pipeline.deliver(claim));
  if (isForeign) throw wrongOutbox(outbox);
  log.warn(
    "delivery {delivery} is not claimed as its message says (settled, released, or taken over): nothing is run",
    {
      delivery: deliveryId,
    },
  );
  return null;
}

/** Also logs, because queue adapters log only an error's class. */
function wrongOutbox(name: string): TaskRefused {
  const advice = "pass deliverTask the outbox that message.outbox names";
  log.error(`a task of outbox {expected} reached another outbox; ${advice}`, { expected: name });
  return new TaskRefused(`it belongs to outbox ${JSON.stringify(name)}`, advice);
}

/**
 * Validates a message from the queue. Without all of its claim's fields, a stale message could not be told from a
 * current one. An invalid value would cause a database error, which the queue would retry in vain.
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
