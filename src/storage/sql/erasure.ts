import type { Instant } from "../../util/instant.ts";
import type { ErasureCounts, MessageReference, StorageErasure } from "../erasure.ts";
import { ERASED_SECONDS, ERASING_SECONDS } from "../shared/erased.ts";
import { ALL_EVENTS } from "./event_log.ts";

/** The most deliveries that one statement scans or changes. */
export const ERASURE_ROWS = 2000;

/** The statements of `StorageErasure`. Lists are passed as JSON, and each row of a result is one JSON text. */
export interface ErasureSql<Sql> {
  /** Takes the key. */
  readonly eventsOfKey: Sql;
  /** Takes the actor. */
  readonly eventsOfActor: Sql;
  /** Takes the retention that marks them, the previous id, a limit and now. */
  readonly erasedEvents: Sql;
  /** Takes event ids. */
  readonly effectsOfErased: Sql;
  /** Takes event ids and now. */
  readonly countErasure: Sql;
  /** Takes event ids. */
  readonly markErased: Sql;
  /** Takes event ids and now. Returns a number for each row that it changed: 1 if it cancelled it, otherwise 0. */
  readonly eraseUndelivered: Sql;
  /** Takes event ids. Returns a row for each that it changed. */
  readonly eraseSuccesses: Sql;
  /** Takes event ids. */
  readonly finishErasure: Sql;
  /** Takes message ids. */
  readonly messagesOfIds: Sql;
  /** Takes the key. */
  readonly messagesOfKey: Sql;
  /** Takes message references and now. */
  readonly eraseInbox: Sql;
  /** Takes message references. */
  readonly eraseDeadMessages: Sql;
  /** Takes the key. */
  readonly ranksOfKey: Sql;
  /** Takes the key and consumers. */
  readonly eraseRanks: Sql;
  /** Takes a position (receiver, order key, id). Returns `StrandedRow`s, each with its position. */
  readonly strandedInOrder: Sql;
  /** Takes delivery ids and now. Returns a row for each that it cancelled. */
  readonly cancelStranded: Sql;
  /** Takes the bounds of the event ids, the retention in ms and now. Returns `StrandedRow`s, each with its event id. */
  readonly strandedEvents: Sql;
  /** Takes event ids. Saves their receivers' last successes. */
  readonly rememberStranded: Sql;
  /** Takes event ids, the retention in ms and now. Returns a row for each that it deleted. */
  readonly pruneStranded: Sql;
}

/** A scanned position, how many stranded deliveries it has, and 1 if it ends a full page. */
type StrandedRow<Position> = readonly [position: Position, deliveries: number, isLast: 0 | 1];

/** A statement and its arguments. */
export type ErasureCall<Sql> = readonly [statement: Sql, ...args: (string | number | Instant | null)[]];

/** How a backend runs the statements. Each resolves to the only column of the rows. */
export interface ErasureRunner<Sql> {
  /** Runs a query that uses indexes. */
  read(call: ErasureCall<Sql>): Promise<readonly unknown[]>;
  /** Runs a query that scans a table. */
  scan(call: ErasureCall<Sql>): Promise<readonly unknown[]>;
  /** Runs the statements in order, in one transaction. */
  write(...calls: ErasureCall<Sql>[]): Promise<(readonly unknown[])[]>;
}

/** Implements `StorageErasure` over a backend's statements. */
export function erasureOf<Sql>(sql: ErasureSql<Sql>, { read, scan, write }: ErasureRunner<Sql>): StorageErasure {
  const json = JSON.stringify;
  return {
    findEvents: (by, value) => parsed(scan([by === "key" ? sql.eventsOfKey : sql.eventsOfActor, value])),
    erasedEvents(state, after, limit, now) {
      const mark = state === "finished" ? ERASED_SECONDS : ERASING_SECONDS;
      return parsed(read([sql.erasedEvents, String(mark), after ?? ALL_EVENTS.above, limit, now ?? null]));
    },
    effects: (ids) => parsed(read([sql.effectsOfErased, json(ids)])),
    count: async (ids, now) => (await parsed<ErasureCounts>(read([sql.countErasure, json(ids), now ?? null])))[0]!,
    async eraseEvents(eventIds, now) {
      const ids = json(eventIds);
      for (let cancelled = 0;;) {
        const [, undelivered, successes] = await write(
          [sql.markErased, ids],
          [sql.eraseUndelivered, ids, now ?? null],
          [sql.eraseSuccesses, ids],
        );
        cancelled += undelivered!.filter((row) => Number(row) === 1).length;
        if (undelivered!.length < ERASURE_ROWS && successes!.length < ERASURE_ROWS) return cancelled;
      }
    },
    finishEvents: async (ids) => void await write([sql.finishErasure, json(ids)]),
    findMessages: (by) =>
      parsed<MessageReference>(
        "key" in by ? scan([sql.messagesOfKey, by.key]) : read([sql.messagesOfIds, json(by.ids)]),
      ),
    async eraseMessages(messages, now) {
      await write([sql.eraseInbox, json(messages), now ?? null], [sql.eraseDeadMessages, json(messages)]);
    },
    findRanks: (key) => parsed(read([sql.ranksOfKey, key])),
    eraseRanks: async (key, consumers) => void await write([sql.eraseRanks, key, json(consumers)]),
    async cancelStranded(after, now) {
      const from: string[] = after === null ? ["", "", "0"] : JSON.parse(after);
      const { found, last } = pageOf(await parsed<StrandedRow<string[]>>(read([sql.strandedInOrder, ...from])));
      const ids = found.map(([[, , id]]) => id);
      const [cancelled = []] = ids.length === 0 ? [] : await write([sql.cancelStranded, json(ids), now ?? null]);
      return { deliveries: cancelled.length, next: last && json(last) };
    },
    async pruneStranded({ retentionMs, below, after, dryRun }, now) {
      const age = [String(retentionMs), now ?? null] as const;
      const rows = await parsed<StrandedRow<string>>(
        read([sql.strandedEvents, after ?? ALL_EVENTS.above, below, ...age]),
      );
      const { found, last: next } = pageOf(rows);
      if (dryRun) return { deliveries: found.reduce((sum, [, count]) => sum + count, 0), next };
      const ids = json(found.map(([id]) => id));
      let deliveries = 0;
      for (let hasMore = found.length > 0; hasMore;) {
        const [, deleted] = await write([sql.rememberStranded, ids], [sql.pruneStranded, ids, ...age]);
        deliveries += deleted!.length;
        hasMore = deleted!.length >= ERASURE_ROWS;
      }
      return { deliveries, next };
    },
  };
}

async function parsed<Row>(rows: Promise<readonly unknown[]>): Promise<Row[]> {
  return (await rows).map((row) => JSON.parse(String(row)));
}

function pageOf<Position>(rows: StrandedRow<Position>[]): { found: StrandedRow<Position>[]; last: Position | null } {
  return { found: rows.filter(([, count]) => count > 0), last: rows.find(([, , isLast]) => isLast)?.[0] ?? null };
}
