/**
 * The statements for limits that hold across processes. A row of `receiver_limits` is the usage record of a receiver or
 * target: `holders` lists the deliveries that were given a concurrency slot, and `starts` counts recent starts.
 *
 * A relay reads a record without a lock, decides what may start, and writes the record only if its version is
 * unchanged. Settling a delivery does not update the record. Each read leaves out the holders that are no longer
 * claimed instead.
 */
import { epochMs, integer, json, text } from "../../sql/columns.ts";
import type { List } from "../../sql/backend_queries/query.ts";
import type { SlotHolder, Starts, TargetLimitWrites } from "../../sql/backend_queries/relay.ts";
import { isNullWithoutIndex } from "./fragments/planner.ts";
import { tryLockKey } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/**
 * Whether a delivery still holds one of a record's slots. It keeps the slot after its lease has lapsed, because its
 * handler may still be running.
 */
export function holdsSlot(delivery: string, record: string): string {
  return `${delivery}.id = any(array(select listed.id::bigint from json_array_elements_text(${record}.holders) listed(id)))
    and ${isNullWithoutIndex(`${delivery}.completed_at`)}
    and ${delivery}.leased_until is not null`;
}

/** Builds the statements for global limits. `owed` is the schema's quoted name. */
export function limitStatements(owed: string) {
  const limits = `${owed}.receiver_limits`;
  return {
    /** Reads each key's record with its current holders. A key without a record gets version 0. Locks nothing. */
    readLimits: statement({
      name: "read_limits",
      parameters: { receiverKeys: parameter.array("text"), now: parameter.clock },
      sql: ({ receiverKeys }, columns) => `
        select ${columns}
        from unnest(${receiverKeys}) requested(key)
        left join ${limits} record on record.receiver_key = requested.key`,
      columns: ({ now }) => ({
        receiverKey: text("requested.key"),
        version: integer("coalesce(record.version, 0)"),
        starts: json<Starts>("coalesce(record.starts, '[]')"),
        nowMs: epochMs(now),
        holders: json<SlotHolder[]>(`to_json(array(
          select json_build_object('id', delivery.id::text, 'isLapsed', delivery.leased_until <= ${now})
          from ${owed}.deliveries delivery
          where ${holdsSlot("delivery", "record")}
        ))`),
      }),
    }),

    /**
     * Writes a receiver's record if it is new or still has the expected version, and then returns a row.
     *
     * An application that delivers inside its own transaction keeps the record locked until it commits. An upsert
     * cannot skip a locked row, so each writer first tries an advisory lock, and writes nothing if that is taken.
     */
    writeLimits: statement({
      name: "write_limits",
      parameters: {
        receiverKey: parameter.text,
        expectedVersion: parameter.bigint,
        holders: parameter.json<List>(),
        starts: parameter.json<Starts>(),
      },
      sql: ({ receiverKey, expectedVersion, holders, starts }) => `
        insert into ${limits} as record (receiver_key, version, holders, starts)
        select ${receiverKey}, ${expectedVersion} + 1, ${holders}, ${starts}
        where ${tryLockKey(limits, receiverKey)}
        on conflict (receiver_key) do update
        set version = excluded.version, holders = excluded.holders, starts = excluded.starts
        where record.version = ${expectedVersion}
        returning 1`,
    }),

    /**
     * Like `writeLimits` for the records of several targets, each of which succeeds or fails by itself.
     *
     * These records can be pruned and created again. If versions restarted at 1, a writer who read the old record could
     * match the new one. So a new record's version is the time in microseconds.
     */
    writeTargetLimits: statement({
      name: "write_target_limits",
      parameters: { writesByKey: parameter.json<TargetLimitWrites>() },
      sql: ({ writesByKey }, columns) => `
        insert into ${limits} as record (receiver_key, version, holders, starts, expires_at_ms)
        select proposed.key,
          extract(epoch from clock_timestamp()) * 1000000,
          proposed.value -> 'holders',
          proposed.value -> 'starts',
          (proposed.value ->> 'expiresAtMs')::bigint
        from json_each(${writesByKey}) proposed
        where ${tryLockKey(limits, "proposed.key")}
        on conflict (receiver_key) do update
        set version = record.version + 1,
          holders = excluded.holders,
          starts = excluded.starts,
          expires_at_ms = excluded.expires_at_ms
        -- This clause cannot see the proposed row, so it looks the key up again. The subquery parses the JSON once.
        where record.version = ((select ${writesByKey}::jsonb) -> record.receiver_key ->> 'expectedVersion')::bigint
        returning ${columns}`,
      columns: { receiverKey: text("record.receiver_key") },
    }),
  } satisfies SomeStatements;
}
