/**
 * The statements that track when each receiver last succeeded. An index finds that among the stored deliveries. The
 * time of a success whose row is deleted or reopened is saved in `receiver_successes`.
 */
import { instant, nullable, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Ends an insert into `receiver_successes`, so that it never moves a receiver's time backwards. */
export const ON_CONFLICT_KEEP_LATEST = `on conflict (receiver_key) do update
  set last_succeeded_at = max(last_succeeded_at, excluded.last_succeeded_at)`;

/** Builds the statements for last successes. */
export function successStatements(tables: Tables) {
  return {
    /**
     * Finds each receiver's last success. One more row, without a receiver, has the current time.
     *
     * It looks up the last index entry at or before the receiver's key, and ignores it if it is another receiver's.
     * With `=`, statistics that show a single receiver would make the planner scan the index.
     */
    lastSuccesses: statement({
      parameters: { receiverKeys: parameter.list, now: parameter.clock },
      sql: ({ receiverKeys, now }, columns) => `
        select ${columns}
        from (
          select null as receiver_key, ${now} as at
          union all
          select receiver.value, (
            select max(success.succeeded_at)
            from (
              select case when nearest.receiver_key = receiver.value then nearest.completed_at end as succeeded_at
              from (
                select delivery.receiver_key, delivery.completed_at
                from ${tables.deliveries} delivery indexed by ${tables.succeededIndex}
                where delivery.status = 'succeeded' and delivery.receiver_key <= receiver.value
                order by delivery.receiver_key desc, delivery.completed_at desc
                limit 1
              ) nearest
              union all
              select saved.last_succeeded_at from ${tables.successes} saved where saved.receiver_key = receiver.value
            ) success
          )
          from json_each(${receiverKeys}) receiver
        ) latest`,
      columns: { receiverKey: nullable(text("latest.receiver_key")), at: nullable(instant("latest.at")) },
    }),

    /** Saves the time of a success whose row is not kept. */
    rememberSuccess: statement({
      parameters: { receiverKey: parameter.text, now: parameter.clock },
      sql: ({ receiverKey, now }) => `
        insert into ${tables.successes} (receiver_key, last_succeeded_at)
        values (${receiverKey}, ${now})
        ${ON_CONFLICT_KEEP_LATEST}`,
    }),
  } satisfies SomeStatements;
}
