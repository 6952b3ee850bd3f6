/** The statements with which operators and maintenance look after the inbox. Consumers' own are in `inbox.ts`. */
import { RESTORED_MAX_ATTEMPTS } from "../../sql/inbox.ts";
import type { TopicVersions } from "../../sql/backend_queries/inbox.ts";
import { optional } from "../../sql/statement.ts";
import { cachedIfLarge, type LargeFile } from "../table_plans.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { isNullWithoutIndex } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the statements for dead messages, pruning and announcements. `owed` is the schema's quoted name. */
export function messageStatements(owed: string, file: LargeFile = null) {
  return {
    /**
     * Moves dead messages' content back to their inbox rows, and parks those. Locks the dead messages in id order, so a
     * concurrent replay waits and then finds nothing.
     *
     * The insert nearly always conflicts, because dead inbox rows are never pruned. It restores a row that was deleted
     * by hand. The update keeps `claimed_at`, which the next claim must exceed to get a new fence.
     */
    replayMessages: statement({
      name: "replay_messages",
      parameters: { ids: parameter.array("bigint"), waitsForKey: parameter.timestamp, now: parameter.clock },
      sql: ({ ids, waitsForKey, now }) => `
        with replayed as materialized (
          -- A message can die again once its inbox row is deleted, and an upsert must not reach one row twice.
          select distinct on (locked.consumer, locked.message_id) locked.*
          from (
            select *
            from ${owed}.dead_messages dead
            where dead.id = any(${ids})
            order by dead.id
            for update
          ) locked
        ),
        parked as (
          insert into ${owed}.inbox as message (
            consumer, message_id, topic, version, key, body, headers,
            received_at, available_at, max_attempts, status
          )
          select consumer, message_id, topic, version, key, body, headers,
            ${now}, ${now}, ${RESTORED_MAX_ATTEMPTS}, 'parked'
          from replayed
          on conflict on constraint inbox_message do update
          set status = 'parked', body = excluded.body, headers = excluded.headers,
            received_at = excluded.received_at, completed_at = null,
            available_at = case when message.blocks_key then ${waitsForKey} else excluded.available_at end,
            attempts = 0, lapses = 0, claimed_by = null, leased_until = null, last_error = null
          where message.status = 'dead'
          returning message.consumer, message.message_id
        )
        delete from ${owed}.dead_messages dead
        using parked
        where dead.consumer = parked.consumer and dead.message_id = parked.message_id
        returning 1`,
    }),

    /** Changes a message's due time, if it still has the one that the caller read. */
    rescheduleMessage: cachedIfLarge(file, {
      name: "reschedule_message",
      parameters: {
        id: parameter.bigint,
        availableAt: parameter.timestamp,
        dueAt: optional(parameter.timestamp),
        now: parameter.clock,
      },
      sql: ({ id, availableAt, dueAt, now }) => `
        update ${owed}.inbox message
        set available_at = coalesce(${dueAt}, ${now})
        where message.id = ${id}
          and message.available_at = ${availableAt}
          and ${isNullWithoutIndex("message.completed_at")}
          and ${hasNoLiveLease("message", now)}
        returning 1`,
    }),

    /** Deletes dead messages, waiting for their locks. Their inbox rows stay for a deduplication window from now. */
    discardMessages: statement({
      name: "discard_messages",
      parameters: { ids: parameter.array("bigint"), now: parameter.clock },
      sql: ({ ids, now }) => `
        with deleted as (
          delete from ${owed}.dead_messages dead
          where dead.id = any(${ids})
          returning dead.consumer, dead.message_id
        ),
        discarded as (
          update ${owed}.inbox message
          set status = 'discarded', completed_at = ${now}
          from deleted
          where message.consumer = deleted.consumer
            and message.message_id = deleted.message_id
            and message.status = 'dead'
        )
        select 1 from deleted`,
    }),

    /**
     * Deletes a consumer's oldest rows whose deduplication window has ended. Skips locked rows. Dead rows stay, or a
     * redelivery would add a second dead message.
     */
    pruneMessages: statement({
      name: "prune_messages",
      parameters: {
        consumer: parameter.text,
        windowMs: parameter.duration,
        limit: parameter.integer,
        now: parameter.clock,
      },
      sql: ({ consumer, windowMs, limit, now }) => `
        with expired as materialized (
          select message.id
          from ${owed}.inbox message
          where message.completed_at < ${now} - ${windowMs}
            and message.consumer = ${consumer}
            and message.status <> 'dead'
          order by message.completed_at
          limit ${limit}
          for update skip locked
        )
        delete from ${owed}.inbox message
        -- The planner may scan a small table for this delete. EXISTS skips that scan when no row has expired.
        where exists (select from expired)
          and message.id = any(array(select expired.id from expired))
        returning 1`,
    }),

    /** Records what a consumer reads. Locks the rows in key order, so that two of its processes cannot deadlock. */
    announceConsumer: statement({
      name: "announce_consumer",
      parameters: { consumer: parameter.text, reads: parameter.json<TopicVersions>(), now: parameter.clock },
      sql: ({ consumer, reads, now }) => `
        insert into ${owed}.consumers_seen (consumer, topic, version, last_seen)
        select ${consumer}, listed.topic, listed.version, ${now}
        from json_to_recordset(${reads}) as listed(topic text, version int)
        order by listed.topic, listed.version
        on conflict (consumer, topic, version) do update
        set last_seen = excluded.last_seen`,
    }),
  } satisfies SomeStatements;
}
