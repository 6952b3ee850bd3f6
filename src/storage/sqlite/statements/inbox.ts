/**
 * The statements with which a consumer processes messages. `storage/contract/inbox.ts` describes the statuses.
 *
 * A message gets its inbox row from one of four inserts. Usually that is `beginMessage`, in the handler's transaction.
 * If the handler fails, the row is rolled back with its work, and `parkMessage` or `deadLetterMessage` inserts another.
 * `holdMessage` inserts a row that is committed before the handler runs.
 *
 * A parked message is retried like a delivery: `claimMessages`, then `openMessage` in the handler's transaction, then
 * `settleMessage`. No statement locks rows, because a writer locks the whole file; see `fragments/leases.ts`.
 */
import { Buffer } from "node:buffer";
import type { NewFailure } from "../../contract/failures.ts";
import type { KeptMessage } from "../../contract/inbox.ts";
import { instant, integer, nullable, text } from "../../sql/columns.ts";
import { claimedMessageColumns } from "../../sql/message_columns.ts";
import { optional, type ParameterSql } from "../../sql/statement.ts";
import { appendFailure, firstFailure } from "./failures.ts";
import { FENCE_PARAMETERS, FENCES, hasNoLiveLease, isHeld, isHeldByClaim, nextClaimTime } from "./fragments/leases.ts";
import { CLOCK } from "./fragments/time.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Skips the insert if the consumer already has a row for the message id. */
const UNLESS_DUPLICATE = "on conflict (consumer, message_id) do nothing";

const LARGEST_INTEGER = "0x7fffffffffffffff";

