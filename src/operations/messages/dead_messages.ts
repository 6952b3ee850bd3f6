import { coreOf, type Outbox, type OutboxSetup } from "../../core.ts";
import { dateOf } from "../../util/instant.ts";
import type { DeadReason } from "../../storage/contract/inbox.ts";
import { type DeadMessageRecord, messageQueries } from "./queries.ts";
import { Groups, type RowGroup } from "../shared/groups.ts";
import { advanceStalledKeys } from "./advance_key.ts";
import { shownError } from "../shared/shown_error.ts";
import {
  changeAll,
  filterOf,
  messagePages,
  type MessageSelection,
  type OnSelected,
  SELECTION,
} from "./message_selection.ts";
import { warnOfUnknownConsumers } from "../shared/unknown_names.ts";
import { maskMessageKey } from "../inspect/masks.ts";

/** Options of {@linkcode deadMessages}. */
export interface DeadMessagesOptions extends MessageSelection {
  /** Only messages that died for one of these reasons. */
  readonly reasons?: readonly DeadReason[];
}

/** Dead messages with the same consumer, topic and reason. */
export interface DeadMessageGroup {
  /** The consumer's name. */
  readonly consumer: string;
  /** The topic they arrived on. */
  readonly topic: string;
  /** Why they died. */
  readonly reason: DeadReason;
  /** How many there are. */
  readonly count: number;
  /** When the first of them died. */
  readonly firstAt: Date;
  /** When the last of them died. */
  readonly lastAt: Date;
  /** The one that died last. */
  readonly example: DeadMessageExample;
}

/** One message of a group. */
export interface DeadMessageExample {
  /** The message's id. */
  readonly messageId: string;
  /** The version under which it was published; null when it could not be read. */
  readonly version: number | null;
  /** Its aggregate id, or null. */
  readonly key: string | null;
  /** Attempts recorded. */
  readonly attempts: number;
  /** `Type: message` of its last failure, or null. */
  readonly error: string | null;
}

/** Options of {@linkcode replayMessages}. */
export interface ReplayMessagesOptions extends DeadMessagesOptions {
  /** At most this many; 0 means none. Default: all. */
  readonly limit?: number;
  /** Counts matching rows without changing them. */
  readonly dryRun?: boolean;
}

/** Options of {@linkcode discardMessages}. */
export interface DiscardMessagesOptions extends ReplayMessagesOptions {}

/**
 * Groups the dead messages in this database by consumer, topic and reason. Reads in pages and never loads bodies.
 *
 * @returns the groups, the largest first
 * @throws {TypeError} for an unknown option, or one of the wrong type
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example Summarize dead messages
 * ```ts
 * import { deadMessages, type Outbox } from "@owed/outbox";
 *
 * export async function report(outbox: Outbox) {
 *   for (const { consumer, topic, reason, count, example } of await deadMessages(outbox)) {
 *     console.log(consumer, topic, reason, count, example.error);
 *   }
 * }
 * ```
 */
export async function deadMessages(outbox: Outbox, options: DeadMessagesOptions = {}): Promise<DeadMessageGroup[]> {
  const what = "list dead messages";
  const core = coreOf(outbox, what);
  const filter = await filterOf(core, options, [...SELECTION, "reasons"], what);
  const groups = new Groups<DeadMessageRecord>(
    ({ consumer, topic, reason }) => [consumer, topic, reason],
    ({ diedAt }) => diedAt,
  );
  let done = 0;
  for await (const page of messagePages(filter, options, (next) => core.storage.queries(messageQueries).dead(next))) {
    page.forEach((row) => groups.add(row));
    options.onProgress?.({ done: done += page.length });
  }
  await warnOfUnknownConsumers(core, what, filter.consumers);
  return await Array.fromAsync(groups.largestFirst(), (group) => groupOf(core, group));
}

/**
 * Retries dead messages: parks them as due now and resets their attempts. The running consumer processes them with its
 * current code, and those of an `ordered` consumer in their original order. Commits in batches of 500.
 *
 * @returns the number of messages queued for retry
 * @throws {TypeError | RangeError} for an unknown option, or one out of range
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example After fixing a handler
 * ```ts
 * import { type Outbox, replayMessages } from "@owed/outbox";
 *
 * export async function afterTheFix(outbox: Outbox) {
 *   console.log(await replayMessages(outbox, { consumers: ["billing"], reasons: ["mismatched"] }), "are tried again");
 * }
 * ```
 */
export async function replayMessages(outbox: Outbox, options: ReplayMessagesOptions = {}): Promise<number> {
  return await changeDeadMessages(outbox, "replay", options);
}

/**
 * Deletes dead messages. The inbox still deduplicates their ids until its window ends.
 *
 * @returns the number deleted
 * @throws {TypeError | RangeError} for an unknown option, or one out of range
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example Discard unparseable messages
 * ```ts
 * import { discardMessages, type Outbox } from "@owed/outbox";
 *
 * export async function tidy(outbox: Outbox) {
 *   console.log(await discardMessages(outbox, { reasons: ["unparseable"] }), "are gone");
 * }
 * ```
 */
export async function discardMessages(outbox: Outbox, options: DiscardMessagesOptions = {}): Promise<number> {
  return await changeDeadMessages(outbox, "discard", options);
}

/** Replays or discards dead messages. Returns their number. */
export async function changeDeadMessages(
  outbox: Outbox,
  action: "replay" | "discard",
  options: ReplayMessagesOptions,
  onSelected?: OnSelected,
): Promise<number> {
  const what = `${action} messages`;
  const core = coreOf(outbox, what);
  const messages = core.storage.queries(messageQueries);
  const filter = await filterOf(core, options, [...SELECTION, "reasons", "limit", "dryRun"], what);
  const count = await changeAll<DeadMessageRecord>(core, filter, options, {
    fetchPage: (next) => messages.dead(next),
    onSelected,
    change: (rows) => messages[action](rows.map(({ id }) => id), core.clock.now()),
  }, what);
  // The messages of an ordered consumer come back as waiting ones, so that each key's run in their order.
  if (action === "replay" && count > 0 && !options.dryRun) await advanceStalledKeys(core);
  return count;
}

async function groupOf(
  core: OutboxSetup,
  { count, first, last }: RowGroup<DeadMessageRecord>,
): Promise<DeadMessageGroup> {
  const { consumer, topic, reason, messageId, version, attempts, error } = last;
  const key = await maskMessageKey(core, last, () => core.storage.queries(messageQueries).deadContent(last.id));
  return {
    consumer,
    topic,
    reason,
    count,
    firstAt: dateOf(first.diedAt),
    lastAt: dateOf(last.diedAt),
    example: { messageId, version, key, attempts, error: shownError(error) },
  };
}
