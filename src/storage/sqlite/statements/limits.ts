/**
 * The statements for limits that hold across processes. A row of `receiver_limits` is the usage record of a receiver or
 * target: `holders` lists the deliveries that were given a concurrency slot, and `starts` counts recent starts.
 *
 * A relay reads a record without the write lock, decides what may start, and writes the record only if its version is
 * unchanged. Settling a delivery does not update the record. Each read leaves out the holders that are no longer
 * claimed.
 */
import { epochMs, integer, json, text } from "../../sql/columns.ts";
import type { List } from "../../sql/backend_queries/query.ts";
import type { SlotHolder, Starts, TargetLimitWrites } from "../../sql/backend_queries/relay.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/**
 * Selects `id` and `leased_until` of the deliveries that still hold one of a record's slots. A delivery keeps its slot
 * after its lease has lapsed, because its handler may still be running. `not indexed` leaves only the lookup by id.
 */
export function holdersOf({ deliveries }: Tables, record: string): string {
  return `
    select delivery.id, delivery.leased_until
    from json_each(${record}.holders) listed
    cross join ${deliveries} delivery not indexed on delivery.id = cast(listed.value as integer)
    where delivery.completed_at is null
      and delivery.leased_until is not null`;
}

/** Builds the statements for global limits. */
export function limitStatements(tables: Tables) {
  const { limits } = tables;
  return {
    /** Reads each key's record with its current holders. A key without a record gets version 0. */
    readLimits: statement({
      parameters: { receiverKeys: parameter.list, now: parameter.clock },
      sql: ({ receiverKeys }, columns) => `
        select ${columns}
        from json_each(${receiverKeys}) requested
        left join ${limits} record on record.receiver_key = requested.value`,
      columns: ({ now }) => ({
        receiverKey: text("requested.value"),
        version: integer("coalesce(record.version, 0)"),
        starts: json<Starts>("coalesce(record.starts, '[]')"),
        nowMs: epochMs(now),
        holders: json<SlotHolder[]>(`(
          select json_group_array(json_object(
            'id', cast(holder.id as text),
            'isLapsed', json(iif(holder.leased_until <= ${now}, 'true', 'false'))
          ))
          from (${holdersOf(tables, "record")}) holder
        )`),
      }),
    }),

    /** Writes a receiver's record if it is new or still has the expected version, and then returns a row. */
    writeLimits: statement({
      parameters: {
        receiverKey: parameter.text,
        expectedVersion: parameter.integer,
        holders: parameter.json<List>(),
        starts: parameter.json<Starts>(),
      },
      sql: ({ receiverKey, expectedVersion, holders, starts }) => `
        insert into ${limits} (receiver_key, version, holders, starts)
        values (${receiverKey}, ${expectedVersion} + 1, ${holders}, ${starts})
        on conflict (receiver_key) do update
        set version = excluded.version, holders = excluded.holders, starts = excluded.starts
        where version = ${expectedVersion}
        returning 1`,
    }),

    /**
     * Like `writeLimits` for the records of several targets, each of which succeeds or fails by itself.
     *
     * These records can be pruned and created again. If versions restarted at 1, a writer who read the old record could
     * match the new one. So a new record's version is random. The shift keeps it exact as a JavaScript number.
     */
    writeTargetLimits: statement({
      parameters: { writesByKey: parameter.json<TargetLimitWrites>() },
      sql: ({ writesByKey }, columns) => `
        insert or replace into ${limits} (receiver_key, version, holders, starts, expires_at_ms)
        select proposed.key,
          coalesce(record.version, abs(random() >> 12)) + 1,
          proposed.value -> 'holders',
          proposed.value -> 'starts',
          proposed.value ->> 'expiresAtMs'
        from json_each(${writesByKey}) proposed
        left join ${limits} record on record.receiver_key = proposed.key
        where record.version is null or record.version = proposed.value ->> 'expectedVersion'
        returning ${columns}`,
      columns: { receiverKey: text("receiver_key") },
    }),
  } satisfies SomeStatements;
}
