/**
 * The claims of ordered receivers, which run the deliveries of each ordering key one at a time. Read `claim.ts` first.
 *
 * A key's *head* is its owed delivery with the lowest id. A delivery is *started* while it has a lease, live or lapsed.
 * A key's *candidate* is its started delivery if it has one, and otherwise its head. Two deliveries of a key are never
 * claimed at once, because:
 *
 * 1. A claim takes only a key's candidate, and only if that is due and has no live lease. Say a key has deliveries 7, 8
 *    and 9. While 7 runs or waits for a retry, it is the candidate, so 8 and 9 wait. Once 7 has ended, 8 is the head.
 * 2. A started delivery comes before the head. If 6 commits late or is replayed while 7 runs, 6 becomes the head, but 7
 *    stays the candidate. That holds even if its lease lapses, or its worker could renew it while 6 runs. A claim then
 *    takes 7 again, which invalidates that worker's fence. If that worker's transaction still locks 7, the key waits.
 * 3. Both rules need a snapshot that shows every earlier claim. So the claims of a receiver take turns, and one whose
 *    snapshot is out of date takes nothing; see `ordered_turns.ts`.
 *
 * As with any lease, a worker that has lost its claim may still be running the handler, but cannot record an outcome.
 *
 * Each statement here only chooses candidates. `claimInTurn` adds the SQL that locks and leases them. Claiming several
 * deliveries of a busy key would save statements, but one failure would force the relay to release the rest.
 * `hand_over.ts` and `claim_followers.ts` also lease ordered deliveries, and say why they need no turn.
 */
import type { ClaimedInOrder } from "../../contract/ordered.ts";
import type { ScannedKey } from "../../sql/targets.ts";
import { hasNoLiveLease, LEASES } from "./fragments/leases.ts";
import {
  candidateIdOf,
  hasDeadBefore,
  headOf,
  isOwedTo,
  scanKeys,
  startedOf,
  unblockedCandidateOf,
} from "./fragments/order_keys.ts";
import { withinBytes } from "./fragments/payload_bytes.ts";
import { isNullWithoutIndex, LOW_ROW_ESTIMATE, withoutIndex } from "./fragments/planner.ts";
import { forTarget, QUOTAS, quotasIn } from "./fragments/quotas.ts";
import { claimInTurn, inTurnColumns } from "./ordered_turns.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** A claim prefers the keys of deliveries that became due this recently, wherever its cursor is. */
const RECENTLY_DUE = "interval '10 seconds'";

/** Receivers as JSON records. `hinted_keys` is null for a receiver that takes its keys from the scan alone. */
const RECEIVERS: parameter.Type<readonly ClaimedInOrder[]> = parameter.json((receivers) =>
  receivers.map(({ key, after, blocksOnDead, keys = [], scanOnly }, position) => ({
    key,
    position,
    after_key: after,
    blocks_on_dead: blocksOnDead,
    hinted_keys: scanOnly ? null : keys,
  }))
);

const LEASE_PARAMETERS = { worker: parameter.text, leases: LEASES, now: parameter.clock };

const SCAN_PARAMETERS = {
  limit: parameter.integer,
  maxBytes: parameter.float,
  /** The most keys to scan for each receiver or target. */
  window: parameter.integer,
  ignoreBackoff: parameter.boolean,
};

/** How far `claimTargetsInOrder` got. Both fields are null if it found no key. */
export interface TargetProgress {
  /** The keys that had a claimable candidate or ended a window. */
  readonly scanned: readonly ScannedKey[] | null;
  readonly reachedMaxBytes: boolean | null;
}

