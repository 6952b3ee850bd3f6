// Explains why an owed message is not running, and counts the messages that wait for it.
import type { OutboxSetup } from "../../core.ts";
import { NO_HANDLER } from "../../storage/contract/inbox.ts";
import { type InboxDetail, inboxQueries } from "../messages/inbox_queries.ts";
import { currentTime } from "../summaries/samples.ts";

/** Why a message is not running. */
export interface MessageWait {
  /** The reason, as a phrase for people. */
  readonly message: string;
  /** The id of the earlier message of its key that it waits for, if any. */
  readonly behind?: string;
}

/** Returns undefined for a message that is running or has ended. */
export async function explainMessageWait(core: OutboxSetup, row: InboxDetail): Promise<MessageWait | undefined> {
  switch (row.state) {
    case "gap":
      return { message: "its worker stopped without recording an outcome, so its work may or may not have been done" };
    case "waiting": {
      const key = { consumer: row.consumer, key: row.key! };
      const first = await core.storage.queries(inboxQueries).firstOfKey(key, core.clock.now());
      if (first === undefined || first.state === "waiting") {
        return { message: "a worker of its consumer has yet to start the next message of its key" };
      }
      const cause = first.state === "gap" ? "a gap" : first.state === "claimed" ? "running" : "parked";
      return { message: `an earlier message of its key is ${cause}`, behind: first.messageId };
    }
    case "parked":
      return { message: parkedReason(row, await currentTime(core)) };
    default:
      return undefined;
  }
}

function parkedReason({ isClaimed, error, availableAt }: InboxDetail, nowMs: number): string {
  if (isClaimed) return "its lease has lapsed, so it runs again unless its handler's transaction is still open";
  if (availableAt / 1000n <= nowMs) return "it is due, and no worker of its consumer has taken it yet";
  if (error?.includes(NO_HANDLER)) return "it needs a release that handles its topic and version";
  return "its next attempt is not due yet";
}

/** How many messages wait for this one. As in the list of blocked keys, none do for one that has yet to be attempted. */
export async function countBlockedBy({ storage }: OutboxSetup, row: InboxDetail): Promise<number> {
  const { consumer, key, blocksKey, completedAt, claimedAt, state } = row;
  if (key === null || !blocksKey || completedAt !== null || claimedAt === null || state === "waiting") return 0;
  return await storage.queries(inboxQueries).countWaiting({ consumer, key });
}
