import { nowOr, type Tables } from "./shared.ts";

/** Which parts of a `CancelFilter` are given. */
export interface CancelBy {
  readonly receiverKeys: boolean;
  readonly eventIds: boolean;
  readonly eventName: boolean;
  readonly deliveryIds: boolean;
}

/** Statements that cancel owed deliveries. */
export interface CancelStatements {
  readonly cancellable: (by: CancelBy) => string;
  readonly cancelOwed: string;
}

/** The statements of `cancellable` and `cancel`. */
export function cancelStatements({ events, deliveries, owedIndex, eventIndex }: Tables): CancelStatements {
  const isIdle = (now: string) => `completed_at is null and (leased_until is null or leased_until <= ${now})`;
  const listed = (column: string, parameter: number) => `${column} in (select value from json_each(?${parameter}))`;

  return {
    // ?1 now, ?2 last id of the previous page, ?3 limit, ?4 JSON of receivers, ?5 JSON of event ids, ?6 event name, ?7
    // JSON of ids, ?8 owed at, ?9 target. Unused filters are omitted and the narrowest index is forced, to skip
    // settled rows.
    cancellable: (by) => `
    select cast(id as text) as row from ${deliveries} d ${
      by.deliveryIds ? "not indexed" : `indexed by ${by.eventIds ? eventIndex : owedIndex}`
    }
    where ${isIdle(nowOr(1))} and id > coalesce(?2, 0)
      and ${by.receiverKeys ? listed("receiver_key", 4) : "?4 is null"}
      and ${by.eventIds ? listed("event_id", 5) : "?5 is null"}
      and ${by.eventName ? `exists (select 1 from ${events} e where e.id = d.event_id and e.name = ?6)` : "?6 is null"}
      and ${by.deliveryIds ? listed("id", 7) : "?7 is null"}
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
