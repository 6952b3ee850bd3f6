/**
 * The statements that store events and their deliveries. They run in a write transaction, which locks the whole file.
 * So deliveries get their ids in commit order, which ordered delivery relies on.
 */
import type { NewEvent } from "../../contract/records.ts";
import type { OneEvent } from "../../sql/one_event.ts";
import { nullable, text } from "../../sql/columns.ts";
import { optional, variants } from "../../sql/statement.ts";
import { appendOne } from "./append_one.ts";
import { dueTimeOf, isIntact, NEW_DELIVERIES } from "./fragments/deliveries.ts";
import * as parameter from "./parameter.ts";
import { shapeOf } from "./shapes.ts";
import { statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

const NEW_EVENTS = shapeOf<NewEvent>()({
  id: (event) => event.id,
  name: (event) => event.name,
  version: (event) => event.version,
  key: (event) => event.key,
  topic: (event) => event.topic,
  payload: (event) => event.payload,
  occurredAt: (event) => event.occurredAt,
  actor: (event) => event.actor,
  actorLabel: (event) => event.actorLabel,
  scope: (event) => event.scope,
  correlationId: (event) => event.correlationId,
  causationId: (event) => event.causationId,
  trace: (event) => event.trace,
  dedupeKey: (event) => event.dedupeKey,
  suppressedReason: (event) => event.suppressedReason,
  retentionSeconds: (event) => event.retentionSeconds,
  deleteWhen: (event) => event.deleteWhen,
});

const DELIVERY_COLUMNS = `event_id, receiver_key, target, target_digest, max_attempts, order_key,
  due_at, available_at, owed_since`;

/** Builds the statements of `append` and `retract`, and the insert that replays and backfills use. */
export function fireStatements(tables: Tables) {
  const listed = NEW_DELIVERIES.fieldsOf("listed.value");
  return {
    /** The common case; see `append_one.ts`. */
    appendOne: variants((shape: OneEvent) => appendOne(tables, shape)),

    /** Inserts any number of events that have no dedupe key. */
    append: statement({
      parameters: { events: NEW_EVENTS, now: parameter.clock },
      sql: (parameters) => insertEvents(tables, parameters),
    }),

    /**
     * Like `append`, but skips an event whose dedupe key exists, and returns the stored event for each one given. The
     * update changes nothing; DO NOTHING would return no row. A conflict on any other index still fails.
     */
    appendOnce: statement({
      parameters: { events: NEW_EVENTS, now: parameter.clock },
      sql: (parameters, columns) => `
        ${insertEvents(tables, parameters)}
        on conflict (name, dedupe_key) where dedupe_key is not null
        do update set dedupe_key = excluded.dedupe_key
        returning ${columns}`,
      columns: { id: text("id"), name: text("name"), dedupeKey: nullable(text("dedupe_key")) },
    }),

    /**
     * Inserts deliveries that are all due immediately. Skips those whose event was a duplicate, and so is not stored.
     */
    appendDeliveries: statement({
      parameters: { deliveries: NEW_DELIVERIES, now: parameter.clock },
      sql: ({ deliveries, now }) => `
        insert into ${tables.deliveries} (${DELIVERY_COLUMNS})
        select ${deliveryValues(listed, { dueAt: "null", availableAt: now, owedSince: now })}
        from json_each(${deliveries}) listed
        where exists (select 1 from ${tables.events} event where event.id = ${listed.eventId})`,
    }),

    /**
     * Like `appendDeliveries`, but also reads due times, which is slower.
     *
     * It takes the time from the event, since the clock may have ticked since that was inserted. `waitingSince` tells a
     * fire's deliveries from replayed ones by comparing their `owed_since` with the event's `recorded_at`.
     */
    appendScheduled: statement({
      parameters: { deliveries: NEW_DELIVERIES, now: optional(parameter.timestamp) },
      sql: ({ deliveries, now }) => {
        const recordedAt = `(select event.recorded_at from ${tables.events} event where event.id = ${listed.eventId})`;
        return `
          insert into ${tables.deliveries} (${DELIVERY_COLUMNS})
          select ${deliveryValues(listed, scheduleOf(listed, `coalesce(${now}, ${recordedAt})`))}
          from json_each(${deliveries}) listed
          where exists (select 1 from ${tables.events} event where event.id = ${listed.eventId})`;
      },
    }),

    /** Adds deliveries to stored events, and returns a row for each. One that exists, owed or settled, is unchanged. */
    appendMissing: statement({
      parameters: { deliveries: NEW_DELIVERIES, now: parameter.clock },
      sql: ({ deliveries, now }) => `
        insert into ${tables.deliveries} (${DELIVERY_COLUMNS})
        select ${deliveryValues(listed, scheduleOf(listed, now))}
        from json_each(${deliveries}) listed
        where exists (select 1 from ${tables.events} event where event.id = ${listed.eventId} and ${isIntact("event")})
        on conflict (event_id, receiver_key, target_digest) do nothing
        returning 1`,
    }),

    /** Returns a row if any of these events is stored. */
    findAnyEvent: statement({
      parameters: { eventIds: parameter.list },
      sql: ({ eventIds }) => `
        select 1 from ${tables.events}
        where id in (select value from json_each(${eventIds}))
        limit 1`,
    }),

    /** Deletes the deliveries of events. It runs before `retract`, because no foreign key cascades. */
    retractDeliveries: statement({
      parameters: { eventIds: parameter.list },
      sql: ({ eventIds }) => `
        delete from ${tables.deliveries}
        where event_id in (select value from json_each(${eventIds}))`,
    }),

    /** Deletes events that this transaction has fired. */
    retract: statement({
      parameters: { eventIds: parameter.list },
      sql: ({ eventIds }) => `
        delete from ${tables.events}
        where id in (select value from json_each(${eventIds}))`,
    }),
  };
}

function insertEvents(tables: Tables, { events, now }: { events: string; now: string }): string {
  const event = NEW_EVENTS.fieldsOf("value");
  return `
    insert into ${tables.events} (
      id, name, version, key, topic, payload,
      occurred_at, recorded_at,
      actor, actor_label, scope, correlation_id, causation_id, trace,
      dedupe_key, suppressed_reason, retention_seconds, delete_when
    )
    select
      ${event.id}, ${event.name}, ${event.version}, ${event.key}, ${event.topic}, ${event.payload},
      coalesce(${event.occurredAt}, ${now}), ${now},
      ${event.actor}, ${event.actorLabel}, ${event.scope}, ${event.correlationId}, ${event.causationId}, ${event.trace},
      ${event.dedupeKey}, ${event.suppressedReason}, ${event.retentionSeconds}, ${event.deleteWhen}
    from json_each(${events})
    -- Without a WHERE, the parser would read a following ON CONFLICT as a join condition.
    where true`;
}

type NewDeliverySql = ReturnType<typeof NEW_DELIVERIES.fieldsOf>;
type ScheduleSql = Readonly<Record<"dueAt" | "availableAt" | "owedSince", string>>;

/** The values for `DELIVERY_COLUMNS`. */
function deliveryValues(delivery: NewDeliverySql, { dueAt, availableAt, owedSince }: ScheduleSql): string {
  const { eventId, receiverKey, target, targetDigest, maxAttempts, orderKey } = delivery;
  return `${eventId}, ${receiverKey}, ${target}, unhex(${targetDigest}), ${maxAttempts}, ${orderKey},
    ${dueAt}, ${availableAt}, ${owedSince}`;
}

/** The times of a delivery that may be scheduled. `available_at` is never in the past, where a cursor could skip it. */
function scheduleOf(delivery: NewDeliverySql, now: string): ScheduleSql {
  const dueAt = dueTimeOf(delivery, now);
  return { dueAt, availableAt: `max(coalesce(${dueAt}, 0), ${now})`, owedSince: now };
}
