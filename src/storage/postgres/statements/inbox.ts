/**
 * The statements with which a consumer processes messages. `storage/contract/inbox.ts` describes the statuses.
 *
 * A message gets its inbox row from one of four inserts. Usually that is `beginMessage`, in the handler's transaction.
 * If the handler fails, the row is rolled back with its work, and `parkMessage` or `deadLetterMessage` inserts another.
 * `holdMessage` inserts a row that is committed before the handler runs.
 *
 * A parked message is retried like a delivery: `claimMessages`, then `openMessage` in the handler's transaction, then
 * `settleMessage`. See `fragments/leases.ts` for leases and fences, and `fragments/planner.ts` for the idioms.
 */
import { Buffer } from "node:buffer";
import type { NewFailure } from "../../contract/failures.ts";
import type { KeptMessage } from "../../contract/inbox.ts";
import type { Fence } from "../../contract/settlement.ts";
import { IDLE_LIMIT_MS } from "../../connection/deadline.ts";
import { flag, instant, mapped, nullable, text } from "../../sql/columns.ts";
import { claimedMessageColumns } from "../../sql/message_columns.ts";
import type { List } from "../../sql/backend_queries/query.ts";
import { optional } from "../../sql/statement.ts";
import { cachedIfLarge, type LargeFile, largeFileColumn } from "../table_plans.ts";
import { appendFailure, firstFailure } from "./failures.ts";
import { FENCE_PARAMETERS, fenceIn, fenceJson, hasNoLiveLease, isHeldByClaim, newFence } from "./fragments/leases.ts";
import { AVOID_SORT } from "./fragments/planner.ts";
import { idleLimit, setTimeouts, TIMEOUT_MS } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import { takeoverStatement } from "./takeover.ts";

/**
 * Skips the insert if the consumer already has a row for the message id. If that row is not committed yet, the insert
 * waits, and goes ahead only if the other transaction rolls back. So two copies of a message are never both processed.
 */
const UNLESS_DUPLICATE = "on conflict on constraint inbox_message do nothing";

/** From this size, the planner prefers an index for one row. A new inbox is larger; see migration 14. */
const LARGE_TABLE_PAGES = 32;

const BODY: parameter.Type<Uint8Array> = {
  sql: (placeholder) => `decode(${placeholder}::text, 'hex')`,
  encode: (body) => Buffer.from(body).toString("hex"),
};

const MESSAGE_PARAMETERS = {
  consumer: parameter.text,
  messageId: parameter.text,
  topic: parameter.text,
  version: optional(parameter.integer),
  key: optional(parameter.text),
  copyId: optional(parameter.text),
};
const CONTENT_PARAMETERS = { body: BODY, headers: parameter.json<KeptMessage["headers"]>() };
const FAILURE_PARAMETERS = { error: optional(parameter.text), failure: optional(jsonb<NewFailure>()) };
const RETRY_PARAMETERS = { retryInMs: optional(parameter.duration), retryAt: optional(parameter.timestamp) };

/** Builds the statements of consumers. `owed` is the schema's quoted name. */
export function inboxStatements(owed: string, file: LargeFile = null) {
  return { ...arrivalStatements(owed), ...retryStatements(owed, file) };
}

