import { type InstantLike, instantOf } from "../util/instant.ts";
import { coreOf, type Outbox } from "../core.ts";
import { commitWatcherOf } from "../firing/commit_watcher.ts";
import { rejectUnknownOptions } from "../util/validation.ts";
import type { DeliveryCounts } from "./completer/completer.ts";
import { deliverDue } from "./deliver_pending.ts";
import { workerName } from "../util/worker_name.ts";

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
 * and rows of undeclared events or versions become dead. Ignores `rateLimit` and `circuitBreaker`.
 *
 * First waits for the on-commit receivers and eager deliveries of `joinTransaction`, which the counts do not include.
 *
 * With `now` in the future, a receiver that throws `NotYet` based only on the real clock repeats until `signal` aborts.
 * Compare with `ctx.dueAt` too, as in the `NotYet` example.
 *
 * @returns attempt counts by resulting status
 * @throws the database's error if it is unreachable
 *
 * @example A receiver that always fails
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, drainOutbox, event, fire, receiver } from "@owed/outbox";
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
export async function drainOutbox(outbox: Outbox, options: DrainOutboxOptions = {}): Promise<DeliveryCounts> {
  rejectUnknownOptions(options, ["now", "signal"], "drain the outbox");
  const core = coreOf(outbox, "drain the outbox");
  await commitWatcherOf(core).flush();
  return await deliverDue({ core, within: undefined }, {
    worker: workerName(),
    limit: core.settings.batchSize,
    once: false,
    concurrency: 1,
    orphanAfterMs: 0,
    ignoreBackoff: true,
    countsEveryFailure: true,
    lane: null,
    claimNow: options.now === undefined ? undefined : instantOf(options.now, "the option now"),
    stop: options.signal,
  });
}
