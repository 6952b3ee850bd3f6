/**
 * Stops postgres.js 3 from writing to a closed socket. When a transaction's callback settles, the driver sends COMMIT
 * or ROLLBACK even if the connection has closed, which crashes the process or leaks the pool slot.
 *
 * `ConnectionState.runUnlessLost` prevents that once the transaction's promise has reported the loss. But the driver
 * rejects the running statement several microtasks before that promise, and the callback can settle in between. Only
 * the `onclose` option is called synchronously, so this module uses it to hold callbacks back until the loss is
 * reported.
 */
import { realSleep } from "../../../../../util/clock.ts";

/** Pending from the moment any watched client closes a connection until the event loop's next turn. */
let closing: Promise<void> | undefined;
/** While this is zero, a close starts no timer. */
let runningCallbacks = 0;
const watchedOptions = new WeakSet<object>();

/** Watches a client for closed connections. The application's own `onclose` still runs. */
export function watchCloses(options: { onclose?: (id: number) => void }): void {
  if (watchedOptions.has(options)) return;
  watchedOptions.add(options);
  const { onclose } = options;
  options.onclose = (id) => {
    if (runningCallbacks > 0) closing ??= realSleep(0).then(() => closing = undefined);
    onclose?.call(options, id);
  };
}

/** Runs a callback's work. If a connection has just closed when it ends, settles only in the event loop's next turn. */
export async function settleAfterCloses<R>(work: () => Promise<R>): Promise<R> {
  runningCallbacks++;
  try {
    return await work();
  } finally {
    while (closing !== undefined) await closing;
    runningCallbacks--;
  }
}
