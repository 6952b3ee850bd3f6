import type { AroundDelivery } from "../../declaration/around.ts";
import { requireSuccess } from "../../retry/returned_value.ts";
import { describeDuration } from "../../util/duration.ts";
import { errorType, logger } from "../../util/log.ts";
import type { Attempt } from "../attempt/attempt.ts";
import { completesWithin } from "../../util/timeout.ts";

const log = logger(["delivery"]);

/**
 * Runs an attempt inside the application's `aroundDelivery(ctx, next)` hook. The outcome is recorded inside `next`, so
 * the middleware can prevent the handler from running but cannot change the outcome afterwards. If it returns, throws
 * or times out without calling `next`, the attempt is recorded as failed.
 *
 * @param callAndRecord runs the handler unless the attempt has an outcome, then records the outcome
 * @param rejectDeadlock throws if the middleware holds the only write transaction, which would block recording
 */
export async function runMiddleware(
  hook: AroundDelivery,
  attempt: Attempt,
  callAndRecord: () => Promise<void>,
  rejectDeadlock: () => void,
): Promise<void> {
  let recorded: Promise<void> | undefined;
  let called = false;
  const enter = async () => {
    if (recorded) throw called ? calledTwice(attempt) : tooLate(attempt);
    rejectDeadlock();
    called = true;
    await (recorded = callAndRecord());
    const error = errorOf(attempt);
    if (error) throw error.thrown;
  };
  const next = () => {
    const entering = enter();
    // Avoids an unhandled rejection if the middleware does not await next().
    entering.catch(() => {});
    return entering;
  };

  const returned = requireSuccess(Promise.try(hook, attempt.context!, next), "aroundDelivery").then(
    () => {
      if (!called) attempt.end({ kind: "failed", error: neverCalled() });
    },
    (thrown: unknown) => {
      if (!called) attempt.end({ kind: "failed", error: thrown });
      return { thrown };
    },
  );
  // Middleware that hangs before next() is interrupted like a handler, through ctx.signal.
  await attempt.ended;
  await (recorded ??= callAndRecord());

  const logged = returned.then((error) => error && logLateError(attempt, error.thrown));
  // Do not wait for middleware that never called next(): it may hang forever.
  if (!called || await completesWithin(logged, attempt.timeoutMs)) return;
  log.error("aroundDelivery still runs {duration} after delivery {delivery} was recorded; no longer waiting for it", {
    delivery: attempt.delivery.fence.id,
    timeout: attempt.timeoutMs,
    duration: describeDuration(attempt.timeoutMs!),
  });
}

/** What next() rejects with: the receiver's own error, or why nothing could be recorded. */
function errorOf({ outcome, interruption }: Attempt): { readonly thrown: unknown } | undefined {
  switch (outcome?.kind) {
    case "failed":
    case "databaseOutage":
    case "staleStatement":
    case "sharedError":
    case "unrecorded":
      return { thrown: outcome.error };
    case "lost":
      return interruption && { thrown: interruption.reason };
    case "released":
      return interruption ? { thrown: interruption.reason } : outcome.reason && { thrown: outcome.reason };
  }
}

function logLateError(attempt: Attempt, thrown: unknown): void {
  const known = errorOf(attempt);
  if (known && known.thrown === thrown) return;
  log.error("aroundDelivery failed after delivery {delivery} was recorded with {error}; its outcome stands", {
    delivery: attempt.delivery.fence.id,
    error: errorType(thrown),
  });
}

function calledTwice({ delivery }: Attempt): TypeError {
  return new TypeError(`Cannot run delivery ${delivery.fence.id} again: aroundDelivery calls next() once`);
}

function tooLate({ delivery, interruption }: Attempt): unknown {
  return interruption?.reason ?? new Error(`Cannot run delivery ${delivery.fence.id}: its attempt has ended`);
}

function neverCalled(): Error {
  return new Error("aroundDelivery returned without calling next()");
}
