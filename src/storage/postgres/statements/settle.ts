/**
 * The statements that settle deliveries, which means to record their outcomes, and that maintain their leases. They run
 * when a handler opened no transaction, or after its rollback. `acknowledge.ts` has those that commit with its work.
 *
 * Every outcome and renewal locks its row and requires `isHeldByClaim`. So if a relay's lease expired and another relay
 * claimed the row, the first one's late outcome changes nothing. Both may have run the handler, but only one records
 * it.
 *
 * A success deletes its row, which keeps `deliveries` small. The row is copied to `history`, unless the success is
 * "forgotten" because the settings keep no record of it. Any other outcome updates the row and clears its lease.
 */
import type { Answer, Fence, FencedSettlement } from "../../contract/settlement.ts";
import { byClaim, columnsOf, isForgotten } from "../../sql/settle.ts";
import { flag, text } from "../../sql/columns.ts";
import type { ParameterSql } from "../../sql/statement.ts";
import type { Renewal } from "../../contract/backend.ts";
import { stamp, stampOrNull } from "../timestamps.ts";
import { appendFailure } from "./failures.ts";
import { HISTORY_COLUMNS } from "./fragments/deliveries.ts";
import { fenceIn, fenceJson, isHeldByClaim } from "./fragments/leases.ts";
import { equalsByIndex, LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";
import { cancelReasonOf } from "../../sql/cancellation.ts";

/** Builds the statements for outcomes and leases. `owed` is the schema's quoted name. */
export function settleStatements(owed: string) {
  return {
    /**
     * Records successes, and returns the ids that it missed. Never waits for a lock. It misses a row that the claim no
     * longer holds, that is locked, or that changed after this statement began; `classify` tells these apart.
     */
    succeed: statement({
      name: "succeed",
      mayInline: true,
      parameters: { fences: FENCES_BY_CLAIM, now: parameter.clock },
      sql: ({ fences, now }, columns) => `
        with claims as materialized (select * from ${claimsIn(fences)}),
        locked as materialized (${lockHeldRows(owed, "claims")}),
        deleted as (
          delete from ${owed}.deliveries delivery
          where delivery.ctid = any(array(select ctid from locked))
          returning delivery.*
        ),
        archived as (
          insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
          select ${HISTORY_COLUMNS}, attempts + 1, ${now} from deleted
          returning id
        )
        select ${columns}
        from claims
        cross join lateral json_array_elements_text(claims.ids) requested(id)
        where requested.id::bigint not in (select id from archived)`,
      columns: { id: text("requested.id") },
    }),

    /** Like `succeed`, without the copy to `history`. */
    forgetSucceeded: statement({
      name: "forget_succeeded",
      mayInline: true,
      parameters: { fences: FENCES_BY_CLAIM },
      sql: ({ fences }, columns) => `
        with claims as materialized (select * from ${claimsIn(fences)}),
        locked as materialized (${lockHeldRows(owed, "claims")}),
        deleted as (
          delete from ${owed}.deliveries delivery
          where delivery.ctid = any(array(select ctid from locked))
          returning delivery.id
        )
        select ${columns}
        from claims
        cross join lateral json_array_elements_text(claims.ids) requested(id)
        where requested.id::bigint not in (select id from deleted)`,
      columns: { id: text("requested.id") },
    }),

    /** Records any mix of outcomes, and returns the exceptions. Never waits for a lock. */
    settle: statement({
      name: "settle",
      parameters: { settlements: SETTLEMENTS, now: parameter.clock },
      sql: ({ settlements, now }, columns) =>
        recordOutcomes(owed, {
          settlements,
          lock: "for no key update skip locked",
          recordedAt: now,
          delaysFrom: now,
          selectList: columns,
        }),
      columns: EXCEPTION_COLUMNS,
    }),

    /**
     * Says why settlements were missed. Locks nothing.
     *
     * - `busy`: the claim still holds the row, so the caller can try again.
     * - `already`: this claim has settled the row, which keeps its fence. The reply to an earlier write was lost.
     * - `lost`: the row has been claimed again or reopened, whether or not this claim settled it before that.
     * - `gone`: the row was deleted, as a forgotten success is.
     */
    classify: statement({
      name: "classify",
      plan: "each execution",
      parameters: { fences: parameter.json((fences: readonly Fence[]) => fences.map(fenceJson)) },
      sql: ({ fences }, columns) => `
        select ${columns}
        from json_to_recordset(${fences}) as fence(id bigint, claimed_by text, claimed_at timestamptz)
        left join lateral (
          select * from ${owed}.deliveries where id = fence.id limit 1
        ) delivery on true
        left join lateral (
          select * from ${owed}.history where id = fence.id order by succeeded_at desc limit 1
        ) success on true`,
      columns: {
        id: text("fence.id"),
        answer: text<Answer>(`case
          when delivery.id is not null then case
            when delivery.claimed_by is distinct from fence.claimed_by
              or delivery.claimed_at is distinct from fence.claimed_at then 'lost'
            when delivery.completed_at is null and delivery.leased_until is not null then 'busy'
            else 'already'
          end
          when success.id is not null then case
            when success.claimed_by = fence.claimed_by and success.claimed_at = fence.claimed_at then 'already'
            else 'lost'
          end
          else 'gone'
        end`),
      },
    }),

    /**
     * Extends leases, and returns the rows whose claims still hold. A locked row, which no other relay can claim
     * either, is returned but not renewed. Never shortens a lease, which a test's clock may have set in the future.
     *
     * A parked delivery is one that waits in an external task queue.
     * `fragments/planner.ts` explains the `limit` clauses.
     */
    renew: statement({
      name: "renew",
      mayInline: true,
      parameters: { renewals: RENEWALS, now: parameter.clock },
      sql: ({ renewals, now }, columns) => `
        with renewals as materialized (
          select *
          from json_to_recordset(${renewals}) as renewal(
            id bigint, claimed_by text, claimed_at timestamptz, lease_ms float8, is_parked boolean
          )
          ${LOW_ROW_ESTIMATE}
        ),
        locked as materialized (
          select renewal.id, renewal.is_parked,
            greatest(held.leased_until, ${now} + renewal.lease_ms * interval '1 millisecond') as leased_until
          from renewals renewal
          cross join lateral (
            select delivery.leased_until
            from ${owed}.deliveries delivery
            where ${isHeldByClaim("delivery", fenceIn("renewal"))}
            limit 1
            for no key update skip locked
          ) held
          ${LOW_ROW_ESTIMATE}
        ),
        renewed as (
          update ${owed}.deliveries delivery
          set leased_until = locked.leased_until,
            -- Parking moves the row out of the way of claims; see isParked. Other renewals change no indexed column.
            available_at = case when locked.is_parked then locked.leased_until else delivery.available_at end
          from locked
          where ${equalsByIndex("delivery.id", "locked.id")}
          returning delivery.id
        )
        select ${columns}
        from renewals renewal
        cross join lateral (
          select 1
          from ${owed}.deliveries delivery
          where ${isHeldByClaim("delivery", fenceIn("renewal"))}
          limit 1
        ) held_in_snapshot`,
      columns: { id: text("renewal.id"), isRenewed: flag("renewal.id in (select id from renewed)") },
    }),

    /**
     * Releases a worker's claims other than `heldIds`, and skips locked rows. Clears `claimed_by`, so that `classify`
     * calls a late settlement lost, not already recorded.
     */
    releaseUnknown: statement({
      name: "release_unknown",
      parameters: { worker: parameter.text, heldIds: parameter.array("bigint") },
      sql: ({ worker, heldIds }) => `
        with unknown_claims as materialized (
          select delivery.id
          from ${owed}.deliveries delivery
          where delivery.completed_at is null
            and delivery.leased_until is not null
            and delivery.claimed_by = ${worker}
            -- Keeps the claim of a row that waits in a task queue. Parking made it due after its claim.
            and delivery.available_at <= delivery.claimed_at
            and delivery.id <> all(${heldIds})
          for no key update skip locked
        )
        update ${owed}.deliveries delivery
        set leased_until = null, claimed_by = null
        where delivery.id = any(array(select unknown_claims.id from unknown_claims))
        returning 1`,
    }),

    /** The database's character encoding, which decides what an outcome's error text may contain. */
    encoding: statement({
      name: "encoding",
      sql: (_, columns) => `select ${columns}`,
      columns: { encoding: text("getdatabaseencoding()") },
    }),
  };
}

/** Locks the rows that the claims in a CTE still hold, with one index scan per claim, and selects their `ctid`s. */
function lockHeldRows(owed: string, claims: string): string {
  return `
    select held.ctid
    from ${claims} claim
    cross join lateral (
      select delivery.ctid
      from ${owed}.deliveries delivery
      where ${isHeldByClaim("delivery", anyFenceIn("claim"))}
      for no key update skip locked
    ) held`;
}

/** How the uses of `recordOutcomes` differ. */
interface OutcomeSql {
  /** A parameter of the type `SETTLEMENTS`. */
  readonly settlements: string;
  readonly lock: "for no key update" | "for no key update skip locked";
  /** The time that is stored with each outcome. */
  readonly recordedAt: string;
  /** The time from which retry delays count. */
  readonly delaysFrom: string;
  /** A select list over `exceptions (id, is_cancelled)`; see `SettlementException`. */
  readonly selectList: string;
}

/** A settlement that a statement did not record as it was given. */
export interface SettlementException {
  readonly id: string;
  /** If true, it was recorded as cancelled, on request. Otherwise it was missed. */
  readonly isCancelled?: boolean;
}

/** The columns of a `SettlementException`. */
export const EXCEPTION_COLUMNS = { id: text("exceptions.id"), isCancelled: flag("exceptions.is_cancelled") };

/** The statement that records any mix of outcomes. After a request to cancel, any but a success ends as cancelled. */
export function recordOutcomes(
  owed: string,
  { settlements, lock, recordedAt, delaysFrom, selectList }: OutcomeSql,
): string {
  return `
    with settlements as materialized (
      select *
      from json_to_recordset(${settlements}) as settlement(
        id bigint, claimed_by text, claimed_at timestamptz, status text, added_attempts int, delay_ms float8,
        due_at timestamptz, error text, is_final boolean, is_forgotten boolean, failure jsonb
      )
      ${LOW_ROW_ESTIMATE}
    ),
    locked as materialized (
      select settlement.*, ${cancelReasonOf(`${owed}.cancellations`, "settlement.id")} as cancel_reason
      from settlements settlement
      cross join lateral (
        select 1
        from ${owed}.deliveries delivery
        where ${isHeldByClaim("delivery", fenceIn("settlement"))}
        limit 1
        ${lock}
      ) held
      ${LOW_ROW_ESTIMATE}
    ),
    deleted as (
      delete from ${owed}.deliveries delivery
      where delivery.id = any(array(select id from locked where status = 'succeeded'))
      returning delivery.*
    ),
    archived as (
      insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
      select ${HISTORY_COLUMNS}, attempts + 1, ${recordedAt}
      from deleted
      where id <> all(array(select id from locked where is_forgotten))
    ),
    updated as (
      update ${owed}.deliveries delivery
      set status = case
          when outcome.cancel_reason is null then coalesce(outcome.status, delivery.status)
          else 'cancelled'
        end,
        attempts = delivery.attempts + outcome.added_attempts,
        leased_until = null,
        available_at = coalesce(
          outcome.due_at, ${delaysFrom} + outcome.delay_ms * interval '1 millisecond', delivery.available_at
        ),
        due_at = coalesce(outcome.due_at, delivery.due_at),
        completed_at = case when outcome.is_final or outcome.cancel_reason is not null then ${recordedAt} end,
        last_error = coalesce(outcome.cancel_reason, outcome.error, delivery.last_error),
        failures = ${appendFailure("delivery.failures", "outcome.failure", recordedAt)}
      from locked outcome
      where outcome.status is distinct from 'succeeded'
        and ${equalsByIndex("delivery.id", "outcome.id")}
      returning delivery.id, delivery.status = 'cancelled' and outcome.status is distinct from 'cancelled' as is_cancelled
    )
    select ${selectList}
    from (
      select id, false as is_cancelled from settlements
      except
      (select id, false from deleted union all select id, false from updated)
      union all
      select id, true from updated where is_cancelled
    ) exceptions`;
}

/** Fences as one JSON record per claim. Rows that were claimed together differ only by id, so this is compact. */
export const FENCES_BY_CLAIM: parameter.Type<readonly Fence[]> = parameter.json((fences) =>
  byClaim(fences).map(({ claimedBy, claimedAt, ids }) => ({ claimed_by: claimedBy, claimed_at: stamp(claimedAt), ids }))
);

/** The records of a `FENCES_BY_CLAIM` parameter as a table. */
export function claimsIn(fences: string): string {
  return `rows from (json_to_recordset(${fences}) as (claimed_by text, claimed_at timestamptz, ids json))`;
}

/** A fence that matches each delivery of a row of `claimsIn`. */
export function anyFenceIn(claim: string): ParameterSql<Fence> {
  const ids = `array(select listed.id::bigint from json_array_elements_text(${claim}.ids) listed(id))`;
  return { ...fenceIn(claim), id: `any(${ids})` };
}

/** Settlements as JSON records. A field that is omitted leaves its column as it is. */
export const SETTLEMENTS: parameter.Type<readonly FencedSettlement[]> = parameter.json((settlements) =>
  settlements.map(({ fence, settlement }) => {
    const { status, attempts, delayMs, dueAt, error, completes } = columnsOf(settlement);
    return {
      ...fenceJson(fence),
      status: status ?? undefined,
      added_attempts: attempts,
      delay_ms: delayMs ?? undefined,
      due_at: stampOrNull(dueAt) ?? undefined,
      // Postgres rejects NUL and lone surrogates, and an error's text must not prevent recording it.
      error: error?.replaceAll("\0", "").toWellFormed(),
      is_final: completes,
      is_forgotten: isForgotten({ settlement }) || undefined,
      failure: "failure" in settlement ? settlement.failure : undefined,
    };
  })
);

const RENEWALS: parameter.Type<readonly Renewal[]> = parameter.json((renewals) =>
  renewals.map(({ fence, leaseMs, parked }) => ({ ...fenceJson(fence), lease_ms: leaseMs, is_parked: parked ?? false }))
);
