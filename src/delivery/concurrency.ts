import { DEFAULT_CONCURRENCY } from "../declaration/settings.ts";
import type { Backend } from "../storage/contract/backend.ts";
import { logger } from "../util/log.ts";

const log = logger(["delivery"]);

/**
 * Lowers the requested concurrency to what the storage supports, with a warning if the user can fix that.
 * `isTransactional` says that every handler runs in a transaction, as a consumer's does.
 */
export function clampedConcurrency(storage: Backend, requested: number, isTransactional = false): number {
  const { maxTransactions = Infinity, singleWriter } = storage.capabilities;
  const maxConcurrency = Math.min(storage.capabilities.maxConcurrency, isTransactional ? maxTransactions : Infinity);
  // The drivers' default pool size equals the default concurrency. Handlers that each hold one of its connections would
  // leave none for lease renewals, and deadlock if they need a second.
  if (requested === DEFAULT_CONCURRENCY && maxTransactions === requested - 1) {
    return Math.min(maxConcurrency, maxTransactions);
  }
  if (requested <= maxConcurrency) return requested;
  // An in-memory database always has one connection.
  if (requested !== DEFAULT_CONCURRENCY && (!singleWriter || maxConcurrency > 1)) {
    log.warn(
      "concurrency {concurrency} is more than {storage} can carry with its connections; running {max} at a time, give " +
        "the pool more connections for more",
      { concurrency: requested, storage: storage.name, max: maxConcurrency },
    );
  }
  return maxConcurrency;
}

/**
 * How many transactions may be committing while their slots already run the next handlers. That hides one round trip
 * of each, but takes a connection. The application keeps at least half of the connections that the slots leave it.
 *
 * With one slot the result is 0, so each handler sees what the previous one has committed.
 */
export function overlappingCommits(storage: Backend, concurrency: number): number {
  const { maxTransactions = 0 } = storage.capabilities;
  const spareConnections = Math.max(0, maxTransactions + 1 - concurrency);
  return Math.floor(Math.min(concurrency, spareConnections) / 2);
}
