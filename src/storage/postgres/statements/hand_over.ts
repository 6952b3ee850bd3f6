/**
 * The hand-over records an ordered delivery's success and claims the next delivery of its key, in one commit. A busy
 * key then needs one statement per delivery instead of two. `claim_ordered.ts` explains the terms.
 *
 * Unlike other ordered claims, it takes no turn. Say it hands a key from delivery 7 to delivery 8. A concurrent claim
 * sees either 7 as started, before the commit, or 8, after it. So it never finds the key free for a third delivery.
 */
import type { FencedSettlement } from "../../contract/settlement.ts";
import { isForgotten } from "../../sql/settle.ts";
import { stamp } from "../timestamps.ts";
import { eventOf } from "./fragments/claimed.ts";
import { HISTORY_COLUMNS } from "./fragments/deliveries.ts";
import { isHeldByClaim, leaseEnd, LEASES, newClaim } from "./fragments/leases.ts";
import { hasDeadBefore, headOf, startedOf } from "./fragments/order_keys.ts";
import { withinBytes } from "./fragments/payload_bytes.ts";
import { isNullWithoutIndex, LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import { claimOrReportColumns, reportRow } from "./fragments/reports.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** One worker's successes as JSON records. A forgotten success is not copied to `history`. */
const SUCCESSES: parameter.Type<readonly FencedSettlement[]> = parameter.json((successes) =>
  successes.map((success, position) => ({
    position,
    id: success.fence.id,
    claimed_at: stamp(success.fence.claimedAt),
    is_forgotten: isForgotten(success) || undefined,
  }))
);

/** A success that was not recorded, because its row was locked, had changed, or was no longer held by its claim. */
export interface MissedSuccess {
  /** Its index in `successes`. */
  readonly position: number;
}

/** Builds the hand-over. `owed` is the schema's quoted name. */
export function handOverStatements(owed: string) {
  return {
    /**
     * Records successes, returns the successors that it claimed, and reports the successes that it missed. Locks the
     * successful deliveries and then their successors, and never waits for a lock. A successor that it does not take is
     * left for an ordinary claim.
     */
    handOver: statement({
      name: "hand_over",
      parameters: {
        successes: parameter.flushed(SUCCESSES),
        worker: parameter.text,
        receiversThatBlockOnDead: parameter.jsonMap<readonly string[]>(),
        now: parameter.clock,
        leases: LEASES,
        maxBytes: parameter.float,
      },
      sql: ({ successes, worker, receiversThatBlockOnDead, now, leases, maxBytes }, columns) => {
        const fence = { id: "success.id", claimedBy: worker, claimedAt: "success.claimed_at" };
        const key = { receiverKey: "deleted.receiver_key", orderKey: "deleted.running_key" };
        // A statement does not see its own deletions, so these lookups must skip the successful delivery.
        const nextHead = headOf(owed, key, { exceptId: "deleted.id" });
        const otherStarted = startedOf(owed, key, { exceptId: "deleted.id" });
        const leasedUntil = leaseEnd("delivery.receiver_key", { leases, now });
        return `
          with successes as materialized (
            select *
            from json_to_recordset(${successes}) as success(
              position int, id bigint, claimed_at timestamptz, is_forgotten boolean
            )
            ${LOW_ROW_ESTIMATE}
          ),
          deleted as (
            delete from ${owed}.deliveries succeeded
            where succeeded.ctid = any(array(
              select held.ctid
              from successes success
              cross join lateral (
                select delivery.ctid
                from ${owed}.deliveries delivery
                where ${isHeldByClaim("delivery", fence)}
                limit 1
                for no key update skip locked
              ) held
            ))
            returning succeeded.*
          ),
          archived as (
            insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
            select ${HISTORY_COLUMNS}, attempts + 1, ${now}
            from deleted
            where deleted.id <> all(array(select success.id from successes success where success.is_forgotten))
          ),
          successors as (
            select successor.ctid, successor.event_id
            from deleted
            cross join lateral (
              select delivery.ctid, delivery.event_id
              from ${owed}.deliveries delivery
              where delivery.id = (${nextHead})
                and ${isNullWithoutIndex("delivery.completed_at")}
                and delivery.available_at <= ${now}
                and delivery.leased_until is null
                and (${otherStarted}) is null
                and not (jsonb_exists(${receiversThatBlockOnDead}, deleted.receiver_key)
                  and ${hasDeadBefore(owed, key, "delivery.id")})
              limit 1
              for no key update skip locked
            ) successor
          ),
          chosen as materialized (${withinBytes(owed, "table successors", maxBytes)}),
          claimed as (
            update ${owed}.deliveries delivery
            set ${newClaim("delivery", { worker, now, leasedUntil })},
              running_key = delivery.order_key
            where delivery.ctid = any(array(select chosen.ctid from chosen))
            returning delivery.*
          )
          select ${columns}
          from claimed
          left join lateral (${eventOf(owed, "claimed")}) event on true
          union all
          select ${reportRow<MissedSuccess>({ position: "success.position" })}
          from successes success
          where (success.id, success.claimed_at) not in (select deleted.id, deleted.claimed_at from deleted)`;
      },
      columns: ({ now }) => claimOrReportColumns<MissedSuccess>(owed, "claimed", "event", now),
    }),
  };
}