/** The statements for a message that has just arrived. */
function arrivalStatements(owed: string) {
  /**
   * Whether no owed message holds back the later ones of this key. True for a message without a key.
   *
   * With EXISTS, the backlog of one key would make the planner expect an early match for every key, and scan the table.
   */
  function isUnblocked(consumer: string, key: string): string {
    return `(
      select true
      from ${owed}.inbox earlier
      ${AVOID_SORT}
      where earlier.consumer = ${consumer} and earlier.key between ${key} and ${key}
        and earlier.blocks_key and earlier.completed_at is null
      order by earlier.key -- Only the index inbox_keys has this order, and BETWEEN keeps the planner from dropping it.
      limit 1
    ) is null`;
  }

  return {
    /**
     * Inserts a message in its handler's transaction, and sets that transaction's timeouts. The row is invisible until
     * the handler's work commits, so it is written as processed, which saves an update.
     */
    beginMessage: statement({
      name: "begin_message",
      parameters: { ...MESSAGE_PARAMETERS, timeoutMs: TIMEOUT_MS, now: parameter.clock },
      sql: ({ consumer, messageId, topic, version, key, copyId, now }, columns) => `
        with inserted as (
          insert into ${owed}.inbox (
            consumer, message_id, topic, version, key, copy_id,
            received_at, available_at, completed_at, attempts, max_attempts, status
          )
          select ${consumer}, ${messageId}, ${topic}, ${version}, ${key}, ${copyId},
            ${now}, ${now}, ${now}, 1, 1, 'processed'
          where ${isUnblocked(consumer, key)}
          ${UNLESS_DUPLICATE}
          returning id
        )
        select ${columns}`,
      columns: ({ timeoutMs }) => ({
        isNew: flag("exists (select from inserted)"),
        pid: text("pg_backend_pid()"),
        ...setTimeouts(timeoutMs),
      }),
    }),

    /** Inserts a message with a lease. It is committed before the handler runs, so that a crash leaves a record. */
    holdMessage: statement({
      name: "hold_message",
      parameters: {
        ...MESSAGE_PARAMETERS,
        ...CONTENT_PARAMETERS,
        worker: parameter.text,
        leaseMs: parameter.duration,
        maxAttempts: parameter.integer,
        now: parameter.clock,
        status: parameter.text,
        blocksKey: parameter.boolean,
      },
      sql: ({ worker, leaseMs, maxAttempts, now, status, blocksKey, ...message }, columns) => `
        insert into ${owed}.inbox as message (
          consumer, message_id, topic, version, key,
          copy_id, body, headers, received_at, available_at,
          claimed_by, claimed_at, leased_until, max_attempts, status, blocks_key
        )
        select ${message.consumer}, ${message.messageId}, ${message.topic}, ${message.version}, ${message.key},
          ${message.copyId}, ${message.body}, ${message.headers}, ${now}, ${now},
          ${worker}, ${now}, ${now} + ${leaseMs}, ${maxAttempts}, ${status}, ${blocksKey}
        where ${isUnblocked(message.consumer, message.key)}
        ${UNLESS_DUPLICATE}
        returning ${columns}`,
      columns: {
        id: text("message.id"),
        claimedAt: instant("message.claimed_at"),
        // Selected for its effect: if this client vanishes before it commits, other copies do not wait forever.
        idleTimeout: text(idleLimit(IDLE_LIMIT_MS)),
      },
    }),

    /**
     * Stores a key's rank, unless it has a higher one. Either way the key's row stays locked until the transaction
     * ends. So the messages of a key take turns, and each is compared with the last committed rank.
     */
    rankMessage: statement({
      name: "rank_message",
      parameters: {
        consumer: parameter.text,
        key: optional(parameter.text),
        rank: parameter.bigint,
        messageId: parameter.text,
        now: parameter.clock,
      },
      sql: ({ consumer, key, rank, messageId, now }) => `
        insert into ${owed}.ranks as highest (consumer, key, rank, message_id, updated_at)
        values (${consumer}, ${key}, ${rank}, ${messageId}, ${now})
        on conflict (consumer, key) do update
        set rank = excluded.rank, message_id = excluded.message_id, updated_at = excluded.updated_at
        where highest.rank <= excluded.rank
        returning 1`,
    }),

    /** Ends a message whose rank was too low. It needs no fence, because this transaction has inserted the row. */
    markMessageStale: statement({
      name: "mark_message_stale",
      plan: "each execution",
      parameters: { consumer: parameter.text, messageId: parameter.text, now: parameter.clock },
      sql: ({ consumer, messageId, now }) => `
        update ${owed}.inbox message
        set status = 'stale', completed_at = ${now}, leased_until = null, body = null, headers = null
        where message.consumer = ${consumer} and message.message_id = ${messageId}`,
    }),

    /** Inserts a message with its content, so that it can be retried without the broker. */
    parkMessage: statement({
      name: "park_message",
      parameters: {
        ...MESSAGE_PARAMETERS,
        ...CONTENT_PARAMETERS,
        attempts: parameter.integer,
        maxAttempts: parameter.integer,
        ...RETRY_PARAMETERS,
        ...FAILURE_PARAMETERS,
        blocksKey: parameter.boolean,
        now: parameter.clock,
      },
      sql: ({ attempts, maxAttempts, retryInMs, retryAt, error, failure, blocksKey, now, ...message }) => `
        insert into ${owed}.inbox (
          consumer, message_id, topic, version, key,
          copy_id, body, headers, received_at, available_at,
          attempts, max_attempts, last_error, status, failures, blocks_key
        )
        values (
          ${message.consumer}, ${message.messageId}, ${message.topic}, ${message.version}, ${message.key},
          ${message.copyId}, ${message.body}, ${message.headers}, ${now}, coalesce(${retryAt}, ${now} + ${retryInMs}),
          ${attempts}, ${maxAttempts}, ${error}, 'parked', ${firstFailure(failure, now)}, ${blocksKey}
        )
        ${UNLESS_DUPLICATE}
        returning 1`,
    }),

    /**
     * Dead-letters a message. Its inbox row deduplicates it, and its row in `dead_messages` keeps its content. One
     * statement inserts both, so that a crash cannot leave the first without the second.
     */
    deadLetterMessage: statement({
      name: "dead_letter_message",
      parameters: {
        ...MESSAGE_PARAMETERS,
        ...CONTENT_PARAMETERS,
        attempts: parameter.integer,
        maxAttempts: parameter.integer,
        reason: parameter.text,
        ...FAILURE_PARAMETERS,
        now: parameter.clock,
      },
      sql: ({ attempts, maxAttempts, reason, error, failure, now, ...message }) => `
        with inserted as (
          insert into ${owed}.inbox (
            consumer, message_id, topic, version, key,
            copy_id, received_at, available_at, completed_at,
            attempts, max_attempts, last_error, status, failures
          )
          values (
            ${message.consumer}, ${message.messageId}, ${message.topic}, ${message.version}, ${message.key},
            ${message.copyId}, ${now}, ${now}, ${now},
            ${attempts}, ${maxAttempts}, ${error}, 'dead', ${firstFailure(failure, now)}
          )
          ${UNLESS_DUPLICATE}
          returning *
        )
        insert into ${owed}.dead_messages (
          consumer, message_id, topic, version, key,
          reason, error, attempts, received_at, died_at, body, headers
        )
        select consumer, message_id, topic, version, key,
          ${reason}, last_error, attempts, received_at, completed_at, ${message.body}, ${message.headers}
        from inserted
        returning 1`,
    }),
  } satisfies SomeStatements;
}

