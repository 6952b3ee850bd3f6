/**
 * The queries with which a consumer processes messages. `storage/contract/inbox.ts` describes the statuses, and `../inbox.ts`
 * has the claims.
 *
 * MySQL has no partial indexes, so the index `queue` holds two generated columns instead. While a message is owed, its
 * `phase` is `owed` and its `queue_at` is its due time. Afterwards `queue_at` is the time at which it ended.
 */
import type { Instant } from "../../../util/instant.ts";
import type { KeptMessage, NewMessage } from "../../contract/inbox.ts";
import type { Fence } from "../../contract/settlement.ts";
import { type Column, flag, instant, integer, mapped, nullable, text } from "../../sql/columns.ts";
import type { ConsumingQueries, RetryTime } from "../../sql/backend_queries/inbox.ts";
import { DUPLICATE_KEY, errnoOf } from "../drivers/errors.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, DATABASE_CLOCK, escapedSql, micros, raw, type SqlText, type SqlValue, when } from "../escaped_sql.ts";
import { withFailure } from "./fragments/failures.ts";
import { updateRows } from "./fragments/rows.ts";

/** Smaller content fits the `max_allowed_packet` of any usable server. */
const SMALL_CONTENT_BYTES = 512 * 1024;
/** Bounds the rest of a statement that stores a message. */
const STATEMENT_BYTES = 256 * 1024;

/** The result of a query whose caller only counts its rows. */
const ONE_ROW = [{}];

/** Implements `ConsumingQueries`. */
export function inboxStatements(tables: MysqlTables): MysqlQueries<ConsumingQueries> {
  return { ...arrivalQueries(tables), ...rankQueries(tables), ...retryQueries(tables) };
}

/** Whether one of these claims still holds a message. */
export function isHeldByAnyClaim(alias: string, fences: readonly Fence[]): SqlText {
  const message = raw(alias);
  const claims = fences.map(({ id, claimedBy, claimedAt }) => escapedSql`(${BigInt(id)}, ${claimedBy}, ${claimedAt})`);
  return escapedSql`(${message}.id, ${message}.claimed_by, ${message}.claimed_at) in (${claims})
    and ${message}.completed_at is null and ${message}.leased_until is not null`;
}

/** Whether a message awaits a retry by this consumer. */
export function isParkedBy(alias: string, consumer: string): SqlText {
  const message = raw(alias);
  return escapedSql`${message}.phase = 'owed' and ${message}.consumer = ${consumer} and ${message}.status = 'parked'`;
}

/**
 * Inserts a message's row in a transaction. Waits for any other transaction that is inserting the same message.
 *
 * A locking read does the waiting, because it locks only that row. An insert that waits also locks the index gap before
 * the row, and keeps that lock if the other copy rolls back. Unrelated messages would then wait for this one's handler.
 *
 * @param values the row's other values, by column name
 * @param ifKeyIsBlocked what to do if an owed message holds back the later ones of its key
 * @returns whether the row was inserted
 */
export async function insertMessage(
  tx: MysqlSession,
  { inbox }: MysqlTables,
  { consumer, messageId, topic, version, key, copyId }: NewMessage,
  values: Readonly<Record<string, SqlValue>>,
  ifKeyIsBlocked: "skip" | "insert",
): Promise<boolean> {
  const isBlocked = ifKeyIsBlocked === "skip" && key !== null && escapedSql`exists (
    select 1
    from ${inbox} earlier force index (blocked_keys)
    where earlier.blocked_key = ${key} and earlier.consumer = ${consumer}
  )`;
  const isDuplicate = escapedSql`exists (
    select 1
    from ${inbox} message force index (message)
    where message.message_id = ${messageId} and message.consumer = ${consumer}
    for share
  )`;
  if (await selectValue(tx, flag(escapedSql`${isDuplicate} or ${isBlocked}`))) return false;
  try {
    await tx.execute(escapedSql`
      insert into ${inbox} (consumer, message_id, topic, version, \`key\`, copy_id, ${Object.keys(values).map(raw)})
      values (${consumer}, ${messageId}, ${topic}, ${version}, ${key}, ${copyId ?? null}, ${Object.values(values)})`);
    return true;
  } catch (error) {
    if (errnoOf(error) === DUPLICATE_KEY) return false;
    throw error;
  }
}

type QueryGroup<Name extends keyof ConsumingQueries> = MysqlQueries<Pick<ConsumingQueries, Name>>;

