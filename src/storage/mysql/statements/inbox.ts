/** The queries of consumers. In the index `queue`, an owed row is at its due time, and any other at its end. */
import type { Instant } from "../../../util/instant.ts";
import type { InboxQueries, MessageArguments, WaitArguments, WholeMessage } from "../../sql/queries/inbox.ts";
import type { Now, Optional } from "../../sql/queries/query.ts";
import { DUPLICATE_KEY, errnoOf } from "../drivers/errors.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, columns, integers, micros, raw, sql, type SqlText, type SqlValue, when } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { deleteIds, idsOf, lockFirst } from "./batches.ts";
import { byIds, updateRows, withFailure } from "./fragments.ts";

/** The attempt limit of a replayed message whose inbox row was deleted by hand. */
const DEFAULT_ATTEMPTS = 5;
/** Smaller content fits the `max_allowed_packet` of any usable server. */
const SMALL_CONTENT_BYTES = 512 * 1024;
/** Bounds the rest of a statement that stores a message. */
const STATEMENT_BYTES = 256 * 1024;

const MESSAGE = raw("consumer, message_id, topic, version, `key`");
const DEAD_MESSAGE = sql`${MESSAGE}, reason, error, attempts, received_at, died_at, body, headers`;

/** The fields of `InboxMessage` in row `d`. */
export const MESSAGE_COLUMNS: readonly string[] = ["d.consumer", "d.message_id", "d.topic", "d.version", "d.key"];

/** Whether row `d` is still under one of these claims. */
export function isHeld(claims: readonly (readonly [id: string, claimedBy: string, claimedAt: Instant])[]): SqlText {
  const fences = claims.map(([id, claimedBy, claimedAt]) => sql`(${BigInt(id)}, ${claimedBy}, ${claimedAt})`);
  return sql`(d.id, d.claimed_by, d.claimed_at) in (${fences})
    and d.completed_at is null and d.leased_until is not null`;
}

/** Whether row `d` is one of a consumer's parked messages. */
export function isParked(consumer: string): SqlText {
  return sql`d.phase = 'owed' and d.consumer = ${consumer} and d.status = 'parked'`;
}

/**
 * Inserts a message's row in a transaction. Waits for any other transaction that is inserting the same message.
 *
 * @returns false for a duplicate
 */
export async function insertMessage(
  tx: MysqlSession,
  { inbox }: MysqlTables,
  message: MessageArguments,
  row: Readonly<Record<string, SqlValue>>,
): Promise<boolean> {
  const [consumer, messageId] = message;
  // Waits in a read, which locks only the row. An insert that waits also locks the gap before it, and keeps that lock if
  // the other copy rolls back: unrelated messages would wait for this one's handler.
  const copies = await tx.query(sql`select ${columns("1")} from ${rowOf(inbox, consumer, messageId)} for share`);
  if (copies.length > 0) return false;
  try {
    await tx.execute(
      sql`insert into ${inbox} (${MESSAGE}, ${Object.keys(row).map(raw)}) values (${message}, ${Object.values(row)})`,
    );
    return true;
  } catch (error) {
    if (errnoOf(error) === DUPLICATE_KEY) return false;
    throw error;
  }
}

/** Implements `InboxQueries`. */
export function inboxQueries(tables: MysqlTables): MysqlQueries<InboxQueries> {
  return { ...arrivalQueries(tables), ...retryQueries(tables), ...deadQueries(tables), ...upkeepQueries(tables) };
}

type InboxQueryGroup<Name extends keyof InboxQueries> = MysqlQueries<Pick<InboxQueries, Name>>;