/** Builds the claims of ordered receivers. `owed` is the schema's quoted name. */
export function orderedStatements(owed: string) {
  return {
    /**
     * Claims the candidates of several receivers' keys, and reports each receiver's next cursor.
     *
     * Its cost does not depend on the backlog: it scans one window of keys from each receiver's cursor, in the index
     * `deliveries_ordered`. Keys that the caller hints at, or that have a newly due delivery, come first, so that they
     * need not wait for the cursor to wrap around. The receivers then alternate, in the order in which they are listed.
     *
     * With few keys, starting the plan is much of a claim's cost, so this avoids joins and DISTINCT where it can.
     */
    claimOrdered: statement({
      name: "claim_ordered",
      parameters: { receivers: parameter.flushed(RECEIVERS), ...LEASE_PARAMETERS, ...SCAN_PARAMETERS },
      sql: ({ receivers, worker, leases, now, limit, maxBytes, window, ignoreBackoff }, columns) => {
        const isDue = (delivery: string): string => isDueOrRetriedEarly(delivery, { now, ignoreBackoff });
        const key = { receiverKey: "keys.receiver_key", orderKey: "keys.order_key" };
        const keysAfterCursor = scanKeys(owed, {
          delivery: "delivery",
          isOwed: isOwedTo("delivery", "receiver.key"),
          after: "coalesce(receiver.after_key, '')",
          maxKeys: window,
        });
        const choose = `
          receivers as materialized (${receiversIn(receivers)}),
          scanned_keys as materialized (
            select receiver.key as receiver_key, receiver.position as receiver_position, receiver.blocks_on_dead,
              scanned.order_key, scanned.scan_position
            from receivers receiver
            cross join lateral (${keysAfterCursor}) scanned
            where ${window} > 0
          ),
          preferred_keys as (
            select receiver.key as receiver_key, receiver.position as receiver_position, receiver.blocks_on_dead,
              preferred.order_key
            from receivers receiver
            cross join lateral (
              select json_array_elements_text(receiver.hinted_keys) collate "C" as order_key
              union all
              (
                select delivery.order_key
                from ${owed}.deliveries delivery
                where ${isOwedTo("delivery", "receiver.key")}
                  and delivery.order_key is not null
                  and delivery.available_at <= ${now}
                  and delivery.available_at > ${now} - ${RECENTLY_DUE}
                  -- Skips this read if the scan has listed every key, and they all fit in the claim.
                  and (receiver.after_key is not null
                    or (select count(*) from scanned_keys) >= least(${limit}, ${window}))
                order by delivery.receiver_key desc, delivery.available_at desc, delivery.id desc
                limit ${window}
              )
            ) preferred
            where receiver.hinted_keys is not null
          ),
          keys as materialized (
            select receiver_key, receiver_position, blocks_on_dead, order_key, min(scan_position) as scan_position
            from (
              select *, 0 as scan_position from preferred_keys
              union all
              select * from scanned_keys
            ) with_duplicates
            group by receiver_key, receiver_position, blocks_on_dead, order_key
            order by scan_position, receiver_position
          ),
          candidates as (
            select keys.receiver_key, keys.scan_position, keys.receiver_position,
              candidate.id, candidate.event_id, started.id is not null as is_started
            from keys
            left join lateral (${startedOf(owed, key)}) started on true
            left join lateral (${headOf(owed, key)}) head on started.id is null
            cross join lateral (
              select delivery.id, delivery.event_id
              from ${owed}.deliveries delivery
              where delivery.id = coalesce(started.id, head.id)
                and ${isDue("delivery")}
                and ${hasNoLiveLease("delivery", now)}
              limit 1
            ) candidate
            where not (keys.blocks_on_dead and started.id is null and ${hasDeadBefore(owed, key, "candidate.id")})
            limit ${limit}
          ),
          chosen as materialized (${withinBytes(owed, "table candidates", maxBytes)})`;
        const nextCursor = (receiver: string): string => `
          case when (select count(*) >= ${limit} or max(chosen.total_bytes) >= ${maxBytes} from chosen)
            -- The claim is full. Resume after the last scanned key that it reached, or else keep the cursor.
            then coalesce(
              (
                select scanned.order_key
                from scanned_keys scanned
                where scanned.receiver_key = ${receiver}.key
                  and array[scanned.scan_position, scanned.receiver_position]
                    <= (select max(array[chosen.scan_position, chosen.receiver_position]) from chosen)
                order by scanned.scan_position desc
                limit 1
              ),
              ${receiver}.after_key,
              ''
            )
            -- Resume after the window. If the keys did not fill it, this is null, and the next scan starts over.
            else (
              select scanned.order_key
              from scanned_keys scanned
              where scanned.receiver_key = ${receiver}.key and scanned.scan_position = ${window}
            )
          end`;
        return claimInTurn(owed, { choose, isDue, progress: nextCursor, claim: { worker, leases, now }, columns });
      },
      columns: ({ now }) => inTurnColumns<string | null>(owed, now),
    }),

    /**
     * Claims candidates for some fan-out targets of one receiver. Each target has its own hinted keys, cursor and scan,
     * which stops at the target's quota. `limit` is the sum of the quotas.
     */
    claimTargetsInOrder: statement({
      name: "claim_targets_in_order",
      parameters: { receivers: RECEIVERS, quotas: QUOTAS, ...LEASE_PARAMETERS, ...SCAN_PARAMETERS },
      sql: ({ receivers, quotas, worker, leases, now, limit, maxBytes, window, ignoreBackoff }, columns) => {
        const isDue = (delivery: string): string => isDueOrRetriedEarly(delivery, { now, ignoreBackoff });
        const keysAfterCursor = forTarget(
          { delivery: "delivery", receiverKey: "receiver.key", digest: "quota.digest" },
          (isOwed) => scanKeys(owed, { delivery: "delivery", isOwed, after: "quota.after_key", maxKeys: window }),
        );
        const claimableCandidate = unblockedCandidateOf(
          owed,
          { receiverKey: "receiver.key", orderKey: "keys.order_key", blocksOnDead: "receiver.blocks_on_dead" },
          (delivery) => `${isDue(delivery)} and ${hasNoLiveLease(delivery, now)}`,
        );
        const choose = `
          receivers as materialized (${receiversIn(receivers)}),
          found_keys as (
            select receiver.key as receiver_key, quota.position as quota_position, of_target.*
            from (table receivers limit 1) receiver -- The limit tells the planner that there is only one.
            cross join ${quotasIn(quotas)} quota
            cross join lateral (
              select keys.order_key, keys.scan_position, candidate.id, candidate.event_id, candidate.is_started
              from (
                select unnest(quota.hinted_keys) collate "C" as order_key, 0 as scan_position
                union all
                ${keysAfterCursor}
              ) keys
              -- A hinted key that the scan also finds gets its candidate only once.
              left join lateral (${claimableCandidate}) candidate
                on keys.scan_position = 0 or keys.order_key <> all(quota.hinted_keys)
              -- The last key of the window is the next cursor, so it is kept even without a candidate.
              where candidate.id is not null or keys.scan_position = ${window}
              limit quota.max_rows
            ) of_target
            limit ${limit}
          ),
          fitting_keys as materialized (${withinBytes(owed, "table found_keys", maxBytes)}),
          chosen as (select * from fitting_keys where fitting_keys.id is not null)`;
        const progress = (): string =>
          `(
          select json_build_object(
            'scanned', json_agg(json_build_object(
              'quotaIndex', fitting.quota_position, 'orderKey', fitting.order_key, 'position', fitting.scan_position
            )),
            'reachedMaxBytes', max(fitting.total_bytes) >= ${maxBytes}
          )
          from fitting_keys fitting
        )`;
        return claimInTurn(owed, { choose, isDue, progress, claim: { worker, leases, now }, columns });
      },
      columns: ({ now }) => inTurnColumns<TargetProgress>(owed, now),
    }),

    /** Claims those of the listed deliveries that are their keys' candidates. A pending one need not be due yet. */
    claimDeliveriesInOrder: statement({
      name: "claim_deliveries_in_order",
      parameters: { receivers: RECEIVERS, ids: parameter.array("bigint"), ...LEASE_PARAMETERS },
      sql: ({ receivers, ids, worker, leases, now }, columns) => {
        const isDue = (delivery: string): string =>
          `(${delivery}.status = 'pending' or ${delivery}.available_at <= ${now})`;
        const choose = `
          receivers as materialized (${receiversIn(receivers)}),
          chosen as materialized (
            select receiver.key as receiver_key, delivery.id, delivery.leased_until is not null as is_started
            from receivers receiver
            join ${owed}.deliveries delivery on ${withoutIndex("delivery.receiver_key")} = receiver.key
            where delivery.id = any(${ids})
              and ${isNullWithoutIndex("delivery.completed_at")}
              and ${isDue("delivery")}
              and ${hasNoLiveLease("delivery", now)}
              and ${isNextInOrder(owed, "delivery", "receiver")}
          )`;
        return claimInTurn(owed, { choose, isDue, claim: { worker, leases, now }, columns });
      },
      columns: ({ now }) => inTurnColumns<null>(owed, now),
    }),

    /** Claims those due deliveries of the listed events that are their keys' candidates. */
    claimEventsInOrder: statement({
      name: "claim_events_in_order",
      parameters: { receivers: RECEIVERS, ids: parameter.array("uuid"), ...LEASE_PARAMETERS },
      sql: ({ receivers, ids, worker, leases, now }, columns) => {
        const isDue = (delivery: string): string => `${delivery}.available_at <= ${now}`;
        const choose = `
          receivers as materialized (${receiversIn(receivers)}),
          chosen as materialized (
            select receiver.key as receiver_key, delivery.id, delivery.leased_until is not null as is_started
            from receivers receiver
            join ${owed}.deliveries delivery on delivery.receiver_key = receiver.key
            where delivery.event_id = any(${ids})
              and ${isNullWithoutIndex("delivery.completed_at")}
              and ${isDue("delivery")}
              and ${hasNoLiveLease("delivery", now)}
              and ${isNextInOrder(owed, "delivery", "receiver")}
          )`;
        return claimInTurn(owed, { choose, isDue, claim: { worker, leases, now }, columns });
      },
      columns: ({ now }) => inTurnColumns<null>(owed, now),
    }),
  };
}

