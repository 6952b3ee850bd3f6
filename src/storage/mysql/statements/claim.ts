/**
 * The SQL of a claim, in the order in which `../claim.ts` runs it: reads that find candidates without locks, then the
 * statements that lock and lease them. A queue is a receiver's owed deliveries by due time and id.
 *
 * Every statement and condition here calls the row `delivery`.
 */
import type { Instant } from "../../../util/instant.ts";
import { isDeliveryId, targetDigest } from "../../contract/keys.ts";
import type { ClaimedDelivery, EventRecord } from "../../contract/records.ts";
import type { Fence } from "../../contract/settlement.ts";
import type { ClaimOnlyRequest, Position, TakeRequest } from "../../contract/backend.ts";
import type { ClaimTargetsRequest, TargetQuota } from "../../contract/targets.ts";
import { ClaimedEvent, ClaimedRow, deletedEvent } from "../../sql/claimed.ts";
import { type ColumnsOf, eventColumns, instant, integer, nullable, text } from "../../sql/columns.ts";
import type { MysqlTables } from "../identifiers.ts";
import { type Select, select, selectUnion } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { clock, escapedSql, integers, micros, raw, type SqlText, valuesTable, when } from "../escaped_sql.ts";
import { hasNoLiveLease, isHeldByClaim, isParked } from "./fragments/leases.ts";
import { isDue, isOwedTo, isOwedToTarget } from "./fragments/queues.ts";
import { idsOf, lockRows, updateRows } from "./fragments/rows.ts";
import { cancelReason } from "./cancellation.ts";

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

/** A row that was claimable when it was read. */
export interface LeaseCandidate {
  readonly id: string;
  readonly receiverKey: string;
}

/** A locked delivery, with the values that it will have once it is leased. */
export interface LockedDelivery extends Omit<ClaimedDelivery, "fence" | "event"> {
  readonly id: string;
  readonly eventId: string;
  readonly claimedAt: Instant;
  readonly cancelReason: string | null;
  /** Null if the event was deleted. */
  readonly payloadBytes: number | null;
}

const CANDIDATE_COLUMNS: ColumnsOf<LeaseCandidate> = {
  id: text("delivery.id"),
  receiverKey: text("delivery.receiver_key"),
};

const QUEUED_COLUMNS: ColumnsOf<QueuedDelivery> = {
  id: text("delivery.id"),
  receiverKey: text("delivery.receiver_key"),
  availableAt: instant("delivery.queue_at"),
};

/** A claimable delivery's lease has lapsed if it is still set, unless the row was parked and so never started. */
const HAS_LAPSED = escapedSql`(delivery.leased_until is not null and not ${isParked("delivery")})`;

const LAPSES_AFTER_CLAIM = escapedSql`delivery.lapses + ${HAS_LAPSED}`;

const EVENT_COLUMNS = { ...eventColumns("event"), recordedAt: instant("event.recorded_at") };

/** Whether a delivery is owed, has no live lease, and meets its claim's own condition. */
export function isClaimableWhere(condition: SqlText, now: Instant | undefined): SqlText {
  return escapedSql`delivery.completed_at is null
    and ${hasNoLiveLease("delivery", clock(now))}
    and ${condition}`;
}

/** Narrows a condition to the deliveries that have none of these ids. */
export function excludingIds(condition: SqlText, ids: readonly string[]): SqlText {
  const isNotExcluded = ids.length === 0 ? true : escapedSql`delivery.id not in (${integers(ids)})`;
  return escapedSql`${condition} and ${isNotExcluded}`;
}

