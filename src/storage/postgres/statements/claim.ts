/**
 * The statements with which a relay claims the deliveries of unordered receivers. Start with `claimOfOne`. The relay
 * sends ordered receivers to `claim_ordered.ts`. Terms are in docs/contributing/glossary.md, and columns in
 * docs/contributing/schema.md.
 *
 * A claim locks due rows that have no live lease, writes a lease and a new fence to them, and returns them with their
 * events. It commits at once, so its locks are brief; afterwards the lease keeps other relays away. See
 * `fragments/leases.ts` for fences, `settle.ts` for outcomes, and `fragments/planner.ts` for the idioms.
 *
 * Two concurrent claims cannot take the same row. If the first has not committed, the second skips the locked row. If
 * it has, Postgres rechecks the second's conditions on the new row version, whose lease is live. That is at READ
 * COMMITTED; at a stricter level the second claim would fail instead.
 */
import { REQUIRE_FAILURES_COLUMN } from "../../sql/settle.ts";
import { variants } from "../../sql/statement.ts";
import { claimable, type Due, dueBy, firstRowsOfEach, isDue, oldestClaimable } from "./claim_candidates.ts";
import { claimColumns, eventOf, eventOncePerClaim } from "./fragments/claimed.ts";
import { cursorArraysIn, CURSORS, cursorsIn, firstCursorIn } from "./fragments/cursors.ts";
import {
  FENCE_PARAMETERS,
  hasNoLiveLease,
  isHeldByClaim,
  isParked,
  leaseEnd,
  LEASES,
  newClaim,
} from "./fragments/leases.ts";
import { ctidsWithinBytes } from "./fragments/payload_bytes.ts";
import { isNullWithoutIndex, withoutIndex } from "./fragments/planner.ts";
import { forTarget, QUOTAS, quotasIn } from "./fragments/quotas.ts";
import { SKIP_FLUSH } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";
import { takeoverStatement } from "./takeover.ts";

/** How much further a claim for many receivers looks when concurrent claims have locked its first candidates. */
const CONTENDED_DEPTH_FACTOR = 8;

const LEASE_PARAMETERS = { worker: parameter.text, leases: LEASES, now: parameter.clock };

const CLAIM_PARAMETERS = {
  cursors: parameter.flushed(CURSORS),
  ...LEASE_PARAMETERS,
  limit: parameter.integer,
  maxBytes: parameter.float,
  /** Only deliveries that have been due for this long are claimed. */
  dueForMs: parameter.duration,
};

/**
 * Builds the statements for claims. `owed` is the schema's quoted name.
 *
 * `depth` is the most rows that one index scan returns: the claim's limit rounded up, plus spare rows if there are
 * several receivers. It is a literal, because the planner chooses the index only if it can see that few rows are
 * wanted. So each depth has its own prepared statement.
 */