const BODY: parameter.Type<Uint8Array> = {
  sql: (placeholder) => `unhex(${placeholder})`,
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
const FAILURE_PARAMETERS = { error: optional(parameter.text), failure: optional(parameter.json<NewFailure>()) };
const RETRY_PARAMETERS = { retryInMs: optional(parameter.duration), retryAt: optional(parameter.timestamp) };
const DUE_PARAMETERS = {
  consumer: parameter.text,
  now: parameter.clock,
  limit: parameter.integer,
  exceptTopics: parameter.list,
};

/** Builds the statements of consumers. */
export function inboxStatements(tables: Tables) {
  return { ...arrivalStatements(tables), ...retryStatements(tables), ...outcomeStatements(tables) };
}

/** The statements for a message that has just arrived. */
function arrivalStatements({ inbox, inboxKeysIndex, ranks, deadMessages }: Tables) {
  /** Whether no owed message holds back the later ones of this key. True for a message without a key. */
  function isUnblocked({ consumer, key }: ParameterSql<typeof MESSAGE_PARAMETERS>): string {
    return `not exists (
      select 1
      from ${inbox} indexed by ${inboxKeysIndex}
      where consumer = ${consumer} and key = ${key} and blocks_key and completed_at is null
    )`;
  }

  function insertProcessed(message: ParameterSql<typeof MESSAGE_PARAMETERS>, now: string): string {
    return `
      insert into ${inbox} (
        consumer, message_id, topic, version, key,
        copy_id, received_at, available_at, completed_at, attempts, max_attempts, status
      )
      select ${message.consumer}, ${message.messageId}, ${message.topic}, ${message.version}, ${message.key},
        ${message.copyId}, ${now}, ${now}, ${now}, 1, 1, 'processed'
      where ${isUnblocked(message)}
      ${UNLESS_DUPLICATE}`;
  }

  return {
    /**
     * Inserts a message in its handler's transaction. The row is invisible until the handler's work commits, so it is
     * written as processed. This statement is prepared for every message, so for speed it has no `now` parameter and no
     * RETURNING. The number of changed rows tells whether it was inserted.
     */
    beginMessage: statement({ parameters: MESSAGE_PARAMETERS, sql: (message) => insertProcessed(message, CLOCK) }),

    /** Like `beginMessage`, at a time that a test supplies. */
    beginMessageAt: statement({
      parameters: { ...MESSAGE_PARAMETERS, now: parameter.timestamp },
      sql: ({ now, ...message }) => insertProcessed(message, now),
    }),

    /** Inserts a message with a lease. It is committed before the handler runs, so that a crash leaves a record. */
    holdMessage: statement({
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
        insert into ${inbox} (
          consumer, message_id, topic, version, key,
          copy_id, body, headers, received_at, available_at,
          claimed_by, claimed_at, leased_until, max_attempts, status, blocks_key
        )
        select ${message.consumer}, ${message.messageId}, ${message.topic}, ${message.version}, ${message.key},
          ${message.copyId}, ${message.body}, ${message.headers}, ${now}, ${now},
          ${worker}, ${now}, ${now} + ${leaseMs}, ${maxAttempts}, ${status}, ${blocksKey}
        where ${isUnblocked(message)}
        ${UNLESS_DUPLICATE}
        returning ${columns}`,
      columns: { id: text("id"), claimedAt: instant("claimed_at") },
    }),

    /** Stores a key's rank and returns a row, unless the key has a higher rank. */
    rankMessage: statement({
      parameters: {
        consumer: parameter.text,
        key: optional(parameter.text),
        rank: parameter.integer,
        messageId: parameter.text,
        now: parameter.clock,
      },
      sql: ({ consumer, key, rank, messageId, now }) => `
        insert into ${ranks} as highest (consumer, key, rank, message_id, updated_at)
        values (${consumer}, ${key}, ${rank}, ${messageId}, ${now})
        on conflict (consumer, key) do update
        set rank = excluded.rank, message_id = excluded.message_id, updated_at = excluded.updated_at
        where highest.rank <= excluded.rank
        returning 1`,
    }),

    /** Ends a message whose rank was too low. It needs no fence, because this transaction has inserted the row. */
    markMessageStale: statement({
      parameters: { consumer: parameter.text, messageId: parameter.text, now: parameter.clock },
      sql: ({ consumer, messageId, now }) => `
        update ${inbox}
        set status = 'stale', completed_at = ${now}, leased_until = null, body = null, headers = null
        where consumer = ${consumer} and message_id = ${messageId}`,
    }),

    /** Inserts a message with its content, so that it can be retried without the broker. */
    parkMessage: statement({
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
        insert into ${inbox} (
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

    /** Dead-letters a message. Its inbox row deduplicates it, and its row in `dead_messages` keeps its content. */
    deadLetterMessage: [
      statement({
        parameters: {
          ...MESSAGE_PARAMETERS,
          attempts: parameter.integer,
          maxAttempts: parameter.integer,
          ...FAILURE_PARAMETERS,
          now: parameter.clock,
        },
        sql: ({ attempts, maxAttempts, error, failure, now, ...message }) => `
          insert into ${inbox} (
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
          returning 1`,
      }),
      statement({
        parameters: { ...CONTENT_PARAMETERS, reason: parameter.text },
        sql: ({ body, headers, reason }) => `
          insert into ${deadMessages} (
            consumer, message_id, topic, version, key,
            reason, error, attempts, received_at, died_at, body, headers
          )
          select consumer, message_id, topic, version, key,
            ${reason}, last_error, attempts, received_at, completed_at, ${body}, ${headers}
          from ${inbox}
          where id = last_insert_rowid()
            and changes() = 1 -- The previous statement changed nothing if the message is a duplicate.`,
      }),
    ],
  } satisfies SomeStatements;
}

/** The statements that find, claim and keep messages that are already in the inbox. */
function retryStatements({ inbox, inboxOwedIndex }: Tables) {
  /** Selects the ids of a consumer's oldest parked messages that can be claimed now. */
  function oldestDue({ consumer, now, limit, exceptTopics }: ParameterSql<typeof DUE_PARAMETERS>): string {
    return `
      select due.id
      from ${inbox} due
      where ${isParkedBy("due", consumer)}
        and due.available_at <= ${now}
        and ${hasNoLiveLease("due", now)}
        and coalesce(due.topic, '') not in (select skipped.value from json_each(${exceptTopics}) skipped)
      order by due.available_at, due.id
      limit ${limit}`;
  }

  return {
    /** Returns a row for each message that a claim would take. It only reads, so an empty poll takes no write lock. */
    dueMessages: statement({ parameters: DUE_PARAMETERS, sql: (due) => `select 1 from (${oldestDue(due)})` }),

    /**
     * Leases a consumer's oldest parked messages that are due, and returns them in no particular order.
     *
     * A message normally stays `parked` under its lease, so it is retried if the lease lapses. If the handler's work is
     * `outside` the database, the message becomes `claimed` instead, and a lapse leaves a gap for an operator.
     */
    claimMessages: statement({
      parameters: {
        ...DUE_PARAMETERS,
        worker: parameter.text,
        leaseMs: parameter.duration,
        outside: parameter.boolean,
      },
      // The table has no alias, because RETURNING cannot use one.
      sql: ({ consumer, now, limit, exceptTopics, worker, leaseMs, outside }, columns) => `
        update ${inbox}
        set claimed_by = ${worker},
          claimed_at = ${nextClaimTime(inbox, now)},
          leased_until = ${now} + ${leaseMs},
          lapses = lapses + (leased_until is not null),
          status = iif(${outside}, 'claimed', status)
        where id in (${oldestDue({ consumer, now, limit, exceptTopics })})
        returning ${columns}`,
      columns: ({ now }) => ({
        ...claimedMessageColumns(inbox, { ageInMicroseconds: `${now} - received_at`, bodyInHex: "hex(body)" }),
        availableAt: instant("available_at"),
      }),
    }),

    /** Returns a row if the claim still holds. The handler's transaction has locked the file, so that cannot change. */
    openMessage: statement({
      parameters: FENCE_PARAMETERS,
      sql: (fence) => `select 1 from ${inbox} message where ${isHeldByClaim("message", fence)}`,
    }),

    /** Extends the leases of the claims that still hold. `not indexed` makes SQLite find the rows by their ids. */
    renewMessages: statement({
      parameters: { fences: FENCES, leaseMs: parameter.duration, now: parameter.clock },
      sql: ({ fences, leaseMs, now }) => `
        update ${inbox} as message not indexed
        set leased_until = max(message.leased_until, ${now} + ${leaseMs})
        where ${isHeldByAnyClaim("message", fences)}`,
    }),

    /** Returns the messages whose claims still hold. Follows `renewMessages` in its transaction. */
    heldMessages: statement({
      parameters: { fences: FENCES },
      sql: ({ fences }, columns) => `
        select ${columns}
        from ${inbox} message not indexed
        where ${isHeldByAnyClaim("message", fences)}`,
      columns: { id: text("message.id") },
    }),

    /**
     * Finds how long it is until a parked message can be claimed, which takes both its due time and the end of any
     * lease. In the order of due times, no message after the first unleased one can be sooner than that one. So only
     * the leased messages before it are compared with it.
     */
    nextMessage: statement({
      parameters: { consumer: parameter.text, now: parameter.clock },
      sql: ({ consumer }, columns) => `
        with first_unleased as (
          select message.available_at as claimable_at
          from ${inbox} message indexed by ${inboxOwedIndex}
          where ${isParkedBy("message", consumer)} and message.leased_until is null
          order by message.available_at
          limit 1
        )
        select ${columns}
        from (
          select claimable_at from first_unleased
          union all
          select max(leased.available_at, leased.leased_until)
          from ${inbox} leased indexed by ${inboxOwedIndex}
          where ${isParkedBy("leased", consumer)}
            and leased.available_at < coalesce((select claimable_at from first_unleased), ${LARGEST_INTEGER})
        )`,
      // Rounds microseconds up to milliseconds.
      columns: ({ now }) => ({ waitMs: nullable(integer(`(min(claimable_at) - ${now} + 999) / 1000`)) }),
    }),
  } satisfies SomeStatements;
}

/** The statements that record a claimed message's outcome. */
function outcomeStatements({ inbox, deadMessages }: Tables) {
  const parameters = {
    ...FENCE_PARAMETERS,
    status: parameter.text,
    attemptsUsed: parameter.integer,
    ...RETRY_PARAMETERS,
    ...FAILURE_PARAMETERS,
    reason: optional(parameter.text),
    now: parameter.clock,
  };

  const copyToDeadMessages = statement({
    parameters,
    sql: ({ id, claimedBy, claimedAt, attemptsUsed, error, reason, now }) => `
      insert into ${deadMessages} (
        consumer, message_id, topic, version, key,
        reason, error, attempts, received_at, died_at, body, headers
      )
      select consumer, message_id, topic, version, key,
        ${reason}, ${error}, attempts + ${attemptsUsed}, received_at, ${now}, body, headers
      from ${inbox} message
      where ${isHeldByClaim("message", { id, claimedBy, claimedAt })}`,
  });

  const recordOutcome = statement({
    parameters,
    sql: ({ id, claimedBy, claimedAt, status, attemptsUsed, retryInMs, retryAt, error, failure, now }) => `
      update ${inbox} as message
      set status = ${status},
        attempts = attempts + ${attemptsUsed},
        leased_until = null,
        available_at = coalesce(${retryAt}, ${now} + ${retryInMs}, available_at),
        completed_at = iif(${status} = 'parked', null, ${now}),
        last_error = coalesce(${error}, last_error),
        failures = ${appendFailure("failures", failure, now)},
        body = iif(${status} = 'parked', body, null),
        headers = iif(${status} = 'parked', headers, null)
      where ${isHeldByClaim("message", { id, claimedBy, claimedAt })}
      returning 1`,
  });

  return {
    /**
     * Records an outcome, if its claim holds. Only a parked message keeps its content, so a dead one is copied first.
     */
    settleMessage: ({ status }) => status === "dead" ? [copyToDeadMessages, recordOutcome] : [recordOutcome],
  } satisfies SomeStatements;
}

/** Whether a message awaits a retry by this consumer. The index `inbox_owed` needs the test of `completed_at`. */
function isParkedBy(message: string, consumer: string): string {
  return `${message}.consumer = ${consumer} and ${message}.completed_at is null and ${message}.status = 'parked'`;
}

/** Like `isHeldByClaim`, for a parameter of the type `FENCES`. */
function isHeldByAnyClaim(message: string, fences: string): string {
  const { id, claimedAt, claimedBy } = FENCES.fieldsOf("fence.value");
  return `(${message}.id, ${message}.claimed_at, ${message}.claimed_by) in (
      select ${id}, ${claimedAt}, ${claimedBy} from json_each(${fences}) fence
    )
    and ${isHeld(message)}`;
}
