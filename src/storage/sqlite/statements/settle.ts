/**
 * The statements that record the outcome of a claimed delivery, or extend or release its lease. Every write of an
 * outcome checks the claim's fence under the file's write lock; see `fragments/leases.ts`.
 *
 * `not indexed` still allows lookups by id, and leaves the planner no other choice. It cannot see how short a JSON list
 * is, and might otherwise read the whole index of owed rows.
 */
import type { Fence, FencedSettlement } from "../../contract/settlement.ts";
import { type ClaimedTogether, columnsOf, failureJson, type SettlementColumns } from "../../sql/settle.ts";
import { instant, json, nullable, text } from "../../sql/columns.ts";
import type { Renewal } from "../../contract/backend.ts";
import { appendFailure } from "./failures.ts";
import { FENCE_PARAMETERS, FENCES, hasFence, isHeld, isHeldByClaim, isParked } from "./fragments/leases.ts";
import { CLOCK, microseconds } from "./fragments/time.ts";
import * as parameter from "./parameter.ts";
import { shapeOf } from "./shapes.ts";
import { statement } from "./statement.ts";
import type { Tables } from "./tables.ts";
import { cancelReasonOf } from "../../sql/cancellation.ts";

/**
 * Fences, grouped by the claim that made them. Statements take this list already encoded, so that they can share it.
 */
export const CLAIMS = shapeOf<ClaimedTogether>()({
  claimedAt: (claim) => claim.claimedAt,
  claimedBy: (claim) => claim.claimedBy,
  ids: (claim) => claim.ids.map(BigInt),
});

/** What `settle` writes to the row of one claim. */
export interface Outcome extends SettlementColumns {
  readonly fence: Fence;
  /** The JSON of a new entry for the attempt history. */
  readonly failure: string | null;
}

/** Prepares a settlement for the statement `settle`. */
export function outcomeOf({ fence, settlement }: FencedSettlement): Outcome {
  return { fence, failure: failureJson(settlement), ...columnsOf(settlement) };
}

const OUTCOMES = shapeOf<Outcome>()({
  id: (outcome) => BigInt(outcome.fence.id),
  claimedAt: (outcome) => outcome.fence.claimedAt,
  claimedBy: (outcome) => outcome.fence.claimedBy,
  status: (outcome) => outcome.status,
  attemptsUsed: (outcome) => outcome.attempts,
  delay: (outcome) => outcome.delayMs === null ? null : microseconds(outcome.delayMs),
  dueAt: (outcome) => outcome.dueAt,
  error: (outcome) => outcome.error,
  completes: (outcome) => outcome.completes,
  failure: (outcome) => outcome.failure,
});

const RENEWALS = shapeOf<Renewal>()({
  id: (renewal) => BigInt(renewal.fence.id),
  claimedAt: (renewal) => renewal.fence.claimedAt,
  claimedBy: (renewal) => renewal.fence.claimedBy,
  lease: (renewal) => microseconds(renewal.leaseMs),
  parks: (renewal) => renewal.parked ?? false,
});

/** CTEs that expand a list of `CLAIMS` into the table `fence (id, claimed_at, claimed_by)`. */
function fenceTable(claims: string): string {
  const { claimedAt, claimedBy, ids } = CLAIMS.fieldsOf("value");
  return `
    -- Materialized, so that a claim's fields are parsed once, not for each of its rows.
    claim as materialized (
      select ${claimedAt} as claimed_at, ${claimedBy} as claimed_by, ${ids} as ids
      from json_each(${claims})
    ),
    fence as (
      select listed.value as id, claim.claimed_at, claim.claimed_by
      from claim
      cross join json_each(claim.ids) listed
    )`;
}

/** Whether a row is held by one of the claims in a table of fences. */
function isHeldByOneOf(row: string, fences: string): string {
  return `(${row}.id, ${row}.claimed_at, ${row}.claimed_by) in (select id, claimed_at, claimed_by from ${fences})
    and ${isHeld(row)}`;
}

