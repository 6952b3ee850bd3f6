/** The conditions that decide whether an event may be pruned. */
import type { List, Now, Optional } from "../../storage/sql/backend_queries/query.ts";
import type { Dialect, PruneRule } from "../../storage/sql/dialect.ts";
import { raw, type Sql, sql, when } from "../../storage/sql/template.ts";
import { ERASURE_MARKS } from "../../storage/contract/erased.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { isIntact } from "../../storage/sql/fragments.ts";

/**
 * The least time that an event stays after one of its deliveries became dead or orphaned, unless its retention is
 * shorter. Retention counts from the fire, so a delivery that fails late could otherwise be deleted before anyone has
 * seen it. A dismissal starts this time again, so that it can be undone.
 */
const REPAIR_SECONDS = 7 * 86_400;

/** What decides whether the default retention has ended. */
export interface Retention {
  readonly now: Now;
  /** The default retention, in milliseconds. */
  readonly retentionMs: number;
}

/** Which deliveries keep their event beyond its retention. */
export interface KeptDeliveries {
  /**
   * Ordered receivers whose dead deliveries block their keys. An event with a blocking delivery is kept. Null means
   * every ordered receiver, for callers that do not know which ones block.
   */
  readonly blockingReceivers: List | null;
  /**
   * The receivers whose dead and orphaned deliveries the `ordinary` rule may delete. An event with one of any other
   * receiver is kept. Default null: all.
   */
  readonly expiringReceivers?: Optional<List>;
  /**
   * The names of the events that some relay will route. No relay declares any other name, so the `own` and `ordinary`
   * rules delete such an event of a plain producer unrouted, unless a relay has claimed it. Default null: all.
   */
  readonly awaitedEvents?: Optional<List>;
}

/** The time before which the default retention has ended. */
export function cutoffOf(db: Dialect, { now, retentionMs }: Retention): Sql {
  return db.before(db.clock(now), retentionMs);
}

/** Whether a rule applies to an `event` of its `retentionScan`, whatever the state of the event's deliveries. */
export function ruleApplies(db: Dialect, rule: PruneRule, retention: Retention): Sql {
  if (rule === "succeeded" || rule === "settled") return sql`true`;
  const isOld = sql`event.recorded_at < ${cutoffOf(db, retention)}`;
  if (rule === "ordinary") return sql`event.retention_seconds is null and ${isOld}`;
  // An erased event's retention is only a mark of the erasure's progress, so the default retention applies. While the
  // erasure is unfinished, an event that caused others is kept, because the erasure can find those only through it.
  const hasNoEffects = sql`(select 1 from ${db.causedEvents(db.asText("event.id"), "caused")} limit 1) is null`;
  return sql`(
    event.retention_seconds not in (${raw(Object.values(ERASURE_MARKS).join(", "))})
    or ${isOld} and (event.retention_seconds = ${raw(String(ERASURE_MARKS.finished))} or ${hasNoEffects})
  )`;
}

/** Whether an event's deliveries allow a rule to delete it. Does not check the event's age. `eventId` is SQL. */
export function isPrunable(db: Dialect, rule: PruneRule, eventId: Sql, settings: Retention & KeptDeliveries): Sql {
  // The scalar subquery forces one lookup for each event, and COALESCE keeps that off the indexes of statuses.
  return sql`(
    select 1
    from ${db.deliveryTables[0].byEvent}
    where delivery.event_id = ${eventId} and coalesce(${keepsEvent(db, rule, settings)}, false)
    limit 1
  ) is null`;
}

/** Whether a `delivery` keeps a rule from deleting its event. */
function keepsEvent(db: Dialect, rule: PruneRule, settings: Retention & KeptDeliveries): Sql {
  const { blockingReceivers, expiringReceivers, awaitedEvents } = settings;
  if (rule === "succeeded") return sql`delivery.status <> 'succeeded'`;

  const isOwed = sql`delivery.completed_at is null`;
  // Deleting such a delivery would let the later ones of its key run.
  const blocksKey = sql`delivery.status = 'dead'
    and delivery.order_key is not null
    and delivery.passed_at is null
    and ${isListed(db, "delivery.receiver_key", blockingReceivers)}`;
  if (rule === "settled") return sql`${isOwed} or ${blocksKey}`;

  const isForNobody = sql`delivery.receiver_key = ${ROUTER_KEY}
    and delivery.claimed_at is null
    and not ${isListed(db, "delivery.target", awaitedEvents)}`;
  const outlastsRetention = sql`${isOwed} and not (${isForNobody}) or ${blocksKey} or ${awaitsRepair(db, settings)}`;
  if (rule === "own") return outlastsRetention;

  const expires = isListed(db, "delivery.receiver_key", expiringReceivers);
  return sql`${outlastsRetention} or delivery.status in ('dead', 'orphaned') and not ${expires}`;
}

/**
 * Whether a `delivery` became dead, orphaned or dismissed (which sets `passed_at`) too recently; see `REPAIR_SECONDS`.
 * Never true for an erased or partly pruned event, whose retention is negative.
 */
function awaitsRepair(db: Dialect, retention: Retention): Sql {
  const now = db.clock(retention.now);
  return sql`(delivery.status in ('dead', 'orphaned') or delivery.passed_at is not null)
    and delivery.completed_at > ${db.before(now, REPAIR_SECONDS * 1000)}
    and (
      select case
        when its_event.retention_seconds is null then delivery.completed_at > ${cutoffOf(db, retention)}
        else ${db.micros("delivery.completed_at")} + its_event.retention_seconds * 1000000 > ${db.micros(now)}
      end
      from ${db.table("events")} its_event
      where its_event.id = delivery.event_id and ${isIntact("its_event")}
    )`;
}

/** Whether a text is in the list, or true without one. Never null, so it can be negated. */
function isListed(db: Dialect, expression: string, list: Optional<List>): Sql {
  return when(list, (items) => sql`coalesce(${db.isOneOf(expression, items)}, false)`);
}
