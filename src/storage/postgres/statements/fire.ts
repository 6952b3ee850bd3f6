/**
 * The statements that write events and their deliveries. They run in the application's transaction, so a relay sees a
 * delivery only once the change that it describes has committed.
 */
import type { NewEvent } from "../../contract/records.ts";
import type { OneEvent } from "../../sql/one_event.ts";
import { flag, nullable, text } from "../../sql/columns.ts";
import { variants } from "../../sql/statement.ts";
import { stampOrNull } from "../timestamps.ts";
import { appendOne } from "./append_one.ts";
import { digestOf, dueTimeOf, NEW_DELIVERIES, newDeliveriesIn } from "./fragments/deliveries.ts";
import { DATABASE_ID, isInMarkedTransaction, MARK, setMark, STANDBY_SERVER } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

const NEW_EVENTS: parameter.Type<readonly NewEvent[]> = parameter.json((events) =>
  events.map((event) => ({
    id: event.id,
    name: event.name,
    version: event.version,
    key: event.key,
    topic: event.topic,
    payload: event.payload,
    occurred_at: stampOrNull(event.occurredAt),
    actor: event.actor,
    actor_label: event.actorLabel,
    scope: event.scope,
    correlation_id: event.correlationId,
    causation_id: event.causationId,
    trace: event.trace,
    dedupe_key: event.dedupeKey,
    suppressed_reason: event.suppressedReason,
    retention_seconds: event.retentionSeconds,
    delete_when: event.deleteWhen,
  }))
);

const DEDUPE_KEYS: parameter.Type<readonly Pick<NewEvent, "id" | "name" | "dedupeKey">[]> = parameter.json((events) =>
  events.map(({ id, name, dedupeKey }) => ({ id, name, dedupe_key: dedupeKey }))
);

