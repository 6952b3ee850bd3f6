import type { NewDelivery, NewEvent } from "../records.ts";

/**
 * The statement shape for the common fire: one event without a dedupe key. Each shape gets its own statement, because
 * null parameters and JSON-encoded deliveries measurably slow firing. A process uses only a few shapes.
 */
export interface OneEvent {
  /** Bit mask of the `SPARSE` columns that have a value, lowest bit first. */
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

/** Fields that are null for most events, with their columns. */
const SPARSE = [
  ["key", "key"],
  ["topic", "topic"],
  ["occurredAt", "occurred_at"],
  ["actor", "actor"],
  ["actorLabel", "actor_label"],
  ["scope", "scope"],
  ["correlationId", "correlation_id"],
  ["causationId", "causation_id"],
  ["trace", "trace"],
  ["suppressedReason", "suppressed_reason"],
  ["retentionSeconds", "retention_seconds"],
  ["deleteWhen", "delete_when"],
] as const;

/** The sparse columns that a shape sets, in parameter order. */
export function sparseOf({ given }: OneEvent): string[] {
  return SPARSE.filter((_, bit) => given & 1 << bit).map(([, column]) => column);
}

/** Returns an event's statement shape and the values of its non-null sparse columns. */
export function oneEvent(
  event: NewEvent,
  deliveries: readonly NewDelivery[],
  { hasNow, hasMark }: Pick<OneEvent, "hasNow" | "hasMark">,
): { readonly shape: OneEvent; readonly values: NonNullable<NewEvent[typeof SPARSE[number][0]]>[] } {
  let given = 0;
  const values = [];
  for (let bit = 0; bit < SPARSE.length; bit++) {
    const value = event[SPARSE[bit]![0]];
    if (value === null) continue;
    given |= 1 << bit;
    values.push(value);
  }
  const isPlain = deliveries.length <= MAX_PLAIN_DELIVERIES && deliveries.every(isDueAtOnce);
  const isOrdered = isPlain && deliveries.some(({ orderKey }) => orderKey !== null);
  return {
    shape: { given, hasNow, hasMark, deliveryCount: isPlain ? deliveries.length : JSON_DELIVERIES, isOrdered },
    values,
  };
}

function isDueAtOnce({ target, dueAt, dueInMs }: NewDelivery): boolean {
  return target === "" && dueAt === null && dueInMs === null;
}

/** The optional fields that have a value in events of this shape, with their columns. */
export function optionalColumnsOf({ given }: OneEvent): { field: typeof SPARSE[number][0]; column: string }[] {
  return SPARSE.filter((_, bit) => given & 1 << bit).map(([field, column]) => ({ field, column }));
}
