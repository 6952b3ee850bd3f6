import { runWithAmbient } from "../../firing/ambient.ts";
import { isThrown } from "../../retry/control_errors.ts";
import { checkReturned } from "../../retry/handler_mistakes.ts";
import type { Outcome } from "../../retry/outcome.ts";
import type { Attempt } from "../attempt/attempt.ts";
import { explainFrozenPayload } from "../../retry/frozen_payload.ts";

const SUCCEEDED: Outcome = Object.freeze({ kind: "succeeded" });

/**
 * Failing a member of a batch with this error releases its claim without using an attempt. Only `sql_intake.ts` does
 * so, for an event that must wait for an earlier one with the same ordering key.
 */
export class OutOfTurn extends Error {
  override readonly name = "OutOfTurn";
}

/**
 * Calls the receiver's handler, and sets the attempt's outcome when it returns or throws. For a synchronous handler,
 * that happens before this function returns; otherwise the caller awaits `attempt.ended`. The handler runs in an async
 * context that marks this delivery's event as the cause of any event that it fires.
 */
export function callHandler(attempt: Attempt): void {
  try {
    const result: unknown = runWithAmbient(attempt.context!.ambient, callReceiver, attempt);
    if (typeof (result as PromiseLike<unknown> | null | undefined)?.then !== "function") {
      return attempt.end(outcomeOfReturn(attempt, result));
    }
    // A custom thenable may throw where a promise would reject.
    attempt.running = Promise.resolve(result);
    // Also handles rejections after an interruption. Inside the try, because an overridden `then` can throw.
    attempt.running.then(
      (value) => attempt.end(outcomeOfReturn(attempt, value)),
      (error) => attempt.end(outcomeOfError(attempt, error)),
    );
  } catch (error) {
    attempt.end(outcomeOfError(attempt, error));
  }
}

function outcomeOfReturn({ context, delivery }: Attempt, value: unknown): Outcome {
  // An attempt that was interrupted may have dropped its context, and has an outcome already.
  if (value === undefined || context === undefined) return SUCCEEDED;
  try {
    checkReturned(value, context.core, `receiver "${delivery.receiverKey}"`);
    return SUCCEEDED;
  } catch (error) {
    return { kind: "failed", error };
  }
}

function outcomeOfError({ payload }: Attempt, error: unknown): Outcome {
  if (isThrown(error, OutOfTurn)) return { kind: "released", reason: error };
  return { kind: "failed", error: explainFrozenPayload(error, payload) };
}

/** A member of a batch waits for the batch, which calls the handler once for all of them. */
function callReceiver(attempt: Attempt): unknown {
  const { receiver, payload, context, batch } = attempt;
  return batch ? batch.enter(attempt) : receiver!.handler(payload as never, context!);
}