function arrivalQueries(
  tables: MysqlTables,
): InboxQueryGroup<"holdMessage" | "rankMessage" | "outrankMessage" | "parkMessage" | "buryMessage"> {
  const { inbox, ranks, deadMessages } = tables;
  return {
    async holdMessage(tx, ...args) {
      const [message, content, [worker, leaseMs, maxAttempts, now, status]] = split(args);
      const at = clock(now);
      const isNew = await insertMessage(tx, tables, message, {
        ...await contentOf(tx, content),
        status,
        max_attempts: maxAttempts,
        received_at: at,
        available_at: at,
        claimed_by: worker,
        claimed_at: at,
        leased_until: sql`${at} + ${micros(leaseMs)}`,
      });
      if (!isNew) return [];
      return await tx.query(
        sql`select ${columns("d.id", "d.claimed_at")} from ${rowOf(inbox, message[0], message[1])}`,
      );
    },

    async rankMessage(tx, consumer, key, text, messageId, now) {
      const rank = BigInt(text);
      const lock = async (): Promise<bigint | undefined> => {
        const [row] = await tx.query(sql`select ${columns("r.rank")} from ${ranks} r
          where r.key = ${key} and r.consumer = ${consumer} for update`);
        return row && BigInt(row[0]!);
      };
      // As in `insertMessage`, a read does the waiting.
      const stored = await lock();
      if (stored !== undefined && stored > rank) return [];
      await tx.execute(sql`insert into ${ranks} (consumer, \`key\`, \`rank\`, message_id, updated_at)
        values (${consumer}, ${key}, ${rank}, ${messageId}, ${clock(now)}) on duplicate key update
          message_id = if(\`rank\` <= ${rank}, ${messageId}, message_id),
          updated_at = if(\`rank\` <= ${rank}, ${clock(now)}, updated_at), \`rank\` = greatest(\`rank\`, ${rank})`);
      // Another message may have inserted the key's first rank meanwhile.
      return stored !== undefined || await lock() === rank ? [[1]] : [];
    },

    async outrankMessage(tx, consumer, messageId, now) {
      await tx.execute(sql`update ${inbox} d force index (message) set d.status = 'stale',
          d.completed_at = ${clock(now)}, d.leased_until = null, d.body = null, d.headers = null
        where d.message_id = ${messageId} and d.consumer = ${consumer}`);
      return [];
    },

    parkMessage: (session, ...args) =>
      session.atomically(async (tx) => {
        const [message, content, [attempts, maxAttempts, delayMs, until, error, now, failure]] = split(args);
        const at = await timeOf(tx, now);
        const isNew = await insertMessage(tx, tables, message, {
          ...await contentOf(tx, content),
          status: "parked",
          attempts,
          max_attempts: maxAttempts,
          received_at: at,
          available_at: dueOf([delayMs, until], at),
          last_error: error,
          failures: historyOf(null, failure, at),
        });
        return isNew ? [[1]] : [];
      }),

    buryMessage: (session, ...args) =>
      session.atomically(async (tx) => {
        const [message, content, [attempts, maxAttempts, reason, error, now, failure]] = split(args);
        const at = await timeOf(tx, now);
        const isNew = await insertMessage(tx, tables, message, {
          status: "dead",
          attempts,
          max_attempts: maxAttempts,
          received_at: at,
          available_at: at,
          completed_at: at,
          last_error: error,
          failures: historyOf(null, failure, at),
        });
        if (!isNew) return [];
        const { body, headers } = await contentOf(tx, content);
        await tx.execute(sql`insert into ${deadMessages} (${DEAD_MESSAGE})
          values (${message}, ${[reason, error, attempts, at, at, body, headers]})`);
        return [[1]];
      }),
  };
}