/** The same text as `claimKey`. An id would not do: a request may list one row under two claims. */
function claimKeyOf(id: string, claimedAt: string): string {
  return `${id} || ' ' || ${claimedAt}`;
}

/** Builds the statements of `settle`, `acknowledge`, `renew` and `releaseUnknown`. */
export function settleStatements({ deliveries, cancellations, owedIndex }: Tables) {
  return {
    /**
     * Returns the claims that no longer hold their rows. It runs before the writes below and under the same lock, so
     * they apply to exactly the other claims. A RETURNING clause would nearly double the cost of those writes.
     */
    unheld: statement({
      parameters: { claims: parameter.text },
      sql: ({ claims }, columns) => {
        const fence = { id: "fence.id", claimedAt: "fence.claimed_at", claimedBy: "fence.claimed_by" };
        return `
          with ${fenceTable(claims)}
          select ${columns}
          from fence
          where not exists (select 1 from ${deliveries} delivery where ${isHeldByClaim("delivery", fence)})`;
      },
      columns: { claimKeys: json<string[]>(`json_group_array(${claimKeyOf("fence.id", "fence.claimed_at")})`) },
    }),

    /** Records successes. */
    succeed: statement({
      parameters: { claims: parameter.text, now: parameter.clock },
      sql: ({ claims, now }) => `
        with ${fenceTable(claims)}
        update ${deliveries} as delivery not indexed
        set status = 'succeeded', attempts = attempts + 1, completed_at = ${now}, leased_until = null
        where ${isHeldByOneOf("delivery", "fence")}`,
    }),

    /** Deletes successful deliveries of which no record is to be kept. */
    forgetSucceeded: statement({
      parameters: { claims: parameter.text },
      sql: ({ claims }) => `
        with ${fenceTable(claims)}
        delete from ${deliveries} as delivery not indexed
        where ${isHeldByOneOf("delivery", "fence")}`,
    }),

    /**
     * Records all other outcomes, as cancelled if that was requested. Delays are added to the database's clock, so a
     * relay's clock may be wrong.
     */
    settle: statement({
      parameters: { outcomes: OUTCOMES, now: parameter.clock },
      sql: ({ outcomes, now }, columns) => {
        const outcome = OUTCOMES.fieldsOf("listed.value");
        const cancelReason = cancelReasonOf(cancellations, "delivery.id");
        return `
          update ${deliveries} as delivery not indexed
          set status = case when ${cancelReason} is null then coalesce(${outcome.status}, status) else 'cancelled' end,
            attempts = attempts + (${outcome.attemptsUsed}),
            available_at = coalesce(${outcome.dueAt}, ${now} + (${outcome.delay}), available_at),
            due_at = coalesce(${outcome.dueAt}, due_at),
            completed_at = case when (${outcome.completes}) or ${cancelReason} is not null then ${now} end,
            failures = ${appendFailure("failures", `(${outcome.failure})`, now)},
            last_error = coalesce(${cancelReason}, ${outcome.error}, last_error),
            leased_until = null
          from json_each(${outcomes}) listed
          where ${isHeldByClaim("delivery", outcome)}
          returning ${columns}`;
      },
      columns: { id: text("cast(id as text)"), status: text("status") },
    }),

    /** Reads the last claim of each row, from which the caller can tell why its own claim was `unheld`. */
    classify: statement({
      parameters: { ids: parameter.ids },
      sql: ({ ids }, columns) => `
        select ${columns}
        from ${deliveries}
        where id in (select value from json_each(${ids}))`,
      columns: { id: text("id"), claimedBy: nullable(text("claimed_by")), claimedAt: nullable(instant("claimed_at")) },
    }),

    /**
     * Writes a success at the start of a receiver's transaction, and returns a row if the claim held. Nobody sees the
     * success unless the receiver's work commits. It takes one row, since preparing `succeed` costs more than the
     * write.
     */
    succeedAhead: statement({
      parameters: FENCE_PARAMETERS,
      sql: (fence) => `
        update ${deliveries} as delivery
        set status = 'succeeded', attempts = attempts + 1, completed_at = ${CLOCK}, leased_until = null
        where ${isHeldByClaim("delivery", fence)}
        returning 1`,
    }),

    /** Like `succeedAhead`, for a delivery of which no record is to be kept. */
    forgetAhead: statement({
      parameters: FENCE_PARAMETERS,
      sql: (fence) => `
        delete from ${deliveries} as delivery
        where ${isHeldByClaim("delivery", fence)}
        returning 1`,
    }),

    /** Corrects the time that `succeedAhead` wrote, after slow work. */
    stampSuccess: statement({
      parameters: FENCE_PARAMETERS,
      sql: (fence) => `
        update ${deliveries} as delivery
        set completed_at = ${CLOCK}
        where ${hasFence("delivery", fence)} and delivery.status = 'succeeded'`,
    }),

    /**
     * Returns a row for each claim that still holds. It takes no lock: the caller's transaction has the whole file's.
     */
    lockFence: statement({
      parameters: { fences: FENCES },
      sql: ({ fences }) => `
        select 1
        from json_each(${fences}) listed
        cross join ${deliveries} delivery
        where ${isHeldByClaim("delivery", FENCES.fieldsOf("listed.value"))}`,
    }),

    /**
     * Extends leases, and returns the claims that still held. It also runs with this process's commits; see
     * `LeaseTracker`. It never shortens a lease, which would free a claim that a test made with a future clock.
     */
    renew: statement({
      parameters: { renewals: RENEWALS, now: parameter.clock },
      sql: ({ renewals, now }, columns) => {
        const renewal = RENEWALS.fieldsOf("listed.value");
        const leaseEnd = `max(leased_until, ${now} + (${renewal.lease}))`;
        return `
          update ${deliveries} as delivery not indexed
          set leased_until = ${leaseEnd},
            -- A row that goes to a task queue becomes due when its lease ends, so that claims need not read past it.
            available_at = case when ${renewal.parks} then ${leaseEnd} else available_at end
          from json_each(${renewals}) listed
          where ${isHeldByClaim("delivery", renewal)}
          returning ${columns}`;
      },
      columns: { claimKey: text(claimKeyOf("id", "claimed_at")) },
    }),

    /**
     * Runs before a long transaction commits, and adds its duration to every lease that was live at its start. No
     * process could renew while it held the file, so the next claim would otherwise take rows that are still running.
     */
    extend: statement({
      parameters: { heldMs: parameter.shortDuration },
      sql: ({ heldMs }) => `
        update ${deliveries} as delivery
        set leased_until = leased_until + ${heldMs},
          available_at = case when ${isParked("delivery")} then available_at + ${heldMs} else available_at end
        where delivery.id in (
          select leased.id
          from ${deliveries} leased indexed by ${owedIndex}
          where leased.completed_at is null and leased.leased_until > ${CLOCK} - ${heldMs}
        )`,
    }),

    /**
     * Releases a worker's claims other than `heldIds`. Clears `claimed_by`, so that a late settlement is answered with
     * "lost", not "already". The index keeps it from reading settled rows.
     */
    releaseUnknown: statement({
      parameters: { worker: parameter.text, heldIds: parameter.list },
      sql: ({ worker, heldIds }) => `
        update ${deliveries}
        set leased_until = null, claimed_by = null
        where id in (
            select claimed.id
            from ${deliveries} claimed indexed by ${owedIndex}
            where claimed.completed_at is null
              and claimed.claimed_by = ${worker}
              and claimed.leased_until is not null
              -- Keeps the claim of a row that waits in a task queue. Parking made it due after its claim.
              and claimed.available_at <= claimed.claimed_at
          )
          and id not in (select held.value from json_each(${heldIds}) held)
        returning 1 as row`,
    }),
  };
}
