import { coreOf, type Outbox } from "../../core.ts";
import { dateOf } from "../../util/instant.ts";
import type { Progress } from "../../util/progress.ts";
import { requireCallable } from "../../util/validation.ts";
import { deliveryPageQueries, type FailedRecord } from "../../storage/sql/queries/delivery_pages.ts";
import { type DeliveryExample, examplesOf, groupKeyOf } from "./dead.ts";
import { BATCH_ROWS, pagesOf, requireKeys, requireTarget, requireValidOptions } from "../shared/filters.ts";
import { fingerprintOf } from "../shared/fingerprint.ts";
import { Groups } from "../shared/groups.ts";
import { unmask } from "../shared/references.ts";
import { warnOfUnknownReceivers } from "../shared/unknown_names.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** Options of {@linkcode failedDeliveries}. */
export interface FailedDeliveriesOptions {
  /** Only deliveries to these receivers, registered or not. Default: all. */
  readonly receivers?: readonly string[];
  /** Only deliveries to this fan-out target. */
  readonly target?: string;
  /** Aborts between pages; the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Called after each page with the number of rows read so far. */
  readonly onProgress?: (progress: Progress) => void;
}

/** Deliveries awaiting a retry, with the same receiver and error fingerprint. */
export interface FailedGroup {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** Eight hexadecimal digits identifying the error, as in `deadDeliveries`. */
  readonly fingerprint: string;
  /** How many there are. */
  readonly count: number;
  /** The earliest retry time. It is in the past if that retry is running or waiting for a relay. */
  readonly nextAt: Date;
  /** The delivery that is retried next. */
  readonly example: DeliveryExample;
}

const OPERATION = "list failed deliveries";

/**
 * Groups deliveries awaiting a retry, like {@linkcode deadDeliveries}. Scans owed rows in pages while relays keep
 * running; a delivery that fails again during the scan is counted once.
 *
 * @returns the groups, the largest first
 * @throws {TypeError} for an unknown option, or one of the wrong type
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example Summarize current failures
 * ```ts
 * import { failedDeliveries, type Outbox } from "@owed/outbox";
 *
 * export async function report(outbox: Outbox) {
 *   for (const { receiverKey, count, nextAt, example } of await failedDeliveries(outbox)) {
 *     console.log(receiverKey, count, example.error, "next try", nextAt.toISOString());
 *   }
 * }
 * ```
 */
export async function failedDeliveries(outbox: Outbox, options: FailedDeliveriesOptions = {}): Promise<FailedGroup[]> {
  const core = coreOf(outbox, OPERATION);
  requireValidOptions(options, ["receivers", "target", "signal", "onProgress"], OPERATION);
  const { receivers, target, signal, onProgress } = await unmask(core, options, OPERATION);
  requireKeys(receivers, OPERATION);
  requireTarget(target, OPERATION);
  requireCallable(onProgress, OPERATION, "onProgress");
  const groups = new Groups<FailedRecord>(groupKeyOf, ({ availableAt }) => availableAt);
  const seen = new Set<string>();
  let done = 0;
  for await (const page of failedPages(core.storage, receivers, signal)) {
    for (const row of page) {
      if (target !== undefined && row.target !== target) continue;
      // A row that fails again moves later in the scan order and may reappear.
      if (!seen.has(row.id)) groups.add(row);
      seen.add(row.id);
    }
    onProgress?.({ done: done += page.length });
  }
  const found = groups.largestFirst();
  await warnOfUnknownReceivers(core, OPERATION, receivers, found.map(({ first }) => first));
  const examples = await examplesOf(core, found.map(({ first }) => first));
  return found.map(({ count, first }, index) => ({
    receiverKey: first.receiverKey,
    fingerprint: fingerprintOf(first.lastError),
    count,
    nextAt: dateOf(first.availableAt),
    example: examples[index]!,
  }));
}

async function* failedPages(
  storage: Backend,
  receivers: readonly string[] | undefined,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly FailedRecord[]> {
  for (const receiverKey of receivers === undefined ? [undefined] : new Set(receivers)) {
    const read = (after?: FailedRecord) =>
      storage.queries(deliveryPageQueries).failed({ receiverKey, after, limit: BATCH_ROWS });
    yield* pagesOf(read, signal);
  }
}
