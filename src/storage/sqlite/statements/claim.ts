/**
 * The statements that claim deliveries of unordered receivers.
 *
 * A claim has two steps. A search (`claim...`) finds candidates without any lock, so an empty poll blocks no writer.
 * Then a lease (`lease...`) checks them again under the file's write lock, and writes the claim. If two workers find
 * the same row, the second one's lease sees the first one's, and skips the row.
 */
import type { Instant } from "../../../util/instant.ts";
import { REQUIRE_FAILURES_COLUMN } from "../../sql/settle.ts";
import { type ColumnsOf, instant, integer } from "../../sql/columns.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import { type ParameterSql, variants } from "../../sql/statement.ts";
import type { ClaimedReceiver } from "../../contract/backend.ts";
import type { TargetQuota } from "../../contract/targets.ts";
import {
  leasedColumns,
  type LeasedDelivery,
  leasedEventColumns,
  payloadBytes,
  searchColumns,
  type SearchResult,
} from "./fragments/claimed.ts";
import { type DueRule, isDue, isDueOrBackingOff, isDueOrPending } from "./fragments/due.ts";
import {
  FENCE_PARAMETERS,
  hasNoLiveLease,
  isHeldByClaim,
  isParked,
  nextClaimTime,
  nextLapses,
} from "./fragments/leases.ts";
import { packedRows } from "./fragments/packed.ts";
import { QUOTAS } from "./fragments/quotas.ts";
import { firstOfTarget, isOwedTo } from "./fragments/targets.ts";
import * as parameter from "./parameter.ts";
import { shapeOf } from "./shapes.ts";
import { type SqliteStatement, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Whether a claim waits for the retry delays of failed deliveries. */
type Backoff = "respected" | "ignored";

/** Builds the statements of `claim`, `claimOnly` and `take`. The functions below explain each search and the lease. */
export function claimStatements(tables: Tables) {
  const { events, deliveries } = tables;
  return {
    claim: variants(({ receiverCount, backoff }: { receiverCount: number; backoff: Backoff }) =>
      searchFewQueues(tables, receiverCount, backoff)
    ),
    claimOfMany: searchManyQueues(tables, "respected"),
    claimOfManyIgnoringBackoff: searchManyQueues(tables, "ignored"),
    claimTargets: searchTargets(tables, isDue),
    claimTargetsIgnoringBackoff: searchTargets(tables, isDueOrBackingOff),
    claimDeliveries: searchNamed(tables, "id", isDueOrPending),
    claimEvents: searchNamed(tables, "event_id", isDue),

    leaseDue: lease(tables, hasBeenDueFor),
    leaseIgnoringBackoff: lease(tables, isDueOrBackingOff),
    leaseNamed: lease(tables, isDueOrPending),

    /** Returns a row if the lease of one of these deliveries has lapsed. */
    findLapsed: statement({
      parameters: { ids: parameter.ids, now: parameter.clock },
      sql: ({ ids, now }) => `
        select 1
        from ${deliveries} delivery not indexed
        where delivery.id in (select value from json_each(${ids}))
          and delivery.leased_until <= ${now}
        limit 1`,
    }),

    /** Reads the events of a claim. A join would send a payload again for each of its receivers. */
    eventsById: statement({
      parameters: { eventIds: parameter.list },
      sql: ({ eventIds }, columns) => `
        select ${columns}
        from ${events} event
        where event.id in (select value from json_each(${eventIds}))`,
      columns: leasedEventColumns("event"),
    }),

    /**
     * Transfers a claim to the worker that runs its task, even if the lease has expired. This changes the fence, so if
     * a task queue delivers its message twice, only one copy gets the row.
     */
    take: statement({
      parameters: {
        ...FENCE_PARAMETERS,
        worker: parameter.text,
        leaseMs: parameter.shortDuration,
        now: parameter.clock,
      },
      sql: ({ worker, leaseMs, now, ...fence }, columns) => `
        update ${deliveries} as delivery not indexed
        set claimed_by = ${worker},
          claimed_at = ${nextClaimTime("delivery", now)},
          leased_until = ${now} + ${leaseMs},
          available_at = case when ${isParked("delivery")} then ${now} else available_at end,
          ${REQUIRE_FAILURES_COLUMN}
        where ${isHeldByClaim("delivery", fence)}
        returning ${columns}`,
      columns: ({ now }) => leasedColumns(tables, now),
    }),

    /** Reads the event for `take`. */
    eventOfDelivery: statement({
      parameters: { id: parameter.integer },
      sql: ({ id }, columns) => `
        select ${columns}
        from ${events} event
        where event.id = (select delivery.event_id from ${deliveries} delivery where delivery.id = ${id})`,
      columns: leasedEventColumns("event"),
    }),
  };
}

const EARLIEST_TIME = -(2n ** 63n);

/** Receivers, each with the position in its queue at which the search starts. A queue is sorted by time, then by id. */
const CURSORS = shapeOf<ClaimedReceiver>()({
  receiverKey: (receiver) => receiver.key,
  availableAt: (receiver) => receiver.from?.availableAt ?? EARLIEST_TIME,
  id: (receiver) => BigInt(receiver.from?.id ?? 0),
});

/** The arguments of a search for claimable rows in receivers' queues. */
export interface QueueSearch {
  readonly receivers: readonly ClaimedReceiver[];
  readonly limit: number;
  /** How long a row must have been due. */
  readonly dueForMs: number;
  readonly now: Now;
}

const QUEUE_SEARCH_PARAMETERS = {
  receivers: CURSORS,
  limit: parameter.integer,
  dueForMs: parameter.shortDuration,
  now: parameter.clock,
};

/**
 * Finds the oldest claimable deliveries of a few receivers.
 *
 * Each receiver gets a subquery that reads its queue in index order. SQLite merges them row by row (MERGE in the plan)
 * and stops at the limit, so the cost does not grow with the backlog.
 */
function searchFewQueues(
  tables: Tables,
  receiverCount: number,
  backoff: Backoff,
): SqliteStatement<QueueSearch, SearchResult> {
  return statement<QueueSearch, SearchResult>({
    parameters: QUEUE_SEARCH_PARAMETERS,
    sql: (search, columns) => {
      const queues = Array.from({ length: receiverCount }, (_, index) => `
        select * from (
          select available_at, id, event_id, ${index} as receiver_index
          from ${tables.deliveries} queued
          where ${isQueuedFrom("queued", `(${search.receivers} ->> ${index})`)}
            and ${isClaimable("queued", search, backoff)}
          order by available_at, id
        )`);
      return `
        select ${columns}
        from (
          ${queues.join(" union all ")}
          order by available_at, id
          limit ${search.limit}
        ) oldest`;
    },
    columns: ({ now }) => queueSearchColumns(tables, "oldest", now),
  });
}

/**
 * Like `searchFewQueues`, for so many receivers that a subquery for each would take longer to prepare than to run.
 *
 * A recursive query with ORDER BY is a priority queue. It starts with each receiver's first row. Each step returns the
 * oldest row, and puts the next row of the same receiver in its place. With the queues A = 1, 4 and B = 2, 3 it holds
 * {1, 2}, {4, 2}, {4, 3} and {4}, and so returns 1, 2, 3, 4.
 */
function searchManyQueues(tables: Tables, backoff: Backoff): SqliteStatement<QueueSearch, SearchResult> {
  const { deliveries, owedIndex } = tables;
  return statement<QueueSearch, SearchResult>({
    parameters: QUEUE_SEARCH_PARAMETERS,
    sql: (search, columns) => {
      const nextId = successorOf("oldest", (isAfter) =>
        `(
        select queued.id
        from ${deliveries} queued indexed by ${owedIndex}
        where ${isOwedTo("queued", "oldest.receiver_key")}
          and ${isAfter("queued")}
          and ${isClaimable("queued", search, backoff)}
        order by queued.available_at, queued.id
        limit 1
      )`);
      return `
        with recursive oldest (available_at, id, event_id, receiver_key, receiver_index) as (
          select delivery.available_at, delivery.id, delivery.event_id, delivery.receiver_key, receiver.key
          from json_each(${search.receivers}) receiver -- Its "key" is the index in the list.
          cross join ${deliveries} delivery on delivery.id = (
            select queued.id
            from ${deliveries} queued
            where ${isQueuedFrom("queued", "receiver.value")} and ${isClaimable("queued", search, backoff)}
            order by queued.available_at, queued.id
            limit 1
          )
          union all
          select delivery.available_at, delivery.id, delivery.event_id, oldest.receiver_key, oldest.receiver_index
          from oldest
          cross join ${deliveries} delivery on delivery.id = ${nextId}
          order by delivery.available_at, delivery.id
          limit ${search.limit}
        )
        select ${columns} from oldest`;
    },
    columns: ({ now }) => queueSearchColumns(tables, "oldest", now),
  });
}

/**
 * Finds the oldest claimable deliveries of each of a receiver's targets, up to the target's quota.
 *
 * SQLite's LIMIT cannot refer to a column, so a recursive query walks each target's queue a row at a time and counts
 * the quota down. A walk starts with a row that only holds the start position, and has no event.
 */
function searchTargets(
  tables: Tables,
  isReady: DueRule,
): SqliteStatement<{ receiverKey: string; quotas: readonly TargetQuota[]; now: Now }, SearchResult> {
  return statement({
    parameters: { receiverKey: parameter.text, quotas: QUOTAS, now: parameter.clock },
    sql: ({ receiverKey, quotas, now }, columns) => {
      const nextId = successorOf("walk", (isAfter) =>
        firstOfTarget(
          tables,
          { receiverKey, digest: "walk.digest" },
          (row) => `${isAfter(row)} and ${isReady(row, now)} and ${hasNoLiveLease(row, now)}`,
        ));
      return `
        with recursive walk as (
          select
            unhex(quota.value ->> 'digest') as digest,
            quota.value ->> 'max_rows' as rows_left,
            cast(coalesce(quota.value ->> 'available_from', ${EARLIEST_TIME}) as integer) as available_at,
            0 as id,
            null as event_id
          from json_each(${quotas}) quota
          union all
          select walk.digest, walk.rows_left - 1, delivery.available_at, delivery.id, delivery.event_id
          from walk
          cross join ${tables.deliveries} delivery on delivery.id = ${nextId}
          where walk.rows_left > 0
        )
        select ${columns}
        from walk
        where walk.event_id is not null`;
    },
    columns: ({ now }) =>
      searchColumns("walk", { now, receiverIndex: "0", bytes: payloadBytes(tables, "walk.event_id") }),
  });
}

/** Finds the receivers' claimable deliveries that have one of the `ids` in a column. Each id is one index lookup. */
function searchNamed(
  { deliveries }: Tables,
  column: "id" | "event_id",
  isReady: DueRule,
): SqliteStatement<{ receiverKeys: List; ids: List; now: Now }, SearchResult> {
  return statement({
    parameters: {
      receiverKeys: parameter.list,
      ids: column === "id" ? parameter.ids : parameter.list,
      now: parameter.clock,
    },
    sql: ({ receiverKeys, ids, now }, columns) => `
      select ${columns}
      from json_each(${ids}) named
      cross join ${deliveries} delivery on delivery.${column} = named.value
      cross join json_each(${receiverKeys}) receiver on receiver.value = delivery.receiver_key
      where delivery.completed_at is null
        and ${isReady("delivery", now)}
        and ${hasNoLiveLease("delivery", now)}`,
    columns: ({ now }) => searchColumns("delivery", { now, receiverIndex: "receiver.key" }),
  });
}

/** The arguments of both statements of a `Lease`. */
export interface LeaseArguments {
  readonly ids: List;
  readonly worker: string;
  readonly leaseMs: number;
  readonly dueForMs: number;
  /** The time of the search that found the rows. */
  readonly foundAt: Instant;
  readonly now: Now;
}

/** Two statements that run in this order under one write lock. RETURNING could not pack its rows into one. */
export interface Lease {
  /** Returns the candidates that are still claimable, with the values that they are about to get. */
  readonly select: SqliteStatement<LeaseArguments, { leased: LeasedDelivery[] }>;
  /** Leases the same rows. */
  readonly take: SqliteStatement<LeaseArguments>;
}

/**
 * Leases the candidates that still meet every condition, so a worker that lost a race updates nothing.
 *
 * The clock can tick between the two statements, yet both must match the same rows and compute the same fence. So they
 * use the time of the search. Only the lease's end counts from the current time, as the wait for the lock can be long.
 *
 * If the clock has stepped back since the search, they compare with the clock, so that no lease or retry delay is cut
 * short. A step between the two is safe too: a row that is returned but not leased fails its fence, and one that is
 * leased but not returned lapses.
 *
 * `not indexed` forces lookups by id. The planner knows neither the list's length nor the backlog's, and might
 * otherwise read the whole index of owed rows.
 */
function lease(tables: Tables, isReady: (row: string, now: string, dueForMs: string) => string): Lease {
  const { deliveries } = tables;
  const parameters = {
    ids: parameter.ids,
    worker: parameter.text,
    leaseMs: parameter.shortDuration,
    dueForMs: parameter.shortDuration,
    foundAt: parameter.timestamp,
    now: parameter.clock,
  };
  const isStillClaimable = (row: string, { ids, dueForMs, foundAt, now }: ParameterSql<LeaseArguments>): string => {
    const checkedAt = `min(${foundAt}, ${now})`;
    return `${row}.id in (select value from json_each(${ids}))
      and ${row}.completed_at is null and ${isReady(row, checkedAt, dueForMs)} and ${hasNoLiveLease(row, checkedAt)}`;
  };
  return {
    select: statement({
      parameters,
      sql: (claim, columns) => `
        select ${columns}
        from ${deliveries} delivery not indexed
        where ${isStillClaimable("delivery", claim)}`,
      columns: ({ foundAt, now }) => ({
        leased: packedRows<LeasedDelivery>({
          ...leasedColumns(tables, now),
          claimedAt: instant(nextClaimTime("delivery", foundAt)),
          lapses: integer(nextLapses("delivery")),
        }),
      }),
    }),
    take: statement({
      parameters,
      sql: (claim) => `
        update ${deliveries} as delivery not indexed
        set claimed_by = ${claim.worker},
          claimed_at = ${nextClaimTime("delivery", claim.foundAt)},
          leased_until = ${claim.now} + ${claim.leaseMs},
          lapses = ${nextLapses("delivery")},
          -- Changes nothing. If a migration is missing, the claim fails here, before any handler runs.
          ${REQUIRE_FAILURES_COLUMN}
        where ${isStillClaimable("delivery", claim)}`,
    }),
  };
}

/** Whether a row is in a receiver's queue, at or after its cursor. `cursor` is one record of `CURSORS`. */
function isQueuedFrom(row: string, cursor: string): string {
  const { receiverKey, availableAt, id } = CURSORS.fieldsOf(cursor);
  return `${isOwedTo(row, receiverKey)} and (${row}.available_at, ${row}.id) >= (${availableAt}, ${id})`;
}

/** Whether a search may take an owed row. A search that both ignores backoff and sets `dueForMs` takes nothing. */
function isClaimable(row: string, { dueForMs, now }: ParameterSql<QueueSearch>, backoff: Backoff): string {
  const isReady = backoff === "respected"
    ? hasBeenDueFor(row, now, dueForMs)
    : `${isDueOrBackingOff(row, now)} and ${dueForMs} = 0`;
  return `${isReady} and ${hasNoLiveLease(row, now)}`;
}

function hasBeenDueFor(row: string, now: string, duration: string): string {
  return isDue(row, `${now} - ${duration}`);
}

/**
 * The id of the row that follows `previous` in its queue: the next one with the same time, or else the first with a
 * later time. That takes two lookups, because `(available_at, id) > (...)` seeks by the time only, and would read all
 * the rows that share it.
 *
 * @param firstWhere builds the lookup of the queue's first id that meets a condition
 */
function successorOf(previous: string, firstWhere: (isAfter: (row: string) => string) => string): string {
  const atSameTime = firstWhere((row) =>
    `${row}.available_at = ${previous}.available_at and ${row}.id > ${previous}.id`
  );
  const atLaterTime = firstWhere((row) => `${row}.available_at > ${previous}.available_at`);
  return `coalesce(${atSameTime}, ${atLaterTime})`;
}

function queueSearchColumns(tables: Tables, row: string, now: string): ColumnsOf<SearchResult> {
  const bytes = payloadBytes(tables, `${row}.event_id`);
  return searchColumns(row, { now, receiverIndex: `${row}.receiver_index`, bytes });
}
