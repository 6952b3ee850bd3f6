// A caller may take `DuplicateEvent` for "already done". Its transaction then usually rolls back, so no commit waits
// for the synchronous standby, which may still lack the original.
import { PING_TIMEOUT_MS } from "../storage/connection/deadline.ts";
import { unavailable } from "../storage/connection/errors.ts";
import { sharedTimers } from "../util/shared_timer.ts";
import { withTimeout } from "../util/timeout.ts";
import type { Backend } from "../storage/contract/backend.ts";

const WHAT = "confirm a duplicate event";

/** Waits for the standby after the outbox has rolled back its own transaction, which has freed a connection. */
export function confirmAfterRollback(storage: Backend, server: string): Promise<void> {
  return storage.standby.confirm(WHAT, { server });
}

/**
 * Waits for the standby while the application's transaction is still open. The wait is short, because that transaction
 * holds locks, and perhaps the last connection of a shared pool.
 */
export function confirmBesideJoined(storage: Backend, server: string): Promise<void> {
  const refuse = (): Promise<never> => {
    const message = `Cannot ${WHAT}: the synchronous standby of ${storage.address} did not confirm the original in ` +
      'time, or the pool had no second connection to ask on; retry, or pass onDuplicate: "ignore", which needs none';
    return Promise.reject(unavailable("noReply", message, storage.address));
  };
  return withTimeout(storage.standby.confirm(WHAT, { server }), PING_TIMEOUT_MS, refuse, sharedTimers);
}
