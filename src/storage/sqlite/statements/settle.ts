import { CLAIM, FENCE, part, RENEWAL, SETTLEMENT } from "../shapes.ts";
import { CLOCK, nowOr, type Tables } from "./fragments.ts";
import { appendFailure } from "./failures.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** The statements of `settle`, `acknowledge`, `renew` and `releaseUnknown`. */
export function settleStatements({ deliveries, owedIndex }: Tables) {
  // Same format as `claimKey`. A request may list a row under two claims, of which only one is held.
  const claim = "cast(id as text) || ' ' || claimed_at as row";
  const settled = (name: typeof SETTLEMENT[number]) => part("s.value", SETTLEMENT, name);
  const fence = (name: typeof FENCE[number]) => part("f.value", FENCE, name);
  const renewed = (name: typeof RENEWAL[number]) => part("r.value", RENEWAL, name);

  // The fence is (claimed_by, claimed_at) plus a lease, expired or not. A null lease means settled or released.
  const isHeld = "completed_at is null and leased_until is not null";
  // ?1 JSON of claims and their row ids. Materialized, so that a claim's fields are parsed once rather than per row.
  const claimed = (name: typeof CLAIM[number]) => part("c.value", CLAIM, name);
  const fences = `
    with c as materialized (
      select ${claimed("claimedAt")} as at, ${claimed("claimedBy")} as worker, ${claimed("ids")} as ids
      from json_each(?1) c),
    f as (select i.value as id, c.at, c.worker from c cross join json_each(c.ids) i)`;
  const underItsClaim = `where (id, claimed_at, claimed_by) in (select id, at, worker from f) and ${isHeld}`;
  const ofOneClaim = "where id = ?1 and claimed_by = ?2 and claimed_at = ?3";

  return {
    // Returns the `claimKey`s that are no longer held. Runs before the writes, under the same lock. RETURNING each
    // written row instead would cost nearly as much as the write.
    unheld: `${fences}
    select json_group_array(f.id || ' ' || f.at) as row from f where not exists (
      select 1 from ${deliveries} where id = f.id and claimed_at = f.at and claimed_by = f.worker and ${isHeld})`,
    succeed: `${fences}
    update ${deliveries} not indexed set status = 'succeeded', attempts = attempts + 1, completed_at = ${nowOr(2)},
      leased_until = null
    ${underItsClaim}`,
    forgetSucceeded: `${fences}
    delete from ${deliveries} not indexed ${underItsClaim}`,
    // All other outcomes. Delays are added to the database clock, so relay clock skew has no effect.
    settle: `
    update ${deliveries} as d not indexed set status = coalesce(${settled("status")}, status),
      attempts = attempts + (${settled("attempts")}),
      available_at = coalesce(${settled("dueAt")}, ${nowOr(2)} + (${settled("delay")}), available_at),
      due_at = coalesce(${settled("dueAt")}, due_at),
      completed_at = case when ${settled("completes")} then ${nowOr(2)} end,
      failures = ${appendFailure("failures", `(${settled("failure")})`, nowOr(2))},
      last_error = coalesce(${settled("error")}, last_error), leased_until = null
    from json_each(?1) s
    where d.id = ${settled("id")} and claimed_at = ${settled("claimedAt")} and claimed_by = ${settled("claimedBy")}
      and ${isHeld}`,
    // Explains claims that were not held: the row is gone, was settled under this claim (a response was lost), or was
    // claimed again.
    classify: `
    select json_array(cast(id as text), claimed_by, cast(claimed_at as text)) as row
    from ${deliveries} where id in (select value from json_each(?1))`,

    // ?1 id, ?2 claimed by, ?3 claimed at. Writes the success before the receiver's work; `stampSuccess` corrects the
    // time after slow work. Single-row, because preparing the list form costs more than the write.
    succeedAhead: `
    update ${deliveries} set status = 'succeeded', attempts = attempts + 1, completed_at = ${CLOCK}, leased_until = null
    ${ofOneClaim} and ${isHeld} returning 1 as row`,
    forgetAhead: `
    delete from ${deliveries} ${ofOneClaim} and ${isHeld} returning 1 as row`,
    stampSuccess: `update ${deliveries} set completed_at = ${CLOCK} ${ofOneClaim} and status = 'succeeded'`,

    // No row lock is needed: the transaction locks the whole file.
    lockFence: `
    select 'held' as row from json_each(?1) f cross join ${deliveries} d
    where d.id = ${fence("id")} and claimed_at = ${fence("claimedAt")} and claimed_by = ${fence("claimedBy")}
      and completed_at is null and leased_until is not null`,

    // Also runs with this process's commits; see `LeaseTracker`. Never shortens a lease, which would free a claim made
    // with a test's future clock. Only parked rows move in the queue.
    renew: `
    update ${deliveries} as d not indexed set
      leased_until = max(leased_until, ${nowOr(2)} + (${renewed("lease")})),
      available_at = case when ${renewed("parked")} then max(leased_until, ${nowOr(2)} + (${renewed("lease")}))
        else available_at end
    from json_each(?1) r
    where d.id = ${renewed("id")} and claimed_at = ${renewed("claimedAt")} and claimed_by = ${renewed("claimedBy")}
      and completed_at is null and leased_until is not null
    returning ${claim}`,
    // ?1 the transaction's duration in microseconds. No process could renew during that time, so leases are extended by
    // it; otherwise the next claim would take running rows. Parked rows stay parked.
    extend: `
    update ${deliveries} set leased_until = leased_until + ?1,
      available_at = case when available_at = leased_until then available_at + ?1 else available_at end
    where id in (select id from ${deliveries} indexed by ${owedIndex}
      where completed_at is null and leased_until > ${CLOCK} - ?1)`,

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
