/** The queries with which operators and maintenance look after the inbox. Consumers' own are in `inbox.ts`. */
import { nullable, text } from "../../sql/columns.ts";
import { RESTORED_MAX_ATTEMPTS } from "../../sql/inbox.ts";
import type { InboxUpkeepQueries } from "../../sql/backend_queries/inbox.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, escapedSql, integers, micros } from "../escaped_sql.ts";
import { findIds, lockFirst } from "./fragments/index_search.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { deleteIds, idsOf, lockRows, updateRows } from "./fragments/rows.ts";

/** A row of `dead_messages`. */
interface DeadMessage {
  readonly id: string;
  readonly consumer: string;
  readonly messageId: string;
  /** Null if its inbox row was deleted by hand. Dead inbox rows are never pruned. */
  readonly inboxStatus: string | null;
}

/** Implements `InboxUpkeepQueries`. */
export function messageStatements(tables: MysqlTables): MysqlQueries<InboxUpkeepQueries> {
  const { inbox, deadMessages, consumersSeen } = tables;

  return {
    /**
     * Moves dead messages' content back to their inbox rows, and parks those. Keeps `claimed_at`, which the next
     * claim must exceed to get a new fence.
     */
    replayMessages: (session, { ids, waitsForKey, now }) =>
      session.atomically(async (tx) => {
        const locked = await lockDeadMessages(tx, tables, ids);
        const replayed = locked.filter(({ inboxStatus }) => inboxStatus === "dead" || inboxStatus === null);
        await tx.execute(escapedSql`
          update ${deadMessages} dead force index (primary)
          straight_join ${inbox} message force index (message)
            on message.message_id = dead.message_id and message.consumer = dead.consumer
          set message.status = 'parked', message.body = dead.body, message.headers = dead.headers,
            message.received_at = ${clock(now)}, message.completed_at = null,
            message.available_at = if(message.blocks_key, ${waitsForKey}, ${clock(now)}),
            message.attempts = 0, message.lapses = 0, message.last_error = null,
            message.claimed_by = null, message.leased_until = null
          where dead.id in (${integers(idsOf(replayed))}) and message.status = 'dead'`);
        await restoreInboxRows(tx, tables, replayed.filter(({ inboxStatus }) => inboxStatus === null), now);
        await deleteIds(tx, deadMessages, idsOf(replayed));
        return replayed;
      }),

    /** Changes a message's due time, if it still has the one that the caller read. */
    rescheduleMessage: (session, { id, availableAt, dueAt, now }) =>
      session.atomically(async (tx) => {
        const messages = { table: inbox, alias: "message" };
        const where = escapedSql`message.phase = 'owed'
          and message.available_at = ${availableAt}
          and ${hasNoLiveLease("message", clock(now))}`;
        const locked = await lockRows(
          tx,
          { ...messages, ids: [id], where, columns: { id: text("message.id") } },
          "wait",
        );
        const set = escapedSql`message.available_at = ${dueAt ?? clock(now)}`;
        await updateRows(tx, { ...messages, ids: idsOf(locked), set });
        return locked;
      }),

    /** Deletes dead messages. Their inbox rows stay for a deduplication window from now. */
    discardMessages: (session, { ids, now }) =>
      session.atomically(async (tx) => {
        const discarded = await lockDeadMessages(tx, tables, ids);
        await tx.execute(escapedSql`
          update ${deadMessages} dead force index (primary)
          straight_join ${inbox} message force index (message)
            on message.message_id = dead.message_id and message.consumer = dead.consumer
          set message.status = 'discarded', message.completed_at = ${clock(now)}
          where dead.id in (${integers(idsOf(discarded))}) and message.status = 'dead'`);
        await deleteIds(tx, deadMessages, idsOf(discarded));
        return discarded;
      }),

    /**
     * Deletes a consumer's oldest rows whose deduplication window has ended. Skips locked rows. In the phase
     * `finished`, `queue_at` is when the row ended. Dead rows are not in that phase: they stay, so that a redelivery is
     * a duplicate.
     */
    async pruneMessages(session, { consumer, windowMs, limit, now }) {
      const search = {
        table: inbox,
        alias: "message",
        index: "queue",
        where: escapedSql`message.phase = 'finished'
          and message.consumer = ${consumer}
          and message.queue_at < ${clock(now)} - ${micros(windowMs)}`,
        orderBy: "message.queue_at, message.id",
      };
      // A read comes first, so that an empty prune opens no transaction.
      if ((await findIds(session, { ...search, limit: 1 })).length === 0) return [];
      return await session.atomically(async (tx) => {
        const expired = await lockFirst(tx, { ...search, limit, columns: { id: text("message.id") } });
        await deleteIds(tx, inbox, idsOf(expired));
        return expired;
      });
    },

    /** Records what a consumer reads. `atomically` retries it if it deadlocks with another process of the consumer. */
    async announceConsumer(session, { consumer, reads, now }) {
      if (reads.length === 0) return [];
      const rows = reads.map(({ topic, version }) => escapedSql`(${consumer}, ${topic}, ${version}, ${clock(now)})`);
      await session.atomically((tx) =>
        tx.execute(escapedSql`
          insert into ${consumersSeen} (consumer, topic, version, last_seen)
          values ${rows}
          on duplicate key update last_seen = ${clock(now)}`)
      );
      return [];
    },
  };
}

/** Locks dead messages and their inbox rows. A concurrent replay or discard waits, and then finds nothing. */
function lockDeadMessages(tx: MysqlSession, { inbox, deadMessages }: MysqlTables, ids: List): Promise<DeadMessage[]> {
  return select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${deadMessages} dead force index (primary)
      left join ${inbox} message force index (message)
        on message.message_id = dead.message_id and message.consumer = dead.consumer
      where dead.id in (${integers(ids)})
      for update`,
    columns: {
      id: text("dead.id"),
      consumer: text("dead.consumer"),
      messageId: text("dead.message_id"),
      inboxStatus: nullable(text("message.status")),
    },
  });
}

/** Inserts parked rows for dead messages that have lost theirs. A message that has died several times gets only one. */
async function restoreInboxRows(
  tx: MysqlSession,
  { inbox, deadMessages }: MysqlTables,
  messages: readonly DeadMessage[],
  now: Now,
): Promise<void> {
  const copiesByMessage = Map.groupBy(messages, ({ consumer, messageId }) => JSON.stringify([consumer, messageId]));
  for (const [firstCopy] of copiesByMessage.values()) {
    await tx.execute(escapedSql`
      insert into ${inbox} (
        consumer, message_id, topic, version, \`key\`, body, headers,
        received_at, available_at, max_attempts, status
      )
      select consumer, message_id, topic, version, \`key\`, body, headers,
        ${clock(now)}, ${clock(now)}, ${RESTORED_MAX_ATTEMPTS}, 'parked'
      from ${deadMessages} dead force index (primary)
      where dead.id = ${BigInt(firstCopy!.id)}`);
  }
}