function retryQueries(
  { inbox, deadMessages }: MysqlTables,
): InboxQueryGroup<"settleMessage" | "nextMessage" | "reconcileMessages"> {
  return {
    settleMessage: (session, id, claimedBy, claimedAt, status, attempts, delayMs, until, error, reason, now, failure) =>
      session.atomically(async (tx) => {
        const [row] = await tx.query(sql`select ${columns("d.failures", clock(now))}
          from ${byIds(inbox, [id])} and ${isHeld([[id, claimedBy, claimedAt]])} for update`);
        if (row === undefined) return [];
        const at = BigInt(row[1]!);
        if (status === "dead") {
          await tx.execute(sql`insert into ${deadMessages} (${DEAD_MESSAGE})
            select ${MESSAGE}, ${reason}, ${error}, attempts + ${attempts}, received_at, ${at}, body, headers
            from ${byIds(inbox, [id])}`);
        }
        await updateRows(
          tx,
          inbox,
          [id],
          sql`${[
            sql`d.status = ${status}, d.attempts = d.attempts + ${attempts}, d.leased_until = null`,
            sql`d.last_error = coalesce(${error}, d.last_error), d.failures = ${historyOf(row[0]!, failure, at)}`,
            status === "parked"
              ? sql`d.available_at = ${dueOf([delayMs, until], at)}`
              : sql`d.completed_at = ${at}, d.body = null, d.headers = null`,
          ]}`,
        );
        return [[1]];
      }),

    async nextMessage(session, consumer, now) {
      const parked = sql`${inbox} d force index (queue) where ${isParked(consumer)}`;
      const [[first] = []] = await session.query(
        sql`select ${columns("d.queue_at")} from ${parked} and d.leased_until is null order by d.queue_at limit 1`,
      );
      // Only leased rows that precede the first unleased one can be due sooner.
      const due = sql`min(greatest(d.queue_at, coalesce(d.leased_until, d.queue_at)))`;
      const [[leased, at] = []] = await session.query(sql`select ${columns(due, clock(now))}
        from ${parked} and ${when(first, (time) => sql`d.queue_at < ${BigInt(time)}`)}`);
      const waits = [first, leased].flatMap((time) => time ? [Number(BigInt(time) - BigInt(at!)) / 1000] : []);
      return [[waits.length === 0 ? null : Math.ceil(Math.min(...waits))]];
    },

    reconcileMessages: (session, ids, now) =>
      session.atomically(async (tx) => {
        // Rechecked under the lock, because a slow worker may just have settled it.
        const gaps = await tx.query(
          sql`select ${columns("d.id")} from ${byIds(inbox, ids)} and ${isGap(now)} for update`,
        );
        const park = sql`d.status = 'parked', d.available_at = ${
          clock(now)
        }, d.claimed_by = null, d.leased_until = null`;
        await updateRows(tx, inbox, idsOf(gaps), park);
        return gaps;
      }),
  };
}

function deadQueries(
  { inbox, deadMessages }: MysqlTables,
): InboxQueryGroup<"replayMessages" | "discardMessages"> {
  const inboxRow = sql`${inbox} d force index (message) on d.message_id = m.message_id and d.consumer = m.consumer`;
  const dead = sql`${deadMessages} m force index (primary)`;
  /** Locks dead messages `m` and their inbox rows `d`. A concurrent call waits, and then finds nothing. */
  const lock = (tx: MysqlSession, ids: readonly string[]) =>
    tx.query(sql`select ${columns("m.id", "d.status", "m.consumer", "m.message_id")} from ${dead} left join ${inboxRow}
      where m.id in (${integers(ids)}) for update`);
  const update = (tx: MysqlSession, ids: readonly string[], assignments: SqlText) =>
    tx.execute(sql`update ${dead} straight_join ${inboxRow} set ${assignments}
      where m.id in (${integers(ids)}) and d.status = 'dead'`);

  return {
    replayMessages: (session, ids, now) =>
      session.atomically(async (tx) => {
        const rows = (await lock(tx, ids)).filter(([, status]) => status === "dead" || status === null);
        const at = clock(now);
        // Keeps `claimed_at`, which the next claim must exceed.
        await update(
          tx,
          idsOf(rows),
          sql`d.status = 'parked', d.received_at = ${at}, d.available_at = ${at}, d.completed_at = null, d.attempts = 0,
            d.lapses = 0, d.claimed_by = null, d.leased_until = null, d.last_error = null, d.body = m.body,
            d.headers = m.headers`,
        );
        // Dead inbox rows are never pruned, so one is missing only after a manual delete.
        const missing = Map.groupBy(
          rows.filter(([, status]) => status === null),
          (row) => JSON.stringify(row.slice(2)),
        );
        for (const copies of missing.values()) {
          await tx.execute(sql`insert into ${inbox}
              (${MESSAGE}, body, headers, received_at, available_at, max_attempts, status)
            select ${MESSAGE}, body, headers, ${at}, ${at}, ${DEFAULT_ATTEMPTS}, 'parked'
            from ${byIds(deadMessages, idsOf(copies).slice(0, 1))}`);
        }
        await deleteIds(tx, deadMessages, idsOf(rows));
        return rows;
      }),

    discardMessages: (session, ids, now) =>
      session.atomically(async (tx) => {
        const rows = await lock(tx, ids);
        // The deduplication window starts now.
        await update(tx, idsOf(rows), sql`d.status = 'discarded', d.completed_at = ${clock(now)}`);
        await deleteIds(tx, deadMessages, idsOf(rows));
        return rows;
      }),
  };
}

