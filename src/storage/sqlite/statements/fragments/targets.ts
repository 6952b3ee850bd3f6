/** SQL that reads the deliveries that are owed to one fan-out target. Indexes hold a target's digest, not its text. */
import type { Tables } from "../tables.ts";

/** The SQL of a receiver's key and a target's digest. The empty digest, `x''`, stands for "no target". */
export interface TargetSql {
  readonly receiverKey: string;
  readonly digest: string;
}

/** Whether a delivery is owed to a receiver. */
export function isOwedTo(delivery: string, receiverKey: string): string {
  return `${delivery}.receiver_key = ${receiverKey} and ${delivery}.completed_at is null`;
}

/** Whether a delivery is owed to a receiver and has a target. The partial indexes of targets need this condition. */
export function isOwedWithTarget(delivery: string, receiverKey: string): string {
  return `${isOwedTo(delivery, receiverKey)} and ${delivery}.target_digest <> x''`;
}

/**
 * The id of the first delivery in a target's queue that meets a condition, or null.
 *
 * @param condition gets the delivery's alias
 */
export function firstOfTarget(tables: Tables, target: TargetSql, condition: (delivery: string) => string): string {
  const indexes = { withTarget: tables.targetIndex, withoutTarget: tables.owedIndex };
  return forTarget({ delivery: "queued", ...target }, indexes, (index, isOwedToTarget) => `
    select queued.id
    from ${tables.deliveries} queued indexed by ${index}
    where ${isOwedToTarget} and ${condition("queued")}
    order by queued.available_at, queued.id
    limit 1`);
}

/** The first ordering key after `afterKey` that has a delivery owed to the target, or null. */
export function nextKeyOfTarget(tables: Tables, target: TargetSql, afterKey: string): string {
  const indexes = { withTarget: tables.targetOrderedIndex, withoutTarget: tables.orderedIndex };
  return forTarget({ delivery: "keyed", ...target }, indexes, (index, isOwedToTarget) => `
    select keyed.order_key
    from ${tables.deliveries} keyed indexed by ${index}
    where ${isOwedToTarget} and keyed.order_key is not null and keyed.order_key > ${afterKey}
    order by keyed.order_key
    limit 1`);
}

/**
 * The value of a query over a target's owed deliveries. Deliveries without a target are in another index, so the query
 * is written twice, and the digest decides which copy runs.
 */
function forTarget(
  { delivery, receiverKey, digest }: TargetSql & { delivery: string },
  indexes: { withTarget: string; withoutTarget: string },
  query: (index: string, isOwedToTarget: string) => string,
): string {
  const withoutTarget = `${isOwedTo(delivery, receiverKey)} and ${delivery}.target = ''`;
  const withTarget = `${isOwedWithTarget(delivery, receiverKey)} and ${delivery}.target_digest = ${digest}`;
  return `iif(${digest} = x'',
    (${query(indexes.withoutTarget, withoutTarget)}),
    (${query(indexes.withTarget, withTarget)}))`;
}