function arrivalQueries(tables: MysqlTables): QueryGroup<"holdMessage" | "parkMessage" | "deadLetterMessage"> {
  const { inbox, deadMessages } = tables;
  return {
    /** Inserts a message with a lease. It is committed before the handler runs, so that a crash leaves a record. */
    async holdMessage(tx, { worker, leaseMs, maxAttempts, status, blocksKey, now, ...message }) {
      const at = clock(now);
      const isNew = await insertMessage(tx, tables, message, {
        ...await storableContent(tx, message),
        status,
        max_attempts: maxAttempts,
        received_at: at,
        available_at: at,
        claimed_by: worker,
        claimed_at: at,
        leased_until: escapedSql`${at} + ${micros(leaseMs)}`,
        blocks_key: blocksKey,
      }, "skip");
      if (!isNew) return [];
      return await select(tx, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${inbox} message force index (message)
          where message.message_id = ${message.messageId} and message.consumer = ${message.consumer}`,
        columns: { id: text("message.id"), claimedAt: instant("message.claimed_at") },
      });
    },

    /** Inserts a message with its content, so that it can be retried without the broker. */
    parkMessage: (session, { attempts, maxAttempts, retryInMs, retryAt, error, failure, blocksKey, now, ...message }) =>
      session.atomically(async (tx) => {
        const at = now ?? await selectValue(tx, instant(DATABASE_CLOCK));
        const isNew = await insertMessage(tx, tables, message, {
          ...await storableContent(tx, message),
          status: "parked",
          attempts,
          max_attempts: maxAttempts,
          received_at: at,
          available_at: dueTimeOf({ retryInMs, retryAt }, at),
          last_error: error,
          failures: withFailure(null, failure, at),
          blocks_key: blocksKey,
        }, "insert");
        return isNew ? ONE_ROW : [];
      }),

    /** Dead-letters a message. Its inbox row deduplicates it, and its row in `dead_messages` keeps its content. */
    deadLetterMessage: (session, { attempts, maxAttempts, reason, error, failure, now, ...message }) =>
      session.atomically(async (tx) => {
        const at = now ?? await selectValue(tx, instant(DATABASE_CLOCK));
        const isNew = await insertMessage(tx, tables, message, {
          status: "dead",
          attempts,
          max_attempts: maxAttempts,
          received_at: at,
          available_at: at,
          completed_at: at,
          last_error: error,
          failures: withFailure(null, failure, at),
        }, "insert");
        if (!isNew) return [];
        const { body, headers } = await storableContent(tx, message);
        await tx.execute(escapedSql`
          insert into ${deadMessages} (
            consumer, message_id, topic, version, \`key\`,
            reason, error, attempts, received_at, died_at, body, headers
          )
          values (
            ${message.consumer}, ${message.messageId}, ${message.topic}, ${message.version}, ${message.key},
            ${reason}, ${error}, ${attempts}, ${at}, ${at}, ${body}, ${headers}
          )`);
        return ONE_ROW;
      }),
  };
}

function rankQueries({ inbox, ranks }: MysqlTables): QueryGroup<"rankMessage" | "markMessageStale"> {
  return {
    /**
     * Stores a key's rank, unless it has a higher one. Either way the key's row stays locked until the transaction
     * ends, so the messages of a key take turns. A read does the waiting, for the same reason as in `insertMessage`.
     */
    async rankMessage(tx, { consumer, key, rank, messageId, now }) {
      async function lockRank(): Promise<bigint | undefined> {
        const [highest] = await select(tx, {
          sql: (columns) =>
            escapedSql`
            select ${columns}
            from ${ranks} highest
            where highest.key = ${key} and highest.consumer = ${consumer}
            for update`,
          columns: { rank: mapped(text("highest.rank"), BigInt) },
        });
        return highest?.rank;
      }

      const stored = await lockRank();
      if (stored !== undefined && stored > rank) return [];
      await tx.execute(escapedSql`
        insert into ${ranks} (consumer, \`key\`, \`rank\`, message_id, updated_at)
        values (${consumer}, ${key}, ${rank}, ${messageId}, ${clock(now)})
        on duplicate key update
          message_id = if(\`rank\` <= ${rank}, ${messageId}, message_id),
          updated_at = if(\`rank\` <= ${rank}, ${clock(now)}, updated_at),
          \`rank\` = greatest(\`rank\`, ${rank})`);
      // If there was no row to lock, another message may have inserted a higher rank meanwhile.
      const isHighest = stored !== undefined || await lockRank() === rank;
      return isHighest ? ONE_ROW : [];
    },

    /** Ends a message whose rank was too low. It needs no fence, because this transaction has inserted the row. */
    async markMessageStale(tx, { consumer, messageId, now }) {
      await tx.execute(escapedSql`
        update ${inbox} force index (message)
        set status = 'stale', completed_at = ${clock(now)}, leased_until = null, body = null, headers = null
        where message_id = ${messageId} and consumer = ${consumer}`);
      return [];
    },
  };
}

