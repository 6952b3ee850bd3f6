import {
  type DeadReason,
  type InboxMessage,
  type KeptMessage,
  NO_HANDLER,
  type ScheduledMessage,
} from "../../storage/contract/inbox.ts";
import type { Instant } from "../../util/instant.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { WAITS_FOR_KEY, waitsForKey } from "../../storage/sql/queries/message_order.ts";
import type { Now } from "../../storage/sql/backend_queries/query.ts";
import { idCursor, isDeliveryId, validIds } from "../../storage/contract/keys.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { raw, type Sql, sql, when } from "../../storage/sql/template.ts";
import { instant, integer, json, mapped, nullable, text } from "../../storage/sql/columns.ts";
import { messageColumns } from "../../storage/sql/message_columns.ts";
import { hasNoLiveLease, isGap } from "../../storage/sql/fragments.ts";
import type { Dialect } from "../../storage/sql/dialect.ts";

/** Selects messages. Omitted fields match everything. */
export interface MessageFilter {
  /** Only these consumers. */
  readonly consumers?: readonly string[] | undefined;
  /** Only these message ids. */
  readonly messageIds?: readonly string[] | undefined;
  readonly key?: string | undefined;
  readonly topic?: string | undefined;
  /** Only these dead reasons. Ignored for other messages. */
  readonly reasons?: readonly DeadReason[] | undefined;
  /** Only messages that died (for gaps: were claimed) at or after this time. */
  readonly since?: Instant | undefined;
  /** Only messages that died (for gaps: were claimed) before this time. */
  readonly until?: Instant | undefined;
  /** Pagination cursor: start after this row id. */
  readonly after?: string | undefined;
  /** Maximum number of rows, ordered by id. */
  readonly limit: number;
  /** Starts with the highest id. */
  readonly isNewestFirst?: boolean;
}

/** What a message keeps until it is processed. */
export type MessageContent = Pick<KeptMessage, "body" | "headers">;

/** A dead message, without its body. */
export interface DeadMessageRecord extends InboxMessage {
  /** The row's id, in digits. */
  readonly id: string;
  /** Why it died. */
  readonly reason: DeadReason;
  /** `Type: message` of the failure, or null. */
  readonly error: string | null;
  /** Attempts recorded. */
  readonly attempts: number;
  /** When it was received. */
  readonly receivedAt: Instant;
  /** When it died. */
  readonly diedAt: Instant;
}

/**
 * A gap: a message whose external work started, but had no outcome when its lease lapsed. The work may or may not have
 * happened, so the message waits for `reconcile`.
 */
export interface GapRecord extends InboxMessage {
  /** The row's id, in digits. */
  readonly id: string;
  /** Attempts recorded before this claim. */
  readonly attempts: number;
  /** `Type: message` of the failure of an earlier attempt, or null. */
  readonly error: string | null;
  /** The worker that claimed it. */
  readonly claimedBy: string;
  /** When it was claimed. */
  readonly claimedAt: Instant;
  /** When the claim lapsed. */
  readonly lapsedAt: Instant;
}

/** A message that is not running, and for which later ones of its key wait. */
export interface BlockingMessageRecord extends ScheduledMessage, InboxMessage {
  readonly key: string;
  /** How many messages wait for it. */
  readonly waiting: number;
  /** `Type: message` of its last failure, or null. */
  readonly error: string | null;
  readonly receivedAt: Instant;
}

/** Selects blocking messages. Omitted fields match everything. */
export interface BlockingFilter {
  readonly consumers?: readonly string[] | undefined;
  readonly messageIds?: readonly string[] | undefined;
  readonly key?: string | undefined;
  /** Pagination cursor: start after this row id. */
  readonly after?: string | undefined;
  /** Maximum number of rows, ordered by id. */
  readonly limit: number;
}

