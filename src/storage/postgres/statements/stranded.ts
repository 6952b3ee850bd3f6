/** Deletes stranded deliveries, whose event was deleted by hand. */
import { ERASURE_ROWS } from "../../sql/backend_queries/erasure.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import { rememberFrom } from "./successes.ts";

const RETENTION_PARAMETERS = { retentionMs: parameter.duration, now: parameter.clock };

/** Builds the statements for stranded deliveries. `owed` is the schema's quoted name. */
export function strandedStatements(owed: string) {
  return {
    pruneStranded: [
      /** Saves when each receiver last succeeded, which would be lost with its rows in `history`. */
      statement({
        name: "remember_stranded",
        parameters: { eventIds: parameter.array("uuid") },
        sql: ({ eventIds }) => `
          with stranded as (
            select * from ${owed}.history success where success.event_id = any(${eventIds})
          )
          ${rememberFrom(owed, "stranded")}`,
      }),

      /**
       * Deletes a batch of expired rows of deleted events. Skips locked rows of `deliveries`.
       */
      statement({
        name: "prune_stranded",
        parameters: { eventIds: parameter.array("uuid"), ...RETENTION_PARAMETERS },
        sql: ({ eventIds, ...retention }) => `
          with deleted_deliveries as (
            delete from ${owed}.deliveries delivery
            where delivery.id = any(array(
              select expired.id
              from ${owed}.deliveries expired
              where expired.event_id = any(${eventIds}) and ${isPastRetention("expired.completed_at", retention)}
              limit ${ERASURE_ROWS}
              for update skip locked
            ))
            returning 1
          ),
          deleted_successes as (
            delete from ${owed}.history success
            where success.ctid = any(array(
              select expired.ctid
              from ${owed}.history expired
              where expired.event_id = any(${eventIds}) and ${isPastRetention("expired.succeeded_at", retention)}
              limit ${ERASURE_ROWS}
            ))
            returning 1
          )
          select * from deleted_deliveries
          union all
          select * from deleted_successes`,
      }),
    ],
  } satisfies SomeStatements;
}

/** Whether a delivery ended longer ago than the retention. COALESCE keeps the planner off any index on that time. */
function isPastRetention(endedAt: string, { retentionMs, now }: { retentionMs: string; now: string }): string {
  return `coalesce(${endedAt}, 'infinity') < ${now} - ${retentionMs}`;
}
