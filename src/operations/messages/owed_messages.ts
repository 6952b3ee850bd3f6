// The changes that an operator can make to messages that have yet to end.
import { coreOf, type Outbox } from "../../core.ts";
import { requireChoices } from "../shared/filters.ts";
import { currentTime } from "../summaries/samples.ts";
import { advanceStalledKeys } from "./advance_key.ts";
import { inboxQueries, type InboxRecord, type OwedState } from "./inbox_queries.ts";
import { changeAll, type ChangeOptions, filterOf, type OnSelected, SELECTION } from "./message_selection.ts";

/** A read may examine every owed message, so it returns enough of them for many batches. */
export const OWED_ROWS_PER_READ = 10_000;

/** The states in which an owed message can be discarded. */
export const DISCARDABLE_STATES: readonly OwedState[] = ["parked", "waiting", "gap"];

/**
 * Makes parked messages due now, whether they failed or were postponed. Their attempts and errors are kept, so the
 * retry counts as usual. Skips messages that are running, are due already, or wait for an earlier one of their key. The
 * consumer finds them at its next poll.
 *
 * @returns the number brought forward
 */
export async function retryMessages(outbox: Outbox, options: ChangeOptions = {}): Promise<number> {
  const what = "retry messages";
  const core = coreOf(outbox, what);
  const inbox = core.storage.queries(inboxQueries);
  const filter = await filterOf(core, options, [...SELECTION, "limit", "dryRun"], what);
  const nowMs = await currentTime(core);
  return await changeAll<InboxRecord>(core, filter, options, {
    fetchPage: (next) => inbox.owed({ ...next, states: ["parked"], limit: OWED_ROWS_PER_READ }, core.clock.now()),
    matches: ({ state, availableAt }) => state === "parked" && availableAt / 1000n > nowMs,
    changedAt: ({ claimedAt }) => claimedAt ?? undefined,
    change: (rows) => inbox.retry(rows, core.clock.now()),
  }, what);
}

/**
 * Gives up on messages that are parked, wait for their key, or are gaps, and deletes their content. The inbox still
 * deduplicates their ids until its window ends. A key that they block goes on without them.
 *
 * @returns the number discarded
 */
export async function discardOwedMessages(
  outbox: Outbox,
  options: ChangeOptions & { readonly statuses?: readonly OwedState[] },
  onSelected?: OnSelected,
): Promise<number> {
  const what = "discard messages";
  const core = coreOf(outbox, what);
  const inbox = core.storage.queries(inboxQueries);
  const filter = await filterOf(core, options, [...SELECTION, "statuses", "limit", "dryRun"], what);
  requireChoices(options.statuses, DISCARDABLE_STATES, what, "statuses");
  const { statuses: states = DISCARDABLE_STATES } = options;
  const count = await changeAll<InboxRecord>(core, filter, options, {
    fetchPage: (next) => inbox.owed({ ...next, states, limit: OWED_ROWS_PER_READ }, core.clock.now()),
    matches: ({ state }) => state !== "claimed",
    changedAt: ({ receivedAt }) => receivedAt,
    onSelected,
    change: (rows) => inbox.discard(rows.map(({ id }) => id), core.clock.now()),
  }, what);
  // Only now, or a message of a later batch could get its key's turn, and run.
  if (count > 0 && !options.dryRun) await advanceStalledKeys(core);
  return count;
}
