// The steps that the bulk commands share: preview, confirm, run until stopped, and show progress.
import type { Outbox } from "../core.ts";
import { ineligibleDeliveries, type Skipped, withRemainder } from "../operations/shared/skipped.ts";
import type { PreviewOptions } from "../operations/shared/preview.ts";
import { onStop } from "../relay/signals.ts";
import type { DeliveryMatch } from "../storage/sql/fragments.ts";
import type { Progress } from "../util/progress.ts";
import { confirm, type ConfirmFlags, reportShortfall } from "./confirm.ts";
import type { App } from "./open_app.ts";
import { printNotice } from "./output.ts";
import { ProgressLine } from "./progress.ts";
import { warnUnknownIds } from "./unknown.ts";

/** Options to spread into the operation's own. */
type RunOptions = PreviewOptions & { readonly signal?: AbortSignal };

type ShownProgress = { readonly done: number; readonly total?: number | undefined; readonly detail?: string };

/** What differs between bulk commands. `Stopped` is the result of a run that a signal has ended. */
interface BulkChange<Result, Stopped = Result> {
  /** Calls the operation. After each batch, it passes `report` the result so far and the progress to show. */
  run(options: RunOptions, report: (soFar: Stopped, progress?: ShownProgress) => void): Promise<Result>;
  /**
   * The prompt for what the preview found, such as "Delete 12 events from db/shop?"; null if there is nothing to do.
   */
  question(found: Result): string | null;
  /** The result if it is stopped before the first batch. */
  readonly nothing: Stopped;
  /** What the progress line counts. */
  readonly label: string;
  /** The same during the preview, which by default shows no progress. */
  readonly previewLabel?: string;
  /** Runs even if the preview found nothing. */
  readonly runsIfEmpty?: boolean;
  /** How many of the previewed rows were changed. If given, a shortfall is reported. */
  changed?(result: Result | Stopped): number;
}

/**
 * Previews a change and asks for confirmation, as `confirm` does. Returns the function that makes the change, so that
 * a command can read the rows just before.
 */
export async function confirmChange<Result, Stopped = Result>(
  outbox: Outbox,
  flags: ConfirmFlags,
  change: BulkChange<Result, Stopped>,
): Promise<() => Promise<Result | Stopped>> {
  let soFar = change.nothing;
  const run = async (options: RunOptions, label: string | undefined): Promise<Result> => {
    soFar = change.nothing;
    using line = label === undefined ? undefined : new ProgressLine(label);
    return await change.run(options, (result, progress) => {
      soFar = result;
      if (progress) line?.at(progress.done, progress.total, progress.detail);
    });
  };
  const asked = await confirm(outbox, flags, (options) => run(options, change.previewLabel), change.question);
  return async () => {
    if (asked?.isEmpty && !change.runsIfEmpty) return asked.found;
    const options = { ...asked?.preview.options, dryRun: flags.dryRun };
    const result = await untilStopped((signal) => run({ ...options, signal }, change.label)) ?? soFar;
    if (change.changed) reportShortfall(asked?.preview, change.changed(result));
    return result;
  };
}

/** A bulk change whose result is a number of deliveries. */
interface DeliveryChange {
  readonly action: "requeue" | "retry" | "cancel" | "dismiss";
  /** The deliveries to account for if they are skipped. */
  readonly match: DeliveryMatch;
  readonly label: string;
  /** The progress line's total, if the operation reports none. */
  readonly limit?: number | undefined;
  run(options: RunOptions & { onProgress(progress: Progress): void }): Promise<number>;
  /** The prompt, for at least one delivery. */
  question(count: number): string;
}

/** Confirms and makes a change to deliveries. Returns their number, what was skipped, and the exit code. */
export async function changeDeliveries(
  app: App,
  flags: ConfirmFlags,
  { action, match, label, limit, run, question }: DeliveryChange,
): Promise<{ count: number; skipped: Skipped; code: number }> {
  const { unknown, code } = await warnUnknownIds(app, match);
  const change = await confirmChange<number>(app.outbox, flags, {
    run: (options, report) =>
      run({ ...options, onProgress: (progress) => report(progress.done, { total: limit, ...progress }) }),
    question: (count) => count === 0 ? null : question(count),
    nothing: 0,
    label,
    changed: (count) => count,
  });
  const ineligible = await ineligibleDeliveries(app.outbox, action, match);
  const count = await change();
  return { count, skipped: withRemainder({ notFound: unknown, ...ineligible }, match.deliveryIds, count), code };
}

/** Runs work that SIGTERM or SIGINT stops, and then returns undefined. Outside this call, a signal ends the process. */
async function untilStopped<T>(work: (stop: AbortSignal) => Promise<T>): Promise<T | undefined> {
  const stop = new AbortController();
  using _signals = onStop(() => stop.abort(), reportForcedExit);
  try {
    return await work(stop.signal);
  } catch (error) {
    if (!stop.signal.aborted || error !== stop.signal.reason) throw error;
    return undefined;
  }
}

function reportForcedExit(signal: string): void {
  printNotice(`owed: exiting immediately on a second signal (${signal}); completed changes are kept`);
}
