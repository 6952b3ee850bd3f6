import { type Core, coreOf, type Outbox } from "../core.ts";
import { rejectUnknownOptions, requireCallable, requireFlag, requireInteger } from "../util/validation.ts";
import { rejectSelfDeadlock } from "../firing/ambient.ts";
import type { Progress } from "../util/progress.ts";
import { endedPages } from "./ended.ts";
import { requireDeliveryIds, requireLimit, requireTarget } from "./filters.ts";
import { requireFingerprint } from "./fingerprint.ts";
import { BatchRateLimiter } from "./batch_rate_limiter.ts";
import { scopeOf } from "./preview.ts";

/** Options of {@linkcode requeueDead}. */
export interface RequeueDeadOptions {
  /** Only deliveries to these durable receivers. Default: all, including unregistered ones. */
  readonly receivers?: readonly string[];
  /** Only deliveries to this fan-out target. */
  readonly target?: string;
  /** Only these deliveries, if dead. An empty list selects none. */
  readonly deliveryIds?: readonly string[];
  /** Only deliveries with this error fingerprint, from `deadDeliveries`. */
  readonly fingerprint?: string;
  /** At most this many; 0 means none. Default: all. */
  readonly limit?: number;
  /** Maximum deliveries per second (at least 1), to protect a recovering receiver. Default: unlimited. */
  readonly rate?: number;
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

const OPTIONS = [
  "receivers",
  "target",
  "deliveryIds",
  "fingerprint",
  "limit",
  "rate",
  "dryRun",
  "signal",
  "onProgress",
];

/**
 * Makes dead deliveries due now and resets their attempts, lapses and error. They keep the attempt limit recorded when
 * they were fired. Commits in batches of 500. Skips deliveries that are not dead or whose event was deleted.
 *
 * @returns the number requeued
 * @throws {RangeError} for a receiver that is not registered, or a limit or rate out of range
 * @throws {TypeError} for an unknown option, or an invalid id or fingerprint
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
  const core = coreOf(outbox, "requeue dead deliveries");
  rejectUnknownOptions(options, OPTIONS, "requeue dead deliveries");
  const { receivers, deliveryIds, fingerprint, limit, rate, dryRun, signal, onProgress } = options;
  core.registry.requireDurable(receivers, "requeue what is owed to");
  requireDeliveryIds(deliveryIds, "requeue dead deliveries");
  requireFingerprint(fingerprint, "requeue dead deliveries");
  requireTarget(options.target, "requeue dead deliveries");
  requireLimit(limit);
  if (rate !== undefined) requireInteger(rate, 1, 1_000_000, "the option rate");
  requireFlag(dryRun, "requeue dead deliveries", "dryRun");
  requireCallable(onProgress, "requeue dead deliveries", "onProgress");
  signal?.throwIfAborted();
  rejectSelfDeadlock(core, "requeue dead deliveries");
  return { requeued: await requeue(core, { ...options, limit: limit ?? Infinity }) };
}

async function requeue(core: Core, options: RequeueDeadOptions & { readonly limit: number }): Promise<number> {
  const { receivers, target, deliveryIds, fingerprint, limit, rate, dryRun, signal, onProgress } = options;
  const { record, confirmed } = scopeOf(options);
  const limiter = new BatchRateLimiter(core.clock, dryRun ? undefined : rate);
  let done = 0;
  if (limit === 0) return done;
  for await (const page of endedPages(core, { status: "dead", receivers, target, deliveryIds, fingerprint }, signal)) {
    const rows = page.filter(({ id, completedAt }) => confirmed?.includes(id, completedAt) ?? true);
    // Without its event there is nothing to deliver.
    const ids = rows.filter(({ eventName }) => eventName !== null).map(({ id }) => id);
    while (ids.length > 0) {
      const batch = ids.splice(0, Math.min(limiter.batch, limit - done));
      if (record) batch.forEach(record);
      done += await limiter.next(() => dryRun ? Promise.resolve(batch.length) : requeueBatch(core, batch), signal);
      onProgress?.({ done });
      if (done >= limit) return done;
    }
  }
  return done;
}

/** Wakes relays after every batch, because a rate-limited call can run for hours. */
async function requeueBatch(core: Core, ids: readonly string[]): Promise<number> {
  const requeued = await core.storage.operations.requeue(ids, core.clock.now());
  if (requeued > 0) core.wake();
  return requeued;
}
