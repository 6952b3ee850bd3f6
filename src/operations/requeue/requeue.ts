import { type Core, coreOf, type Outbox } from "../../core.ts";
import type { EndedRecord } from "../../storage/sql/queries/delivery_pages.ts";
import type { Progress } from "../../util/progress.ts";
import { changeInBatches, requireBulkOptions } from "./bulk_change.ts";
import { endedPages } from "../shared/ended.ts";
import { scopeOf } from "../shared/preview.ts";
import { requeueQueries } from "./queries.ts";

/** Options of {@linkcode requeueDead}. */
export interface RequeueDeadOptions {
  /** Only deliveries to these durable receivers. Default: all of this application's, including removed ones. */
  readonly receivers?: readonly string[];
  /** Only deliveries to this fan-out target. */
  readonly target?: string;
  /** Only these deliveries, if dead. An empty list selects none. */
  readonly deliveryIds?: readonly string[];
  /** Only deliveries with this error fingerprint, from `deadDeliveries`. */
  readonly fingerprint?: string;
  /** At most this many; 0 means none. Default: all. */
  readonly limit?: number | undefined;
  /** Maximum deliveries per second (at least 1), to protect a recovering receiver. Default: unlimited. */
  readonly rate?: number | undefined;
  /** Counts matching rows without changing them. */
  readonly dryRun?: boolean;
  /**
   * Aborts between batches; the call rejects with the signal's reason. Batches reported to `onProgress` stay committed.
   */
  readonly signal?: AbortSignal;
  /** Called after each batch with the running total. */
  readonly onProgress?: (progress: Progress) => void;
}

/** What {@linkcode requeueDead} did. */
export interface Requeued {
  /** Deliveries that are owed again. */
  readonly requeued: number;
}

const OPERATION = "requeue dead deliveries";

/**
 * Makes dead deliveries due now and resets their attempts, lapses and error. They keep the attempt limit recorded when
 * they were fired. Commits in batches of 500. Skips deliveries that are not dead or whose event was deleted.
 *
 * @returns the number requeued
 * @throws {RangeError} for a receiver that is not registered, or a limit or rate out of range
 * @throws {TypeError} for an unknown option, or an invalid id or fingerprint
 * @throws {TypeError} if the outbox lists no receivers, none is named, and several applications use the tables
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example After the mail provider is back
 * ```ts
 * import { type Outbox, requeueDead } from "@owed/outbox";
 *
 * export async function afterTheOutage(outbox: Outbox, fingerprint: string) {
 *   const { requeued } = await requeueDead(outbox, { receivers: ["email.receipt"], fingerprint, rate: 20 });
 *   console.log(`${requeued} receipts are owed again`);
 * }
 * ```
 */
export async function requeueDead(outbox: Outbox, options: RequeueDeadOptions = {}): Promise<Requeued> {
  const core = coreOf(outbox, OPERATION);
  requireBulkOptions(options, OPERATION);
  core.registry.requireRunnable(options.receivers, "requeue what is owed to");
  const requeue = (batch: readonly EndedRecord[]): Promise<number> =>
    core.storage.queries(requeueQueries).requeue(batch.map(({ id }) => id), core.clock.now());
  return { requeued: await changeInBatches(core, OPERATION, selection(core, options), requeue, options) };
}

async function* selection(
  core: Pick<Core, "storage" | "clock">,
  options: RequeueDeadOptions,
): AsyncGenerator<EndedRecord[]> {
  const { confirmed } = scopeOf(options);
  for await (const page of endedPages(core, { ...options, status: "dead" }, options.signal)) {
    // Without its event there is nothing to deliver.
    yield page.filter((row) => row.eventName !== null && (confirmed?.includes(row.id, row.completedAt) ?? true));
  }
}
