import { nowOr, type Provided, type Tables } from "./shared.ts";

/** Statements that cancel owed deliveries. */
export interface CancelStatements extends Provided<"cancellable"> {
  readonly cancelOwed: string;
}

/** The statements of `cancellable` and `cancel`. */
export function cancelStatements({ events, deliveries, owedIndex, eventIndex }: Tables): CancelStatements {
  const isIdle = (now: string) => `completed_at is null and (leased_until is null or leased_until <= ${now})`;
  const listed = (column: string, parameter: number) => `${column} in (select value from json_each(?${parameter}))`;
  const hasName = `exists (select 1 from ${events} e where e.id = d.event_id and e.name = ?6)`;

  return {
    // ?1 now, ?2 last id of the previous page, ?3 limit, ?4 JSON of receivers, ?5 JSON of event ids, ?6 event name, ?7
    // JSON of ids, ?8 owed at, ?9 target. Unused filters are omitted and the narrowest index is forced, to skip
    // settled rows.
    cancellable: (_now, _after, _limit, receivers, eventIds, eventName, ids) => `
    select cast(id as text) as row from ${deliveries} d ${
      ids ? "not indexed" : `indexed by ${eventIds ? eventIndex : owedIndex}`
    }
    where ${isIdle(nowOr(1))} and id > coalesce(?2, 0)
      and ${receivers ? listed("receiver_key", 4) : "?4 is null"}
      and ${eventIds ? listed("event_id", 5) : "?5 is null"}
      and ${eventName == null ? "?6 is null" : hasName}
      and ${ids ? listed("id", 7) : "?7 is null"}
      and (?8 is null or owed_since <= ?8) and (?9 is null or target = ?9)
    order by id limit ?3`,

    // ?1 JSON of ids, ?2 now, ?3 reason. Clears `claimed_by`, so that a late settlement gets "lost", not "already".
    // Keeps `claimed_at`, which the next claim must exceed if the row is reopened.
    cancelOwed: `
    update ${deliveries} not indexed set status = 'cancelled', completed_at = ${nowOr(2)}, last_error = ?3,
      claimed_by = null, leased_until = null
    where ${listed("id", 1)} and ${isIdle(nowOr(2))}
    returning cast(id as text) as row`,
  };
}
