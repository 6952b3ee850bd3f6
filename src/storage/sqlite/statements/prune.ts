/**
 * The statements that delete events whose retention has ended, with their deliveries. `sql/prune.ts` explains batches.
 *
 * `prunable` finds candidates without the write lock, so the writes check their deliveries again. One transaction runs
 * `rememberPruned`, and then either `pruneDeliveries` and `prune`, or for an oversized event `prunePart` and
 * `beginPrune`.
 */
import type { PruneRule } from "../../contract/operations.ts";
import { integer, nullable, text } from "../../sql/columns.ts";
import { PARTLY_PRUNED_SECONDS, perRule } from "../../sql/prune.ts";
import { optional } from "../../sql/statement.ts";
import {
  expiryOf,
  isPastDefaultRetention,
  isPastOwnRetention,
  isPrunable,
  type PruneSql,
} from "./fragments/retention.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import { ON_CONFLICT_KEEP_LATEST } from "./successes.ts";
import type { Tables } from "./tables.ts";

/** The parameters for `PruneSettings`. */
const SETTINGS = {
  now: parameter.clock,
  retentionMs: parameter.duration,
  blockingReceivers: optional(parameter.list),
  expiringReceivers: optional(parameter.list),
  awaitedEvents: optional(parameter.list),
};

const MIN_INTEGER = "-9223372036854775808";

