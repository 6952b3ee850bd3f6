/**
 * Conditions that select from a receiver's queue. Each function takes the alias of a delivery.
 *
 * MySQL has no partial indexes, so the indexes hold generated columns instead. While a delivery is owed, its `phase` is
 * `owed` and its `queue_at` equals `available_at`. If it has a fan-out target, `owed_target` and `target_at` likewise
 * equal `target_digest` and `available_at`.
 */
import type { Now } from "../../../sql/backend_queries/query.ts";
import { clock, escapedSql, micros, raw, type SqlText, type SqlValue } from "../../escaped_sql.ts";

/** Whether a delivery is owed to the receiver. `force index (queue)` reads these in claim order: `queue_at, id`. */
export function isOwedTo(alias: string, receiverKey: SqlValue): SqlText {
  const delivery = raw(alias);
  return escapedSql`${delivery}.phase = 'owed' and ${delivery}.receiver_key = ${receiverKey}`;
}

/** Whether a delivery is owed to one target. `force index (target)` reads these in claim order: `target_at, id`. */
export function isOwedToTarget(alias: string, receiverKey: SqlValue, targetDigest: SqlValue): SqlText {
  const delivery = raw(alias);
  return escapedSql`${delivery}.receiver_key = ${receiverKey} and ${delivery}.owed_target = ${targetDigest}`;
}

/** What counts as due. */
export interface Due {
  readonly now?: Now;
  /** Whether a failed delivery is due before its retry time, unless it is scheduled for later. */
  readonly ignoreBackoff?: boolean | undefined;
  /** How long a delivery must already have been due. */
  readonly dueForMs?: number | undefined;
}

/** Whether an owed delivery's time has come. */
export function isDue(alias: string, { now, ignoreBackoff, dueForMs = 0 }: Due): SqlText {
  const delivery = raw(alias);
  const isAvailable = escapedSql`${delivery}.queue_at <= ${clock(now)} - ${micros(dueForMs)}`;
  if (!ignoreBackoff) return isAvailable;
  return escapedSql`(${isAvailable} or ${delivery}.status = 'failed' and coalesce(${delivery}.due_at <= ${
    clock(now)
  }, true))`;
}
