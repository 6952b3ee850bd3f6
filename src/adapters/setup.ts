/** Finishes an ORM's one-time setup before the outbox takes a connection to lend to it. */
import { unavailable } from "../storage/connection/errors.ts";
import type { Backend } from "../storage/contract/backend.ts";
import { completesWithin } from "../util/timeout.ts";

/** A symbol keeps the member out of the public `OrmAdapter`, and survives `{ ...adapter }`. */
export const SET_UP: unique symbol = Symbol.for("owed.setUpOrm");

/** An adapter whose ORM may need connections of its own before it can start a transaction. */
export interface WithSetup {
  readonly name: string;
  readonly [SET_UP]?: () => Promise<void>;
}

/** How long each of a caller's two waits for the setup may take. */
const SETUP_TIMEOUT_MS = 5000;

/**
 * Returns a function that opens a transaction with `begin`, but only once the setup has succeeded. Transactions that
 * began earlier could hold the whole pool, and wait forever for a setup that needs it.
 */
export function afterSetup(adapter: WithSetup, storage: Backend): <R>(begin: () => Promise<R>) => Promise<R> {
  const setUp = adapter[SET_UP];
  if (setUp === undefined) return (begin) => begin();
  let isDone = false;
  let running: Promise<unknown> | undefined;
  const finishesInTime = (): Promise<boolean> => {
    running ??= setUp().then(() => isDone = true).finally(() => running = undefined);
    return completesWithin(running, SETUP_TIMEOUT_MS);
  };
  return async (begin) => {
    if (isDone || await finishesInTime().catch(() => false)) return await begin();
    // Lets the storage wait for a busy pool, or name the cause of an outage.
    await storage.transaction(() => Promise.resolve());
    if (isDone || await finishesInTime()) return await begin();
    throw unavailable(
      "unreachable",
      `Cannot open a transaction: ${adapter.name}'s first query to ${storage.address} has not finished; enlarge a ` +
        "busy pool, or set its connectionTimeoutMillis and query_timeout so that a silent connection fails",
      storage.address,
    );
  };
}
