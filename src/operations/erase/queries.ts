import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { raw, type Sql, sql } from "../../storage/sql/template.ts";
import { text } from "../../storage/sql/columns.ts";
import type { Instant } from "../../util/instant.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { ERASURE_MARKS } from "../../storage/contract/erased.ts";
import { ERASURE_ROWS, type ErasureCounts, type MessageReference } from "../../storage/sql/backend_queries/erasure.ts";

const WHAT = "erase or clean up rows";

/** Erases events and messages. No method waits for a lock that a handler's transaction holds on a row. */
export function erasureQueries(runner: Runner) {
  const db = runner.dialect;
  const queries = runner.on(WHAT);
  const scanReader = new Reader(runner, WHAT);
  const indexReader = new Reader(runner, WHAT, "byIndexes");

  return {
    /**
     * Returns the ids of all events with this key or actor.
     *
     * Scans all events, because neither the key nor the actor has an index.
     */
    async findEvents(by: "key" | "actor", value: string): Promise<string[]> {
      const events = await scanReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.table("events")} event
            where ${raw(by === "key" ? "event.key" : "event.actor")} = ${value}`,
        columns: { id: text("event.id") },
      });
      return events.map(({ id }) => id);
    },

    /**
     * Returns a page of ids of the erased events in a state, oldest first. `after` is the previous page's last id; if
     * that event has been pruned, the search starts again.
     *
     * An erasure can take several runs, so each event records its progress, as a negative retention:
     *
     * - `unfinished`: the erasure skipped leased or locked rows, or has yet to report the events that this one caused.
     *    The event keeps its key and actor, so that a repeated erasure finds it.
     * - `cascading`: like `unfinished`, but the events that it caused are to be erased too. They get this state before
     *    this event is finished.
     * - `unlisted`: maintenance has replaced the event's key and actor with digests. A repeated erasure finds the event
     *    by those, and reports the events that it caused.
     * - `finished`: nothing is left to do. For an event that caused others, this is an erasure's last write.
     */
    async erasedEvents(
      state: "unfinished" | "unlisted" | "cascading" | "finished",
      after: string | null,
      limit: number,
      now?: Instant,
    ): Promise<string[]> {
      const afterId = after ?? ALL_EVENTS.above;
      const events = await queries.run("erasedEvents", { mark: ERASURE_MARKS[state], afterId, limit, now });
      return events.map(({ id }) => id);
    },

    /** Returns the ids of the events that these events caused and that are not erased. */
    async effects(eventIds: readonly string[]): Promise<string[]> {
      const effects = await queries.run("effectsOfErased", { eventIds });
      return effects.map(({ id }) => id);
    },

    /** Counts what remains of these events. */
    async count(eventIds: readonly string[], now?: Instant): Promise<ErasureCounts> {
      const [counts] = await queries.run("countErasure", { eventIds, now });
      return counts!;
    },

    /**
     * Marks the events as erased and clears them, except for the key and actor by which a second run finds them. Clears
     * their deliveries, and cancels those that did not succeed. Skips rows that are leased or locked.
     *
     * @param state `cascading` records that the events they cause are to be erased too. Default: `unfinished`.
     * @returns how many deliveries were cancelled
     */
    async eraseEvents(
      eventIds: readonly string[],
      now?: Instant,
      state: "unfinished" | "cascading" = "unfinished",
    ): Promise<number> {
      let cancelled = 0;
      while (true) {
        const cleared = await queries.run("eraseEvents", { eventIds, mark: ERASURE_MARKS[state], now });
        cancelled += cleared.filter(({ isNewlyCancelled }) => isNewlyCancelled).length;
        if (cleared.length < ERASURE_ROWS) return cancelled;
      }
    },

    /**
     * Clears the key and actor of those marked events whose deliveries are all erased, in one transaction.
     *
     * @param digests stored instead of the key and actor, in the state `unlisted`
     */
    async finishEvents(
      eventIds: readonly string[],
      digests?: { readonly key: string | null; readonly actor: string | null },
    ): Promise<void> {
      const mark = digests ? ERASURE_MARKS.unlisted : ERASURE_MARKS.finished;
      await queries.run("finishErasure", { eventIds, mark, key: digests?.key ?? null, actor: digests?.actor ?? null });
    },

    /**
     * Returns the messages with these ids, or with this key, that remain to be erased.
     *
     * A search by key scans the inbox and the dead letters. A search by message id uses their indexes.
     */
    findMessages(by: { readonly ids: readonly string[] } | { readonly key: string }): Promise<MessageReference[]> {
      if ("key" in by) {
        return distinctMessages(scanReader, {
          inbox: sql`${db.table("inbox")} message where message.key = ${by.key}`,
          dead: sql`${db.table("dead_messages")} message where message.key = ${by.key}`,
        });
      }
      const isListed = db.isOneOf("message.message_id", by.ids);
      return distinctMessages(indexReader, {
        inbox: sql`${db.ofEachConsumer("inbox", "message", isListed)} and ${needsErasure("message")}`,
        dead: db.ofEachConsumer("dead_messages", "message", isListed),
      });
    },

    /**
     * Clears the messages, discards those that are owed or dead, and revokes their claims. Keeps their inbox rows, so
     * that a redelivery is still recognized as a duplicate. Skips locked rows.
     */
    async eraseMessages(messages: readonly MessageReference[], now?: Instant): Promise<void> {
      await queries.run("eraseMessages", { messages, now });
    },

    /** Returns the consumers that have a rank for this key. */
    async findRanks(key: string): Promise<string[]> {
      const ranks = await indexReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.ofEachConsumer("ranks", "key_rank", sql`key_rank.key = ${key}`)}`,
        columns: { consumer: text("key_rank.consumer") },
      });
      return ranks.map(({ consumer }) => consumer);
    },

    /** Removes these consumers' ranks for the key. Skips locked rows. */
    async eraseRanks(key: string, consumers: readonly string[]): Promise<void> {
      await queries.run("eraseRanks", { key, consumers });
    },
  };
}

/** The queries of an erasure. */
export type ErasureQueries = ReturnType<typeof erasureQueries>;

/** Reads the messages of two row sources, both with the alias `message`. One that is in both is returned once. */
async function distinctMessages(reader: Reader, sources: { inbox: Sql; dead: Sql }): Promise<MessageReference[]> {
  const messages = await reader.rows({
    sql: (columns) =>
      sql`
        select ${columns}
        from (
          select message.consumer, message.message_id from ${sources.inbox}
          union
          select message.consumer, message.message_id from ${sources.dead}
        ) matching`,
    columns: { consumer: text("matching.consumer"), messageId: text("matching.message_id") },
  });
  return messages.map(({ consumer, messageId }) => [consumer, messageId]);
}

/** Whether an inbox row could still be processed or replayed, or holds anything that erasure clears. */
function needsErasure(message: string): Sql {
  return raw(`(
    ${message}.completed_at is null
    or ${message}.status = 'dead'
    or ${message}.key is not null
    or ${message}.body is not null
    or ${message}.headers is not null
    or ${message}.last_error is not null
    or ${message}.failures is not null
  )`);
}
