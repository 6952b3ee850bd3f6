// What `requeueDead`, `retryNow` and `dismissDeliveries` share: their options, and a rate-limited loop over the rows.
import type { Core, OutboxSetup } from "../../core.ts";
import type { Progress } from "../../util/progress.ts";
import { requireInteger } from "../../util/validation.ts";
import { BatchRateLimiter } from "../shared/batch_rate_limiter.ts";
import {
  requireCanChange,
  requireDeliveryIds,
  requireLimit,
  requireTarget,
  requireValidOptions,
} from "../shared/filters.ts";
import { requireFingerprint } from "../shared/fingerprint.ts";
import { type NamingFilters, requireOneApplication, withoutForeignDeliveries } from "../shared/own_deliveries.ts";
import { scopeOf } from "../shared/preview.ts";
import { confirmedCount } from "../shared/unchanged.ts";

interface BulkOptions extends NamingFilters {
  readonly target?: string;
  readonly fingerprint?: string;
  readonly limit?: number | undefined;
  readonly rate?: number | undefined;
  readonly dryRun?: boolean;
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: Progress) => void;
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

/** Validates the filters, limit and rate, but not the receivers. `extra` names the operation's own options. */
export function requireBulkOptions(options: BulkOptions, operation: string, extra: readonly string[] = []): void {
  requireValidOptions(options, [...OPTIONS, ...extra], operation);
  requireDeliveryIds(options.deliveryIds, operation);
  requireFingerprint(options.fingerprint, operation);
  requireTarget(options.target, operation);
  requireLimit(options.limit);
  if (options.rate !== undefined) requireInteger(options.rate, 1, 1_000_000, "the option rate");
}

/**
 * Passes the rows to `changeBatch` in batches, within the limit and rate. A dry run only counts them. Other
 * applications' rows are left out, unless the options name them.
 *
 * @param changeBatch returns how many rows it changed
 * @returns the total
 */
export async function changeInBatches<Row extends { readonly id: string; readonly receiverKey: string }>(
  core: OutboxSetup & Pick<Core, "wake">,
  operation: string,
  pages: AsyncIterable<readonly Row[]>,
  changeBatch: (batch: readonly Row[]) => Promise<number>,
  options: BulkOptions,
): Promise<number> {
  const { limit = Infinity, rate, dryRun, signal, onProgress } = options;
  requireCanChange(core.storage, options, operation);
  await requireOneApplication(core, operation, options);
  const { record } = scopeOf(options);
  const limiter = new BatchRateLimiter(core.clock, dryRun ? undefined : rate);
  const change = async (batch: readonly Row[]): Promise<number> => {
    if (dryRun) return batch.length;
    const changed = await changeBatch(batch);
    // Wake the relays after every batch, because a rate-limited call can run for hours.
    if (changed > 0) core.wake();
    return changed;
  };
  let done = 0;
  if (limit === 0) return done;
  for await (const page of withoutForeignDeliveries(core, operation, pages, options)) {
    for (let from = 0; from < page.length;) {
      const batch = page.slice(from, from += Math.min(limiter.batch, limit - done));
      for (const { id } of batch) record?.(id);
      done += await limiter.next(() => change(batch), signal);
      onProgress?.({ done });
      if (done >= limit) return done;
    }
  }
  return await confirmedCount(core.storage, operation, done, options);
}
