import { type Core, coreOf, type Outbox, type OutboxSetup } from "../../core.ts";
import type { EndedRecord } from "../../storage/sql/queries/delivery_pages.ts";
import type { Progress } from "../../util/progress.ts";
import { endedPages } from "../shared/ended.ts";
import { requireKeys, requireReason, requireStatus, requireValidOptions } from "../shared/filters.ts";
import { scopeOf } from "../shared/preview.ts";
import { warnOfUnknownReceivers } from "../shared/unknown_names.ts";
import { changeInBatches, requireBulkOptions } from "./bulk_change.ts";
import { requeueQueries } from "./queries.ts";

/** Options of {@linkcode dismissDeliveries}. At least one filter is required, and all given filters must match. */
export interface DismissDeliveriesOptions {
  /** Only deliveries to these receivers, registered or not. An empty list selects none. */
  readonly receivers?: readonly string[];
  /** Only deliveries to this fan-out target. */
  readonly target?: string;
  /** Only these deliveries. An empty list selects none. */
  readonly deliveryIds?: readonly string[];
  /** Only deliveries with this error fingerprint, from `deadDeliveries`. */
  readonly fingerprint?: string;
  /** Only deliveries with this status. Default: both. */
  readonly status?: "dead" | "orphaned";
  /** Added to each delivery's last error, as a line `Dismissed: ...`. 1 to 1000 characters; do not include secrets. */
  readonly reason: string;
  /** At most this many; 0 means none. Default: all. */
  readonly limit?: number | undefined;
  /** Counts matching rows without changing them. */
  readonly dryRun?: boolean;
  /**
   * Aborts between batches; the call rejects with the signal's reason. Batches reported to `onProgress` stay committed.
   */
  readonly signal?: AbortSignal;
  /** Called after each batch with the running total. */
  readonly onProgress?: (progress: Progress) => void;
}

/** What {@linkcode dismissDeliveries} did. */
export interface Dismissed {
  /** The number of deliveries that are now cancelled. */
  readonly dismissed: number;
}

const OPERATION = "dismiss deliveries";
const FILTERS = ["receivers", "target", "deliveryIds", "fingerprint", "status"] as const;
const OPTIONS = [...FILTERS, "reason", "limit", "dryRun", "signal", "onProgress"];
const STATUSES = ["dead", "orphaned"] as const;

/**
 * Cancels dead and orphaned deliveries that should never run. They stop counting as failures, `requeueDead` skips them,
 * and an ordering key that they blocked continues without them. They keep their error, its fingerprint and their
 * attempt history. Use `replayDeliveries` to run them after all. Commits in batches of 500.
 *
 * Without `receivers` or `deliveryIds`, it skips the deliveries of other applications on the same tables.
 *
 * @returns the number dismissed
 * @throws {TypeError} for a missing reason or filter, an unknown option, or a filter that is invalid or `undefined`
 * @throws {TypeError} if the outbox lists no receivers, none is named, and several applications use the tables
 * @throws {RangeError} for a limit out of range
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example A customer's endpoint is gone for good
 * ```ts
 * import { dismissDeliveries, type Outbox } from "@owed/outbox";
 *
 * export async function onAccountClosed(outbox: Outbox, target: string) {
 *   const reason = "account closed";
 *   const { dismissed } = await dismissDeliveries(outbox, { receivers: ["webhooks"], target, reason });
 *   console.log(`${dismissed} webhooks will not be sent`);
 * }
 * ```
 */
export async function dismissDeliveries(outbox: Outbox, options: DismissDeliveriesOptions): Promise<Dismissed> {
  const core = coreOf(outbox, OPERATION);
  requireOptions(options);
  // The fingerprint covers only an error's first line, so the note on a later line leaves it unchanged.
  const note = `Dismissed: ${options.reason}`;
  const dismiss = (batch: readonly EndedRecord[]): Promise<number> =>
    core.storage.queries(requeueQueries).dismiss(batch.map(({ id }) => id), note, core.clock.now());
  return { dismissed: await changeInBatches(core, OPERATION, selection(core, options), dismiss, options) };
}

function requireOptions(options: DismissDeliveriesOptions): void {
  requireValidOptions(options, OPTIONS, OPERATION);
  requireBulkOptions(options, OPERATION, OPTIONS);
  requireKeys(options.receivers, OPERATION);
  requireStatus(options.status, STATUSES, OPERATION);
  requireReason(options.reason, OPERATION);
  if (FILTERS.every((name) => options[name] === undefined)) {
    throw new TypeError(
      `Cannot ${OPERATION}: give receivers, target, deliveryIds, fingerprint or status to select them`,
    );
  }
}

async function* selection(
  core: OutboxSetup & Pick<Core, "background">,
  options: DismissDeliveriesOptions,
): AsyncGenerator<EndedRecord[]> {
  const { confirmed } = scopeOf(options);
  const rowByReceiver = new Map<string, EndedRecord>();
  for (const status of options.status === undefined ? STATUSES : [options.status]) {
    for await (const page of endedPages(core, { ...options, status }, options.signal)) {
      for (const row of page) rowByReceiver.set(row.receiverKey, row);
      yield page.filter((row) => confirmed?.includes(row.id, row.completedAt) ?? true);
    }
  }
  await warnOfUnknownReceivers(core, OPERATION, options.receivers, [...rowByReceiver.values()]);
}
