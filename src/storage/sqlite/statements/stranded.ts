/** Deletes stranded deliveries, whose event was deleted by hand. */
import { ERASURE_ROWS } from "../../sql/backend_queries/erasure.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

const RETENTION_PARAMETERS = { retentionMs: parameter.duration, now: parameter.clock };

/** Builds the statements for stranded deliveries. */
export function strandedStatements({ deliveries, successes, eventIndex }: Tables) {
  return {
    pruneStranded: [
      /** Saves when each receiver last succeeded, which would be lost with its deliveries. */
      statement({
        parameters: { eventIds: parameter.list },
        sql: ({ eventIds }) => `
          insert into ${successes} (receiver_key, last_succeeded_at)
          select delivery.receiver_key, max(delivery.completed_at)
          from ${deliveries} delivery indexed by ${eventIndex}
          where delivery.event_id in (select value from json_each(${eventIds})) and delivery.status = 'succeeded'
          group by delivery.receiver_key
          on conflict (receiver_key) do update
          set last_succeeded_at = max(last_succeeded_at, excluded.last_succeeded_at)`,
      }),

      /** Deletes a batch of expired deliveries of deleted events. */
      statement({
        parameters: { eventIds: parameter.list, ...RETENTION_PARAMETERS },
        sql: ({ eventIds, retentionMs, now }) => `
          delete from ${deliveries}
          where id in (
            select expired.id
            from ${deliveries} expired indexed by ${eventIndex}
            where expired.event_id in (select value from json_each(${eventIds}))
              and expired.completed_at < ${now} - ${retentionMs}
            limit ${ERASURE_ROWS}
          )
          returning 1`,
      }),
    ],
  } satisfies SomeStatements;
}
