import type { Names } from "../identifiers.ts";
import { DELIVERY, part } from "../shapes.ts";

/** The database clock in microseconds, at millisecond resolution. Rounded before scaling to avoid float error. */
export const CLOCK = "cast(round(unixepoch('subsec') * 1000) as integer) * 1000";

/** The parameter with this number, or the clock. It is constant within a statement. */
export function nowOr(parameter: number): string {
  return `coalesce(?${parameter}, ${CLOCK})`;
}

/** The parameter with this number, converted from milliseconds to the unit of the time columns. */
export function micros(parameter: number): string {
  return `cast(round(?${parameter} * 1000) as integer)`;
}

/** An event's columns. The payload is a separate column, to avoid escaping it again. */
export const EVENT_ROW =
  `json_array(id, name, version, key, topic, cast(occurred_at as text), actor, actor_label, scope,
    correlation_id, causation_id, trace) as row, payload`;

/** A new delivery's due time; null if it is due immediately. */
export function dueOf(value: string, now: string): string {
  return `coalesce(${part(value, DELIVERY, "dueAt")}, ${now} + (${part(value, DELIVERY, "dueIn")}))`;
}

/**
 * Assignments that make a settled row owed again. Keeps `claimed_at`: the next claim must exceed it, or a late
 * settlement of the previous claim could pass the fence.
 */
export function resetToPending(now: string, due = "null"): string {
  return `status = 'pending', attempts = 0, lapses = 0, last_error = null, due_at = ${due},
      available_at = max(coalesce(${due}, 0), ${now}), owed_since = ${now}, claimed_by = null, leased_until = null,
      passed_at = null, completed_at = null`;
}

/** The condition of the index of rows that ended without success. */
export const HAS_ENDED = "status <> 'succeeded' and status <> 'pending' and status <> 'failed'";

/** Whether the event has not been partly pruned. */
export function isIntact(event: string): string {
  return `coalesce(${event}.retention_seconds, 0) >= 0`;
}

/** Quoted table and index names. */
export type Tables = Readonly<ReturnType<typeof tablesOf>>;

/** Returns the table and index names for a prefix. */
export function tablesOf(names: Names) {
  return {
    events: names("events"),
    deliveries: names("deliveries"),
    receivers: names("receivers"),
    limits: names("receiver_limits"),
    heartbeats: names("heartbeats"),
    pauses: names("pauses"),
    successes: names("receiver_successes"),
    migrations: names("migrations"),
    inbox: names("inbox"),
    inboxOwedIndex: names("inbox_owed"),
    inboxCompletedIndex: names("inbox_completed"),
    ranks: names("ranks"),
    deadMessages: names("dead_messages"),
    consumersSeen: names("consumers_seen"),
    /** The unique index of an event's deliveries. */
    eventIndex: names("deliveries_event"),
    // Partial indexes, named in INDEXED BY clauses.
    owedIndex: names("deliveries_owed"),
    endedIndex: names("deliveries_ended"),
    orderedIndex: names("deliveries_ordered"),
    targetIndex: names("deliveries_target"),
    targetOrderedIndex: names("deliveries_target_ordered"),
    runningIndex: names("deliveries_running"),
    blockingIndex: names("deliveries_blocking"),
    expiryIndex: names("events_own_retention"),
    succeededIndex: names("deliveries_succeeded"),
  };
}

/** Builders of the SQL that reads one target's owed rows. The receiver is ?2 unless given. */
export function targetFragments(
  { deliveries, owedIndex, orderedIndex, targetIndex, targetOrderedIndex }: Tables,
): Record<"owedTo" | "ofTarget" | "first" | "nextKey", (...sql: string[]) => string> {
  const owedTo = (index: string, receiver = "?2"): string =>
    `from ${deliveries} indexed by ${index} where receiver_key = ${receiver} and completed_at is null`;
  const ofTarget = (index: string, digestIs: string, receiver?: string): string =>
    `${owedTo(index, receiver)} and target_digest <> x'' and target_digest ${digestIs}`;

  /** The first `id` or `order_key` among the rows of the target with digest `g`. An empty one needs another index. */
  const first = (column: string, g: string, rest: string): string => {
    const [all, own] = column === "id" ? [owedIndex, targetIndex] : [orderedIndex, targetOrderedIndex];
    return `iif(${g} = x'', (select ${column} ${owedTo(all)} and target = '' and ${rest} limit 1),
      (select ${column} ${ofTarget(own, `= ${g}`)} and ${rest} limit 1))`;
  };
  const nextKey = (g: string, after: string): string =>
    first("order_key", g, `order_key is not null and order_key > ${after} order by order_key`);

  return { owedTo, ofTarget, first, nextKey };
}

/**
 * Stands for whether a long transaction holds the file. `SqliteRunner` finds that out if the result depends on it. A
 * statement can save it a second read by counting its expired leases in a column `expired`.
 */
export const IS_FILE_HELD = "/* is the file held? */ false";

/**
 * Whether an owed row is running. While a transaction holds the file, no lease can be renewed or taken, and its commit
 * extends them all.
 */
export function isRunning(now: string): string {
  return `(leased_until > ${now} or leased_until is not null and ${IS_FILE_HELD})`;
}
