import type { Tx } from "../declaration/context.ts";
import { rejectUnknownOptions } from "../util/validation.ts";
import type { Outbox } from "../core.ts";
import { type DeliveryTarget, inTarget } from "../firing/target.ts";
import { logger } from "../util/log.ts";
import { workerName } from "../util/worker_name.ts";
import type { DeliveryCounts } from "../delivery/completer/completer.ts";
import { DeliveryPipeline } from "../delivery/pipeline.ts";

const log = logger(["delivery"]);

/** Options of {@linkcode deliverOne}. */
export interface DeliverOneOptions {
  /** If already aborted, the call rejects without claiming the row. */
  readonly signal?: AbortSignal;
  /** The worker name stored with the claim. Default: host and process id. */
  readonly workerId?: string;
}

/**
 * Attempts one delivery in this process, regardless of its `site`, `due` time or queue position. A failed delivery runs
 * only after its retry delay.
 *
 * @param into an outbox, or a transaction of one
 * @param deliveryId the delivery's id, as `ctx.deliveryId` and the logs give it
 * @returns the new status, or null if the delivery is settled, in its retry delay, unknown to this process, claimed by
 * another worker, paused, over its receiver's limits, or behind another with the same ordering key. After
 * `NoLongerNeeded` or an erasure the status is `"cancelled"`
 * @throws the database's error if it is unreachable
 *
 * @example Run a delivery now
 * ```ts
 * import { deliverOne, type Outbox } from "@owed/outbox";
 *
 * export async function retryNow(outbox: Outbox, deliveryId: string) {
 *   const status = await deliverOne(outbox, deliveryId);
 *   return status ?? "not owed now";
 * }
 * ```
 */
export function deliverOne(
  into: Outbox | Tx,
  deliveryId: string,
  options: DeliverOneOptions = {},
): Promise<"succeeded" | "failed" | "dead" | "pending" | "cancelled" | null> {
  return inTarget(into, "deliver one", (target) => deliver(target, deliveryId, options));
}

async function deliver(
  { core, within }: DeliveryTarget,
  deliveryId: string,
  options: DeliverOneOptions,
): Promise<AttemptStatus | null> {
  rejectUnknownOptions(options, ["signal", "workerId"], "deliver one");
  if (typeof deliveryId !== "string" || !/^\d{1,19}$/.test(deliveryId)) {
    throw new TypeError("Cannot deliver one: deliveryId must be a string of digits");
  }
  options.signal?.throwIfAborted();
  if (!within) await core.databaseCheck.requireOnce();
  const now = core.clock.now();
  using pipeline = new DeliveryPipeline(core, {
    worker: workerName(options.workerId),
    concurrency: 1,
    runsTasks: true,
    within,
    claimNow: now,
    settleNow: now,
  });
  await pipeline.pauses.reload();
  const claim = await pipeline.claimOnly(core.registry.durableKeys, { deliveryIds: [deliveryId] });
  if (claim.rows.length === 0) {
    log.debug("delivery {delivery} was not run: it is settled, not due, or held by another", { delivery: deliveryId });
    return null;
  }
  return statusOfOne(await pipeline.deliver(claim));
}

type AttemptStatus = "succeeded" | "failed" | "dead" | "pending" | "cancelled";

/** Reads the status from the counts of a single delivery; null if no attempt was recorded. */
export function statusOfOne(counts: DeliveryCounts): AttemptStatus | null {
  return (Object.keys(counts)[0] as AttemptStatus | undefined) ?? null;
}
