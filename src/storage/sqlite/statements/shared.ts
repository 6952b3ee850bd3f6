import type { Queries } from "../../sql/queries.ts";
import type { QuerySql } from "../../sql/runner.ts";
import type { Names } from "../identifiers.ts";
import { DELIVERY, part } from "../shapes.ts";

type MessageSteps = "buryMessage" | "settleMessage" | "replayMessages" | "discardMessages" | "eraseMessages";
type Steps = MessageSteps | "announce" | "writeHeartbeat" | "eraseEvents" | "pruneStranded";
type Searches = "findEvents" | "findDeliveries" | "windowEnd" | "eventHeaders" | "listDeliveries" | "listErrors";
type Chosen = Searches | "countByStatus" | "retryable" | "cancellable" | "prunable" | "settleMessage";

/** The statements of these shared queries. `Queries` lists their parameters. */
export type Provided<Name extends keyof Queries> = Pick<QuerySql<string, Steps, Chosen>, Name>;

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

/** The row of `ended` and `failed` for the delivery `d`. */
export function summaryRow(events: string, time: string): string {
  return `json_array(cast(d.id as text), d.event_id, (select e.name from ${events} e where e.id = d.event_id),
      d.receiver_key, d.target, d.attempts, cast(d.${time} as text), d.last_error) as row`;
}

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
export interface Tables {
  readonly events: string;
  readonly deliveries: string;
  readonly receivers: string;
  readonly limits: string;
  readonly heartbeats: string;
  readonly pauses: string;
  readonly successes: string;
  readonly migrations: string;
  readonly inbox: string;
  readonly inboxOwedIndex: string;
  readonly inboxCompletedIndex: string;
  readonly ranks: string;
  readonly deadMessages: string;
  readonly consumersSeen: string;
  /** The unique index of an event's deliveries. */
  readonly eventIndex: string;
  /** Partial indexes, named in INDEXED BY clauses. */
  readonly owedIndex: string;
  readonly endedIndex: string;
  readonly orderedIndex: string;
  readonly targetIndex: string;
  readonly targetOrderedIndex: string;
  readonly runningIndex: string;
  readonly blockingIndex: string;
  readonly succeededIndex: string;
}

/** Returns the table and index names for a prefix. */
export function tablesOf(names: Names): Tables {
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
    eventIndex: names("deliveries_event"),
    owedIndex: names("deliveries_owed"),
    endedIndex: names("deliveries_ended"),
    orderedIndex: names("deliveries_ordered"),
    targetIndex: names("deliveries_target"),
    targetOrderedIndex: names("deliveries_target_ordered"),
    runningIndex: names("deliveries_running"),
    blockingIndex: names("deliveries_blocking"),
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
