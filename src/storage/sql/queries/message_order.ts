/**
 * The order of a key's messages in the inbox. An owed row with `blocks_key` holds back the messages that arrive after
 * it: they are parked with that flag too, and are due at `WAITS_FOR_KEY`, so no claim takes them. The one row of a key
 * with another due time has the turn. `operations/messages/advance_key.ts` passes the turn on.
 */
import type { Instant } from "../../../util/instant.ts";
import type { ScheduledMessage } from "../../contract/inbox.ts";
import type { Runner } from "../runner.ts";
import type { StorageTransaction } from "../../contract/transaction.ts";
import { Reader } from "../reader.ts";
import { raw, type Sql, sql, when } from "../template.ts";
import { flag, instant, text } from "../columns.ts";

/** The due time of a message that waits for an earlier one of its key: the last microsecond of the year 9999. */
export const WAITS_FOR_KEY: Instant = 253_402_300_799_999_999n;

/** One key of one consumer. */
export interface MessageKey {
  readonly consumer: string;
  readonly key: string;
}

/** An owed message that blocks its key. */
export interface QueuedMessage extends ScheduledMessage {
  /** Whether a worker has claimed it and recorded no outcome yet, even if the lease has lapsed. */
  readonly isClaimed: boolean;
}

/** Keeps the messages of a key in order. */
export function messageOrderQueries(runner: Runner) {
  const db = runner.dialect;
  const key = db.grouped("message.key");

  return {
    /** The first two messages that block a key: the one that has the turn, if any, and then the oldest waiting ones. */
    first({ consumer, key }: MessageKey, within?: StorageTransaction): Promise<QueuedMessage[]> {
      return new Reader(runner, "find the next message of a key", "inbox", within).rows({
        sql: (columns) => sql`select ${columns} from ${db.messagesOfKey(consumer, key)} limit 2`,
        columns: {
          id: text("message.id"),
          availableAt: instant("message.available_at"),
          isClaimed: flag("message.leased_until is not null"),
        },
      });
    },

    /**
     * Changes an owed message's due time, unless that has changed since it was read or the message has a live lease.
     *
     * @param dueAt null for now
     * @returns whether it was changed
     */
    async reschedule(
      { id, availableAt }: ScheduledMessage,
      dueAt: Instant | null,
      now?: Instant,
      within?: StorageTransaction,
    ): Promise<boolean> {
      const queries = runner.on("reschedule a message", within);
      return (await queries.run("rescheduleMessage", { id, availableAt, dueAt, now })).length > 0;
    },

    /** The keys whose oldest owed message is waiting, of one consumer or of all. */
    stalledKeys(consumer?: string): Promise<MessageKey[]> {
      return new Reader(runner, "find waiting messages").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.queuedMessages}
              and ${when(consumer, (name) => sql`message.consumer = ${name}`)}
            group by message.consumer, ${key.key}
            having min(message.id) = min(case when ${waitsForKey("message")} then message.id end)`,
        columns: { consumer: text("message.consumer"), key: text(key.value) },
      });
    },
  };
}

/** Whether an inbox row waits for an earlier one of its key. */
export function waitsForKey(message: string): Sql {
  return sql`${raw(message)}.available_at = ${WAITS_FOR_KEY}`;
}
