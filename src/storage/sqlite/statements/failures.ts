/** Writes and reads attempt histories. A row's `failures` column is a JSON array of `FailureRecord`s, oldest first. */
import type { FailureRecord } from "../../contract/failures.ts";
import { FIRST_FAILURES_KEPT, MAX_FAILURES } from "../../sql/settle.ts";
import { type Column, largeText, mapped, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Sent as large text, because escaping it again would bring a page closer to a server's response limit. */
const FAILURES: Column<FailureRecord[]> = mapped(largeText("failures"), (json) => JSON.parse(json));

/**
 * The history `stored` with `entry` appended, unless that is null. A deferral replaces a deferral directly before it,
 * so that an outage does not grow every waiting row. A full history keeps its first entries and its latest ones.
 */
export function appendFailure(stored: string, entry: string, now: string): string {
  // In a JSON path, `[#-1]` is an array's last element, and `[#]` the position after it.
  const nextSequence = `coalesce(${stored} ->> '$[#-1].sequence', 0) + 1`;
  const keptEntries = `case
    when ${entry} ->> 'outcome' = 'deferred' and ${stored} ->> '$[#-1].outcome' = 'deferred'
      then json_remove(${stored}, '$[#-1]')
    when json_array_length(${stored}) >= ${MAX_FAILURES} then json_remove(${stored}, '$[${FIRST_FAILURES_KEPT}]')
    else coalesce(${stored}, '[]')
  end`;
  const newEntry = withSequenceAndTime(entry, nextSequence, now);
  return `iif(${entry} is null, ${stored}, json_insert(${keptEntries}, '$[#]', ${newEntry}))`;
}

/** The history of a new row: only `entry`, or null if that is null. */
export function firstFailure(entry: string, now: string): string {
  return `iif(${entry} is null, null, json_array(${withSequenceAndTime(entry, "1", now)}))`;
}

function withSequenceAndTime(entry: string, sequence: string, now: string): string {
  return `json_set(${entry}, '$.sequence', ${sequence}, '$.at', ${now} / 1000)`;
}

/** Builds the statements that read attempt histories. */
export function failureStatements(tables: Tables) {
  return {
    /** The failed attempts of a page of an event's deliveries, in the order of the index `deliveries_event`. */
    failuresOfEvent: statement({
      parameters: {
        eventId: parameter.text,
        afterReceiverKey: parameter.text,
        afterTargetDigest: parameter.text,
        limit: parameter.integer,
      },
      sql: ({ eventId, afterReceiverKey, afterTargetDigest, limit }, columns) => `
        select ${columns}
        from ${tables.deliveries}
        where event_id = ${eventId}
          and (receiver_key, target_digest) > (${afterReceiverKey}, unhex(${afterTargetDigest}))
          and failures is not null
        order by receiver_key, target_digest
        limit ${limit}`,
      columns: {
        deliveryId: text("id"),
        failures: FAILURES,
        receiverKey: text("receiver_key"),
        targetDigest: text("hex(target_digest)"),
      },
    }),

    /** The failed attempts of one delivery. Returns no row if it has none. */
    failuresOfDelivery: statement({
      parameters: { deliveryId: parameter.integer },
      sql: ({ deliveryId }, columns) => `
        select ${columns}
        from ${tables.deliveries}
        where id = ${deliveryId} and failures is not null`,
      columns: { failures: FAILURES },
    }),
  };
}
