/**
 * The reads that tell a relay how long it may sleep, and where its next claim should start.
 *
 * A delivery whose lease has lapsed may still be locked by its receiver's transaction. No claim can take it then, so
 * reporting it as due would make the relay spin. The reads of waits therefore try to lock a lapsed delivery, and skip
 * it if they cannot. FOR SHARE is the weakest lock that conflicts with the receiver's. They lock nothing else.
 */
import type { OrderedReceiver } from "../../contract/ordered.ts";
import { type Column, instant, integer, mapped, nullable, text } from "../../sql/columns.ts";
import { CURSORS, cursorsIn } from "./fragments/cursors.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { hasDeadBefore, headOf, isOwedTo, scanKeys, startedOf } from "./fragments/order_keys.ts";
import { LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** How many leased deliveries `nextDue` reads for each receiver. Polling finds a lapsed lease beyond them. */
const MAX_LEASED_ROWS = 256;

/** Builds the reads of due times. `owed` is the schema's quoted name. */
export function nextDueStatements(owed: string) {
  return {
    /**
     * How long until a delivery of these unordered receivers can be claimed. Finds each receiver's first delivery
     * without a lease. Only the leased ones before it can become claimable sooner, so it reads nothing after it.
     */
    nextDue: statement({
      name: "next_due",
      mayInline: true,
      parameters: { cursors: CURSORS, now: parameter.clock },
      sql: ({ cursors, now }, columns) => {
        const leasedRows = `
          select delivery.id, delivery.available_at, delivery.leased_until
          from ${owed}.deliveries delivery
          where ${isOwedTo("delivery", "receiver.key")}
            and (delivery.available_at, delivery.id) >= (receiver.from_time, receiver.from_id)
            and delivery.available_at < coalesce(first_unleased.available_at, 'infinity')
          order by delivery.available_at, delivery.id
          limit ${MAX_LEASED_ROWS}`;
        return `
          select ${columns}
          from ${cursorsIn(cursors)} receiver(key, from_time, from_id)
          left join lateral (
            select delivery.available_at
            from ${owed}.deliveries delivery
            where ${isOwedTo("delivery", "receiver.key")}
              and delivery.leased_until is null
              and (delivery.available_at, delivery.id) >= (receiver.from_time, receiver.from_id)
            order by delivery.available_at, delivery.id
            limit 1
          ) first_unleased on true
          cross join lateral (
            select first_unleased.available_at as claimable_at
            union all
            -- The next lease to expire.
            (
              select min(${claimableAt("leased")})
              from (${leasedRows}) leased
              where ${claimableAt("leased")} > ${now}
            )
            union all
            -- Now, if a lease has lapsed and its row is not locked.
            (
              select lapsed.claimable_at
              from (${leasedRows}) leased
              cross join lateral (
                select ${now} as claimable_at
                from ${owed}.deliveries delivery
                where delivery.id = leased.id
                  and delivery.leased_until = leased.leased_until
                  and ${claimableAt("leased")} <= ${now}
                for share skip locked
              ) lapsed
              limit 1
            )
          ) times`;
      },
      columns: ({ now }) => ({ waitMs: waitUntil("min(times.claimable_at)", now) }),
    }),

    /**
     * Like `nextDue`, for ordered receivers; `claim_ordered.ts` explains the terms. To bound its cost, it reads only
     * each receiver's first `maxKeys` keys, and the next `maxUpcoming` deliveries to become due. Polling finds the
     * rest.
     */
    nextDueInOrder: statement({
      name: "next_due_in_order",
      parameters: {
        receivers: parameter.json((receivers: readonly OrderedReceiver[]) =>
          receivers.map(({ key, blocksOnDead }) => ({ key, blocks_on_dead: blocksOnDead }))
        ),
        maxKeys: parameter.integer,
        maxUpcoming: parameter.integer,
        now: parameter.clock,
      },
      sql: ({ receivers, maxKeys, maxUpcoming, now }, columns) => {
        const isOwed = isOwedTo("delivery", "receiver.key");
        const firstKeys = scanKeys(owed, { delivery: "delivery", isOwed, after: "''", maxKeys });
        const key = { receiverKey: "receiver.key", orderKey: "keys.order_key" };
        const upcomingKey = { receiverKey: "receiver.key", orderKey: "upcoming.order_key" };
        return `
          with receivers as materialized (
            select *
            from json_to_recordset(${receivers}) as receiver(key text, blocks_on_dead boolean)
            ${LOW_ROW_ESTIMATE}
          )
          select ${columns}
          from receivers receiver
          cross join lateral (
            -- The earliest candidate of the first keys, apart from those that are blocked or have lapsed.
            (
              select min(${claimableAt("candidate")}) as claimable_at
              from (${firstKeys}) keys
              left join lateral (${startedOf(owed, key)}) started on true
              left join lateral (${headOf(owed, key)}) head on started.id is null
              cross join lateral (
                select * from ${owed}.deliveries delivery where delivery.id = coalesce(started.id, head.id) limit 1
              ) candidate
              where not (receiver.blocks_on_dead and started.id is null and ${hasDeadBefore(owed, key, "candidate.id")})
                and (candidate.leased_until is null or ${claimableAt("candidate")} > ${now})
            )
            union all
            -- Now, if a lease has lapsed and its row is not locked.
            (
              select ${now}
              from (${firstKeys}) keys
              cross join lateral (${startedOf(owed, key)}) started
              cross join lateral (
                select 1
                from ${owed}.deliveries delivery
                where delivery.id = started.id
                  and ${claimableAt("delivery")} <= ${now}
                limit 1
                for share skip locked
              ) lapsed
              limit 1
            )
            union all
            -- The next head to become due, whatever its key.
            (
              select upcoming.available_at
              from (
                select delivery.id, delivery.order_key, delivery.available_at
                from ${owed}.deliveries delivery
                where ${isOwed}
                  and delivery.order_key is not null
                  and delivery.available_at > ${now}
                order by delivery.receiver_key, delivery.available_at, delivery.id
                limit ${maxUpcoming}
              ) upcoming
              where upcoming.id = (${headOf(owed, upcomingKey)})
                and not (receiver.blocks_on_dead and ${hasDeadBefore(owed, upcomingKey, "upcoming.id")})
              limit 1
            )
          ) times`;
      },
      columns: ({ now }) => ({ waitMs: waitUntil("min(times.claimable_at)", now) }),
    }),

    /**
     * Finds each receiver's oldest due delivery without a live lease. Locks nothing. It starts at the front of the
     * queue, so it can be slow: it reads past the index entries of all deliveries that were settled since the last
     * vacuum.
     */
    firstDue: statement({
      name: "first_due",
      parameters: { receivers: parameter.array("text"), now: parameter.clock },
      sql: ({ receivers, now }, columns) => `
        select ${columns}
        from unnest(${receivers}) receiver(key)
        cross join lateral (
          select delivery.id, delivery.available_at
          from ${owed}.deliveries delivery
          where ${isOwedTo("delivery", "receiver.key")}
            and delivery.available_at <= ${now}
            and ${hasNoLiveLease("delivery", now)}
          order by delivery.available_at, delivery.id
          limit 1
        ) oldest`,
      columns: {
        receiverKey: text("receiver.key"),
        availableAt: instant("oldest.available_at"),
        id: text("oldest.id"),
      },
    }),
  };
}

/** When a delivery is both due and without a live lease. `greatest` ignores a null. */
function claimableAt(delivery: string): string {
  return `greatest(${delivery}.available_at, ${delivery}.leased_until)`;
}

/** The milliseconds until a time: 0 if it has passed, and null if there is none. */
function waitUntil(time: string, now: string): Column<number | null> {
  return nullable(mapped(integer(`ceil(extract(epoch from ${time} - ${now}) * 1000)`), (ms) => Math.max(0, ms)));
}
