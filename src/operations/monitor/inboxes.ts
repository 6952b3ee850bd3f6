import type { OutboxSetup } from "../../core.ts";
import { rejectionScope } from "../../storage/connection/errors.ts";
import { inboxQueries, type MessageCounts } from "../messages/inbox_queries.ts";
import type { Instant } from "../../util/instant.ts";
import { type BlockingMessage, blockingMessages } from "../messages/unblock_messages.ts";
import { MAX_LISTED_KEYS } from "./health.ts";

/** One consumer's unprocessed messages. */
export interface InboxStatus extends MessageCounts {
  /** Up to ten messages for which later ones of their key wait, the oldest first. */
  readonly blocking: readonly BlockingMessage[];
}

/** Reads the consumers that have unprocessed messages. Null if the role may not, which that of a relay need not. */
export async function inboxStatuses(core: OutboxSetup, now: Instant | undefined): Promise<InboxStatus[] | null> {
  try {
    const statuses: InboxStatus[] = [];
    for (const inbox of await core.storage.queries(inboxQueries).count({}, now)) {
      const blocking = inbox.waiting > 0 ? await blockingMessages(core, inbox.consumer, MAX_LISTED_KEYS, now) : [];
      statuses.push({ ...inbox, blocking });
    }
    return statuses;
  } catch (error) {
    if (rejectionScope(error) !== undefined) return null;
    throw error;
  }
}
