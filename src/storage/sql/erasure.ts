import type { ErasureCounts, MessageReference, StorageErasure } from "../erasure.ts";
import { ERASURE_MARKS } from "../shared/erased.ts";
import { text } from "./columns.ts";
import { ALL_EVENTS } from "./event_log.ts";
import { Reader } from "./reader.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";
import { raw, type Sql, sql } from "./template.ts";

/** The most deliveries that one statement scans or changes. */
export const ERASURE_ROWS = 2000;

const WHAT = "erase or clean up rows";

/** A scanned position, how many stranded deliveries it has, and 1 if it ends a full page. */
type StrandedRow<Position> = readonly [position: Position, deliveries: number, isLast: 0 | 1];

type OrderPosition = [receiver: string, orderKey: string, id: string];

/** Implements `StorageErasure`. */
export function erasureOn(runner: Runner): StorageErasure {
  const db = runner.dialect;
  const on = runner.on(WHAT);
  const scanReader = new Reader(runner, WHAT);
  const indexReader = new Reader(runner, WHAT, "byIndexes");
  return {
    /** Scans all events, because neither the key nor the actor has an index. */
    async findEvents(by, value) {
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
    erasedEvents: (state, after, limit, now) =>
      parsed(on.values("erasedEvents", String(ERASURE_MARKS[state]), after ?? ALL_EVENTS.above, limit, now)),
    effects: (ids) => parsed(on.values("effectsOfErased", ids)),
    count: async (ids, now) => (await parsed<ErasureCounts>(on.values("countErasure", ids, now)))[0]!,
    async eraseEvents(ids, now, state = "unfinished") {
      for (let cancelled = 0;;) {
        const cleared = await on.values("eraseEvents", ids, now, String(ERASURE_MARKS[state]));
        cancelled += cleared.filter((row) => Number(row) === 1).length;
        if (cleared.length < ERASURE_ROWS) return cancelled;
      }
    },
    async finishEvents(ids, digests) {
      const mark = String(ERASURE_MARKS[digests ? "unlisted" : "finished"]);
      await on.values("finishErasure", ids, mark, digests?.key ?? null, digests?.actor ?? null);
    },
    /** A search by key scans the inbox and the dead letters. A search by message id uses their indexes. */
    findMessages(by) {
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
    eraseMessages: async (messages, now) => void await on.values("eraseMessages", JSON.stringify(messages), now),
    /** Finds the consumers that have stored a rank for this key. */
    async findRanks(key) {
      const ranks = await indexReader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.ofEachConsumer("ranks", "key_rank", sql`key_rank.key = ${key}`)}`,
        columns: { consumer: text("key_rank.consumer") },
      });
      return ranks.map(({ consumer }) => consumer);
    },
    eraseRanks: async (key, consumers) => void await on.values("eraseRanks", key, consumers),
    async cancelStranded(after, now) {
      const from: OrderPosition = after === null ? ["", "", "0"] : JSON.parse(after);
      const { found, last } = await pageOf<OrderPosition>(on.values("strandedInOrder", ...from));
      const ids = found.map(([[, , id]]) => id);
      const cancelled = ids.length === 0 ? [] : await on.values("cancelStranded", ids, now);
      return { deliveries: cancelled.length, next: last && JSON.stringify(last) };
    },
    async pruneStranded({ retentionMs, below, after, dryRun }, now) {
      const page = on.values("strandedEvents", after ?? ALL_EVENTS.above, below, retentionMs, now);
      const { found, last: next } = await pageOf<string>(page);
      if (dryRun) return { deliveries: found.reduce((sum, [, count]) => sum + count, 0), next };
      let deliveries = 0;
      for (let hasMore = found.length > 0; hasMore;) {
        const deleted = await on.values("pruneStranded", found.map(([id]) => id), retentionMs, now);
        deliveries += deleted.length;
        hasMore = deleted.length >= ERASURE_ROWS;
      }
      return { deliveries, next };
    },
  };
}

async function pageOf<Position>(
  values: Promise<readonly unknown[]>,
): Promise<{ found: StrandedRow<Position>[]; last: Position | null }> {
  const rows = await parsed<StrandedRow<Position>>(values);
  return { found: rows.filter(([, count]) => count > 0), last: rows.find(([, , isLast]) => isLast)?.[0] ?? null };
}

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
