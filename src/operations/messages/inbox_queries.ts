// The queries with which operators look into the inbox. They are apart from `queries.ts`, which every consumer loads.
import type { MessageHistoryRecord } from "../../storage/contract/failures.ts";
import type { InboxMessage, ScheduledMessage } from "../../storage/contract/inbox.ts";
import { type ColumnsOf, countIf, flag, instant, integer, json, nullable, text } from "../../storage/sql/columns.ts";
import type { Dialect } from "../../storage/sql/dialect.ts";
import { hasNoLiveLease, isGap } from "../../storage/sql/fragments.ts";
import { messageColumns } from "../../storage/sql/message_columns.ts";
import { type MessageKey, waitsForKey } from "../../storage/sql/queries/message_order.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { joined, type Sql, sql, when } from "../../storage/sql/template.ts";
import type { Instant } from "../../util/instant.ts";
import { contentOf, matchesFilter, type MessageContent, type MessageFilter, pageOf } from "./queries.ts";

/** The states of a message that has yet to end. */
export type OwedState = "parked" | "waiting" | "claimed" | "gap";

/** A message's stored status, refined by its lease and its place in its key's order. */
export type MessageState = OwedState | MessageHistoryRecord["status"];

/** An inbox row, without its body and its attempt history. */
export interface InboxRecord extends InboxMessage, ScheduledMessage {
  readonly state: MessageState;
  readonly attempts: number;
  /** `Type: message` of its last failure, or null. */
  readonly error: string | null;
  /** When it arrived, or was replayed. */
  readonly receivedAt: Instant;
  /** When its last attempt began. Null if that was on arrival, without a claim, or if it has had none. */
  readonly claimedAt: Instant | null;
}

/** All that an operator is shown of an inbox row, except its body. */
export interface InboxDetail extends InboxRecord, Pick<MessageHistoryRecord, "status" | "failures"> {
  readonly maxAttempts: number;
  readonly claimedBy: string | null;
  /** Whether its last claim has recorded no outcome, even if the lease has lapsed. */
  readonly isClaimed: boolean;
  readonly completedAt: Instant | null;
  readonly blocksKey: boolean;
}

/** Selects owed messages. `since` and `until` apply to a gap's claim, and to the arrival of any other. */
export interface OwedFilter extends MessageFilter {
  /** Only these states. `parked` also matches a retry that is running. */
  readonly states?: readonly OwedState[] | undefined;
}

/** How many of a consumer's messages a search for each state finds. */
export interface MessageCounts extends Readonly<Record<OwedState | "dead", number>> {
  readonly consumer: string;
}

