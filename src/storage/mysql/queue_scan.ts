/** Reads the front of receivers' queues, without locks. A queue is a receiver's owed deliveries by due time and id. */
import { byId } from "../sql/claimed.ts";
import { type ColumnsOf, instant, integer, text } from "../sql/columns.ts";
import type { Position } from "../contract/storage.ts";
import type { MysqlTables } from "./identifiers.ts";
import { type Select, select, selectUnion } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { raw, sql, type SqlText, valuesTable } from "./sql.ts";
import { isOwedTo } from "./statements/fragments/queues.ts";

/** Above this many receivers, one statement first rules out those that are owed nothing. */
const MAX_UNFILTERED_RECEIVERS = 8;

/** A receiver, and where to start reading its queue. Without `from`, the scan starts at the beginning. */
export interface QueueCursor {
  readonly key: string;
  readonly from?: Position | undefined;
}

/** What to read from the queues. */
export interface QueueSearch {
  readonly cursors: readonly QueueCursor[];
  /** A condition on the row `delivery`. */
  readonly where: SqlText;
  readonly limit: number;
}

/** A delivery, and its position in its receiver's queue. */
export interface QueuedDelivery extends Position {
  readonly receiverKey: string;
}

const QUEUED_COLUMNS: ColumnsOf<QueuedDelivery> = {
  id: text("delivery.id"),
  receiverKey: text("delivery.receiver_key"),
  availableAt: instant("delivery.queue_at"),
};

/** The first `limit` matching deliveries of each queue. */
export function oldestOfEachQueue(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  { cursors, where, limit }: QueueSearch,
): Promise<QueuedDelivery[]> {
  const selects = cursors.map(({ key, from }): Select<QueuedDelivery> => ({
    sql: (columns) =>
      sql`
      select ${columns}
      from ${deliveries} delivery force index (queue)
      where ${isOwedTo("delivery", key)}
        and ${isAtOrAfter("delivery", from)}
        and ${where}
      order by delivery.queue_at, delivery.id
      limit ${limit}`,
    columns: QUEUED_COLUMNS,
  }));
  return selectUnion(session, selects);
}

/**
 * The first `limit` matching deliveries of all queues together, in order.
 *
 * Reading `limit` rows of every queue would be wasteful, so it starts with twice an equal share: 20 each, for 100 rows
 * of 10 queues. If a queue's 20th row is among the oldest 100 so far, its 21st may be too. The next round continues
 * only such queues, and reads four times as far.
 */
export async function oldestAcrossQueues(
  session: MysqlSession,
  tables: MysqlTables,
  { cursors, where, limit }: QueueSearch,
): Promise<QueuedDelivery[]> {
  let oldest: QueuedDelivery[] = [];
  let unfinished = cursors;
  for (let share = 2 * limit / cursors.length; unfinished.length > 0; share *= 4) {
    const depth = Math.min(limit, Math.ceil(share));
    const rows = await oldestOfEachQueue(session, tables, { cursors: unfinished, where, limit: depth });
    oldest = oldest.concat(rows).sort(byPosition).slice(0, limit);
    const cutoff = oldest[limit - 1];
    unfinished = [...Map.groupBy(rows, ({ receiverKey }) => receiverKey)].flatMap(([key, queue]) => {
      if (queue.length < depth) return [];
      const last = queue.sort(byPosition).at(-1)!;
      if (cutoff !== undefined && byPosition(last, cutoff) >= 0) return [];
      return [{ key, from: { availableAt: last.availableAt, id: String(BigInt(last.id) + 1n) } }];
    });
  }
  return oldest;
}

/**
 * Drops the receivers that are owed nothing, or nothing by `dueBy`, so that later unions need no select for them.
 * Returns a short list unchanged, to save the round trip.
 */
export async function withoutIdle<Receiver extends { readonly key: string }>(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  receivers: readonly Receiver[],
  dueBy?: SqlText,
): Promise<readonly Receiver[]> {
  if (receivers.length <= MAX_UNFILTERED_RECEIVERS) return receivers;
  // Sorts by the index's leading columns too, because MySQL does not treat a correlated column as a constant.
  const firstDueAt = sql`(
    select delivery.queue_at
    from ${deliveries} delivery force index (queue)
    where ${isOwedTo("delivery", raw("listed.receiver_key"))}
    order by delivery.phase, delivery.receiver_key, delivery.queue_at
    limit 1
  )`;
  const rows = await select(session, {
    sql: (columns) =>
      sql`
      select ${columns}
      from ${valuesTable("listed (list_index, receiver_key)", receivers.map(({ key }, index) => [index, key]))}
      where ${dueBy ? sql`${firstDueAt} <= ${dueBy}` : sql`${firstDueAt} is not null`}`,
    columns: { index: integer("listed.list_index") },
  });
  return rows.map(({ index }) => receivers[index]!);
}

/**
 * Whether `(queue_at, id) >= position`, if there is one. Spelled out, because MySQL cannot seek by comparing tuples.
 */
export function isAtOrAfter(alias: string, position: Position | undefined): SqlText {
  if (!position) return raw("true");
  const delivery = raw(alias);
  return sql`(${delivery}.queue_at > ${position.availableAt}
    or ${delivery}.queue_at = ${position.availableAt} and ${delivery}.id >= ${BigInt(position.id)})`;
}

function byPosition(a: Position, b: Position): number {
  if (a.availableAt === b.availableAt) return byId(a.id, b.id);
  return a.availableAt < b.availableAt ? -1 : 1;
}
