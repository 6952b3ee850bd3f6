/** Writes and reads attempt histories. A row's `failures` column is a JSON array of `FailureRecord`s, oldest first. */
import type { FailureRecord } from "../../contract/failures.ts";
import { FIRST_FAILURES_KEPT, MAX_FAILURES } from "../../sql/settle.ts";
import { json, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/**
 * The history `stored` with `entry` appended, unless that is null. A deferral replaces a deferral directly before it,
 * so that an outage does not grow every waiting row. A full history keeps its first entries and its latest ones.
 */
export function appendFailure(stored: string, entry: string, now: string): string {
  const lastEntry = `${stored} -> -1`;
  const nextSequence = `coalesce((${lastEntry} ->> 'sequence')::bigint, 0) + 1`;
  // Subtracting an index from a JSON array removes that element.
  const keptEntries = `case
    when ${entry} ->> 'outcome' = 'deferred' and ${lastEntry} ->> 'outcome' = 'deferred' then ${stored} - -1
    when jsonb_array_length(${stored}) >= ${MAX_FAILURES} then ${stored} - ${FIRST_FAILURES_KEPT}
    else coalesce(${stored}, '[]')
  end`;
  return `case
    when ${entry} is null then ${stored}
    else ${keptEntries} || ${withSequenceAndTime(entry, nextSequence, now)}
  end`;
}

/** The history of a new row: only `entry`, or null if that is null. */
export function firstFailure(entry: string, now: string): string {
  return `'[]'::jsonb || ${withSequenceAndTime(entry, "1", now)}`;
}

function withSequenceAndTime(entry: string, sequence: string, now: string): string {
  return `(${entry} || jsonb_build_object('sequence', ${sequence}, 'at', floor(extract(epoch from ${now}) * 1000)))`;
}

/** Builds the statements that read attempt histories. They lock nothing. `owed` is the schema's quoted name. */
export function failureStatements(owed: string) {
  const failureColumns = { deliveryId: text("id"), failures: json<FailureRecord[]>("failures") };

  return {
    /** The failed attempts of each delivery of an event, including deliveries that have since succeeded. */
    failuresOfEvent: statement({
      name: "failures_of_event",
      parameters: { eventId: parameter.uuid },
      sql: ({ eventId }, columns) => `
        select ${columns} from ${owed}.deliveries where event_id = ${eventId} and failures is not null
        union all
        select ${columns} from ${owed}.history where event_id = ${eventId} and failures is not null`,
      columns: failureColumns,
    }),

    /** Like `failuresOfEvent`, for one delivery. */
    failuresOfDelivery: statement({
      name: "failures_of_delivery",
      parameters: { eventId: parameter.uuid, deliveryId: parameter.bigint },
      sql: ({ eventId, deliveryId }, columns) => `
        select ${columns}
        from ${owed}.deliveries
        where event_id = ${eventId} and id = ${deliveryId} and failures is not null
        union all
        select ${columns}
        from ${owed}.history
        where event_id = ${eventId} and id = ${deliveryId} and failures is not null`,
      columns: failureColumns,
    }),
  };
}