/** Finds, counts and changes owed messages. */
export function inboxQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, "find messages");

  function matches(filter: Omit<OwedFilter, "limit">, now: Instant | undefined): Sql {
    const time = sql`case when ${isGap(db, "message", now)} then message.claimed_at else message.received_at end`;
    const hasAnyOf = (states: readonly OwedState[]): Sql =>
      sql`(${joined([sql`false`, ...states.map((state) => hasState(db, state, now))], " or ")})`;
    return sql`${matchesFilter(db, time, filter)} and ${when(filter.states, hasAnyOf)}`;
  }

  return {
    /**
     * A page of owed messages. No index has their order, so a page examines them all. A bulk change would repeat that
     * for each page, so it continues along the primary key instead, which reads each later row once.
     */
    owed(filter: OwedFilter, now?: Instant): Promise<InboxRecord[]> {
      const continuesBulkChange = filter.after !== undefined && !filter.isNewestFirst;
      const source = continuesBulkChange
        ? sql`${db.inKeyOrder("inbox", "message")} and message.completed_at is null`
        : db.owedMessages;
      return reader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${source}
              and ${matches(filter, now)}
            ${pageOf(filter)}`,
        columns: recordColumns(db, now),
      });
    },

    /**
     * Counts each consumer's owed and dead messages. Omits consumers with none, and sorts the others by name. Reads no
     * completed inbox row.
     */
    count(filter: Omit<MessageFilter, "limit">, now?: Instant): Promise<MessageCounts[]> {
      const countOf = (state: OwedState): Sql => countIf(hasState(db, state, now)).expression;
      return reader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select message.consumer, ${countOf("parked")} as parked, ${countOf("waiting")} as waiting,
                ${countOf("claimed")} as claimed, ${countOf("gap")} as gaps, 0 as dead
              from ${db.owedMessages}
                and ${matches(filter, now)}
              group by message.consumer
              union all
              select message.consumer, 0 as parked, 0 as waiting, 0 as claimed, 0 as gaps, count(*) as dead
              from ${db.table("dead_messages")} message
              where ${matchesFilter(db, "message.died_at", filter)}
              group by message.consumer
            ) counts
            group by counts.consumer
            order by ${db.bytewise("counts.consumer")}`,
        columns: {
          consumer: text("counts.consumer"),
          parked: integer("sum(counts.parked)"),
          waiting: integer("sum(counts.waiting)"),
          claimed: integer("sum(counts.claimed)"),
          gap: integer("sum(counts.gaps)"),
          dead: integer("sum(counts.dead)"),
        },
      });
    },

    /** Each consumer's row for a message, in any state, ordered by consumer. */
    ofMessage(messageId: string, now?: Instant): Promise<InboxDetail[]> {
      return reader.rows<InboxDetail>({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.ofEachConsumer("inbox", "message", sql`message.message_id = ${messageId}`)}
            order by ${db.bytewise("message.consumer")}`,
        columns: {
          ...recordColumns(db, now),
          status: text("message.status"),
          failures: json("coalesce(message.failures, '[]')"),
          maxAttempts: integer("message.max_attempts"),
          claimedBy: nullable(text("message.claimed_by")),
          isClaimed: flag("message.leased_until is not null"),
          completedAt: nullable(instant("message.completed_at")),
          blocksKey: flag("message.blocks_key"),
        },
      });
    },

    /** The body and headers of the owed message with this row id; null if it has ended. */
    content(id: string): Promise<MessageContent | null> {
      return contentOf(runner, "inbox", id);
    },

    /** The message that has a key's turn, or else the oldest that waits for it. */
    async firstOfKey({ consumer, key }: MessageKey, now?: Instant): Promise<InboxRecord | undefined> {
      const [first] = await reader.rows({
        sql: (columns) => sql`select ${columns} from ${db.messagesOfKey(consumer, key)} limit 1`,
        columns: recordColumns(db, now),
      });
      return first;
    },

    /** Counts the messages that wait for a key's turn. */
    async countWaiting({ consumer, key }: MessageKey): Promise<number> {
      const [counted] = await reader.rows({
        sql: (columns) =>
          sql`select ${columns} from (select message.available_at from ${db.messagesOfKey(consumer, key)}) queued`,
        columns: { waiting: countIf(waitsForKey("queued")) },
      });
      return counted!.waiting;
    },

    /** Makes parked messages due now, unless their due time has changed since it was read. Returns the count. */
    retry(rows: readonly ScheduledMessage[], now?: Instant): Promise<number> {
      const idAndTime = db.concat(sql`message.id`, sql`${" "}`, db.micros("message.available_at"));
      const seen = rows.map(({ id, availableAt }) => `${id} ${availableAt}`);
      return runner.writes.update("retry messages", {
        table: "inbox",
        ids: rows.map(({ id }) => id),
        // Since it was read, the message may have failed again, or lost its key's turn to a replayed one.
        where: sql`${stateOf(db, now)} = 'parked' and ${db.isOneOf(idAndTime, seen)}`,
        set: { available_at: db.clock(now) },
        // A locked row is running or being erased.
        ifLocked: "skip",
      });
    },

    /**
     * Ends owed messages that are not running, and deletes their content. Their rows stay, to deduplicate. That also
     * ends a lapsed claim, whose worker can then record no outcome. Returns the count.
     */
    discard(ids: readonly string[], now?: Instant): Promise<number> {
      return runner.writes.update("discard messages", {
        table: "inbox",
        ids,
        where: sql`message.completed_at is null and ${hasNoLiveLease(db, "message", now)}`,
        set: { status: "discarded", completed_at: db.clock(now), leased_until: null, body: null, headers: null },
        // A handler's transaction keeps its lock after its lease has expired.
        ifLocked: "skip",
      });
    },
  };
}

/** Whether the owed row `message` is found by a search for this state. */
export function hasState(db: Dialect, state: OwedState, now: Instant | undefined): Sql {
  const isIdle = hasNoLiveLease(db, "message", now);
  switch (state) {
    case "claimed":
      return sql`(not ${isIdle})`;
    case "gap":
      return sql`(${isGap(db, "message", now)})`;
    case "waiting":
      return waitsForKey("message");
    case "parked":
      // A retry that is running counts too, or a failing message would leave the lists during each of its attempts.
      return sql`(case
        when ${isIdle} then message.status = 'parked' and not (${waitsForKey("message")})
        else message.last_error is not null
      end)`;
  }
}

/** The `MessageState` of the inbox row `message`. */
function stateOf(db: Dialect, now: Instant | undefined): Sql {
  return sql`(case
    when message.completed_at is not null then message.status
    when ${hasState(db, "claimed", now)} then 'claimed'
    when ${hasState(db, "gap", now)} then 'gap'
    when ${hasState(db, "waiting", now)} then 'waiting'
    else 'parked'
  end)`;
}

function recordColumns(db: Dialect, now: Instant | undefined): ColumnsOf<InboxRecord> {
  return {
    id: text("message.id"),
    ...messageColumns("message"),
    state: text(stateOf(db, now)),
    attempts: integer("message.attempts"),
    error: nullable(text("message.last_error")),
    receivedAt: instant("message.received_at"),
    availableAt: instant("message.available_at"),
    claimedAt: nullable(instant("message.claimed_at")),
  };
}
