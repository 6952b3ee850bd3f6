/**
 * Field positions in JSON array parameters, written by values.ts and read by the statements. SQLite parses arrays
 * faster than objects, which matters for every event and delivery.
 */

/** A delivery for `appendDeliveries` and `reopen`. */
export const DELIVERY = [
  "eventId",
  "receiverKey",
  "target",
  "targetDigest",
  "maxAttempts",
  "orderKey",
  "dueAt",
  "dueIn",
] as const;

/** A receiver and its cursor, for claims. */
export const RECEIVER = ["key", "at", "id"] as const;

/** Rows that were claimed together, for `succeed`. */
export const CLAIM = ["claimedAt", "claimedBy", "ids"] as const;

/** A claim of one row for `settle` and `renew`. */
export const FENCE = ["id", "claimedAt", "claimedBy"] as const;

/** A settlement for `settle`. */
export const SETTLEMENT = [...FENCE, "status", "attempts", "delay", "dueAt", "error", "completes", "failure"] as const;

/** A renewal for `renew`. */
export const RENEWAL = [...FENCE, "lease", "parked"] as const;

/** The SQL expression that reads the named field from a JSON array. */
export function part<Shape extends readonly string[]>(column: string, shape: Shape, name: Shape[number]): string {
  return `${column} ->> ${shape.indexOf(name)}`;
}