/** The statements for messages that are already in the inbox. */
function retryStatements(owed: string, file: LargeFile) {
  const hasLapsed = "message.leased_until is not null";
  return {
    /**
     * Leases a consumer's oldest parked messages that are due. Skips locked rows. It scans the index `inbox_owed`,
     * which also holds the few messages whose status is `claimed`.
     *
     * A message normally stays `parked` under its lease, so it is retried if the lease lapses. If the handler's work is
     * `outside` the database, the message becomes `claimed` instead. After a lapse, owed cannot tell if that work
     * happened, so the message waits for an operator; see `GapRecord`.
     *
     * `exceptTopics` lists the topics for which the worker has no free slot.
     */
    claimMessages: statement({
      name: "claim_messages",
      parameters: {
        consumer: parameter.text,
        worker: parameter.text,
        limit: parameter.integer,
        leaseMs: parameter.duration,
        outside: parameter.boolean,
        now: parameter.clock,
        exceptTopics: jsonb<List>(),
      },
      sql: ({ consumer, worker, limit, leaseMs, outside, now, exceptTopics }, columns) => `
        with locked as materialized (
          select message.id
          from ${owed}.inbox message
          where message.consumer = ${consumer}
            and message.completed_at is null
            and message.status = 'parked'
            and message.available_at <= ${now}
            and ${hasNoLiveLease("message", now)}
            and not jsonb_exists(${exceptTopics}, coalesce(message.topic, ''))
          order by message.available_at, message.id
          limit ${limit}
          for no key update skip locked
        ),
        claimed as (
          update ${owed}.inbox message
          set ${newFence("message", { worker, now, hasLapsed, mayReserve: `not ${outside}` })},
            leased_until = ${now} + ${leaseMs},
            status = case when ${outside} then 'claimed' else message.status end
          -- The planner may scan a small table for this update. EXISTS skips that scan when no message is due.
          where exists (select from locked)
            and message.id = any(array(select locked.id from locked))
          returning message.*
        )
        select ${columns}
        from claimed
        order by claimed.available_at, claimed.id`,
      columns: ({ now }) => ({
        claimedNow: instant(now),
        ...claimedMessageColumns("claimed", {
          ageInMicroseconds: `extract(epoch from ${now} - claimed.received_at) * 1000000`,
          bodyInHex: "encode(claimed.body, 'hex')",
        }),
      }),
    }),

    takeOverMessages: takeoverStatement("take_over_messages", `${owed}.inbox`),

    /**
     * Locks a claimed message in its handler's transaction, and sets that transaction's timeouts. Until the transaction
     * ends, other claims skip the row, even if its lease expires.
     *
     * The count gives the statement a row even if the claim is lost, so the timeouts are set then too. They are needed,
     * because a row that changed while the statement waited for it stays locked.
     */
    openMessage: cachedIfLarge(file, {
      name: "open_message",
      parameters: { ...FENCE_PARAMETERS, timeoutMs: TIMEOUT_MS },
      sql: (fence, columns) => `
        select ${columns}
        from (
          select 1
          from ${owed}.inbox message
          where ${isHeldByClaim("message", fence)}
          for no key update
        ) held`,
      columns: ({ timeoutMs }) => ({
        isHeld: flag("count(*) = 1"),
        largeTableFile: largeFileColumn(`${owed}.inbox`, LARGE_TABLE_PAGES, file),
        initialRole: text("current_setting('role')"),
        pid: text("pg_backend_pid()"),
        ...setTimeouts(timeoutMs),
      }),
    }),

    /**
     * Records a message's outcome, if its claim still holds. Waits for the row's lock. Only a parked message keeps its
     * content. That of a dead message moves to `dead_messages` from `held`, which has the row as it was before the
     * update.
     */
    settleMessage: cachedIfLarge(file, {
      name: "settle_message",
      parameters: {
        ...FENCE_PARAMETERS,
        status: parameter.text,
        attemptsUsed: parameter.integer,
        ...RETRY_PARAMETERS,
        ...FAILURE_PARAMETERS,
        reason: optional(parameter.text),
        now: parameter.clock,
      },
      sql: ({ status, attemptsUsed, retryInMs, retryAt, error, failure, reason, now, ...fence }) => `
        with held as materialized (
          select message.*
          from ${owed}.inbox message
          where ${isHeldByClaim("message", fence)}
          for no key update
        ),
        settled as (
          update ${owed}.inbox message
          set status = ${status},
            attempts = message.attempts + ${attemptsUsed},
            leased_until = null,
            available_at = coalesce(${retryAt}, ${now} + ${retryInMs}, message.available_at),
            completed_at = case when ${status} <> 'parked' then ${now} end,
            last_error = coalesce(${error}, message.last_error),
            failures = ${appendFailure("message.failures", failure, now)},
            body = case when ${status} = 'parked' then message.body end,
            headers = case when ${status} = 'parked' then message.headers end
          where message.id = (select held.id from held)
          returning message.id, message.attempts, message.completed_at
        ),
        dead_lettered as (
          insert into ${owed}.dead_messages (
            consumer, message_id, topic, version, key,
            reason, error, attempts, received_at, died_at, body, headers
          )
          select held.consumer, held.message_id, held.topic, held.version, held.key,
            ${reason}, ${error}, settled.attempts, held.received_at, settled.completed_at, held.body, held.headers
          from held
          join settled on settled.id = held.id
          where ${status} = 'dead'
        )
        select 1 from settled`,
    }),

    /**
     * Extends leases, and returns the messages whose claims still hold. A locked row is skipped, but is still returned:
     * its handler's transaction keeps other claims away, so it needs no renewal.
     */
    renewMessages: statement({
      name: "renew_messages",
      parameters: {
        fences: parameter.json((fences: readonly Fence[]) => fences.map(fenceJson)),
        leaseMs: parameter.duration,
        now: parameter.clock,
      },
      sql: ({ fences, leaseMs, now }, columns) => `
        with fence as materialized (
          select * from json_to_recordset(${fences}) as listed(id bigint, claimed_by text, claimed_at timestamptz)
        ),
        locked as materialized (
          select held.id
          from fence
          cross join lateral (
            select message.id
            from ${owed}.inbox message
            where ${isHeldByClaim("message", fenceIn("fence"))}
            limit 1
            for no key update skip locked
          ) held
        ),
        renewed as (
          update ${owed}.inbox message
          set leased_until = greatest(message.leased_until, ${now} + ${leaseMs})
          where message.id = any(array(select locked.id from locked))
          returning 1
        )
        select ${columns}
        from fence
        where exists (
          select
          from ${owed}.inbox message
          where ${isHeldByClaim("message", fenceIn("fence"))}
          offset 0 -- Forces one lookup for each fence, instead of a join.
        )`,
      columns: { id: text("fence.id") },
    }),

    /**
     * Finds how long it is until a parked message can be claimed, which takes both its due time and the end of any
     * lease. Locks nothing. In the order of due times, no message after the first unleased one can be sooner than that
     * one. So only the leased messages before it are compared with it.
     */
    nextMessage: statement({
      name: "next_message",
      parameters: { consumer: parameter.text, now: parameter.clock },
      sql: ({ consumer }, columns) => `
        with parked as not materialized (
          select message.id, message.available_at, message.leased_until
          from ${owed}.inbox message
          where message.consumer = ${consumer} and message.completed_at is null and message.status = 'parked'
        ),
        first_unleased as materialized (
          select available_at as claimable_at
          from parked
          where leased_until is null
          order by available_at, id
          limit 1
        ),
        leased as (
          select greatest(available_at, leased_until) as claimable_at
          from parked
          where available_at < coalesce((select first_unleased.claimable_at from first_unleased), 'infinity')
          order by available_at, id
          limit 1000 -- Keeps the plan on the index inbox_owed. The regular poll finds a lapsed lease beyond it.
        )
        select ${columns}
        from (select claimable_at from first_unleased union all select claimable_at from leased) candidate`,
      columns: ({ now }) => ({
        waitMs: nullable(mapped(text(`extract(epoch from min(candidate.claimable_at) - ${now}) * 1000`), Number)),
      }),
    }),
  } satisfies SomeStatements;
}

function jsonb<T>(): parameter.Type<T> {
  return { ...parameter.json<T>(), sql: (placeholder) => `${placeholder}::text::jsonb` };
}
