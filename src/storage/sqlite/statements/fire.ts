import type { OneEvent } from "../../shared/one_event.ts";
import { DELIVERY, EVENT, part } from "../shapes.ts";
import { type AppendOne, appendOne } from "./append_one.ts";
import { dueOf, isIntact, nowOr, type Tables } from "./fragments.ts";

/** The statements of `append` and `retract`, and the insert used by `reopen`. */
export function fireStatements(tables: Tables) {
  const { events, deliveries } = tables;
  const byShape = new Map<string, AppendOne>();
  const newEvent = (name: typeof EVENT[number]) => part("value", EVENT, name);
  const append = `
    insert into ${events} (id, name, version, key, topic, payload, occurred_at, recorded_at, actor, actor_label, scope,
      correlation_id, causation_id, trace, dedupe_key, suppressed_reason, retention_seconds, delete_when)
    select ${newEvent("id")}, ${newEvent("name")}, ${newEvent("version")}, ${newEvent("key")}, ${newEvent("topic")},
      ${newEvent("payload")}, coalesce(${newEvent("occurredAt")}, ${nowOr(2)}), ${nowOr(2)}, ${newEvent("actor")},
      ${newEvent("actorLabel")}, ${newEvent("scope")}, ${newEvent("correlationId")}, ${newEvent("causationId")},
      ${newEvent("trace")}, ${newEvent("dedupeKey")}, ${newEvent("suppressedReason")},
      ${newEvent("retentionSeconds")}, ${newEvent("deleteWhen")}
    from json_each(?1) where true`;

  const newDelivery = (name: typeof DELIVERY[number]) => part("value", DELIVERY, name);
  const insertDeliveries = (dueAt: string, availableAt: string, which = "true", owedSince = nowOr(2)) => `
    insert into ${deliveries} (event_id, receiver_key, target, target_digest, max_attempts, order_key, due_at,
      available_at, owed_since)
    select ${newDelivery("eventId")}, ${newDelivery("receiverKey")}, ${newDelivery("target")},
      unhex(${newDelivery("targetDigest")}), ${newDelivery("maxAttempts")}, ${newDelivery("orderKey")},
      ${dueAt}, ${availableAt}, ${owedSince}
    from json_each(?1) where exists (select 1 from ${events} e where e.id = ${newDelivery("eventId")} and ${which})`;
  // `available_at` is never in the past, where a claim cursor could skip the row.
  const insertScheduled = (now: string, which?: string): string => {
    const due = dueOf("value", now);
    return insertDeliveries(due, `max(coalesce(${due}, 0), ${now})`, which, now);
  };
  // The clock can tick between two statements, and `waitingSince` recognises a fire's deliveries by this time.
  const recordedAt = `coalesce(?2, (select recorded_at from ${events} e where e.id = ${newDelivery("eventId")}))`;

  return {
    // One statement for any number of events. `where true` keeps the parser from reading ON CONFLICT as a join.
    append,
    // For a duplicate dedupe key, returns the existing row's id. The no-op update is needed because DO NOTHING returns
    // no row. Conflicts on other indexes still fail.
    appendOnce: `${append}
    on conflict (name, dedupe_key) where dedupe_key is not null do update set dedupe_key = excluded.dedupe_key
    returning json_object('id', id, 'name', name, 'dedupeKey', dedupe_key) as row`,
    // The common case. A statement with only the needed columns is much faster to prepare than the general one.
    appendOne(shape: OneEvent): AppendOne {
      const { given, hasNow, deliveryCount, isOrdered } = shape;
      const key = `${given} ${hasNow} ${deliveryCount} ${isOrdered}`;
      let one = byShape.get(key);
      if (one === undefined) byShape.set(key, one = appendOne(tables, shape));
      return one;
    },

    // Skips deliveries of duplicate events. Most deliveries are due immediately, so this variant saves parsing due
    // times.
    appendDeliveries: insertDeliveries("null", nowOr(2)),
    appendScheduled: insertScheduled(recordedAt),
    // For replay. Existing deliveries, owed or settled, are unchanged.
    appendMissing: `${insertScheduled(nowOr(2), isIntact("e"))}
    on conflict (event_id, receiver_key, target_digest) do nothing returning 1 as row`,

    // There is no cascading foreign key, so deliveries are deleted first.
    retractDeliveries: `delete from ${deliveries} where event_id in (select value from json_each(?1))`,
    retract: `delete from ${events} where id in (select value from json_each(?1))`,
  };
}
