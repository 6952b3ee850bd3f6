import type { List, Optional } from "../../sql/queries.ts";
import { HAS_ENDED, isIntact, nowOr, type Provided, resetToPending, summaryRow, type Tables } from "./shared.ts";

/** Statements that list unsuccessful deliveries and run them again. */
export interface RequeueStatements extends Provided<"ended" | "endedOf" | "endedNamed" | "retryable"> {
  readonly requeue: string;
  readonly retry: string;
}

/** The statements of `ended`, `requeue` and `retry`. */
export function requeueStatements({ events, deliveries, endedIndex, owedIndex }: Tables): RequeueStatements {
  const records = (ids: string) => `
    select ${summaryRow(events, "completed_at")}
    from (${ids}) p cross join ${deliveries} d not indexed on d.id = p.id
    order by d.receiver_key, d.id`;
  // Matches the condition and order of the ended index, so the scan stops after one page.
  const page = (of: string) => `
      select id from ${deliveries} indexed by ${endedIndex}
      where ${HAS_ENDED} and ${of}
      order by receiver_key, status, id limit ?4`;
  const pageOf = (receiver: string, from: string) =>
    page(`receiver_key = ${receiver} and status = ?1 and id > ${from}`);
  // BETWEEN instead of `=`: the planner drops a constant from ORDER BY, which then no longer matches the index.
  const pageAfter = (receiver: string) => page(`receiver_key > ${receiver} and status between ?1 and ?1`);
  // The lease excludes rows that were claimed early, and rows parked with a task backend.
  const isWaiting = (now: string) =>
    `completed_at is null and available_at > ${now} and coalesce(leased_until <= ${now}, true)`;
  const retryable = (ids: Optional<List>, position: string) => `
      select id, receiver_key, available_at, claimed_at, owed_since, last_error
      from ${deliveries} ${ids ? "not indexed" : `indexed by ${owedIndex}`}
      where ${ids ? "id in (select value from json_each(?8))" : "?8 is null"} and ${position}
        and ${isWaiting(nowOr(1))} and (?9 or coalesce(due_at <= ${nowOr(1)}, true))
        and (?6 is null or receiver_key = ?6) and (?7 is null or target = ?7)
      order by receiver_key, available_at, id limit ?5`;

  return {
    // ?1 status, ?2 receiver and ?3 id of the previous page's last row (initially an empty key), ?4 limit. Reads the
    // rest of that receiver, then later receivers; a row-value comparison would rescan the receiver for each page.
    ended: records(`
      select id from (${pageOf("?2", "cast(?3 as integer)")}) union all select id from (${pageAfter("?2")}) limit ?4`),

    // Like `ended`, for receiver ?5.
    endedOf: records(pageOf("?5", "iif(?5 = ?2, cast(?3 as integer), iif(?5 > ?2, 0, 9223372036854775807))")),

    // Like `ended`, for the ids in JSON ?6, and receiver ?5 unless null.
    endedNamed: records(`
      select d.id from json_each(?6) i cross join ${deliveries} d not indexed on d.id = i.value
      where d.status = ?1 and (?5 is null or d.receiver_key = ?5) and (d.receiver_key, d.id) > (?2, cast(?3 as integer))
      order by d.receiver_key, d.id limit ?4`),

    // ?1 JSON of ids, ?2 now. Rows that are no longer dead are unchanged, as are their claims.
    requeue: `
    update ${deliveries} as d not indexed set ${resetToPending(nowOr(2))}
    where id in (select value from json_each(?1)) and status = 'dead'
      and exists (select 1 from ${events} e where e.id = d.event_id and ${isIntact("e")})
    returning 1 as row`,

    // ?1 now, ?2 receiver, ?3 due time and ?4 id of the previous page's last row, ?5 limit, ?6 receiver, ?7 target,
    // ?8 JSON of ids, ?9 includes scheduled rows. Reads the rest of that receiver, then later ones, like `ended`.
    retryable: (_now, _receiver, _availableAt, _id, _limit, _only, _target, ids) => `
    select json_array(cast(id as text), receiver_key, cast(available_at as text),
      cast(max(coalesce(claimed_at, 0), owed_since) as text), last_error) as row
    from (
      select * from (${retryable(ids, "receiver_key = ?2 and (available_at, id) > (?3, cast(?4 as integer))")})
      union all select * from (${retryable(ids, "?6 is null and receiver_key > ?2")}) limit ?5)
    order by receiver_key, available_at, id`,

    // ?1 JSON of [id, available at], ?2 now.
    retry: `
    update ${deliveries} as d not indexed set available_at = ${nowOr(2)}, due_at = min(due_at, ${nowOr(2)})
    where (id, available_at) in (select value ->> 0, value ->> 1 from json_each(?1)) and ${isWaiting(nowOr(2))}
    returning 1 as row`,
  };
}