/** Builds the statements for firing. `owed` is the schema's quoted name. */
export function fireStatements(owed: string) {
  return {
    /**
     * Inserts events and their deliveries, and returns the events that it skipped. It skips an event whose dedupe key
     * exists, after waiting for any open transaction that has inserted that key. It skips all events if the
     * application's transaction has already ended.
     */
    append: statement({
      name: "append",
      parameters: { events: NEW_EVENTS, deliveries: NEW_DELIVERIES, now: parameter.clock, mark: MARK },
      sql: ({ events, deliveries, now, mark }, columns) => `
        with new_events as materialized (
          select *
          from json_to_recordset(${events}) as event(
            id uuid, name text, version int, key text, topic text, payload text, occurred_at timestamptz,
            actor text, actor_label text, scope text, correlation_id text, causation_id text, trace text,
            dedupe_key text, suppressed_reason text, retention_seconds bigint, delete_when text
          )
        ),
        inserted_events as (
          insert into ${owed}.events (
            id, name, version, key, topic, payload, occurred_at, recorded_at,
            actor, actor_label, scope, correlation_id, causation_id, trace,
            dedupe_key, suppressed_reason, retention_seconds, delete_when
          )
          select
            id, name, version, key, topic, payload::json, coalesce(occurred_at, ${now}), ${now},
            actor, actor_label, scope::json, correlation_id, causation_id, trace::json,
            dedupe_key, suppressed_reason, retention_seconds, delete_when
          from new_events
          where ${isInMarkedTransaction(mark)}
          on conflict (name, dedupe_key) where dedupe_key is not null do nothing
          returning id
        ),
        inserted_deliveries as (
          insert into ${owed}.deliveries (
            event_id, receiver_key, target, target_digest, max_attempts, order_key,
            due_at, available_at, owed_since
          )
          select
            event_id, receiver_key, target, ${digestOf("target")}, max_attempts, order_key,
            ${dueTimeOf("delivery", now)}, greatest(${dueTimeOf("delivery", now)}, ${now}), ${now}
          from ${newDeliveriesIn(deliveries)} with ordinality delivery
          where delivery.event_id in (select id from inserted_events)
          -- Ids are assigned in this order, and decide the order of delivery. The join may have reordered the rows.
          order by delivery.ordinality
        )
        select ${columns}
        from new_events skipped
        where not exists (select from inserted_events where inserted_events.id = skipped.id)`,
      columns: ({ mark }) => ({
        id: text("skipped.id"),
        name: text("skipped.name"),
        dedupeKey: nullable(text("skipped.dedupe_key")),
        isTransactionOpen: flag(isInMarkedTransaction(mark)),
      }),
    }),

    /** A faster `append` for one event without a dedupe key. */
    appendOne: variants((shape: OneEvent) => appendOne(owed, shape)),

    /**
     * Finds the stored events whose dedupe keys made `append` skip these. `append` cannot return them itself: one that
     * committed while it waited is not in its snapshot. Locks nothing.
     */
    duplicates: statement({
      name: "duplicates",
      plan: "each execution",
      parameters: { skipped: DEDUPE_KEYS },
      sql: ({ skipped }, columns) => `
        select ${columns}
        from json_to_recordset(${skipped}) as skipped(id text, name text, dedupe_key text)
        cross join lateral (
          select event.id
          from ${owed}.events event
          where event.name = skipped.name and event.dedupe_key = skipped.dedupe_key
          limit 1
        ) existing`,
      columns: {
        skippedId: text("skipped.id"),
        existingId: text("existing.id"),
        standbyServer: nullable(text(STANDBY_SERVER)),
      },
    }),

    /**
     * Takes an advisory lock for each key until the transaction ends, so that transactions that fire on one key commit
     * in the order of their events. Locks in the order of the hashes, to avoid deadlocks. Keys with equal hashes share
     * a lock. `namespace` separates the locks of different schemas.
     */
    serialize: statement({
      name: "serialize",
      parameters: { keys: parameter.json<readonly string[]>(), namespace: parameter.text, mark: MARK },
      sql: ({ keys, namespace, mark }) => `
        select pg_advisory_xact_lock(sorted.hash)::text
        from (
          select distinct hashtextextended(${namespace} || ' ' || listed.key, 0) as hash
          from json_array_elements_text(${keys}) listed(key)
          where ${isInMarkedTransaction(mark)}
          order by hash
          offset 0
        ) sorted`,
    }),

    /** Deletes events with their deliveries. The caller passes only events that this transaction has just appended. */
    retract: statement({
      name: "retract",
      plan: "each execution",
      parameters: { eventIds: parameter.array("uuid") },
      sql: ({ eventIds }) => `
        with deleted_events as (
          delete from ${owed}.events where id = any(${eventIds}) returning id
        )
        delete from ${owed}.deliveries where event_id = any(${eventIds})`,
    }),

    /**
     * Marks the application's transaction for `isInMarkedTransaction`, unless it has a mark. The mark lasts until the
     * transaction ends, or the savepoint in which it was set is rolled back.
     */
    markJoined: statement({
      name: "mark_joined",
      parameters: { mark: parameter.text },
      sql: (_, columns) => `select ${columns}`,
      columns: ({ mark }) => ({
        // A standby cannot assign transaction ids.
        transactionId: nullable(text("case when not pg_is_in_recovery() then pg_current_xact_id() end")),
        databaseId: nullable(text(DATABASE_ID)),
        // Shows whether a `pg` connection may prepare.
        pid: text("pg_backend_pid()"),
        newMark: nullable(
          text(`case when not ${isInMarkedTransaction(mark)} then ${setMark(mark)} end`),
        ),
      }),
    }),

    /** Returns a row while the transaction that has this mark is open. */
    isJoined: statement({
      name: "is_joined",
      parameters: { mark: MARK },
      sql: ({ mark }) => `select 1 where ${isInMarkedTransaction(mark)}`,
    }),

    /** Returns the transactions that have ended. Unlike `pg_xact_status`, it accepts an id that a failover has lost. */
    endedTransactions: statement({
      name: "ended_transactions",
      parameters: { transactionIds: parameter.json<readonly string[]>() },
      sql: ({ transactionIds }, columns) => `
        select ${columns}
        from json_array_elements_text(${transactionIds}) listed(id)
        where pg_visible_in_snapshot(listed.id::xid8, pg_current_snapshot())`,
      columns: { id: text("listed.id") },
    }),

    /** Identifies the storage's database, for comparison with the result of `markJoined`. */
    databaseId: statement({
      name: "database_id",
      sql: (_, columns) => `select ${columns}`,
      columns: { id: nullable(text(DATABASE_ID)) },
    }),
  };
}
