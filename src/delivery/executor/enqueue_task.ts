import type { Core } from "../../core.ts";
import type { TaskBackend } from "../../declaration/task.ts";
import { errorType, logger } from "../../util/log.ts";
import type { Attempt, Interruption } from "../attempt.ts";
import type { LeaseRenewer } from "../lease_renewer.ts";

const log = logger(["delivery"]);

/**
 * Sends a claimed row to the task backend without counting an attempt. Renews the lease first, to confirm the claim and
 * cover the time in the queue. If the message is lost, the lease lapses and the row is claimed again.
 *
 * @param uncommitted whether the claim is in a caller's transaction. Workers cannot see such a claim and it may roll
 * back, so the row is left for a relay
 */
export async function enqueueTask(
  core: Core,
  attempt: Attempt,
  leases: LeaseRenewer,
  uncommitted: boolean,
): Promise<void> {
  const { fence, receiverKey } = attempt.delivery;
  if (uncommitted) {
    attempt.outcome = { kind: "notHandedOver" };
    return;
  }
  try {
    if (!await leases.park(attempt)) {
      attempt.outcome = { kind: "lost" };
      return;
    }
    // An interrupted attempt gives up its claim, so it must not be enqueued.
    if (attempt.interruption) throw attempt.interruption.reason;
    await enqueue(core.tasks!, attempt);
    attempt.outcome = { kind: "handedOver" };
  } catch (error) {
    log.warn("could not hand delivery {delivery} of receiver {receiver} to the task backend ({error}); trying again", {
      delivery: fence.id,
      receiver: receiverKey,
      error: errorType(error),
    });
    attempt.outcome = { kind: "notHandedOver" };
  }
}

// A backend may ignore the signal, or respond only when the task is done (HTTP). A lost claim therefore counts as
// success: a worker has taken the row over.
function enqueue(tasks: TaskBackend, attempt: Attempt): Promise<void> {
  const { id, claimedBy, claimedAt } = attempt.delivery.fence;
  const ending = new AbortController();
  const { signal } = ending;
  let timer: ReturnType<typeof setTimeout> | undefined;
  return new Promise<void>((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
    const onInterrupt = ({ kind, reason }: Interruption) => kind === "lost" ? resolve() : ending.abort(reason);
    // An inline function here would retain the delivery; see "Memory" in docs/internals/delivery.md.
    attempt.onInterrupt = onInterrupt;
    const late = () => ending.abort(new Error("The task backend did not answer within the lease"));
    timer = setTimeout(late, attempt.leaseMs);
    const message = { v: 1, deliveryId: id, claimedBy, claimedAt: claimedAt.toString() } as const;
    const enqueued = (async () => await tasks.enqueue(message, { signal }))();
    enqueued.then(resolve, reject);
  }).finally(() => {
    // The request may still be running, and must not be aborted once a worker has the row.
    clearTimeout(timer);
    attempt.onInterrupt = undefined;
  });
}
