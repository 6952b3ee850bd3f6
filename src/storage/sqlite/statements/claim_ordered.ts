/**
 * The statements that claim deliveries of ordered receivers. As in `claim.ts`, a search (`claim...`) finds rows without
 * a lock, and a lease (`lease...`) checks them again under the file's write lock, where it sees every earlier change.
 *
 * **One row of a key runs at a time, in order.** Only a key's _candidate_ is ever claimed. That is its leased row if it
 * has one, and otherwise its _head_, the owed row with the smallest id. Ids are in commit order, so the two differ only
 * after a row is reopened: if row 3 is replayed while row 7 runs, 3 is the head, but 7 stays the candidate and 3 waits.
 * Row 7 stays the candidate even if its lease expires. Otherwise its old worker could renew it while 3 runs.
 *
 * **The cost does not depend on the backlog.** A search visits a limited number of keys, its _window_, with a few index
 * lookups for each. The next search continues where this one stopped. So that a busy key need not wait for its turn,
 * the caller can pass _hinted_ keys, which are checked first.
 */
import { REQUIRE_FAILURES_COLUMN } from "../../sql/settle.ts";
import { type ColumnsOf, integer, nullable, text } from "../../sql/columns.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import { optional } from "../../sql/statement.ts";
import {
  leasedColumns,
  type LeasedDelivery,
  payloadBytes,
  searchColumns,
  type SearchResult,
} from "./fragments/claimed.ts";
import { type DueRule, isDue, isDueOrBackingOff, isDueOrPending } from "./fragments/due.ts";
import { hasNoLiveLease, nextClaimTime, nextLapses } from "./fragments/leases.ts";
import { candidateOf, hasBlockerBefore, headOf, isBlocked, keyOf, unblockedCandidateOf } from "./fragments/ordering.ts";
import { QUOTAS } from "./fragments/quotas.ts";
import { isOwedTo, nextKeyOfTarget } from "./fragments/targets.ts";
import * as parameter from "./parameter.ts";
import { selectList, type SqliteStatement, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** `claimOrdered` checks the keys of rows that became due this recently, wherever its scan is. */
const RECENTLY_DUE_MICROS = 10_000_000;

/** A key whose candidate is claimable, or the key at which a scan ended. */
export interface VisitedKey {
  /** The claimable delivery and its event. Both are null in a row that only reports the end of a scan. */
  readonly id: string | null;
  readonly eventId: string | null;
  /** The size of the event's payload. */
  readonly bytes: number;
  /** The key that the scan had reached. Meaningless if `position` is 0. */
  readonly orderKey: string | null;
  /** Counts the scan's keys from 1. It is 0 for a key that was checked out of turn, and if the scan found no key. */
  readonly position: number;
}

/** Builds the statements of ordered receivers. */
export function orderedStatements(tables: Tables) {
  const { events, deliveries, owedIndex } = tables;
  return {
    /**
     * Finds the claimable candidates of one receiver. It checks the hinted keys and those of recently due rows, and
     * then the window of keys after `afterKey`. If `hintedKeys` is null, it checks only the window. A last row says
     * where the window ended.
     */
    claimOrdered: statement({
      parameters: {
        receiverKey: parameter.text,
        blocksOnDead: parameter.boolean,
        afterKey: parameter.text,
        hintedKeys: optional(parameter.list),
        window: parameter.integer,
        limit: parameter.integer,
        ignoreBackoff: parameter.boolean,
        now: parameter.clock,
      },
      sql: ({ receiverKey, blocksOnDead, afterKey, hintedKeys, window, limit, ignoreBackoff, now }, columns) => {
        const endOfWindow = visitedKeyColumns({
          id: "null",
          eventId: "null",
          bytes: "0",
          orderKey: "max(scanned.order_key)",
          position: "coalesce(max(scanned.position), 0)",
        });
        return `
          with recursive ${keyScan(tables, "scanned", { receiverKey, afterKey, maxKeys: window })},
          -- Materialized, so that the keys are read in this order and the limit below keeps the first ones.
          visited as materialized (
            select order_key, min(position) as position
            from (
              select hinted.value as order_key, 0 as position
              from json_each(${hintedKeys}) hinted
              union all
              select order_key, 0
              from (
                select recent.order_key
                from ${deliveries} recent indexed by ${owedIndex}
                where ${hintedKeys} is not null
                  and ${isOwedTo("recent", receiverKey)}
                  and recent.order_key is not null
                  and recent.available_at <= ${now}
                  and recent.available_at > ${now} - ${RECENTLY_DUE_MICROS}
                order by recent.available_at desc, recent.id desc
                limit ${window}
              )
              union all
              select order_key, position
              from scanned
              where order_key is not null and position <= ${window}
            )
            group by order_key
            order by position
          )
          select * from (
            select ${columns}
            from visited
            cross join ${deliveries} delivery
              on delivery.id = ${candidateOf(tables, { receiverKey, orderKey: "visited.order_key" })}
            where ${isDueOrSkipsBackoff("delivery", now, ignoreBackoff)}
              and ${hasNoLiveLease("delivery", now)}
              and not ${isBlocked(tables, { receiverKey, orderKey: "visited.order_key", blocksOnDead }, "delivery")}
            limit ${limit}
          )
          union all
          select ${selectList(endOfWindow)}
          from scanned
          where scanned.order_key is not null`;
      },
      columns: visitedKeyColumns({
        id: "delivery.id",
        eventId: "delivery.event_id",
        bytes: payloadBytes(tables, "delivery.event_id"),
        orderKey: "visited.order_key",
        position: "visited.position",
      }),
    }),

    /**
     * Finds the claimable candidates of each of a receiver's targets, up to the target's quota.
     *
     * A recursive query walks each target's keys, one key in each step: first the hinted keys, then those after
     * `after_key`. A step's row has a `found_id` if its key's candidate is claimable. The walk ends when the quota is
     * used, the window is full, or no key is left. It returns the steps that found a delivery or filled the window.
     */
    claimTargetsInOrder: statement({
      parameters: {
        receiverKey: parameter.text,
        blocksOnDead: parameter.boolean,
        quotas: QUOTAS,
        window: parameter.integer,
        ignoreBackoff: parameter.boolean,
        now: parameter.clock,
      },
      sql: ({ receiverKey, blocksOnDead, quotas, window, ignoreBackoff, now }, columns) => {
        const isHinted = "walk.step < json_array_length(walk.hinted_keys)";
        const nextScannedKey = nextKeyOfTarget(tables, { receiverKey, digest: "walk.digest" }, "walk.scanned_key");
        const claimableId = unblockedCandidateOf(
          tables,
          { receiverKey, orderKey: "next_key.value", blocksOnDead },
          (row) => `${isDueOrSkipsBackoff(row, now, ignoreBackoff)} and ${hasNoLiveLease(row, now)}`,
        );
        return `
          with recursive walk as (
            select
              quota.key as quota_index,
              unhex(quota.value ->> 'digest') as digest,
              quota.value -> 'hinted_keys' as hinted_keys,
              quota.value ->> 'max_rows' as rows_left, -- Before this step's own delivery is counted.
              0 as step,
              quota.value ->> 'after_key' as scanned_key,
              0 as position,
              null as found_id
            from json_each(${quotas}) quota
            union all
            select
              walk.quota_index,
              walk.digest,
              walk.hinted_keys,
              walk.rows_left - (walk.found_id is not null) as rows_left,
              walk.step + 1 as step,
              iif(${isHinted}, walk.scanned_key, next_key.value) as scanned_key,
              iif(${isHinted}, 0, walk.position + 1) as position,
              -- When the scan reaches a hinted key, it must not find the same delivery again.
              case when ${isHinted}
                  or next_key.value not in (select hinted.value from json_each(walk.hinted_keys) hinted)
                then ${claimableId}
              end as found_id
            from walk
            -- A list of one element stands in for a lateral join, so that the key is computed once.
            cross join json_each(json_array(
              iif(${isHinted}, walk.hinted_keys ->> walk.step, ${nextScannedKey})
            )) next_key
            where walk.rows_left > (walk.found_id is not null)
              and walk.position < ${window}
              and next_key.value is not null
          )
          select ${columns}
          from walk
          left join ${deliveries} delivery on delivery.id = walk.found_id
          where walk.found_id is not null or walk.position = ${window}`;
      },
      columns: {
        quotaIndex: integer("walk.quota_index"),
        ...visitedKeyColumns({
          id: "walk.found_id",
          eventId: "delivery.event_id",
          bytes: payloadBytes(tables, "delivery.event_id"),
          orderKey: "walk.scanned_key",
          position: "walk.position",
        }),
      },
    }),

    claimDeliveriesInOrder: searchNamed(tables, "id", isDueOrPending),
    claimEventsInOrder: searchNamed(tables, "event_id", isDue),

    leaseOrdered: lease(tables, isDueOrSkipsBackoff),
    leaseDeliveriesInOrder: lease(tables, isDueOrPending),
    leaseEventsInOrder: lease(tables, isDue),

    /**
     * Estimates how long it is until one of a receiver's candidates is claimable; null if it finds none. To stay cheap
     * it looks in two places only: the first `maxKeys` keys, and the next `maxRows` rows that are not due yet.
     */
    nextDueInOrder: statement({
      parameters: {
        receiverKey: parameter.text,
        blocksOnDead: parameter.boolean,
        maxKeys: parameter.integer,
        maxRows: parameter.integer,
        now: parameter.clock,
      },
      sql: ({ receiverKey, blocksOnDead, maxKeys, maxRows, now }, columns) => {
        const scannedKey = { receiverKey, orderKey: "scanned.order_key", blocksOnDead };
        const upcomingKey = { receiverKey, orderKey: "upcoming.order_key" };
        return `
          with recursive ${keyScan(tables, "scanned", { receiverKey, afterKey: "''", maxKeys })}
          select ${columns}
          from (
            select max(delivery.available_at, coalesce(delivery.leased_until, 0)) as claimable_at
            from scanned
            cross join ${deliveries} delivery on delivery.id = ${candidateOf(tables, scannedKey)}
            where scanned.order_key is not null and not ${isBlocked(tables, scannedKey, "delivery")}
            union all
            -- The earliest upcoming row that is the head of its key.
            select * from (
              select upcoming.available_at
              from (
                select queued.id, queued.order_key, queued.available_at
                from ${deliveries} queued indexed by ${owedIndex}
                where ${isOwedTo("queued", receiverKey)}
                  and queued.order_key is not null
                  and queued.available_at > ${now}
                order by queued.available_at, queued.id
                limit ${maxRows}
              ) upcoming
              where upcoming.id = ${headOf(tables, upcomingKey)}
                and not (${blocksOnDead} and ${hasBlockerBefore(tables, upcomingKey, "upcoming.id")})
              limit 1
            )
          )
          where claimable_at is not null`;
      },
      columns: ({ now }) => ({ waitMicros: nullable(integer(`max(0, min(claimable_at) - ${now})`)) }),
    }),

    /** Returns a row if `assignOrderKeys` has anything to do. Unlike that statement, it needs no write lock. */
    lacksOrder: statement({
      parameters: { receivers: parameter.list },
      sql: ({ receivers }) => `
        select 1
        from json_each(${receivers}) receiver
        cross join ${deliveries} delivery indexed by ${owedIndex}
        where ${isOwedTo("delivery", "receiver.value")} and delivery.order_key is null
        limit 1`,
    }),

    /** Fills in missing ordering keys, which must equal those of `orderKeyOf`. `not indexed` finds rows by their id. */
    assignOrderKeys: statement({
      parameters: { receivers: parameter.list, limit: parameter.integer },
      sql: ({ receivers, limit }) => `
        update ${deliveries} as delivery not indexed
        set order_key =
          coalesce((select event.key from ${events} event where event.id = delivery.event_id), delivery.event_id)
          || iif(delivery.target = '', '', '#' || lower(hex(delivery.target_digest)))
        where delivery.id in (
          select unordered.id
          from json_each(${receivers}) receiver
          cross join ${deliveries} unordered indexed by ${owedIndex}
          where unordered.completed_at is null
            and unordered.receiver_key = receiver.value
            and unordered.order_key is null
          limit ${limit}
        )
        returning 1 as row`,
    }),
  };
}

/** Finds the receivers' claimable deliveries that have one of the `ids` in a column, and are next for their keys. */
function searchNamed(
  tables: Tables,
  column: "id" | "event_id",
  isReady: DueRule,
): SqliteStatement<{ receiverKeys: List; blockingReceivers: List; ids: List; now: Now }, SearchResult> {
  return statement({
    parameters: {
      receiverKeys: parameter.list,
      blockingReceivers: parameter.list,
      ids: column === "id" ? parameter.ids : parameter.list,
      now: parameter.clock,
    },
    sql: ({ receiverKeys, blockingReceivers, ids, now }, columns) => `
      select ${columns}
      from json_each(${ids}) named
      cross join ${tables.deliveries} delivery on delivery.${column} = named.value
      cross join json_each(${receiverKeys}) receiver on receiver.value = delivery.receiver_key
      where delivery.completed_at is null
        and ${isReady("delivery", now)}
        and ${hasNoLiveLease("delivery", now)}
        and ${isNextForKey(tables, "delivery", blockingReceivers)}`,
    columns: ({ now }) => searchColumns("delivery", { now, receiverIndex: "receiver.key" }),
  });
}

/** The arguments of the statements that lease ordered deliveries. */
export interface OrderedLeaseArguments {
  readonly ids: List;
  readonly worker: string;
  readonly leaseMs: number;
  /** The receivers whose keys stop at a dead delivery. */
  readonly blockingReceivers: List;
  readonly ignoreBackoff: boolean;
  readonly now: Now;
}

/** Leases and returns the rows that are still claimable and next for their keys. `not indexed` forces lookups by id. */
function lease(
  tables: Tables,
  isReady: (row: string, now: string, ignoreBackoff: string) => string,
): SqliteStatement<OrderedLeaseArguments, LeasedDelivery> {
  return statement({
    parameters: {
      ids: parameter.ids,
      worker: parameter.text,
      leaseMs: parameter.shortDuration,
      blockingReceivers: parameter.list,
      ignoreBackoff: parameter.boolean,
      now: parameter.clock,
    },
    sql: ({ ids, worker, leaseMs, blockingReceivers, ignoreBackoff, now }, columns) => `
      update ${tables.deliveries} as delivery not indexed
      set claimed_by = ${worker},
        claimed_at = ${nextClaimTime("delivery", now)},
        leased_until = ${now} + ${leaseMs},
        lapses = ${nextLapses("delivery")},
        ${REQUIRE_FAILURES_COLUMN}
      where delivery.id in (select value from json_each(${ids}))
        and delivery.completed_at is null
        and ${isReady("delivery", now, ignoreBackoff)}
        and ${hasNoLiveLease("delivery", now)}
        and ${isNextForKey(tables, "delivery", blockingReceivers)}
      returning ${columns}`,
    columns: ({ now }) => leasedColumns(tables, now),
  });
}

/** Whether a delivery has no key, or is its key's candidate and does not wait behind a dead delivery. */
function isNextForKey(tables: Tables, delivery: string, blockingReceivers: string): string {
  const blocksOnDead = `${delivery}.receiver_key in (select value from json_each(${blockingReceivers}))`;
  const key = { ...keyOf(delivery), blocksOnDead };
  return `(${delivery}.order_key is null
    or (${delivery}.id = ${candidateOf(tables, key)} and not ${isBlocked(tables, key, delivery)}))`;
}

/** `isDue`, or `isDueOrBackingOff` if the parameter `ignoreBackoff` is true. */
function isDueOrSkipsBackoff(row: string, now: string, ignoreBackoff: string): string {
  return `(${isDue(row, now)} or (${ignoreBackoff} and ${isDueOrBackingOff(row, now)}))`;
}

/**
 * A recursive CTE `(order_key, position)` that numbers a receiver's keys after `afterKey`, from 1. It is a skip scan:
 * one index lookup for each key that has owed rows, however many those are. If the keys run out, the last row's key is
 * null.
 */
function keyScan(
  { deliveries, orderedIndex }: Tables,
  cteName: string,
  { receiverKey, afterKey, maxKeys }: { receiverKey: string; afterKey: string; maxKeys: string },
): string {
  const keyAfter = (key: string): string => `
    select keyed.order_key
    from ${deliveries} keyed indexed by ${orderedIndex}
    where ${isOwedTo("keyed", receiverKey)} and keyed.order_key is not null and keyed.order_key > ${key}
    order by keyed.order_key
    limit 1`;
  return `${cteName} (order_key, position) as (
    select (${keyAfter(afterKey)}), 1
    union all
    select (${keyAfter("previous.order_key")}), previous.position + 1
    from ${cteName} previous
    where previous.order_key is not null and previous.position < ${maxKeys}
  )`;
}

function visitedKeyColumns(expressions: Record<keyof VisitedKey, string>): ColumnsOf<VisitedKey> {
  return {
    id: nullable(text(expressions.id)),
    eventId: nullable(text(expressions.eventId)),
    bytes: integer(expressions.bytes),
    orderKey: nullable(text(expressions.orderKey)),
    position: integer(expressions.position),
  };
}
