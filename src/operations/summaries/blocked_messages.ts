import { coreOf, type Outbox } from "../../core.ts";
import { inboxQueries } from "../messages/inbox_queries.ts";
import { type ListedMessage, listedMessages } from "../messages/list_messages.ts";
import { filterOf, type MessageSelection } from "../messages/message_selection.ts";
import { messageQueries } from "../messages/queries.ts";
import { MAX_LISTED_KEYS } from "../monitor/health.ts";

/** A message for which later ones of its key wait. */
export interface Blocker extends ListedMessage {
  /** How many wait. */
  readonly blocks: number;
}

const OPERATION = "list blocked keys";

/** The oldest messages that block a consumer's key, as `unblockMessages` finds them, and whether there are more. */
export async function firstBlockers(
  outbox: Outbox,
  options: Pick<MessageSelection, "consumers" | "key">,
): Promise<{ blockers: Blocker[]; isPartial: boolean }> {
  const core = coreOf(outbox, OPERATION);
  const { storage, clock } = core;
  const filter = await filterOf(core, options, ["consumers", "key"], OPERATION);
  const blocking = await storage.queries(messageQueries).blocking(
    { ...filter, limit: MAX_LISTED_KEYS + 1 },
    clock.now(),
  );
  const isPartial = blocking.splice(MAX_LISTED_KEYS).length > 0;
  const blockers: Blocker[] = [];
  for (const { id, messageId, waiting } of blocking) {
    const rows = await storage.queries(inboxQueries).ofMessage(messageId, clock.now());
    const [message] = await listedMessages(core, rows.filter((row) => row.id === id && row.completedAt === null));
    if (message) blockers.push({ ...message, blocks: waiting });
  }
  return { blockers, isPartial };
}
