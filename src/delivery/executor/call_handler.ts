import { runWithAmbient } from "../../firing/ambient.ts";
import { isThrown } from "../../retry/control_errors.ts";
import type { Outcome } from "../../retry/outcome.ts";
import type { Attempt } from "../attempt/attempt.ts";

const SUCCEEDED: Outcome = Object.freeze({ kind: "succeeded" });

/** Releases a member of a batch without using an attempt. Only the SQL intake uses it. */
export class OutOfTurn extends Error {
  override readonly name = "OutOfTurn";
}

/** Calls the handler, and ends the attempt when it returns or throws, possibly at once. */
export function callHandler(attempt: Attempt): void {
  try {
    const result: unknown = runWithAmbient(attempt.context!.ambient, callReceiver, attempt);
    if (typeof (result as PromiseLike<unknown> | null | undefined)?.then !== "function") return attempt.end(SUCCEEDED);
    // A custom thenable may throw where a promise would reject.
    attempt.running = Promise.resolve(result);
    // Also handles rejections after an interruption. Inside the try, because an overridden `then` can throw.
    attempt.running.then(() => attempt.end(SUCCEEDED), (error) => attempt.end(outcomeOfRejection(error)));
  } catch (error) {
    attempt.end({ kind: "failed", error });
  }
}

function outcomeOfRejection(error: unknown): Outcome {
  return isThrown(error, OutOfTurn) ? { kind: "released", reason: error } : { kind: "failed", error };
}

function callReceiver(attempt: Attempt): unknown {
  const { receiver, payload, context, batch } = attempt;
  return batch ? batch.enter(attempt) : receiver!.handler(payload as never, context!);
}