export function claimStatements(owed: string) {
  return {
    /**
     * Claims one receiver's oldest due deliveries. Locks them as the scan reads them, and never waits for a lock. The
     * update misses a row that changed after this statement began, which leaves it for the next claim.
     */
    claimOfOne: variants(({ depth }: { depth: number }) =>
      statement({
        name: "claim_of_one",
        mayInline: true,
        parameters: CLAIM_PARAMETERS,
        sql: ({ cursors, worker, leases, now, limit, maxBytes, dueForMs }, columns) => {
          const cursor = firstCursorIn(cursors);
          // The subquery computes it once, not for each row.
          const leasedUntil = `(select ${leaseEnd(cursor.key, { leases, now })})`;
          return `
            with locked as materialized (
              select ctid, event_id
              from (
                select delivery.ctid, delivery.event_id
                from ${owed}.deliveries delivery
                where delivery.receiver_key = ${cursor.key}
                  and delivery.completed_at is null
                  and delivery.available_at <= ${dueBy(now, dueForMs)}
                  and ${hasNoLiveLease("delivery", now)}
                  and (delivery.available_at, delivery.id) >= (${cursor.availableAt}, ${cursor.id})
                order by delivery.available_at, delivery.id
                limit ${depth}
                for no key update skip locked
              ) oldest
              limit ${limit}
            ),
            claimed as (
              update ${owed}.deliveries delivery
              set ${newClaim("delivery", { worker, now, leasedUntil })}
              where delivery.ctid = any(${ctidsWithinBytes(owed, "locked", { maxBytes, limit })})
                and ${SKIP_FLUSH}
              returning delivery.*
            )
            select ${columns}
            from claimed
            left join lateral (${eventOf(owed, "claimed")}) event on true`;
        },
        columns: ({ now }) => claimColumns(owed, "claimed", "event", now),
      })
    ),

    /**
     * Claims the oldest due deliveries of several receivers. Each receiver has its own index scan, and Postgres merges
     * them lazily. Rows are locked only after the merge, or the scans would lock rows that this claim does not take.
     */
    claim: variants((
      { receiverCount, depth, backoff }: { receiverCount: number; depth: number; backoff: Due["backoff"] },
    ) =>
      statement({
        name: "claim",
        mayInline: true,
        parameters: CLAIM_PARAMETERS,
        sql: ({ cursors, worker, leases, now, limit, maxBytes, dueForMs }, columns) => {
          const due: Due = { by: dueBy(now, dueForMs), now, backoff };
          const arrays = cursorArraysIn(cursors);
          const scans = Array.from({ length: receiverCount }, (_, index) => {
            const cursor = {
              key: `(select keys[${index + 1}] from cursors)`,
              availableAt: `(select times[${index + 1}] from cursors)`,
              id: `(select ids[${index + 1}] from cursors)`,
            };
            return `(${claimable(owed, { cursor, due, limit: depth })})`;
          });
          const leasedUntil = leaseEnd("delivery.receiver_key", { leases, now });
          return `
            with cursors as materialized (
              select ${arrays.key} as keys, ${arrays.availableAt} as times, ${arrays.id} as ids
            ),
            locked as materialized (
              select still_claimable.ctid, candidate.event_id
              from (
                select *
                from (${scans.join(" union all ")}) scans
                order by available_at, id
              ) candidate
              cross join lateral (${lockIfClaimable(owed, "candidate.ctid", due)}) still_claimable
              limit ${limit}
            ),
            claimed as (
              update ${owed}.deliveries delivery
              set ${newClaim("delivery", { worker, now, leasedUntil })}
              where delivery.ctid = any(${ctidsWithinBytes(owed, "locked", { maxBytes, limit })})
                and ${SKIP_FLUSH}
              returning delivery.*
            )
            select ${columns}
            from claimed
            left join lateral (${eventOncePerClaim(owed, "claimed")}) event on true`;
        },
        columns: ({ now }) => claimColumns(owed, "claimed", "event", now),
      })
    ),

    /**
     * Like `claim`, for so many receivers that planning a scan for each would take longer than sorting candidates.
     * `initialRows` is how many rows it first reads of each receiver. That affects its speed, but not its result.
     */
    claimOfMany: variants(({ depth, initialRows }: { depth: number; initialRows: number }) =>
      statement({
        name: "claim_of_many",
        mayInline: true,
        parameters: CLAIM_PARAMETERS,
        sql: ({ cursors, worker, leases, now, limit, maxBytes, dueForMs }, columns) => {
          const due: Due = { by: dueBy(now, dueForMs), now, backoff: "respected" };
          const firstRows = firstRowsOfEach(owed, { cursors, initialRows, perReceiver: depth, due });
          const oldest = (count: number): string =>
            oldestClaimable(owed, { firstRows: "first_rows", count, perReceiver: depth, due });
          const leasedUntil = leaseEnd("delivery.receiver_key", { leases, now });
          return `
            with first_rows as materialized (${firstRows}),
            shallow_search as materialized (${oldest(depth)}),
            candidates as materialized (
              select * from shallow_search
              union all
              -- A CTE is read lazily, so this runs only if too few of the rows above could be locked.
              (
                select *
                from (${oldest(depth * CONTENDED_DEPTH_FACTOR)}) deep_search
                where (select count(*) from shallow_search) = ${depth}
                offset ${depth}
              )
            ),
            locked as materialized (
              select still_claimable.ctid, candidate.event_id
              from candidates candidate
              cross join lateral (${lockIfClaimable(owed, "candidate.ctid", due)}) still_claimable
              limit ${limit}
            ),
            claimed as (
              update ${owed}.deliveries delivery
              set ${newClaim("delivery", { worker, now, leasedUntil })}
              where delivery.ctid = any(${ctidsWithinBytes(owed, "locked", { maxBytes, limit })})
                and ${SKIP_FLUSH}
              returning delivery.*
            )
            select ${columns}
            from claimed
            left join lateral (${eventOncePerClaim(owed, "claimed")}) event on true`;
        },
        columns: ({ now }) => claimColumns(owed, "claimed", "event", now),
      })
    ),

    /**
     * Claims the oldest due deliveries of some of a receiver's fan-out targets, up to each target's quota. Locks them
     * as the scans read them, and skips locked rows. `limit` is the sum of the quotas.
     */
    claimTargets: variants(({ depth, backoff }: { depth: number; backoff: Due["backoff"] }) =>
      statement({
        name: "claim_targets",
        parameters: {
          receiverKey: parameter.text,
          quotas: QUOTAS,
          ...LEASE_PARAMETERS,
          limit: parameter.integer,
          maxBytes: parameter.float,
        },
        sql: ({ receiverKey, quotas, worker, leases, now, limit, maxBytes }, columns) => {
          // The subqueries hide the values from the planner, so that skewed statistics cannot change its choice.
          const target = { delivery: "delivery", receiverKey: `(select ${receiverKey})`, digest: "quota.digest" };
          const due: Due = { by: `(select ${now})`, now, backoff };
          const lockOldest = (isOwedToTarget: string): string => `
            select delivery.ctid, delivery.event_id
            from ${owed}.deliveries delivery
            where ${isOwedToTarget}
              and delivery.available_at >= quota.available_from
              and ${isDue("delivery", due)}
              and ${hasNoLiveLease("delivery", now)}
            order by delivery.available_at, delivery.id
            limit ${depth}
            for no key update skip locked`;
          const leasedUntil = leaseEnd("delivery.receiver_key", { leases, now });
          return `
            with locked as materialized (
              select oldest.ctid, oldest.event_id
              from ${quotasIn(quotas)} quota
              cross join lateral (${forTarget(target, lockOldest)} limit quota.max_rows) oldest
            ),
            claimed as (
              update ${owed}.deliveries delivery
              set ${newClaim("delivery", { worker, now, leasedUntil })}
              where delivery.ctid = any(${ctidsWithinBytes(owed, "locked", { maxBytes, limit })})
                and ${SKIP_FLUSH}
              returning delivery.*
            )
            select ${columns}
            from claimed
            left join lateral (${eventOncePerClaim(owed, "claimed")}) event on true`;
        },
        columns: ({ now }) => claimColumns(owed, "claimed", "event", now),
      })
    ),

    /** Claims the listed deliveries of these receivers, and skips locked ones. A pending one need not be due yet. */
    claimDeliveries: statement({
      name: "claim_deliveries",
      mayInline: true,
      parameters: { receivers: CURSORS, ids: parameter.array("bigint"), ...LEASE_PARAMETERS },
      sql: ({ receivers, ids, worker, leases, now }, columns) => `
        with locked as materialized (
          select listed.id
          from ${cursorsIn(receivers)} receiver(key)
          cross join lateral (
            select delivery.id
            from ${owed}.deliveries delivery
            where delivery.id = any(${ids})
              and ${withoutIndex("delivery.receiver_key")} = receiver.key
              and ${isNullWithoutIndex("delivery.completed_at")}
              and (delivery.status = 'pending' or delivery.available_at <= ${now})
              and ${hasNoLiveLease("delivery", now)}
            order by delivery.available_at, delivery.id
            for no key update skip locked
          ) listed
        ),
        claimed as (
          update ${owed}.deliveries delivery
          set ${newClaim("delivery", { worker, now, leasedUntil: leaseEnd("delivery.receiver_key", { leases, now }) })}
          where delivery.id = any(array(select id from locked))
            and ${SKIP_FLUSH}
          returning delivery.*
        )
        select ${columns}
        from claimed
        left join lateral (${eventOncePerClaim(owed, "claimed")}) event on true`,
      columns: ({ now }) => claimColumns(owed, "claimed", "event", now),
    }),

    /** Claims the due deliveries of the listed events to these receivers, and skips locked ones. */
    claimEvents: statement({
      name: "claim_events",
      mayInline: true,
      parameters: { receivers: CURSORS, ids: parameter.array("uuid"), ...LEASE_PARAMETERS },
      sql: ({ receivers, ids, worker, leases, now }, columns) => `
        with locked as materialized (
          select of_events.id
          from ${cursorsIn(receivers)} receiver(key)
          cross join lateral (
            select delivery.id
            from ${owed}.deliveries delivery
            where delivery.event_id = any(${ids})
              and delivery.receiver_key = receiver.key
              and ${isNullWithoutIndex("delivery.completed_at")}
              and delivery.available_at <= ${now}
              and ${hasNoLiveLease("delivery", now)}
            order by delivery.available_at, delivery.id
            for no key update skip locked
          ) of_events
        ),
        claimed as (
          update ${owed}.deliveries delivery
          set ${newClaim("delivery", { worker, now, leasedUntil: leaseEnd("delivery.receiver_key", { leases, now }) })}
          where delivery.id = any(array(select id from locked))
            and ${SKIP_FLUSH}
          returning delivery.*
        )
        select ${columns}
        from claimed
        left join lateral (${eventOncePerClaim(owed, "claimed")}) event on true`,
      columns: ({ now }) => claimColumns(owed, "claimed", "event", now),
    }),

    takeOverDeliveries: takeoverStatement("take_over_deliveries", `${owed}.deliveries`),

    /**
     * Moves a claim from the relay that put the delivery in a task queue to the worker that received the task. Waits
     * for the row's lock and then rechecks the fence, so if the queue sends the task twice, only one worker gets it.
     */
    take: statement({
      name: "take",
      parameters: { ...FENCE_PARAMETERS, worker: parameter.text, leaseMs: parameter.duration, now: parameter.clock },
      sql: ({ worker, leaseMs, now, ...fence }, columns) => `
        with claimed as (
          update ${owed}.deliveries delivery
          set claimed_by = ${worker},
            claimed_at = greatest(${now}, delivery.claimed_at + interval '1 microsecond'),
            leased_until = ${now} + ${leaseMs},
            -- The row is no longer parked, so the next claim counts a lapse if this worker dies.
            available_at = case when ${isParked("delivery")} then ${now} else delivery.available_at end,
            ${REQUIRE_FAILURES_COLUMN}
          where ${isHeldByClaim("delivery", fence)}
            and ${SKIP_FLUSH}
          returning delivery.*
        )
        select ${columns}
        from claimed
        left join lateral (${eventOf(owed, "claimed")}) event on true`,
      columns: ({ now }) => claimColumns(owed, "claimed", "event", now),
    }),
  };
}

/** Locks a candidate and selects its `ctid`, unless another transaction has locked or claimed it since it was read. */
function lockIfClaimable(owed: string, ctid: string, due: Due): string {
  return `
    select delivery.ctid
    from ${owed}.deliveries delivery
    where delivery.ctid = ${ctid}
      and delivery.completed_at is null
      and ${isDue("delivery", due)}
      and ${hasNoLiveLease("delivery", due.now)}
    limit 1
    for no key update skip locked`;
}
