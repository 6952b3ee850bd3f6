/**
 * The statements that delete events whose retention has ended, with their deliveries. `sql/prune.ts` explains batches.
 *
 * `prunable` finds candidates without locking them. Then, in one transaction, `lockPrunable` locks the chosen events,
 * and `prune` or `prunePart` checks their deliveries again and deletes.
 */
import type { PruneRule } from "../../contract/operations.ts";
import { integer, nullable, text } from "../../sql/columns.ts";
import { PARTLY_PRUNED_SECONDS, perRule } from "../../sql/prune.ts";
import type { List } from "../../sql/backend_queries/query.ts";
import { optional } from "../../sql/statement.ts";
import { isIntact } from "./fragments/deliveries.ts";
import {
  expiryOf,
  isPastDefaultRetention,
  isPastOwnRetention,
  isPrunable,
  type RetentionSql,
} from "./fragments/retention.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import { rememberFrom } from "./successes.ts";

/** The parameters for `PruneSettings`. */
const SETTINGS = {
  now: parameter.clock,
  retentionMs: parameter.float,
  blockingReceivers: optional(parameter.json<List>()),
  expiringReceivers: optional(parameter.json<List>()),
  awaitedEvents: optional(parameter.json<List>()),
};

const MIN_UUID = "'00000000-0000-0000-0000-000000000000'";
const MIN_BIGINT = "-9223372036854775808";

/** Builds the statements for pruning. `owed` is the schema's quoted name. */
export function pruneStatements(owed: string) {
  return {
    /** Makes this transaction use plain index scans. Stale statistics after a bulk import would cause table scans. */
    byIndexes: statement({
      name: "by_indexes",
      sql: () => `
        select set_config('enable_seqscan', 'off', true),
          set_config('enable_bitmapscan', 'off', true),
          set_config('jit', 'off', true)`,
    }),

    /**
     * Lists the next events that a retention rule applies to. Locks nothing. Its work is bounded: events that must be
     * kept count toward `maxEvents` too, and it counts at most `maxRows` of an event's deliveries in each table.
     */
    prunable: ({ rule }) =>
      statement({
        name: `prunable_${rule}`,
        parameters: {
          after: parameter.text,
          maxEvents: parameter.integer,
          maxRows: parameter.integer,
          ...SETTINGS,
        },
        sql: ({ after, maxEvents, now, retentionMs }, columns) => `
          with scanned as materialized (
            ${eventsAfter(owed, rule, after, { now, retentionMs })}
            limit ${maxEvents}
          )
          select ${columns}
          from scanned
          order by scanned.expiry, scanned.id`,
        columns: ({ maxRows, ...settings }) => ({
          id: text("scanned.id"),
          name: text(`(select event.name from ${owed}.events event where event.id = scanned.id)`),
          cursor: text("scanned.cursor"),
          deliveries: nullable(integer(`case
            when ${isPrunable(owed, rule, "scanned.id", settings)}
            then ${deliveryCount(owed, "scanned.id", `limit ${maxRows}`)}
          end`)),
        }),
      }),

    /** Counts what the four rules would delete. An event that matches several counts once. Locks nothing. */
    countPrunable: statement({
      name: "count_prunable",
      parameters: { maxEvents: optional(parameter.bigint), ...SETTINGS },
      sql: ({ maxEvents, ...settings }, columns) => `
        with prunable as (
          select event.id from ${owed}.events event
          where event.delete_when = 'succeeded' and ${isPrunable(owed, "succeeded", "event.id", settings)}
          union
          select event.id from ${owed}.events event
          where event.delete_when = 'settled' and ${isPrunable(owed, "settled", "event.id", settings)}
          union
          select event.id from ${owed}.events event
          where ${isPastOwnRetention(owed, "event", settings)} and ${isPrunable(owed, "own", "event.id", settings)}
          union
          select event.id from ${owed}.events event
          where ${isPastDefaultRetention("event", settings)} and ${isPrunable(owed, "ordinary", "event.id", settings)}
          limit ${maxEvents}
        )
        select ${columns} from prunable`,
      columns: {
        events: integer("count(*)"),
        deliveries: integer(`coalesce(sum(${deliveryCount(owed, "prunable.id")}), 0)`),
      },
    }),

    /**
     * Locks events for deletion, without waiting. A transaction that reopens a delivery locks its event until it
     * commits. So either that event is skipped here, or the next statement's newer snapshot sees the delivery as owed.
     */
    lockPrunable: statement({
      name: "lock_prunable",
      parameters: { eventIds: parameter.array("uuid") },
      sql: ({ eventIds }, columns) => `
        select ${columns}
        from ${owed}.events event
        where event.id = any(${eventIds})
        order by event.id
        for update skip locked`,
      columns: { id: text("event.id") },
    }),

    /**
     * Deletes those of the locked events that are still prunable, as many as fit in `maxRows` with their deliveries.
     */
    prune: perRule((rule) =>
      statement({
        name: `prune_${rule}`,
        parameters: {
          lockedEventIds: parameter.json<List>(),
          maxRows: parameter.integer,
          ...SETTINGS,
        },
        sql: ({ lockedEventIds, maxRows, ...settings }, columns) => `
          with locked as materialized (
            select listed.id::uuid as id from json_array_elements_text(${lockedEventIds}) listed(id)
          ),
          prunable as materialized (
            select locked.id, ${deliveryCount(owed, "locked.id")} as delivery_count
            from locked
            where ${isPrunable(owed, rule, "locked.id", settings)}
          ),
          batch as materialized (
            select counted.id
            from (
              select prunable.id, sum(prunable.delivery_count + 1) over (order by prunable.id) as rows_so_far
              from prunable
            ) counted
            where counted.rows_so_far <= ${maxRows}
          ),
          deleted_successes as (
            delete from ${owed}.history success
            where success.event_id = any(array(select batch.id from batch))
            returning success.receiver_key, success.succeeded_at
          ),
          deleted_deliveries as (
            delete from ${owed}.deliveries delivery
            where delivery.event_id = any(array(select batch.id from batch))
            returning 1
          ),
          deleted_events as (
            delete from ${owed}.events event
            where event.id = any(array(select batch.id from batch))
            returning 1
          ),
          remembered as (${rememberFrom(owed, "deleted_successes")})
          select ${columns}`,
        columns: {
          events: integer("(select count(*) from deleted_events)"),
          deliveries: integer("(select count(*) from deleted_successes) + (select count(*) from deleted_deliveries)"),
        },
      })
    ),

    /**
     * Deletes `maxRows` deliveries of a locked event that is too large for one batch, if it is still prunable, and
     * marks it as partly pruned. The rows' `ctid`s are stable while the event is locked.
     */
    prunePart: perRule((rule) =>
      statement({
        name: `prune_part_${rule}`,
        parameters: {
          lockedEventId: parameter.uuid,
          maxRows: parameter.integer,
          ...SETTINGS,
        },
        sql: ({ lockedEventId, maxRows, ...settings }, columns) => `
          with prunable as materialized (
            select locked.id
            from (select ${lockedEventId} as id) locked
            where ${isPrunable(owed, rule, "locked.id", settings)}
          ),
          chosen_successes as materialized (
            select success.ctid
            from ${owed}.history success
            where success.event_id = any(array(select prunable.id from prunable))
            limit ${maxRows}
          ),
          chosen_deliveries as materialized (
            select delivery.ctid
            from ${owed}.deliveries delivery
            where delivery.event_id = any(array(select prunable.id from prunable))
            limit ${maxRows} - (select count(*) from chosen_successes)
          ),
          deleted_successes as (
            delete from ${owed}.history success
            where success.ctid = any(array(select chosen.ctid from chosen_successes chosen))
            returning success.receiver_key, success.succeeded_at
          ),
          deleted_deliveries as (
            delete from ${owed}.deliveries delivery
            where delivery.ctid = any(array(select chosen.ctid from chosen_deliveries chosen))
            returning 1
          ),
          marked as (
            update ${owed}.events event
            set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
            where event.id = any(array(select prunable.id from prunable)) and ${isIntact("event")}
          ),
          remembered as (${rememberFrom(owed, "deleted_successes")})
          select ${columns}`,
        columns: {
          events: integer("0"),
          deliveries: integer("(select count(*) from deleted_successes) + (select count(*) from deleted_deliveries)"),
        },
      })
    ),
  } satisfies SomeStatements;
}

