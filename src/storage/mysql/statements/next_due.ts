/** Tells a relay where in each queue its next claim should start, and how long it may sleep until then. */
import type { Instant } from "../../../util/instant.ts";
import type { OrderedReceiver } from "../../contract/ordered.ts";
import { type ColumnsOf, flag, integer, text } from "../../sql/columns.ts";
import type { Position } from "../../contract/backend.ts";
import type { MysqlTables } from "../identifiers.ts";
import { candidatesOf, distinctKeys, priorityKeyColumns, scanKeys } from "./claim_ordered.ts";
import { isAtOrAfter, oldestOfEachQueue, type QueueCursor, withoutIdle } from "./claim.ts";
import { type Select, select, selectUnion } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { clock, escapedSql, integers, raw, type SqlText } from "../escaped_sql.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { hasNoRunningSibling, isUnblocked } from "./fragments/order_keys.ts";
import { isDue, isOwedTo } from "./fragments/queues.ts";
import { idsOf } from "./fragments/rows.ts";

/** How many rows at the head of a queue `nextDue` checks for leases. Polling finds those behind them. */
const LEASED_HEAD_ROWS = 256;

/** How many keys and not-yet-due rows of each receiver `nextDueInOrder` scans. */
const NEXT_DUE_KEYS = 1024;
const NEXT_DUE_ROWS = 64;

const MAX_BIGINT = 2n ** 63n - 1n;

/** How long it is until a delivery is due and any lease on it has expired. */
interface Wait {
  readonly id: string;
  readonly isLeased: boolean;
  /** Negative if that time has passed. */
  readonly waitMicros: number;
}

/** The position of each receiver's first delivery that is due and has no live lease. */
export async function firstDue(
  session: MysqlSession,
  tables: MysqlTables,
  receivers: readonly string[],
  now: Instant | undefined,
): Promise<Map<string, Position>> {
  const rows = await oldestOfEachQueue(session, tables, {
    cursors: await withoutIdle(session, tables, receivers.map((key) => ({ key })), clock(now)),
    where: escapedSql`${isDue("delivery", { now })} and ${hasNoLiveLease("delivery", clock(now))}`,
    limit: 1,
  });
  return new Map(rows.map(({ receiverKey, availableAt, id }) => [receiverKey, { availableAt, id }]));
}

/**
 * Milliseconds until a delivery of these receivers can be claimed, or null if it finds none. Reads each queue's first
 * unleased row, and the leased rows ahead of it. No row behind it can be claimable sooner.
 */
export async function nextDue(
  session: MysqlSession,
  tables: MysqlTables,
  cursors: readonly QueueCursor[],
  now: Instant | undefined,
): Promise<number | null> {
  const { deliveries } = tables;
  const selects = (await withoutIdle(session, tables, cursors)).flatMap(({ key, from }): Select<Wait>[] => {
    const firstUnleased = (columns: SqlText): SqlText =>
      escapedSql`
      select ${columns}
      from ${deliveries} unleased force index (queue)
      where ${isOwedTo("unleased", key)}
        and ${isAtOrAfter("unleased", from)}
        and unleased.leased_until is null
      order by unleased.queue_at, unleased.id
      limit 1`;
    const leasedAhead = (columns: SqlText): SqlText =>
      escapedSql`
      select ${columns}
      from (
        select delivery.id, delivery.queue_at, delivery.leased_until
        from ${deliveries} delivery force index (queue)
        where ${isOwedTo("delivery", key)}
          and ${isAtOrAfter("delivery", from)}
          and delivery.queue_at < coalesce((${firstUnleased(raw("unleased.queue_at"))}), ${MAX_BIGINT})
        order by delivery.queue_at, delivery.id
        limit ${LEASED_HEAD_ROWS}
      ) leased`;
    return [
      { sql: firstUnleased, columns: waitColumns("unleased", now) },
      { sql: leasedAhead, columns: waitColumns("leased", now) },
    ];
  });
  return await shortestWait(session, tables, await selectUnion(session, selects));
}

/**
 * Like `nextDue`, for ordered receivers, where only a key's candidate can be claimed. To bound the cost, it checks only
 * each receiver's first keys, and the keys of the deliveries that become due next.
 */
export async function nextDueInOrder(
  session: MysqlSession,
  tables: MysqlTables,
  allReceivers: readonly OrderedReceiver[],
  now: Instant | undefined,
): Promise<number | null> {
  const receivers = await withoutIdle(session, tables, allReceivers);
  const upcomingKeys = receivers.map(({ key }, scan) => ({
    sql: (columns: SqlText): SqlText =>
      escapedSql`
      select ${columns}
      from ${tables.deliveries} delivery force index (queue)
      where ${isOwedTo("delivery", key)}
        and delivery.order_key is not null
        and delivery.queue_at > ${clock(now)}
      order by delivery.queue_at, delivery.id
      limit ${NEXT_DUE_ROWS}`,
    columns: priorityKeyColumns("delivery", scan),
  }));
  const scans = receivers.map(({ key }) => ({ receiverKey: key }));
  const keys = distinctKeys(await scanKeys(session, tables, scans, NEXT_DUE_KEYS, upcomingKeys));
  if (keys.length === 0) return null;
  const waits = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${candidatesOf(tables, "delivery", keys)}
      where ${isUnblocked(tables, "delivery", receivers)}
        and ${hasNoRunningSibling(tables, "delivery", clock(now))}`,
    columns: waitColumns("delivery", now),
  });
  return await shortestWait(session, tables, waits);
}

function waitColumns(delivery: string, now: Instant | undefined): ColumnsOf<Wait> {
  const claimableAt = raw(`greatest(${delivery}.queue_at, coalesce(${delivery}.leased_until, ${delivery}.queue_at))`);
  return {
    id: text(`${delivery}.id`),
    isLeased: flag(`${delivery}.leased_until is not null`),
    waitMicros: integer(escapedSql`${claimableAt} - ${clock(now)}`),
  };
}

/**
 * The shortest of the waits, in milliseconds. Ignores an expired lease whose row is locked: that delivery is still in
 * its receiver's transaction and cannot be claimed, so counting it would cause a busy loop.
 */
async function shortestWait(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  waits: readonly Wait[],
): Promise<number | null> {
  const { expired = [], other = [] } = Object.groupBy(
    waits,
    ({ isLeased, waitMicros }) => isLeased && waitMicros <= 0 ? "expired" : "other",
  );
  const shortestMicros = other.reduce((shortest, { waitMicros }) => Math.min(shortest, waitMicros), Infinity);
  if (shortestMicros <= 0) return 0;
  if (expired.length > 0) {
    const unlocked = await session.query(escapedSql`
      select 1
      from ${deliveries} delivery force index (primary)
      where delivery.id in (${integers(idsOf(expired))})
      limit 1
      for share skip locked`);
    if (unlocked.length > 0) return 0;
  }
  return shortestMicros === Infinity ? null : Math.ceil(shortestMicros / 1000);
}
