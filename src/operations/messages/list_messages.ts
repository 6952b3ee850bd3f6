// Lists and counts the messages that consumers have not processed: the owed ones and the dead ones.
import { coreOf, type Outbox, type OutboxSetup } from "../../core.ts";
import type { InboxMessage } from "../../storage/contract/inbox.ts";
import { isDeliveryId } from "../../storage/contract/keys.ts";
import { dateOf } from "../../util/instant.ts";
import { requireInteger } from "../../util/validation.ts";
import { passesErrorFilters } from "../inspect/list_deliveries.ts";
import { maskMessageKey } from "../inspect/masks.ts";
import { PrivateEvents } from "../inspect/private_events.ts";
import { requireChoices } from "../shared/filters.ts";
import { shownError } from "../shared/shown_error.ts";
import { warnOfUnknownConsumers } from "../shared/unknown_names.ts";
import { inboxQueries, type InboxRecord, type MessageCounts, type OwedState } from "./inbox_queries.ts";
import { filterOf, type MessageSelection, SELECTION } from "./message_selection.ts";
import { OWED_ROWS_PER_READ } from "./owed_messages.ts";
import { type DeadMessageRecord, messageQueries } from "./queries.ts";

/** The state of a listed message. */
export type ListedState = OwedState | "dead";

/** Every state that a listed message can have. */
export const LISTED_STATES: readonly ListedState[] = ["parked", "waiting", "claimed", "gap", "dead"];

/** The most messages whose errors one page of a search examines. */
export const MAX_SEARCHED_MESSAGES = 50_000;

/** Options of {@linkcode listMessages}. All filters must match. */
export interface ListMessagesOptions extends Omit<MessageSelection, "onProgress"> {
  /** Only messages in these states. `parked` also matches a retry that is running. */
  readonly statuses?: readonly ListedState[];
  /** The `next` of the previous page. */
  readonly after?: string;
  /** The size of the page, up to 1,000. Default 20. */
  readonly limit?: number;
}

/** A message in a list, with private values masked. */
export interface ListedMessage extends InboxMessage {
  readonly state: ListedState;
  readonly attempts: number;
  readonly lastError: string | null;
  /** When it arrived, or was replayed. */
  readonly receivedAt: Date;
  /** When a parked message is due. Otherwise null. */
  readonly nextAttemptAt: Date | null;
  readonly diedAt: Date | null;
}

/** A page of {@linkcode listMessages}. */
export interface MessagePage {
  readonly messages: readonly ListedMessage[];
  /** Pass this as `after` to continue. Null on the last page. */
  readonly next: string | null;
}

type Row = DeadMessageRecord | InboxRecord;

/** Dead and owed messages are in different tables, each with its own ids. */
type Part = "dead" | "owed";

const OPERATION = "list messages";

/**
 * Lists dead messages and then owed ones, each newest first, without payloads. It reads no processed message. A search
 * by error or fingerprint stops after `MAX_SEARCHED_MESSAGES`, so its page may be short or empty although more follow.
 */
export async function listMessages(outbox: Outbox, options: ListMessagesOptions = {}): Promise<MessagePage> {
  const core = coreOf(outbox, OPERATION);
  const filter = await filterOf(core, options, [...SELECTION, "statuses", "after", "limit"], OPERATION);
  requireChoices(options.statuses, LISTED_STATES, OPERATION, "statuses");
  const { statuses = LISTED_STATES, limit = 20, error, fingerprint, signal } = options;
  requireInteger(limit, 1, 1000, "the option limit");
  const start = positionOf(options.after);
  await warnOfUnknownConsumers(core, OPERATION, filter.consumers);

  const states = statuses.filter((state) => state !== "dead");
  const parts: Part[] = [];
  if (statuses.includes("dead") && start?.part !== "owed") parts.push("dead");
  if (states.length > 0) parts.push("owed");
  // One more row shows whether another page follows.
  const size = error === undefined && fingerprint === undefined ? limit + 1 : OWED_ROWS_PER_READ;
  function read(part: Part, after: string | undefined): Promise<Row[]> {
    signal?.throwIfAborted();
    const page = { ...filter, after, limit: size, isNewestFirst: true };
    return part === "dead"
      ? core.storage.queries(messageQueries).dead(page)
      : core.storage.queries(inboxQueries).owed({ ...page, states }, core.clock.now());
  }

  const found: Row[] = [];
  const pageUpTo = async (last: Row | undefined): Promise<MessagePage> => ({
    messages: await listedMessages(core, found.slice(0, limit)),
    next: last ? `${"diedAt" in last ? "dead" : "owed"}-${last.id}` : null,
  });
  let examined = 0;
  for (const part of parts) {
    for (let after = start?.part === part ? start.id : undefined;;) {
      const rows = await read(part, after);
      found.push(...rows.filter((row) => passesErrorFilters(row.error, options)));
      if (found.length > limit) return await pageUpTo(found[limit - 1]);
      if (rows.length < size) break;
      if ((examined += size) >= MAX_SEARCHED_MESSAGES) return await pageUpTo(rows.at(-1));
      after = rows.at(-1)!.id;
    }
  }
  return await pageUpTo(undefined);
}

/** Counts, for each consumer, what `listMessages` finds in each state. The filters on errors have no exact SQL. */
export async function countMessages(
  outbox: Outbox,
  options: Omit<MessageSelection, "error" | "fingerprint"> = {},
): Promise<MessageCounts[]> {
  const core = coreOf(outbox, OPERATION);
  const allowed = SELECTION.filter((option) => option !== "error" && option !== "fingerprint");
  const filter = await filterOf(core, options, allowed, OPERATION);
  return await core.storage.queries(inboxQueries).count(filter, core.clock.now());
}

/** Converts dead and owed rows for display. */
export function listedMessages(core: OutboxSetup, rows: readonly Row[]): Promise<ListedMessage[]> {
  const privateEvents = new PrivateEvents(core);
  return Array.fromAsync(rows, async (row): Promise<ListedMessage> => {
    const { id, consumer, messageId, topic, version, attempts } = row;
    const isDead = "diedAt" in row;
    const readContent = () =>
      isDead ? core.storage.queries(messageQueries).deadContent(id) : core.storage.queries(inboxQueries).content(id);
    return {
      consumer,
      messageId,
      topic,
      version,
      key: await maskMessageKey(core, row, readContent, privateEvents),
      state: isDead ? "dead" : row.state as OwedState,
      attempts,
      lastError: shownError(row.error),
      receivedAt: dateOf(row.receivedAt),
      nextAttemptAt: !isDead && row.state === "parked" ? dateOf(row.availableAt) : null,
      diedAt: isDead ? dateOf(row.diedAt) : null,
    };
  });
}

function positionOf(cursor: string | undefined): { part: Part; id: string } | undefined {
  if (cursor === undefined) return undefined;
  const [, part, id = ""] = /^(dead|owed)-(\d+)$/.exec(cursor) ?? [];
  if (isDeliveryId(id)) return { part: part as Part, id };
  throw new TypeError(`Cannot ${OPERATION}: after must be the cursor of an earlier page, such as dead-17`);
}