/** Selects the records of a `RECEIVERS` parameter. */
function receiversIn(receivers: string): string {
  return `
    select *
    from json_to_recordset(${receivers}) as receiver(
      key text, position int, after_key text, blocks_on_dead boolean, hinted_keys json
    )
    ${LOW_ROW_ESTIMATE}`;
}

/** Whether a delivery is due. With `ignoreBackoff`, so is any failed one that is not scheduled for later. */
function isDueOrRetriedEarly(delivery: string, { now, ignoreBackoff }: { now: string; ignoreBackoff: string }): string {
  return `(${delivery}.available_at <= ${now}
    or (${ignoreBackoff}
      and ${delivery}.status = 'failed'
      and (${delivery}.due_at is null or ${delivery}.due_at <= ${now})))`;
}

/** Whether a delivery has no key, or is its key's candidate and not blocked. `receiver` is a row of `receiversIn`. */
function isNextInOrder(owed: string, delivery: string, receiver: string): string {
  const key = { receiverKey: `${receiver}.key`, orderKey: `${delivery}.order_key` };
  const isBlocked = `${receiver}.blocks_on_dead and ${hasDeadBefore(owed, key, `${delivery}.id`)}`;
  return `(${delivery}.order_key is null
    or (${delivery}.id = ${candidateIdOf(owed, key)}
      and (${delivery}.leased_until is not null or not (${isBlocked}))))`;
}
