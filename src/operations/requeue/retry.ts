import { type Core, coreOf, type Outbox } from "../../core.ts";
import { deliveryPageQueries, type RetryableRecord } from "../../storage/sql/queries/delivery_pages.ts";
import { byId } from "../../storage/sql/claimed.ts";
import { requireFlag } from "../../util/validation.ts";
import { changeInBatches, requireBulkOptions } from "./bulk_change.ts";
import { BATCH_ROWS, pagesOf, scansOf } from "../shared/filters.ts";
import { fingerprintOf } from "../shared/fingerprint.ts";
import { scopeOf } from "../shared/preview.ts";
import type { RequeueDeadOptions } from "./requeue.ts";
import { unmask } from "../shared/references.ts";
import { requeueQueries } from "./queries.ts";

/** Options of {@linkcode retryNow}. All given filters must match. */
export interface RetryNowOptions extends RequeueDeadOptions {
  /** Only these deliveries, if waiting. An empty list selects none. */
  readonly deliveryIds?: readonly string[];
  /** Only deliveries with this error fingerprint, from `failedDeliveries`. */
  readonly fingerprint?: string;
  /** Also runs deliveries that `due` or `NotYet` scheduled for later. Their due time becomes now. Default false. */
  readonly includeScheduled?: boolean;
  /** At most this many, the oldest first; 0 means none. Default: all. */
  readonly limit?: number | undefined;
}

/** What {@linkcode retryNow} did. */
export interface Retried {
  /** Deliveries that were waiting and are now due. */
  readonly retried: number;
}

type Selected = Pick<RetryableRecord, "id" | "receiverKey" | "availableAt">;

const OPERATION = "retry deliveries";

/**
 * Makes deliveries that are waiting for a retry due now, whether they failed or were deferred. Their attempts, error
 * and history are kept, so the retry counts as usual. Order, limits and pauses still apply. Skips deliveries that are
 * running, with a task backend, or due already, and retries each at most once per call. Commits in batches of 500.
 *
 * A relay ends a suspension early when the deferred delivery that caused it is retried.
 *
 * If that delivery was cancelled or is dead, restart the relay to end the suspension.
 *
 * @returns the number brought forward
 * @throws {RangeError} for a receiver that is not registered, or a limit or rate out of range
 * @throws {TypeError} for an unknown option, or an invalid id or fingerprint
 * @throws {TypeError} if the outbox lists no receivers, none is named, and several applications use the tables
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example After a customer has repaired their endpoint
 * ```ts
 * import { type Outbox, retryNow } from "@owed/outbox";
 *
 * export async function onEndpointRepaired(outbox: Outbox, customerId: string) {
 *   const { retried } = await retryNow(outbox, { receivers: ["webhooks"], target: customerId, rate: 20 });
 *   console.log(`${retried} webhooks are due now`);
 * }
 * ```
 */
export async function retryNow(outbox: Outbox, options: RetryNowOptions = {}): Promise<Retried> {
  const core = coreOf(outbox, OPERATION);
  requireBulkOptions(options, OPERATION, ["includeScheduled"]);
  requireFlag(options.includeScheduled, OPERATION, "includeScheduled");
  core.registry.requireRunnable(options.receivers, "retry what is owed to");
  options = await unmask(core, options, OPERATION);
  const retry = (batch: readonly Selected[]): Promise<number> =>
    core.storage.queries(requeueQueries).retry(batch, core.clock.now());
  return { retried: await changeInBatches(core, OPERATION, selection(core, options), retry, options) };
}

/** Yields all rows at once, oldest first. A scan between batches would meet the rows that have failed again. */
async function* selection(
  { storage, clock }: Pick<Core, "storage" | "clock">,
  options: RetryNowOptions,
): AsyncGenerator<Selected[]> {
  const { receivers, target, deliveryIds, fingerprint, includeScheduled = false, signal } = options;
  const { confirmed } = scopeOf(options);
  const isSelected = (row: RetryableRecord): boolean =>
    (receivers === undefined || receivers.includes(row.receiverKey)) &&
    (fingerprint === undefined || fingerprintOf(row.lastError) === fingerprint) &&
    (confirmed?.includes(row.id, row.changedAt) ?? true);
  const selected = new Map<string, Selected>();
  for (const scan of scansOf(receivers, deliveryIds)) {
    const read = (after?: RetryableRecord) =>
      storage.queries(deliveryPageQueries).retryable(
        { ...scan, target, includeScheduled, after, limit: BATCH_ROWS },
        clock.now(),
      );
    for await (const page of pagesOf(read, signal)) {
      for (const { id, receiverKey, availableAt } of page.filter(isSelected)) {
        selected.set(id, { id, receiverKey, availableAt });
      }
    }
  }
  yield [...selected.values()].sort((a, b) => byId(a.id, b.id));
}