/** The first `limit` matching deliveries of each queue. */
export function oldestOfEachQueue(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  { cursors, where, limit }: QueueSearch,
): Promise<QueuedDelivery[]> {
  const selects = cursors.map(({ key, from }): Select<QueuedDelivery> => ({
    sql: (columns) =>
      escapedSql`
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
  const firstDueAt = escapedSql`(
    select delivery.queue_at
    from ${deliveries} delivery force index (queue)
    where ${isOwedTo("delivery", raw("listed.receiver_key"))}
    order by delivery.phase, delivery.receiver_key, delivery.queue_at
    limit 1
  )`;
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${valuesTable("listed (list_index, receiver_key)", receivers.map(({ key }, index) => [index, key]))}
      where ${dueBy ? escapedSql`${firstDueAt} <= ${dueBy}` : escapedSql`${firstDueAt} is not null`}`,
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
  return escapedSql`(${delivery}.queue_at > ${position.availableAt}
    or ${delivery}.queue_at = ${position.availableAt} and ${delivery}.id >= ${BigInt(position.id)})`;
}

/** The event ids or delivery ids that a request names. Omits malformed delivery ids, which match no row. */
export function namedIds(only: ClaimOnlyRequest["only"]): readonly (string | bigint)[] {
  return "eventIds" in only ? only.eventIds : integers(only.deliveryIds.filter(isDeliveryId));
}

/** Whether a named delivery may start. A pending delivery that is named by its own id need not be due. */
export function isReadyWhenNamed({ only, now }: ClaimOnlyRequest, mayStartInOrder: SqlText | undefined): SqlText {
  const due = isDue("delivery", { now });
  const isReady = "eventIds" in only ? due : escapedSql`(delivery.status = 'pending' or ${due})`;
  return escapedSql`${isReady} and ${mayStartInOrder ?? true}`;
}

/** Finds the candidates among the deliveries that `namedIds` selects. */
export function findNamed(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  { receivers, only }: ClaimOnlyRequest,
  ids: readonly (string | bigint)[],
  isClaimable: SqlText,
): Promise<LeaseCandidate[]> {
  const { index, idColumn } = "eventIds" in only
    ? { index: raw("event"), idColumn: raw("delivery.event_id") }
    : { index: raw("primary"), idColumn: raw("delivery.id") };
  return select(session, {
    sql: (columns) =>
      escapedSql`
          select ${columns}
          from ${deliveries} delivery force index (${index})
          where ${idColumn} in (${ids})
            and delivery.receiver_key in (${receivers.map(({ key }) => key)})
            and ${isClaimable}`,
    columns: CANDIDATE_COLUMNS,
  });
}

/** Finds the oldest candidates of each fan-out target, up to its quota. */
export function oldestOfEachTarget(
  session: MysqlSession,
  tables: MysqlTables,
  request: ClaimTargetsRequest,
  quotas: readonly TargetQuota[],
  isClaimable: SqlText,
): Promise<LeaseCandidate[]> {
  return selectUnion(session, quotas.map((quota) => oldestOfTarget(tables, request, quota, isClaimable)));
}

/**
 * Selects one target's candidates. The due time is tested again on the index's own column, so that it ends the scan.
 */
function oldestOfTarget(
  { deliveries }: MysqlTables,
  { receiver, ignoreBackoff, now }: ClaimTargetsRequest,
  { target, limit, from }: TargetQuota,
  isClaimable: SqlText,
): Select<LeaseCandidate> {
  // The index `target` does not list deliveries without a target, so those come from the receiver's queue.
  const { index, isOwed, availableAt } = target === ""
    ? {
      index: raw("queue"),
      isOwed: escapedSql`${isOwedTo("delivery", receiver.key)} and delivery.target_digest = ''`,
      availableAt: raw("delivery.queue_at"),
    }
    : {
      index: raw("target"),
      isOwed: isOwedToTarget("delivery", receiver.key, targetDigest(target)),
      availableAt: raw("delivery.target_at"),
    };
  return {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${deliveries} delivery force index (${index})
      where ${isOwed}
        and ${isClaimable}
        and ${when(from, (from) => escapedSql`${availableAt} >= ${from}`)}
        and ${ignoreBackoff || escapedSql`${availableAt} <= ${clock(now)}`}
      order by ${availableAt}, delivery.id
      limit ${limit}`,
    columns: CANDIDATE_COLUMNS,
  };
}

/** Locks the candidates that are still claimable. Skips those that another transaction has locked. */
export function lockCandidates(
  tx: MysqlSession,
  tables: MysqlTables,
  candidates: readonly LeaseCandidate[],
  isClaimable: SqlText,
  now: Instant | undefined,
): Promise<(LockedDelivery & { readonly lapsedClaim: Instant | null })[]> {
  return lockRows(tx, {
    table: tables.deliveries,
    alias: "delivery",
    ids: idsOf(candidates),
    where: isClaimable,
    columns: {
      ...lockedColumns(tables, now),
      lapsedClaim: nullable(instant(escapedSql`if(${HAS_LAPSED}, delivery.claimed_at, null)`)),
    },
  });
}

/** The lease that a claim writes. */
interface NewLease {
  readonly worker: string;
  readonly leaseMs: number;
  /** The time of the statement that locked the rows. */
  readonly lockedAt: Instant;
  readonly now: Instant | undefined;
}

/** Leases rows that `lockCandidates` has locked. */
export function writeLeases(
  tx: MysqlSession,
  tables: MysqlTables,
  ids: readonly string[],
  { worker, leaseMs, lockedAt, now }: NewLease,
): Promise<void> {
  return updateRows(tx, {
    table: tables.deliveries,
    alias: "delivery",
    ids,
    // `lapses` comes first, because it must see the previous lease.
    set: escapedSql`
        delivery.lapses = ${LAPSES_AFTER_CLAIM},
        delivery.leased_until = ${clock(now)} + ${micros(leaseMs)},
        delivery.claimed_by = ${worker},
        delivery.claimed_at = ${nextClaimTime(escapedSql`${lockedAt}`)}`,
  });
}

/** Waits for the lock on a claim's row. Returns no row unless that claim still holds it. */
export function lockForTakeover(
  tx: MysqlSession,
  tables: MysqlTables,
  fence: Fence,
  now: Instant | undefined,
): Promise<LockedDelivery[]> {
  return select(tx, {
    sql: (columns) =>
      escapedSql`
        select ${columns}
        from ${tables.deliveries} delivery force index (primary)
        where ${isHeldByClaim("delivery", fence)}
        for update of delivery`,
    columns: {
      ...lockedColumns(tables, now),
      lapses: integer("delivery.lapses"),
      // The row is no longer parked, so the next claim counts a lapse if this worker dies.
      availableAt: instant(escapedSql`if(${isParked("delivery")}, ${clock(now)}, delivery.available_at)`),
    },
  });
}

/** Leases the row that `lockForTakeover` has locked to its new worker. */
export function writeTakeover(
  tx: MysqlSession,
  tables: MysqlTables,
  row: LockedDelivery,
  { fence, worker, leaseMs }: TakeRequest,
): Promise<void> {
  return updateRows(tx, {
    table: tables.deliveries,
    alias: "delivery",
    ids: [fence.id],
    set: escapedSql`
        delivery.claimed_by = ${worker},
        delivery.claimed_at = ${row.claimedAt},
        delivery.available_at = ${row.availableAt},
        delivery.leased_until = ${row.claimedNow + micros(leaseMs)}`,
  });
}

/** Increases even under a frozen clock, so that no two claims of a row share a fence. */
function nextClaimTime(now: SqlText): SqlText {
  return escapedSql`greatest(${now}, coalesce(delivery.claimed_at, 0) + 1)`;
}

function lockedColumns(tables: MysqlTables, now: Instant | undefined): ColumnsOf<LockedDelivery> {
  const { events } = tables;
  const payloadBytes = escapedSql`(select event.payload_bytes from ${events} event where event.id = delivery.event_id)`;
  return {
    id: text("delivery.id"),
    eventId: text("delivery.event_id"),
    receiverKey: text("delivery.receiver_key"),
    target: text("delivery.target"),
    attempts: integer("delivery.attempts"),
    maxAttempts: integer("delivery.max_attempts"),
    lapses: integer(LAPSES_AFTER_CLAIM),
    availableAt: instant("delivery.available_at"),
    dueAt: nullable(instant("delivery.due_at")),
    owedSince: instant("delivery.owed_since"),
    claimedAt: instant(nextClaimTime(clock(now))),
    claimedNow: instant(clock(now)),
    cancelReason: nullable(text(cancelReason(tables))),
    payloadBytes: nullable(integer(payloadBytes)),
  };
}

/** Turns locked rows into claimed deliveries. Reads each of their events once, without locking it. */
export async function withEvents(
  tx: MysqlSession,
  tables: MysqlTables,
  rows: readonly LockedDelivery[],
  worker: string,
): Promise<ClaimedDelivery[]> {
  const eventIds = [...new Set(rows.map(({ eventId }) => eventId))];
  const events = await select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${tables.events} event force index (primary)
      where event.id in (${eventIds})`,
    columns: EVENT_COLUMNS,
  });
  const eventsById = new Map<string, EventRecord>(
    events.map((event) => [event.id, new ClaimedEvent(event, event.recordedAt)]),
  );
  return rows.map((row) =>
    new ClaimedRow({
      fence: { id: row.id, claimedBy: worker, claimedAt: row.claimedAt },
      receiverKey: row.receiverKey,
      target: row.target,
      attempts: row.attempts,
      maxAttempts: row.maxAttempts,
      lapses: row.lapses,
      availableAt: row.availableAt,
      dueAt: row.dueAt,
      owedSince: row.owedSince,
      claimedNow: row.claimedNow,
      cancelReason: row.cancelReason,
      event: eventsById.get(row.eventId) ?? deletedEvent(row.eventId),
    })
  );
}
