import { type InstantLike, instantOf } from "../util/instant.ts";
import type { Core, Outbox } from "../core.ts";
import type { Tx } from "../declaration/context.ts";
import { type DeliveryTarget, deliveryTarget } from "../firing/target.ts";
import { commitWatcherOf } from "../firing/commit_watcher.ts";
import { rejectUnknownOptions } from "../util/validation.ts";
import type { DeliveryCounts } from "../delivery/completer/completer.ts";
import { deliverDue } from "./deliver_pending.ts";
import { workerName } from "../util/worker_name.ts";
import { isShown, writeRecord } from "../util/console_log.ts";
import { warnOnce } from "../util/once.ts";
import { hasSimulatedTransactions } from "../util/simulated_transactions.ts";
import { isTest } from "../util/test_mode.ts";

/** Options of {@linkcode drainOutbox}. */
export interface DrainOutboxOptions {
  /** The time used for claims, to make scheduled deliveries due. Receivers see the real clock. */
  readonly now?: InstantLike;
  /** Stops starting deliveries when aborted. */
  readonly signal?: AbortSignal;
}

/**
 * Runs all due deliveries to completion through the relay's pipeline, for tests. Skips retry backoff, so a failing
 * delivery is dead after one call, but respects scheduled times. Rows of unknown receivers are orphaned immediately,
 * and rows of undeclared events or versions, or with a refused payload, become dead. Ignores
 * `rateLimit` and `circuitBreaker`.
 *
 * First waits for the on-commit receivers and eager deliveries of `joinTransaction`, which the counts do not include.
 *
 * With `now` in the future, a receiver that throws `NotYet` based only on the real clock repeats until `signal` aborts.
 * Compare with `ctx.dueAt` too, as in the `NotYet` example.
 *
 * @param outbox an outbox or one of its transactions. In a transaction, deliveries run under savepoints, so a test can
 * roll them all back; nothing is waited for or orphaned
 * @returns attempt counts by resulting status
 * @throws {TypeError} for a joined transaction that cannot deliver: any on MySQL, and most ORMs' on Postgres
 * @throws {RangeError} after 1,000 steps of receivers that fire each other's events; the rest stays owed
 * @throws the database's error if it is unreachable
 *
 * @example A receiver that always fails
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, event, fire, receiver } from "@owed/outbox";
 * import { drainOutbox } from "@owed/outbox/testing";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const broken = receiver(OrderPlaced, "broken", () => {
 *   throw new Error("no");
 * }, { maxAttempts: 3 });
 *
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [broken] });
 * await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 1 })));
 * console.log(await drainOutbox(outbox)); // { failed: 2, dead: 1 }
 * ```
 */
export function drainOutbox(outbox: Outbox | Tx, options?: DrainOutboxOptions): Promise<DeliveryCounts>;
/** The same for an outbox. `Parameters` reads this last signature. */
export function drainOutbox(outbox: Outbox, options?: DrainOutboxOptions): Promise<DeliveryCounts>;
// Not async: a transaction must see whether the caller awaits the promise that it tracks.
export function drainOutbox(outbox: Outbox | Tx, options: DrainOutboxOptions = {}): Promise<DeliveryCounts> {
  try {
    const target = deliveryTarget(outbox, "drain the outbox");
    return target.within?.track(() => drain(target, options)) ?? drain(target, options);
  } catch (error) {
    return Promise.reject(error);
  }
}

async function drain({ core, within }: DeliveryTarget, options: DrainOutboxOptions): Promise<DeliveryCounts> {
  rejectUnknownOptions(options, ["now", "signal"], "drain the outbox");
  // Post-commit work needs a connection, and the caller's transaction may hold the only one.
  if (!within) await commitWatcherOf(core).flush();
  const { durableKeys, receivers } = core.registry;
  const counts = await deliverDue({ core, within }, {
    worker: workerName(),
    limit: core.settings.batchSize,
    once: false,
    retriesMessages: false,
    concurrency: 1,
    orphanAfterMs: 0,
    ignoreBackoff: true,
    countsEveryFailure: true,
    lane: null,
    // An uncommitted task is only postponed, so with a later `now` it would be claimed forever.
    ...within && { receivers: durableKeys.filter((key) => receivers.get(key)!.policy.site !== "task") },
    claimNow: options.now === undefined ? undefined : instantOf(options.now, "the option now"),
    stop: options.signal,
    onCycle(cycle) {
      throw new RangeError(`Cannot drain the outbox: it is still in ${cycle}`);
    },
  });
  if (!within && Object.keys(counts).length === 0) warnOfUncommittedEvents(core);
  return counts;
}

/** Not an error, because a test may be checking that nothing is delivered before the commit. */
function warnOfUncommittedEvents(core: Core): void {
  if (!commitWatcherOf(core).isWatching || hasSimulatedTransactions() || !isTest()) return;
  if (!isShown("warn", true)) return;
  warnOnce(core, "drained before the commit", null, () => {
    // Bypasses the logger, whose warnings are hidden in tests.
    writeRecord(
      "warn",
      "drainOutbox delivered nothing, and cannot see the events of a transaction that is still open",
      {
        hint: "Pass it that transaction. If a library rolls back each test, give the storage the pool that it wraps",
      },
    );
  });
}
