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

/** Whether the inbox row `d` remains to be erased. */
const MESSAGE_REMAINS = raw(`(d.completed_at is null or d.status = 'dead' or d.key is not null or d.body is not null
  or d.headers is not null or d.last_error is not null or d.failures is not null)`);

/** A scanned position, how many stranded deliveries it has, and 1 if it ends a full page. */
type StrandedRow<Position> = readonly [position: Position, deliveries: number, isLast: 0 | 1];

type OrderPosition = [receiver: string, orderKey: string, id: string];

/** Implements `StorageErasure`. */
export function erasureOn(runner: Runner): StorageErasure {
  const db = runner.dialect;
  const on = runner.on(WHAT);
  const [scan, seek] = [new Reader(runner, WHAT), new Reader(runner, WHAT, "byIndexes")];
  const messagesIn = (reader: Reader, inbox: Sql, dead: Sql): Promise<MessageReference[]> =>
    reader.rows(
      [text("m.consumer"), text("m.message_id")],
      sql`from (select d.consumer, d.message_id from ${inbox} union select d.consumer, d.message_id from ${dead}) m`,
    );
  return {
    findEvents: (by, value) =>
      scan.values(
        text("e.id"),
        sql`from ${db.table("events")} e where ${raw(by === "key" ? "e.key" : "e.actor")} = ${value}`,
      ),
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
    findMessages(by) {
      if ("key" in by) {
        const withKey = (table: Sql): Sql => sql`${table} d where d.key = ${by.key}`;
        return messagesIn(scan, withKey(db.table("inbox")), withKey(db.table("dead_messages")));
      }
      const isListed = db.among("d.message_id", by.ids);
      const inbox = sql`${db.ofEachConsumer("inbox", isListed)} and ${MESSAGE_REMAINS}`;
      return messagesIn(seek, inbox, db.ofEachConsumer("dead_messages", isListed));
    },
    eraseMessages: async (messages, now) => void await on.values("eraseMessages", JSON.stringify(messages), now),
    findRanks: (key) => seek.values(text("d.consumer"), sql`from ${db.ofEachConsumer("ranks", sql`d.key = ${key}`)}`),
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