/** A consumer's unclaimed parked messages of one topic and version. */
export interface ParkedMessages {
  readonly consumer: string;
  readonly topic: string | null;
  readonly version: number | null;
  /** How many were parked because the consumer had no handler for this topic or version. */
  readonly unhandled: number;
  /** When the first is, or was, due for its retry. */
  readonly firstDueAt: Instant;
}

/** Finds and repairs the messages that consumers could not process. */
export function messageQueries(runner: Runner) {
  const db = runner.dialect;
  const isWaiting = waitsForKey("message");
  const key = db.grouped("message.key");

  async function changeDead(verb: "replay" | "discard", all: readonly string[], now: Now): Promise<number> {
    const ids = validIds(all);
    if (ids.length === 0) return 0;
    const args = { ids, waitsForKey: WAITS_FOR_KEY, now };
    return (await runner.on(`${verb} messages`).run(`${verb}Messages`, args)).length;
  }

  return {
    /** A page of dead messages. */
    async dead(filter: MessageFilter): Promise<DeadMessageRecord[]> {
      return await new Reader(runner, "find dead messages").rows({
        sql: (columns) =>
          sql`
          select ${columns}
          from ${db.inKeyOrder("dead_messages", "message")}
            and ${when(filter.reasons, (reasons) => db.isOneOf("message.reason", reasons))}
            and ${matchesFilter(db, "message.died_at", filter)}
          ${pageOf(filter)}`,
        columns: {
          id: text("message.id"),
          ...messageColumns("message"),
          reason: text<DeadReason>("message.reason"),
          error: nullable(text("message.error")),
          attempts: integer("message.attempts"),
          receivedAt: instant("message.received_at"),
          diedAt: instant("message.died_at"),
        },
      });
    },

    /** The body and headers of the dead message with this row id; null if it is gone or has no body. */
    deadContent(id: string): Promise<MessageContent | null> {
      return contentOf(runner, "dead_messages", id);
    },

    /** Parks dead messages with attempts reset: due now or, if they block their key, waiting. Returns the count. */
    replay(ids: readonly string[], now?: Instant): Promise<number> {
      return changeDead("replay", ids, now);
    },

    /** Deletes dead messages but keeps their deduplication records. Returns the count. */
    discard(ids: readonly string[], now?: Instant): Promise<number> {
      return changeDead("discard", ids, now);
    },

    /** A page of gaps. */
    async gaps(filter: MessageFilter, now?: Instant): Promise<GapRecord[]> {
      return await new Reader(runner, "find gaps").rows({
        sql: (columns) =>
          sql`
          select ${columns}
          from ${db.owedMessages}
            and ${isGap(db, "message", now)}
            and ${matchesFilter(db, "message.claimed_at", filter)}
          ${pageOf(filter)}`,
        columns: {
          id: text("message.id"),
          ...messageColumns("message"),
          attempts: integer("message.attempts"),
          error: nullable(text("message.last_error")),
          claimedBy: text("message.claimed_by"),
          claimedAt: instant("message.claimed_at"),
          lapsedAt: instant("coalesce(message.leased_until, message.claimed_at)"),
        },
      });
    },

    /** Retries gaps: parks those of the given rows that are still gaps, due now. Returns the count. */
    reconcile(ids: readonly string[], now?: Instant): Promise<number> {
      return runner.writes.update("reconcile messages", {
        table: "inbox",
        ids,
        // A slow worker may have settled a message since it was listed.
        where: sql`message.completed_at is null and ${isGap(db, "message", now)}`,
        set: { status: "parked", available_at: db.clock(now), claimed_by: null, leased_until: null },
        ifLocked: "wait",
      });
    },

    /** A page of blocking messages. */
    blocking(filter: BlockingFilter, now?: Instant): Promise<BlockingMessageRecord[]> {
      return new Reader(runner, "find blocked keys").rows({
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
      });
    },

    /** Makes these rows stop blocking their keys, unless they are waiting or have a live lease. Returns the count. */
    unblock(ids: readonly string[], now?: Instant): Promise<number> {
      return runner.writes.update("unblock messages", {
        table: "inbox",
        ids,
        // A waiting message would never become due.
        where: sql`message.completed_at is null
          and message.blocks_key
          and not (${isWaiting})
          and ${hasNoLiveLease(db, "message", now)}`,
        set: { blocks_key: sql`false` },
        ifLocked: "wait",
      });
    },

    /** Counts the parked messages that no worker holds. */
    parked(now?: Instant): Promise<ParkedMessages[]> {
      const isUnhandled = db.likeIgnoringCase("message.last_error", `consumer "%" ${NO_HANDLER} %`);
      return new Reader(runner, "find waiting work", "background").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.owedMessages}
              and message.status = 'parked'
              and ${hasNoLiveLease(db, "message", now)}
            group by message.consumer, message.topic, message.version
            order by message.consumer, message.topic, message.version`,
        columns: {
          consumer: text("message.consumer"),
          topic: nullable(text("message.topic")),
          version: nullable(integer("message.version")),
          unhandled: integer(sql`count(case when ${isUnhandled} then 1 end)`),
          firstDueAt: instant("min(message.available_at)"),
        },
      });
    },

    /** Returns those of the consumers that have announced themselves, or have a message in the inbox or a dead one. */
    async knownConsumers(names: readonly string[]): Promise<string[]> {
      const reader = new Reader(runner, "look up consumers");
      const known: string[] = [];
      for (const name of names) {
        // The smallest table comes first, because not every backend has an index of the inbox that suits this.
        for (const table of ["consumers_seen", "dead_messages", "inbox"] as const) {
          const [row] = await reader.rows({
            sql: (columns) =>
              sql`select ${columns} from ${db.table(table)} known where known.consumer = ${name} limit 1`,
            columns: { consumer: text("known.consumer") },
          });
          if (row === undefined) continue;
          known.push(row.consumer);
          break;
        }
      }
      return known;
    },
  };
}

/** Whether the row `message` matches a filter and follows its cursor. `since` and `until` apply to `time`. */
export function matchesFilter(db: Dialect, time: string | Sql, filter: Omit<MessageFilter, "limit">): Sql {
  const follows = raw(filter.isNewestFirst ? "<" : ">");
  return sql`${when(filter.consumers, (consumers) => db.isOneOf("message.consumer", consumers))}
    and ${when(filter.messageIds, (ids) => db.isOneOf("message.message_id", ids))}
    and ${when(filter.key, (key) => sql`message.key = ${key}`)}
    and ${when(filter.topic, (topic) => sql`message.topic = ${topic}`)}
    and ${when(filter.since, (since) => sql`${raw(time)} >= ${since}`)}
    and ${when(filter.until, (until) => sql`${raw(time)} < ${until}`)}
    and ${when(filter.after, (id) => sql`message.id ${follows} ${db.rowId(idCursor(id))}`)}`;
}

/** The order and limit of a filter's page. */
export function pageOf({ isNewestFirst, limit }: MessageFilter): Sql {
  return sql`order by message.id ${raw(isNewestFirst ? "desc" : "asc")} limit ${limit}`;
}

/** Reads the body and headers of a row; null if it is gone or has no body. */
export async function contentOf(
  runner: Runner,
  table: "inbox" | "dead_messages",
  id: string,
): Promise<MessageContent | null> {
  if (!isDeliveryId(id)) return null;
  const db = runner.dialect;
  const [content] = await new Reader(runner, "read a message").rows({
    sql: (columns) =>
      sql`
        select ${columns}
        from ${db.table(table)} message
        where message.id = ${db.rowId(id)} and message.body is not null`,
    columns: {
      body: mapped(text(db.hex("message.body")), (hex) => Buffer.from(hex, "hex")),
      headers: json<KeptMessage["headers"]>("coalesce(message.headers, '{}')"),
    },
  });
  return content ?? null;
}
