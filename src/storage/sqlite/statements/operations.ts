import { isIntact, nowOr, resetToPending, type Tables } from "./fragments.ts";

/** The statements of `requeue`, `retry` and `cancel`. */
export function operationStatements({ events, deliveries }: Tables) {
  // The lease excludes rows that were claimed early, and rows parked with a task backend.
  const isWaiting = (now: string) =>
    `completed_at is null and available_at > ${now} and coalesce(leased_until <= ${now}, true)`;

  return {
    // ?1 JSON of ids, ?2 now. Rows that are no longer dead are unchanged, as are their claims.
    requeue: `
    update ${deliveries} as d not indexed set ${resetToPending(nowOr(2))}
    where id in (select value from json_each(?1)) and status = 'dead'
      and exists (select 1 from ${events} e where e.id = d.event_id and ${isIntact("e")})
    returning 1 as row`,

    // ?1 JSON of [id, available at], ?2 now.
    retry: `
    update ${deliveries} as d not indexed set available_at = ${nowOr(2)}, due_at = min(due_at, ${nowOr(2)})
    where (id, available_at) in (select value ->> 0, value ->> 1 from json_each(?1)) and ${isWaiting(nowOr(2))}
    returning 1 as row`,

    // ?1 JSON of ids, ?2 now, ?3 reason. Clears `claimed_by`, so that a late settlement gets "lost", not "already".
    // Keeps `claimed_at`, which the next claim must exceed if the row is reopened.
    cancelOwed: `
    update ${deliveries} not indexed set status = 'cancelled', completed_at = ${nowOr(2)}, last_error = ?3,
      claimed_by = null, leased_until = null
    where id in (select value from json_each(?1)) and completed_at is null
      and (leased_until is null or leased_until <= ${nowOr(2)})
    returning cast(id as text) as row`,
  };
}
