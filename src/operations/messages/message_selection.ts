import type { OutboxSetup } from "../../core.ts";
import { requireCallable, requireFlag, show } from "../../util/validation.ts";
import { rejectSelfDeadlock } from "../../firing/ambient.ts";
import { type Instant, type InstantLike, instantOf } from "../../util/instant.ts";
import { DEAD_REASONS, type DeadReason } from "../../storage/contract/inbox.ts";
import type { MessageFilter } from "./queries.ts";
import type { Progress } from "../../util/progress.ts";
import { BATCH_ROWS, pagesOf, requireLimit, requireValidOptions } from "../shared/filters.ts";
import { scopeOf } from "../shared/preview.ts";
import { warnOfUnknownConsumers } from "../shared/unknown_names.ts";
import { confirmedCount } from "../shared/unchanged.ts";

/** Filters for inbox messages. An omitted filter matches everything. */
export interface MessageSelection {
  /** Only these consumers' messages. */
  readonly consumers?: readonly string[];
  /** Only these message ids. An empty list means none. */
  readonly messageIds?: readonly string[];
  /** Only messages that died at or after this time. Gaps use their claim time. */
  readonly since?: InstantLike;
  /** Only messages that died before this time. */
  readonly until?: InstantLike;
  /** Aborts between batches; the call rejects with the signal's reason. Completed batches stay committed. */
  readonly signal?: AbortSignal;
  /** Called after each batch with the running total. */
  readonly onProgress?: (progress: Progress) => void;
}

/** The option names of {@linkcode MessageSelection}. */
export const SELECTION: readonly string[] = ["consumers", "messageIds", "since", "until", "signal", "onProgress"];

/** A validated selection. */
export type Selection = Omit<MessageFilter, "limit" | "after">;

/** `id` identifies the row; `consumer` and `messageId` identify the message. */
interface MessageRow {
  readonly id: string;
  readonly consumer: string;
  readonly messageId: string;
  /** Set for a gap, which keeps its row id if it becomes a gap again. */
  readonly claimedAt?: Instant;
}

function nameOf({ consumer, messageId }: MessageRow): string {
  return JSON.stringify([consumer, messageId]);
}

interface ChangeOptions extends MessageSelection {
  readonly limit?: number;
  readonly dryRun?: boolean;
}

/** How an operation finds and changes its messages. */
interface MessageChange<Row> {
  fetchPage(filter: MessageFilter): Promise<Row[]>;
  /** A filter that the storage cannot apply. */
  readonly matches?: ((row: Row) => boolean) | undefined;
  /** Receives the rows about to be changed or counted. */
  onSelected?(rows: readonly Row[]): void;
  change(ids: readonly string[]): Promise<number>;
}

/**
 * Applies `change` to each page, or only counts in a dry run. Skips messages that die again and reappear under a new
 * row id.
 */
export async function changeAll<Row extends MessageRow>(
  core: OutboxSetup,
  filter: Selection,
  options: ChangeOptions,
  { fetchPage, matches = () => true, onSelected, change }: MessageChange<Row>,
  what: string,
): Promise<number> {
  const { record, confirmed } = scopeOf(options);
  const { limit = Infinity, dryRun = false, onProgress } = options;
  requireLimit(options.limit);
  requireFlag(options.dryRun, what, "dryRun");
  rejectSelfDeadlock(core.storage, what);
  await warnOfUnknownConsumers(core, what, filter.consumers);
  let done = 0;
  if (limit === 0) return done;
  const seen = new Set<string>();
  for await (const page of messagePages(filter, options, fetchPage)) {
    const rows = page
      .filter((row) => matches(row) && !seen.has(nameOf(row)) && (confirmed?.includes(row.id, row.claimedAt) ?? true))
      .slice(0, limit - seen.size);
    if (rows.length === 0) continue;
    for (const row of rows) seen.add(nameOf(row));
    onSelected?.(rows);
    const ids = rows.map(({ id }) => id);
    if (record) ids.forEach(record);
    done += dryRun ? ids.length : await change(ids);
    onProgress?.({ done });
    if (seen.size >= limit) break;
  }
  return await confirmedCount(core.storage, what, done, options);
}

/** Pages of rows, in the order of their ids. */
export function messagePages<Row extends { readonly id: string }>(
  filter: Selection,
  { signal }: MessageSelection,
  fetchPage: (filter: MessageFilter) => Promise<Row[]>,
): AsyncGenerator<Row[]> {
  return pagesOf<Row>((last) => fetchPage({ ...filter, after: last?.id, limit: BATCH_ROWS }), signal);
}

/**
 * Validates a selection and converts it to a storage filter.
 *
 * @throws {TypeError} naming the option and what is allowed
 */
export function filterOf(
  options: MessageSelection & { readonly reasons?: readonly DeadReason[] },
  allowed: readonly string[],
  what: string,
): Selection {
  requireValidOptions(options, allowed, what);
  const { consumers, messageIds, reasons, since, until, onProgress } = options;
  requireStrings(consumers, "consumers", what);
  requireStrings(messageIds, "messageIds", what);
  requireStrings(reasons, "reasons", what);
  for (const reason of reasons ?? []) {
    if (DEAD_REASONS.includes(reason)) continue;
    throw new TypeError(`Cannot ${what}: unknown reason "${reason}", there are ${DEAD_REASONS.join(", ")}`);
  }
  requireCallable(onProgress, what, "onProgress");
  return {
    consumers,
    messageIds,
    reasons,
    since: since === undefined ? undefined : instantOf(since, "the option since"),
    until: until === undefined ? undefined : instantOf(until, "the option until"),
  };
}

function requireStrings(list: unknown, option: string, what: string): void {
  if (list === undefined || (Array.isArray(list) && list.every((one) => typeof one === "string" && one !== ""))) return;
  throw new TypeError(
    `Cannot ${what}: ${option} must be a list of strings, got ${
      Array.isArray(list) ? "an empty or non-string element" : show(list)
    }`,
  );
}
