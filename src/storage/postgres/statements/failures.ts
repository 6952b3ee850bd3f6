import { FIRST_FAILURES_KEPT, MAX_FAILURES } from "../../shared/settle.ts";
import type { Schema } from "./fragments.ts";

/**
 * The history `stored` with `entry` appended, unless that is null. A deferral replaces a deferral directly before it, so
 * that an outage does not grow every waiting row.
 */
export function appendFailure(stored: string, entry: string, now: string): string {
  return `case when ${entry} is null then ${stored} else
      case when ${entry} ->> 'outcome' = 'deferred' and ${stored} -> -1 ->> 'outcome' = 'deferred' then ${stored} - -1
        when jsonb_array_length(${stored}) >= ${MAX_FAILURES} then ${stored} - ${FIRST_FAILURES_KEPT}
        else coalesce(${stored}, '[]') end
      || ${stamped(entry, `coalesce((${stored} -> -1 ->> 'sequence')::bigint, 0) + 1`, now)} end`;
}

/** The history of a new row: only `entry`, or null if that is null. */
export function firstFailure(entry: string, now: string): string {
  return `'[]'::jsonb || ${stamped(entry, "1", now)}`;
}

function stamped(entry: string, sequence: string, now: string): string {
  return `(${entry} || jsonb_build_object('sequence', ${sequence}, 'at', floor(extract(epoch from ${now}) * 1000)))`;
}

/** Builds a schema's statements for the attempt history. */
export function failureStatements({ owed, named }: Schema) {
  const failuresWhere = (condition: string): string => `
select id::text, failures::text from ${owed}.deliveries where ${condition} and failures is not null
union all
select id::text, failures::text from ${owed}.history where ${condition} and failures is not null`;

  return {
    // $1 event id.
    failuresOfEvent: named("failures_of_event", failuresWhere("event_id = $1::text::uuid")),

    // $1 event id, $2 delivery id.
    failuresOfDelivery: named(
      "failures_of_delivery",
      failuresWhere("event_id = $1::text::uuid and id = $2::text::bigint"),
    ),
  };
}
