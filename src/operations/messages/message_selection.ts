import type { OutboxSetup } from "../../core.ts";
import { requireCallable, requireFlag, show } from "../../util/validation.ts";
import { rejectSelfDeadlock } from "../../firing/ambient.ts";
import type { Instant, InstantLike } from "../../util/instant.ts";
import { isName, storedName } from "../../messaging/names.ts";
import { DEAD_REASONS, type DeadReason } from "../../storage/contract/inbox.ts";
import type { MessageFilter } from "./queries.ts";
import type { Progress } from "../../util/progress.ts";
import { boundOf, passesErrorFilters } from "../inspect/list_deliveries.ts";
import { BATCH_ROWS, batchesOf, pagesOf, requireLimit, requireText, requireValidOptions } from "../shared/filters.ts";
import { requireFingerprint } from "../shared/fingerprint.ts";
import { unmask } from "../shared/references.ts";
import { scopeOf } from "../shared/preview.ts";
import { warnOfUnknownConsumers } from "../shared/unknown_names.ts";
import { confirmedCount } from "../shared/unchanged.ts";

/** Filters for inbox messages. An omitted filter matches everything. */
export interface MessageSelection {
  /** Only these consumers' messages. */
  readonly consumers?: readonly string[];
  /** Only these message ids. An empty list means none. */
  readonly messageIds?: readonly string[];
  /** Only messages with this key, also as it is shown when masked. */
  readonly key?: string;
  /** Only messages that arrived on this topic. */
  readonly topic?: string;
  /** Only messages whose last error contains this text, in any case. */
  readonly error?: string;
  /** Only messages whose last error has this fingerprint, as the dashboard shows it. */
  readonly fingerprint?: string;
  /** Only messages that died at or after this time. Gaps use their claim time, and other messages their arrival. */
  readonly since?: InstantLike;
  /** Only messages that died before this time. */
  readonly until?: InstantLike;
  /** Aborts between batches; the call rejects with the signal's reason. Completed batches stay committed. */
  readonly signal?: AbortSignal;
  /** Called after each batch with the running total. */
  readonly onProgress?: (progress: Progress) => void;
}

/** The option names of {@linkcode MessageSelection}. */
export const SELECTION: readonly string[] = [
  "consumers",
  "messageIds",
  "key",
  "topic",
  "error",
  "fingerprint",
  "since",
  "until",
  "signal",
  "onProgress",
];

/** A validated selection, without the filters on errors, which the storage cannot apply. */
export type Selection = Omit<MessageFilter, "limit" | "after">;

/** `id` identifies the row; `consumer` and `messageId` identify the message. */
interface MessageRow {
  readonly id: string;
  readonly consumer: string;
  readonly messageId: string;
  readonly error: string | null;
}

/** Receives the messages that are about to be changed or counted. */
export type OnSelected = (rows: readonly { readonly messageId: string }[]) => void;

function nameOf({ consumer, messageId }: MessageRow): string {
  return JSON.stringify([consumer, messageId]);
}

/** The options of every change. */
export interface ChangeOptions extends MessageSelection {
  readonly limit?: number;
  readonly dryRun?: boolean;
}

/** How an operation finds and changes its messages. */
interface MessageChange<Row> {
  /** May return more rows than the filter's limit. */
  fetchPage(filter: MessageFilter): Promise<Row[]>;
  /** A filter that the storage cannot apply. */
  readonly matches?: ((row: Row) => boolean) | undefined;
  /** When a row entered its state, if it keeps its id when it enters that state again; see `Preview.includes`. */
  changedAt?(row: Row): Instant | undefined;
  /** Receives the rows about to be changed or counted. */
  readonly onSelected?: ((rows: readonly Row[]) => void) | undefined;
  change(rows: readonly Row[]): Promise<number>;
}

/**
 * Applies `change` to each batch, or only counts in a dry run. Skips messages that die again and reappear under a new
 * row id.
 */
export async function changeAll<Row extends MessageRow>(
  core: OutboxSetup,
  filter: Selection,
  options: ChangeOptions,
  { fetchPage, matches = () => true, changedAt, onSelected, change }: MessageChange<Row>,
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
    const selected = page
      .filter((row) =>
        matches(row) && !seen.has(nameOf(row)) && (confirmed?.includes(row.id, changedAt?.(row)) ?? true)
      )
      .slice(0, limit - seen.size);
    for (const rows of batchesOf(selected)) {
      options.signal?.throwIfAborted();
      for (const row of rows) {
        seen.add(nameOf(row));
        record?.(row.id);
      }
      onSelected?.(rows);
      done += dryRun ? rows.length : await change(rows);
      onProgress?.({ done });
    }
    if (seen.size >= limit) break;
  }
  return await confirmedCount(core.storage, what, done, options);
}

/** Pages of the rows that pass the filters on errors, in the order of their ids. */
export async function* messagePages<Row extends MessageRow>(
  filter: Selection,
  options: MessageSelection,
  fetchPage: (filter: MessageFilter) => Promise<Row[]>,
): AsyncGenerator<Row[]> {
  const read = (last: Row | undefined): Promise<Row[]> => fetchPage({ ...filter, after: last?.id, limit: BATCH_ROWS });
  for await (const page of pagesOf(read, options.signal)) {
    yield page.filter(({ error }) => passesErrorFilters(error, options));
  }
}

/**
 * Validates a selection and converts it to a storage filter.
 *
 * @throws {TypeError} naming the option and what is allowed
 */
export async function filterOf(
  core: OutboxSetup,
  options: MessageSelection & { readonly reasons?: readonly DeadReason[] },
  allowed: readonly string[],
  what: string,
): Promise<Selection> {
  requireValidOptions(options, allowed, what);
  const { consumers, messageIds, reasons, topic, onProgress } = options;
  requireStrings(consumers, "consumers", what);
  requireStrings(messageIds, "messageIds", what);
  requireStrings(reasons, "reasons", what);
  for (const reason of reasons ?? []) {
    if (DEAD_REASONS.includes(reason)) continue;
    throw new TypeError(`Cannot ${what}: unknown reason "${reason}", there are ${DEAD_REASONS.join(", ")}`);
  }
  requireCallable(onProgress, what, "onProgress");
  requireText(topic, what, "topic");
  requireText(options.error, what, "error");
  // It would match every message.
  if (options.error === "") throw new TypeError(`Cannot ${what}: error must not be empty`);
  requireFingerprint(options.fingerprint, what);
  const [since, until] = (["since", "until"] as const).map((name) => boundOf(options[name], name));
  const { key } = await unmask(core, { key: options.key }, what);
  // A sender chooses the key, so it may be any text that the inbox can store.
  if (key !== undefined && !isName(key)) {
    throw new TypeError(`Cannot ${what}: key must be a non-empty string, without NUL or a lone surrogate`);
  }
  return { consumers, messageIds, reasons, key: storedName(key), topic, since, until };
}

function requireStrings(list: unknown, option: string, what: string): void {
  if (list === undefined || (Array.isArray(list) && list.every((one) => typeof one === "string" && one !== ""))) return;
  throw new TypeError(
    `Cannot ${what}: ${option} must be a list of strings, got ${
      Array.isArray(list) ? "an empty or non-string element" : show(list)
    }`,
  );
}
