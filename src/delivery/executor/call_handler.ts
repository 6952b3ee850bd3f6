import { runWithAmbient } from "../../firing/ambient.ts";
import { isThrown } from "../../retry/control_errors.ts";
import type { Outcome } from "../../retry/outcome.ts";
import { checkReturned } from "../../retry/returned_value.ts";
import type { Attempt } from "../attempt/attempt.ts";
import { explainFrozenPayload } from "../../retry/frozen_payload.ts";

const SUCCEEDED: Outcome = Object.freeze({ kind: "succeeded" });

/**
 * Failing a member of a batch with this error releases its claim without using an attempt. Only `routing_batch.ts` does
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
    endWith(attempt, runWithAmbient(attempt.context!.ambient, callReceiver, attempt));
  } catch (error) {
    attempt.end(outcomeOfError(attempt, error));
  }
}

/** Waits for the result if it is a promise, and checks it. May throw the handler's failure. */
function endWith(attempt: Attempt, result: unknown): void {
  if (result === undefined) return attempt.end(SUCCEEDED);
  if (typeof (result as PromiseLike<unknown> | null)?.then !== "function") {
    return endWith(attempt, checkReturned(result, `receiver "${attempt.delivery.receiverKey}"`));
  }
  // A custom thenable may throw where a promise would reject.
  attempt.running = Promise.resolve(result);
  // Also handles rejections after an interruption.
  attempt.running.then((value) => onResolved(attempt, value), (error) => attempt.end(outcomeOfError(attempt, error)));
}

function onResolved(attempt: Attempt, value: unknown): void {
  try {
    endWith(attempt, value);
  } catch (error) {
    attempt.end(outcomeOfError(attempt, error));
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