function retryQueries({ inbox, deadMessages }: MysqlTables): QueryGroup<"settleMessage" | "nextMessage"> {
  return {
    /**
     * Records a message's outcome, if its claim still holds. Waits for the row's lock. Only a parked message keeps its
     * content, so a dead one is first copied to `dead_messages`.
     */
    settleMessage: (session, { status, attemptsUsed, retryInMs, retryAt, error, reason, failure, now, ...fence }) =>
      session.atomically(async (tx) => {
        const [held] = await select(tx, {
          sql: (columns) =>
            escapedSql`
            select ${columns}
            from ${inbox} message force index (primary)
            where message.id = ${BigInt(fence.id)} and ${isHeldByAnyClaim("message", [fence])}
            for update`,
          columns: { failures: nullable(text("message.failures")), settledAt: instant(clock(now)) },
        });
        if (held === undefined) return [];
        const { failures, settledAt } = held;
        if (status === "dead") {
          await tx.execute(escapedSql`
            insert into ${deadMessages} (
              consumer, message_id, topic, version, \`key\`,
              reason, error, attempts, received_at, died_at, body, headers
            )
            select consumer, message_id, topic, version, \`key\`,
              ${reason}, ${error}, attempts + ${attemptsUsed}, received_at, ${settledAt}, body, headers
            from ${inbox} message force index (primary)
            where message.id = ${BigInt(fence.id)}`);
        }
        const retryOrEnd = status === "parked"
          ? escapedSql`message.available_at = ${dueTimeOf({ retryInMs, retryAt }, settledAt)}`
          : escapedSql`message.completed_at = ${settledAt}, message.body = null, message.headers = null`;
        await updateRows(tx, {
          table: inbox,
          alias: "message",
          ids: [fence.id],
          set: escapedSql`message.status = ${status},
            message.attempts = message.attempts + ${attemptsUsed},
            message.leased_until = null,
            message.last_error = coalesce(${error}, message.last_error),
            message.failures = ${withFailure(failures, failure, settledAt)},
            ${retryOrEnd}`,
        });
        return ONE_ROW;
      }),

    /**
     * Finds how long it is until a parked message can be claimed, which takes both its due time and the end of any
     * lease. Locks nothing. In the order of due times, no message after the first unleased one can be sooner than that
     * one. So only the leased messages before it are compared with it.
     */
    async nextMessage(session, { consumer, now }) {
      const [firstUnleased] = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${inbox} message force index (queue)
          where ${isParkedBy("message", consumer)} and message.leased_until is null
          order by message.queue_at
          limit 1`,
        columns: { claimableAt: instant("message.queue_at") },
      });
      const [leased] = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${inbox} message force index (queue)
          where ${isParkedBy("message", consumer)}
            and ${when(firstUnleased, ({ claimableAt }) => escapedSql`message.queue_at < ${claimableAt}`)}`,
        columns: {
          claimableAt: nullable(
            instant("min(greatest(message.queue_at, coalesce(message.leased_until, message.queue_at)))"),
          ),
          readAt: instant(clock(now)),
        },
      });
      const times = [firstUnleased, leased].flatMap((candidate) => candidate?.claimableAt ?? []);
      const waitsMs = times.map((time) => Number(time - leased!.readAt) / 1000);
      return [{ waitMs: waitsMs.length === 0 ? null : Math.ceil(Math.min(...waitsMs)) }];
    },
  };
}

/**
 * A message's body and headers as SQL.
 *
 * @throws {RangeError} if they do not fit in a statement. The server would close the connection, as in an outage.
 */
async function storableContent(tx: MysqlSession, message: KeptMessage): Promise<{ body: SqlText; headers: SqlText }> {
  const content = { body: escapedSql`${message.body}`, headers: escapedSql`${JSON.stringify(message.headers)}` };
  const bytes = content.body.text.length + content.headers.text.length;
  if (bytes <= SMALL_CONTENT_BYTES) return content;
  const allowed = await selectValue(tx, integer("@@max_allowed_packet"));
  if (bytes + STATEMENT_BYTES <= allowed) return content;
  throw new RangeError(
    `Cannot store a message of ${message.body.length} bytes: raise MySQL's max_allowed_packet from ${allowed} to at ` +
      `least ${bytes + STATEMENT_BYTES}, or lower maxStoredBytes and maxPayloadBytes`,
  );
}

async function selectValue<T>(session: MysqlSession, value: Column<T>): Promise<T> {
  const [row] = await select(session, { sql: (columns) => escapedSql`select ${columns}`, columns: { value } });
  return row!.value;
}

function dueTimeOf({ retryInMs, retryAt }: RetryTime, now: Instant): Instant {
  return retryAt ?? now + micros(retryInMs!);
}
