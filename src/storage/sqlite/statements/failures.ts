import { FIRST_FAILURES_KEPT, MAX_FAILURES } from "../../shared/settle.ts";
import type { Tables } from "./fragments.ts";

/**
 * The history `stored` with `entry` appended, unless that is null. A deferral replaces a deferral directly before it, so
 * that an outage does not grow every waiting row.
 */
export function appendFailure(stored: string, entry: string, now: string): string {
  return `iif(${entry} is null, ${stored}, json_insert(
        case when ${entry} ->> 'outcome' = 'deferred' and ${stored} ->> '$[#-1].outcome' = 'deferred'
            then json_remove(${stored}, '$[#-1]')
          when json_array_length(${stored}) >= ${MAX_FAILURES} then json_remove(${stored}, '$[${FIRST_FAILURES_KEPT}]')
          else coalesce(${stored}, '[]') end,
        '$[#]', ${stamped(entry, `coalesce(${stored} ->> '$[#-1].sequence', 0) + 1`, now)}))`;
}

/** The history of a new row: only `entry`, or null if that is null. */
export function firstFailure(entry: string, now: string): string {
  return `iif(${entry} is null, null, json_array(${stamped(entry, "1", now)}))`;
}

function stamped(entry: string, sequence: string, now: string): string {
  return `json_set(${entry}, '$.sequence', ${sequence}, '$.at', ${now} / 1000)`;
}

/** The statements of the attempt history. */
export function failureStatements({ deliveries }: Tables) {
  return {
    // ?1 event id, ?2 receiver and ?3 target digest of the cursor, ?4 limit.
    failuresOfEvent: `
    select json_array(cast(id as text), json(failures), receiver_key, hex(target_digest)) as row
    from ${deliveries}
    where event_id = ?1 and (receiver_key, target_digest) > (?2, unhex(?3)) and failures is not null
    order by receiver_key, target_digest limit ?4`,

    // ?1 delivery id.
    failuresOfDelivery: `select failures as row from ${deliveries} where id = ?1 and failures is not null`,
  };
}
