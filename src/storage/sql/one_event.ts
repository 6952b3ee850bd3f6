import type { NewDelivery, NewEvent } from "../contract/records.ts";

/**
 * The statement shape for the common fire: one event without a dedupe key. Each shape gets its own statement, because
 * null parameters and JSON-encoded deliveries measurably slow firing. A process uses only a few shapes.
 */
export interface OneEvent {
  /** Bit mask of the `OPTIONAL_COLUMNS` that have a value, lowest bit first. */
  readonly given: number;
  /** Whether the caller supplies the time instead of the database. */
  readonly hasNow: boolean;
  /** Whether the statement first checks the marker of a joined transaction. */
  readonly hasMark: boolean;
  /** The number of deliveries passed as separate parameters, or `JSON_DELIVERIES`. */
  readonly deliveryCount: number;
  /** Whether any of those deliveries has an order key. */
  readonly isOrdered: boolean;
}

/** Deliveries are passed as one JSON parameter because they fan out, are scheduled, or are too many. */
export const JSON_DELIVERIES = -1;

/** Each count needs its own statement, so this bounds the number of statements. */
const MAX_PLAIN_DELIVERIES = 8;

/** The optional fields of an event, with their columns. Most are usually null. */
const OPTIONAL_COLUMNS = [
  { field: "key", column: "key" },
  { field: "topic", column: "topic" },
  { field: "occurredAt", column: "occurred_at" },
  { field: "actor", column: "actor" },
  { field: "actorLabel", column: "actor_label" },
  { field: "scope", column: "scope" },
  { field: "correlationId", column: "correlation_id" },
  { field: "causationId", column: "causation_id" },
  { field: "trace", column: "trace" },
  { field: "suppressedReason", column: "suppressed_reason" },
  { field: "retentionSeconds", column: "retention_seconds" },
  { field: "deleteWhen", column: "delete_when" },
] as const;

/** Returns the shape of the statement that stores this event and its deliveries. */
export function oneEvent(
  event: NewEvent,
  deliveries: readonly NewDelivery[],
  { hasNow, hasMark }: Pick<OneEvent, "hasNow" | "hasMark">,
): OneEvent {
  let given = 0;
  for (let bit = 0; bit < OPTIONAL_COLUMNS.length; bit++) {
    if (event[OPTIONAL_COLUMNS[bit]!.field] !== null) given |= 1 << bit;
  }
  const isPlain = deliveries.length <= MAX_PLAIN_DELIVERIES && deliveries.every(hasNoTargetOrSchedule);
  const isOrdered = isPlain && deliveries.some(({ orderKey }) => orderKey !== null);
  return { given, hasNow, hasMark, deliveryCount: isPlain ? deliveries.length : JSON_DELIVERIES, isOrdered };
}

function hasNoTargetOrSchedule({ target, dueAt, dueInMs }: NewDelivery): boolean {
  return target === "" && dueAt === null && dueInMs === null;
}

/** The optional fields that have a value in events of this shape, with their columns. */
export function optionalColumnsOf({ given }: OneEvent): typeof OPTIONAL_COLUMNS[number][] {
  return OPTIONAL_COLUMNS.filter((_, bit) => given & 1 << bit);
}
