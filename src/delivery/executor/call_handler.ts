import { runWithAmbient } from "../../firing/ambient.ts";
import type { Outcome } from "../../retry/outcome.ts";
import type { Attempt } from "../attempt.ts";

const SUCCEEDED: Outcome = Object.freeze({ kind: "succeeded" });

/** Calls the handler, and ends the attempt when it returns or throws, possibly at once. */
export function callHandler(attempt: Attempt): void {
  try {
    const result: unknown = runWithAmbient(attempt.context!.ambient, callReceiver, attempt);
    if (typeof (result as PromiseLike<unknown> | null | undefined)?.then !== "function") return attempt.end(SUCCEEDED);
    // A custom thenable may throw where a promise would reject.
    attempt.running = Promise.resolve(result);
    // Also handles rejections after an interruption. Inside the try, because an overridden `then` can throw.
    attempt.running.then(() => attempt.end(SUCCEEDED), (error) => attempt.end({ kind: "failed", error }));
  } catch (error) {
    attempt.end({ kind: "failed", error });
  }
}

function callReceiver(attempt: Attempt): unknown {
  const { receiver, payload, context, batch } = attempt;
  return batch ? batch.enter(attempt) : receiver!.handler(payload as never, context!);
}