/** Builds the statements for pruning. */
export function pruneStatements(tables: Tables) {
  return {
    /**
     * Lists the next events that a retention rule applies to, in the order of that rule's index. The cursor is
     * "<time> <rowid>". Events that must be kept count toward `maxEvents` too, because the query blocks the event loop.
     */
    prunable: ({ rule }) =>
      statement({
        parameters: { after: parameter.text, maxEvents: parameter.integer, ...SETTINGS },
        sql: ({ after, maxEvents, ...settings }, columns) => {
          const sortTime = rule === "own" ? expiryOf("event") : "event.recorded_at";
          // A cast reads only the leading number.
          const afterTime = `iif(${after} = '', ${MIN_INTEGER}, cast(${after} as integer))`;
          const afterRowId = `cast(substr(${after}, instr(${after}, ' ') + 1) as integer)`;
          return `
            select ${columns}
            from (
              select event.id, event.name, event.rowid as row_id, ${sortTime} as sort_time
              from ${tables.events} event
              where ${ruleApplies(tables, rule, "event", settings)}
                and ${sortTime} >= ${afterTime}
                and (${sortTime} > ${afterTime} or event.rowid > ${afterRowId})
              order by ${sortTime}, event.rowid
              limit ${maxEvents}
            ) scanned`;
        },
        columns: (settings) => ({
          id: text("scanned.id"),
          name: text("scanned.name"),
          cursor: text("scanned.sort_time || ' ' || scanned.row_id"),
          deliveries: nullable(integer(`case
            when ${isPrunable(tables, rule, "scanned.id", settings)}
            then ${deliveryCount(tables, "scanned.id")}
          end`)),
        }),
      }),

    /** Counts what the four rules would delete. An event that matches several counts once. */
    countPrunable: statement({
      parameters: { maxEvents: optional(parameter.integer), ...SETTINGS },
      sql: ({ maxEvents, ...settings }, columns) => `
        with prunable as (
          select event.id from ${tables.events} event
          where event.delete_when = 'succeeded' and ${isPrunable(tables, "succeeded", "event.id", settings)}
          union
          select event.id from ${tables.events} event
          where event.delete_when = 'settled' and ${isPrunable(tables, "settled", "event.id", settings)}
          union
          select event.id from ${tables.events} event
          where ${isPastOwnRetention(tables, "event", settings)} and ${isPrunable(tables, "own", "event.id", settings)}
          union
          select event.id from ${tables.events} event
          where ${isPastDefaultRetention("event", settings)} and ${isPrunable(tables, "ordinary", "event.id", settings)}
          limit coalesce(${maxEvents}, -1) -- A negative limit means none.
        )
        select ${columns} from prunable`,
      columns: {
        events: integer("count(*)"),
        deliveries: integer(`coalesce(sum(${deliveryCount(tables, "prunable.id")}), 0)`),
      },
    }),

    /** Saves each receiver's last success among the deliveries that are about to be deleted. */
    rememberPruned: perRule((rule) =>
      statement({
        parameters: { eventIds: parameter.list, ...SETTINGS },
        sql: ({ eventIds, ...settings }) => `
          insert into ${tables.successes} (receiver_key, last_succeeded_at)
          select delivery.receiver_key, max(delivery.completed_at)
          from json_each(${eventIds}) chosen
          cross join ${tables.deliveries} delivery indexed by ${tables.eventIndex} on delivery.event_id = chosen.value
          where delivery.status = 'succeeded' and ${isPrunable(tables, rule, "chosen.value", settings)}
          group by delivery.receiver_key
          ${ON_CONFLICT_KEEP_LATEST}`,
      })
    ),

    /** Deletes the deliveries of those events that are still prunable. */
    pruneDeliveries: perRule((rule) =>
      statement({
        parameters: { eventIds: parameter.list, ...SETTINGS },
        sql: ({ eventIds, ...settings }) => `
          delete from ${tables.deliveries}
          where event_id in (
            select chosen.value
            from json_each(${eventIds}) chosen
            where ${isPrunable(tables, rule, "chosen.value", settings)}
          )`,
      })
    ),

    /** Deletes those of the events that have no deliveries left. One that `pruneDeliveries` skipped is kept. */
    prune: statement({
      parameters: { eventIds: parameter.list },
      sql: ({ eventIds }) => `
        delete from ${tables.events} as event
        where event.id in (select chosen.value from json_each(${eventIds}) chosen)
          and not exists (
            select 1 from ${tables.deliveries} delivery indexed by ${tables.eventIndex}
            where delivery.event_id = event.id
          )`,
    }),

    /** Deletes `maxRows` deliveries of an event that is too large for one batch, if it is still prunable. */
    prunePart: perRule((rule) =>
      statement({
        parameters: { eventId: parameter.text, maxRows: parameter.integer, ...SETTINGS },
        sql: ({ eventId, maxRows, ...settings }) => `
          delete from ${tables.deliveries}
          where id in (
            select delivery.id
            from ${tables.deliveries} delivery indexed by ${tables.eventIndex}
            where delivery.event_id = ${eventId} and ${isPrunable(tables, rule, eventId, settings)}
            limit ${maxRows}
          )`,
      })
    ),

    /** Marks the event of `prunePart` as partly pruned; see `PARTLY_PRUNED_SECONDS`. */
    beginPrune: perRule((rule) =>
      statement({
        parameters: { eventId: parameter.text, ...SETTINGS },
        sql: ({ eventId, ...settings }) => `
          update ${tables.events}
          set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
          where id = ${eventId} and ${isPrunable(tables, rule, eventId, settings)}`,
      })
    ),

    /** The number of rows that the previous write changed. */
    changes: statement({
      sql: (_, columns) => `select ${columns}`,
      columns: { count: integer("changes()") },
    }),
  } satisfies SomeStatements;
}

/** Whether a retention rule applies to an event now, whatever the state of its deliveries. */
function ruleApplies(tables: Tables, rule: PruneRule, event: string, settings: PruneSql): string {
  if (rule === "own") return isPastOwnRetention(tables, event, settings);
  if (rule === "ordinary") return isPastDefaultRetention(event, settings);
  return `${event}.delete_when = '${rule}'`;
}

function deliveryCount(tables: Tables, eventId: string): string {
  return `(
    select count(*) from ${tables.deliveries} counted indexed by ${tables.eventIndex} where counted.event_id = ${eventId}
  )`;
}