/**
 * Selects `id`, `cursor` and `expiry` of the events that a rule applies to, in the order of that rule's index. The
 * `own` rule's cursor is "<expiry> <id>". The other rules go by id alone, so their cursor is the id and their `expiry`
 * is 0.
 *
 * @param after the cursor of the last event that was scanned, or empty text to start at the first
 */
function eventsAfter(owed: string, rule: PruneRule, after: string, retention: RetentionSql): string {
  if (rule === "own") {
    const expiry = expiryOf("event");
    const afterExpiry = `coalesce(nullif(split_part(${after}, ' ', 1), '')::bigint, ${MIN_BIGINT})`;
    const afterId = `coalesce(nullif(split_part(${after}, ' ', 2), ''), ${MIN_UUID})::uuid`;
    return `
      select event.id, ${expiry} || ' ' || event.id as cursor, ${expiry} as expiry
      from ${owed}.events event
      where ${isPastOwnRetention(owed, "event", retention)}
        and (${expiry}, event.id) > (${afterExpiry}, ${afterId})
      order by ${expiry}, event.id`;
  }
  const ruleApplies = rule === "ordinary"
    ? isPastDefaultRetention("event", retention)
    : `event.delete_when = '${rule}'`;
  return `
    select event.id, event.id::text as cursor, 0 as expiry
    from ${owed}.events event
    where ${ruleApplies}
      and event.id > coalesce(nullif(${after}, ''), ${MIN_UUID})::uuid
    order by event.id`;
}

/** The number of an event's rows in `history` and `deliveries`. `limitClause` applies to each table. */
function deliveryCount(owed: string, eventId: string, limitClause = ""): string {
  const countIn = (table: string): string => `
    select count(*)
    from (select from ${owed}.${table} delivery where delivery.event_id = ${eventId} ${limitClause}) of_event`;
  return `(${countIn("history")}) + (${countIn("deliveries")})`;
}
