/**
 * The one exception to "one delivery per key" in `claim_ordered.ts`. The SQL intake accepts a key's head and the
 * deliveries behind it, its *followers*, in one transaction, and keeps their order itself.
 *
 * Claiming followers takes no turn, because the worker already holds their head, which keeps other claims off the key.
 * A follower gets a lease but no `running_key`, so it does not count as started. After a crash or a release, it
 * therefore becomes the key's candidate only once it is the head.
 */
import { text } from "../../sql/columns.ts";
import { claimColumns, eventOf } from "./fragments/claimed.ts";
import { leaseEnd, LEASES, newClaim } from "./fragments/leases.ts";
import { isOwedWithKey } from "./fragments/order_keys.ts";
import { withinBytes } from "./fragments/payload_bytes.ts";
import { isNullWithoutIndex } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Builds the claim of followers. `owed` is the schema's quoted name. */
export function followerStatements(owed: string) {
  return {
    /**
     * Claims the deliveries behind these heads, up to each key's first that is not due, is leased or has been tried.
     * The keys share the limit: each gets its first follower before any gets a second.
     *
     * Skips locked rows, which can leave a gap. So each follower comes with the id of its predecessor, and the intake
     * accepts it only after that one.
     */
    claimFollowers: statement({
      name: "claim_followers",
      parameters: {
        headIds: parameter.array("bigint"),
        worker: parameter.text,
        limit: parameter.integer,
        now: parameter.clock,
        leases: LEASES,
        maxBytes: parameter.float,
      },
      sql: ({ headIds, worker, limit, now, leases, maxBytes }, columns) => {
        const key = { receiverKey: "head.receiver_key", orderKey: "head.order_key" };
        const leasedUntil = leaseEnd("delivery.receiver_key", { leases, now });
        return `
          with heads as materialized (
            select delivery.id, delivery.receiver_key, delivery.order_key
            from ${owed}.deliveries delivery
            where delivery.id = any(${headIds})
          ),
          followers as materialized (
            select follower.*
            from heads head
            cross join lateral (
              select later.id,
                lag(later.id, 1, head.id) over in_order as predecessor_id,
                row_number() over in_order as position_in_key,
                bool_and(${isDueAndUntried("later", now)}) over in_order as all_ready_so_far
              from (
                select *
                from ${owed}.deliveries delivery
                where ${isOwedWithKey("delivery", key)}
                  and delivery.id > head.id
                order by delivery.order_key, delivery.id
                limit ${limit}
              ) later
              window in_order as (order by later.id)
            ) follower
            where follower.all_ready_so_far
            order by follower.position_in_key, follower.id
            limit ${limit}
          ),
          locked as (
            select still_ready.id, still_ready.event_id
            from followers follower
            cross join lateral (
              select delivery.id, delivery.event_id
              from ${owed}.deliveries delivery
              where delivery.id = follower.id
                and ${isNullWithoutIndex("delivery.completed_at")}
                and ${isDueAndUntried("delivery", now)}
              limit 1
              for no key update skip locked
            ) still_ready
          ),
          chosen as materialized (${withinBytes(owed, "table locked", maxBytes)}),
          claimed as (
            update ${owed}.deliveries delivery
            set ${newClaim("delivery", { worker, now, leasedUntil })},
              running_key = null
            where delivery.id = any(array(select chosen.id from chosen))
            returning delivery.*
          )
          select ${columns}
          from claimed
          left join lateral (${eventOf(owed, "claimed")}) event on true
          join followers follower on follower.id = claimed.id`;
      },
      columns: ({ now }) => ({
        ...claimColumns(owed, "claimed", "event", now),
        predecessorId: text("follower.predecessor_id"),
      }),
    }),
  };
}

function isDueAndUntried(delivery: string, now: string): string {
  return `${delivery}.available_at <= ${now}
    and ${delivery}.leased_until is null
    and ${delivery}.attempts = 0
    and ${delivery}.lapses = 0`;
}
