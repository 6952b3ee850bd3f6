/**
 * For a receiver with `site: "task"`, a relay does not run the handler. It sends a message that names its claim to a
 * task queue, whose worker takes the row over in `deliverTask`.
 */
import type { Core, OutboxSetup } from "../../core.ts";
import type { TaskMessage } from "../../declaration/task.ts";
import type { Outcome } from "../../retry/outcome.ts";
import { requireSuccess } from "../../retry/returned_value.ts";
import { errorType, logger } from "../../util/log.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { Attempt } from "../attempt/attempt.ts";
import type { LeaseRenewer } from "../attempt/lease_renewer.ts";
import { queueLeaseMs } from "../attempt/queued_task.ts";
import { stateOf } from "../../util/resettable_state.ts";

const log = logger(["delivery"]);

const createBackendErrors = (): Map<string, string> => new Map();

/** The type of the task backend's error, for each receiver whose latest task it did not accept. */
export function taskBackendErrorsOf(core: OutboxSetup): Map<string, string> {
  return stateOf(core, createBackendErrors);
}

/**
 * Sends a claimed row to the task backend without counting an attempt. Renews the lease first, to confirm the claim and
 * cover the time in the queue. `queued_task.ts` decides whether that lease is extended, or the row enqueued again.
 *
 * If another session has just locked the row, the delivery keeps its slot until the lock ends or the lease lapses.
 *
 * @param uncommitted whether the claim is in a caller's transaction. Workers cannot see such a claim and it may roll
 * back, so the row is left for a relay
 */
export async function enqueueTask(
  core: OutboxSetup & Pick<Core, "name" | "tasks">,
  attempt: Attempt,
  leases: LeaseRenewer,
  uncommitted: boolean,
): Promise<Outcome> {
  const { fence, receiverKey, claimedNow } = attempt.delivery;
  if (uncommitted) return { kind: "notEnqueued" };
  try {
    if (!await leases.park(attempt, queueLeaseMs(attempt.delivery, claimedNow, attempt.leaseMs))) {
      return { kind: "lost" };
    }
    // An interrupted attempt gives up its claim, so it must not be enqueued.
    if (attempt.interruption) throw attempt.interruption.reason;
    await enqueue(core, attempt).catch((error) => {
      if (!attempt.interruption) taskBackendErrorsOf(core).set(receiverKey, errorType(error));
      throw error;
    });
    taskBackendErrorsOf(core).delete(receiverKey);
    return { kind: "enqueued" };
  } catch (error) {
    log.warn("could not hand delivery {delivery} of receiver {receiver} to the task backend ({error}); trying again", {
      delivery: fence.id,
      receiver: receiverKey,
      error: errorType(error),
    });
    return { kind: "notEnqueued" };
  }
}

// A backend may ignore the signal, or respond only when the task is done (HTTP). A lost claim therefore counts as
// success: a worker has taken the row over.
async function enqueue({ tasks, name }: Pick<Core, "name" | "tasks">, attempt: Attempt): Promise<void> {
  const { id, claimedBy, claimedAt } = attempt.fence;
  const message: TaskMessage = {
    v: 1,
    deliveryId: id,
    claimedBy,
    claimedAt: `${claimedAt}`,
    ...name && { outbox: name },
  };
  const request = new AbortController();
  const enqueued = requireSuccess(tasks!.enqueue(message, { signal: request.signal }), "the task backend");
  const isInTime = await completesWithin(Promise.race([enqueued, attempt.ended]), attempt.leaseMs);
  const { interruption } = attempt;
  // The request may still be running, and must not be aborted once a worker has the row.
  if (interruption ? interruption.kind === "lost" : isInTime) return;
  request.abort(interruption?.reason ?? new Error("The task backend did not answer within the lease"));
  throw request.signal.reason;
}