function upkeepQueries(
  { inbox, consumersSeen }: MysqlTables,
): InboxQueryGroup<"pruneMessages" | "announceConsumer"> {
  return {
    // Dead rows stay as long as their dead message, so that a redelivery is a duplicate.
    pruneMessages: (session, consumer, windowMs, limit, now) =>
      session.atomically(async (tx) => {
        const condition = sql`d.phase = 'finished' and d.consumer = ${consumer}
          and d.queue_at < ${clock(now)} - ${micros(windowMs)}`;
        const rows = await lockFirst(tx, { table: inbox, index: "queue", condition, order: "d.queue_at, d.id" }, limit);
        await deleteIds(tx, inbox, idsOf(rows));
        return rows;
      }),

    async announceConsumer(session, consumer, json, now) {
      const reads: { t: string; v: number }[] = JSON.parse(json);
      if (reads.length === 0) return [];
      await session.atomically((tx) =>
        tx.execute(sql`insert into ${consumersSeen} (consumer, topic, version, last_seen)
          values ${reads.map(({ t, v }) => sql`(${consumer}, ${t}, ${v}, ${clock(now)})`)}
          on duplicate key update last_seen = ${clock(now)}`)
      );
      return [];
    },
  };
}

type MessageContent = [body: string, headers: string];

function split<Rest extends unknown[]>(args: [...WholeMessage, ...Rest]): [MessageArguments, MessageContent, Rest] {
  const [consumer, messageId, topic, version, key, body, headers, ...rest] = args;
  return [[consumer, messageId, topic, version, key], [body, headers], rest];
}

/** The server would close the connection on an oversized statement, which looks like an outage. */
async function contentOf(tx: MysqlSession, [hex, json]: MessageContent): Promise<Record<"body" | "headers", SqlText>> {
  const content = { body: raw(`x'${hex}'`), headers: sql`${json}` };
  const bytes = content.body.text.length + content.headers.text.length;
  if (bytes <= SMALL_CONTENT_BYTES) return content;
  const [[allowed] = []] = await tx.query(sql`select ${columns("@@max_allowed_packet")}`);
  if (bytes + STATEMENT_BYTES <= Number(allowed)) return content;
  throw new RangeError(
    `Cannot store a message of ${hex.length / 2} bytes: raise MySQL's max_allowed_packet from ${allowed} to at least ` +
      `${bytes + STATEMENT_BYTES}, or lower maxStoredBytes and maxPayloadBytes`,
  );
}

function rowOf(inbox: SqlText, consumer: string, messageId: string): SqlText {
  return sql`${inbox} d force index (message) where d.message_id = ${messageId} and d.consumer = ${consumer}`;
}

/** Whether row `d` is an unsettled claim whose lease has expired. */
function isGap(now: Now): SqlText {
  return sql`d.phase = 'owed' and d.status = 'claimed' and coalesce(d.leased_until, 0) <= ${clock(now)}`;
}

async function timeOf(session: MysqlSession, now: Now): Promise<Instant> {
  return now ?? BigInt((await session.query(sql`select ${columns(clock(now))}`))[0]![0]!);
}

function dueOf([delayMs, until]: WaitArguments, now: Instant): Instant {
  return until ?? now + micros(delayMs!);
}

function historyOf(stored: string | null, failure: Optional<string>, now: Instant): string | null {
  return withFailure(stored, failure ? JSON.parse(failure) : undefined, now);
}
