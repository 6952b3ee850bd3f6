/** The statements with which operators and maintenance look after the inbox. Consumers' own are in `inbox.ts`. */
import { RESTORED_MAX_ATTEMPTS } from "../../sql/inbox.ts";
import type { TopicVersions } from "../../sql/backend_queries/inbox.ts";
import { optional, type ParameterSql } from "../../sql/statement.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

const EXPIRY_PARAMETERS = {
  consumer: parameter.text,
  windowMs: parameter.duration,
  limit: parameter.integer,
  now: parameter.clock,
};

/** Builds the statements for dead messages, pruning and announcements. */
export function messageStatements({ inbox, inboxCompletedIndex, deadMessages, consumersSeen }: Tables) {
  /**
   * Selects the ids of a consumer's oldest rows whose deduplication window has ended. Dead rows stay, or a redelivery
   * would add a second dead message. The index is named because, without statistics, SQLite would read all of the
   * consumer's rows.
   */
  function oldestExpired({ consumer, windowMs, limit, now }: ParameterSql<typeof EXPIRY_PARAMETERS>): string {
    return `
      select expired.id
      from ${inbox} expired indexed by ${inboxCompletedIndex}
      where expired.completed_at is not null
        and expired.completed_at < ${now} - ${windowMs}
        and expired.consumer = ${consumer}
        and expired.status <> 'dead'
      order by expired.completed_at
      limit ${limit}`;
  }

  return {
    /**
     * Moves dead messages' content back to their inbox rows, and parks those.
     *
     * The insert nearly always conflicts, because dead inbox rows are never pruned. It restores a row that was deleted
     * by hand. The update keeps `claimed_at`, which the next claim must exceed to get a new fence.
     */
    replayMessages: [
      statement({
        parameters: { ids: parameter.list, waitsForKey: parameter.timestamp, now: parameter.clock },
        sql: ({ ids, waitsForKey, now }) => `
          insert into ${inbox} as message (
            consumer, message_id, topic, version, key, body, headers,
            received_at, available_at, max_attempts, status
          )
          select consumer, message_id, topic, version, key, body, headers,
            ${now}, ${now}, ${RESTORED_MAX_ATTEMPTS}, 'parked'
          from ${deadMessages} dead
          where dead.id in (select value from json_each(${ids}))
          on conflict (consumer, message_id) do update
          set status = 'parked', body = excluded.body, headers = excluded.headers,
            received_at = excluded.received_at, completed_at = null,
            available_at = iif(message.blocks_key, ${waitsForKey}, excluded.available_at),
            attempts = 0, lapses = 0, claimed_by = null, leased_until = null, last_error = null
          where message.status = 'dead'`,
      }),
      statement({
        parameters: { ids: parameter.list },
        sql: ({ ids }) => `
          delete from ${deadMessages} as dead
          where dead.id in (select value from json_each(${ids}))
            and exists (
              select 1
              from ${inbox} message
              where message.consumer = dead.consumer
                and message.message_id = dead.message_id
                and message.status = 'parked'
            )
          returning 1`,
      }),
    ],

    /** Changes a message's due time, if it still has the one that the caller read. */
    rescheduleMessage: statement({
      parameters: {
        id: parameter.integer,
        availableAt: parameter.timestamp,
        dueAt: optional(parameter.timestamp),
        now: parameter.clock,
      },
      sql: ({ id, availableAt, dueAt, now }) => `
        update ${inbox} as message not indexed
        set available_at = coalesce(${dueAt}, ${now})
        where message.id = ${id}
          and message.available_at = ${availableAt}
          and message.completed_at is null
          and ${hasNoLiveLease("message", now)}
        returning 1`,
    }),

    /** Deletes dead messages. Their inbox rows stay for a deduplication window from now. */
    discardMessages: [
      statement({
        parameters: { ids: parameter.list, now: parameter.clock },
        sql: ({ ids, now }) => `
          update ${inbox} as message
          set status = 'discarded', completed_at = ${now}
          where message.status = 'dead'
            and (message.consumer, message.message_id) in (
              select dead.consumer, dead.message_id
              from ${deadMessages} dead
              where dead.id in (select value from json_each(${ids}))
            )`,
      }),
      statement({
        parameters: { ids: parameter.list },
        sql: ({ ids }) => `
          delete from ${deadMessages}
          where id in (select value from json_each(${ids}))
          returning 1`,
      }),
    ],

    /** Returns a row for each one that a prune would delete. It only reads, so an empty prune takes no write lock. */
    expiredMessages: statement({
      parameters: EXPIRY_PARAMETERS,
      sql: (expiry) => `select 1 from (${oldestExpired(expiry)})`,
    }),

    /** Deletes a consumer's oldest rows whose deduplication window has ended. */
    pruneMessages: statement({
      parameters: EXPIRY_PARAMETERS,
      sql: (expiry) => `
        delete from ${inbox}
        where id in (${oldestExpired(expiry)})
        returning 1`,
    }),

    /** Records what a consumer reads. */
    announceConsumer: statement({
      parameters: { consumer: parameter.text, reads: parameter.json<TopicVersions>(), now: parameter.clock },
      sql: ({ consumer, reads, now }) => `
        insert into ${consumersSeen} (consumer, topic, version, last_seen)
        select ${consumer}, listed.value ->> 'topic', listed.value ->> 'version', ${now}
        from json_each(${reads}) listed
        where true -- Keeps ON CONFLICT from being parsed as the condition of a join.
        on conflict (consumer, topic, version) do update
        set last_seen = excluded.last_seen`,
    }),
  } satisfies SomeStatements;
}
