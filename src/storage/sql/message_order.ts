import { idCursor, validIds } from "../contract/keys.ts";
import { type StorageMessageOrder, WAITS_FOR_KEY } from "../contract/message_order.ts";
import { flag, instant, integer, nullable, text } from "./columns.ts";
import { hasNoLiveLease } from "./fragments.ts";
import { messageColumns } from "./message_columns.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { sql, when } from "./template.ts";

/** Implements `StorageMessageOrder`. */
export function messageOrderOn(runner: Runner): StorageMessageOrder {
  const db = runner.dialect;
  const isWaiting = sql`message.available_at = ${WAITS_FOR_KEY}`;
  const key = db.grouped("message.key");

  return {
    first: ({ consumer, key }, within) =>
      new Reader(runner, "find the next message of a key", "inbox", within).rows({
        sql: (columns) => sql`select ${columns} from ${db.messagesOfKey(consumer, key)} limit 2`,
        columns: {
          id: text("message.id"),
          availableAt: instant("message.available_at"),
          isClaimed: flag("message.leased_until is not null"),
        },
      }),

    async reschedule({ id, availableAt }, dueAt, now, within) {
      const queries = runner.on("reschedule a message", within);
      return (await queries.run("rescheduleMessage", { id, availableAt, dueAt, now })).length > 0;
    },

    async unblock(all, now) {
      const ids = validIds(all);
      if (ids.length === 0) return 0;
      const args = { ids, waitsForKey: WAITS_FOR_KEY, now };
      return (await runner.on("unblock messages").run("unblockMessages", args)).length;
    },

    stalledKeys: (consumer) =>
      new Reader(runner, "find waiting messages").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.queuedMessages}
              and ${when(consumer, (name) => sql`message.consumer = ${name}`)}
            group by message.consumer, ${key.key}
            having min(message.id) = min(case when ${isWaiting} then message.id end)`,
        columns: { consumer: text("message.consumer"), key: text(key.value) },
      }),

    blocking: (filter, now) =>
      new Reader(runner, "find blocked keys").rows({
        // A message that has just got its turn is about to run, and is not worth an operator's attention.
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select min(case when not (${isWaiting}) then message.id end) as blocker_id,
                count(case when ${isWaiting} then 1 end) as waiting
              from ${db.queuedMessages}
                and ${when(filter.consumers, (consumers) => db.isOneOf("message.consumer", consumers))}
                and ${when(filter.key, (wanted) => sql`message.key = ${wanted}`)}
              group by message.consumer, ${key.key}
            ) blocked_key
            join ${db.table("inbox")} blocker on blocker.id = blocked_key.blocker_id
            where blocked_key.waiting > 0
              and blocker.id > ${db.rowId(idCursor(filter.after ?? "0"))}
              and ${when(filter.messageIds, (ids) => db.isOneOf("blocker.message_id", ids))}
              and ${hasNoLiveLease(db, "blocker", now)}
              and blocker.claimed_at is not null
            order by blocker.id
            limit ${filter.limit}`,
        columns: {
          id: text("blocker.id"),
          availableAt: instant("blocker.available_at"),
          ...messageColumns("blocker"),
          key: text("blocker.key"),
          waiting: integer("blocked_key.waiting"),
          error: nullable(text("blocker.last_error")),
          receivedAt: instant("blocker.received_at"),
        },
      }),
  };
}
