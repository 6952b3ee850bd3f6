/**
 * SQL that finds which delivery of an ordering key may run next. `claim_ordered.ts` explains the rules.
 *
 * Each lookup names its partial index, so that it takes one probe however long the key's queue is.
 */
import type { Tables } from "../tables.ts";

/** The SQL of a receiver's key and one of its ordering keys. Columns must be qualified with their alias. */
export interface KeySql {
  readonly receiverKey: string;
  readonly orderKey: string;
}

/** The key of the delivery with this alias. */
export function keyOf(delivery: string): KeySql {
  return { receiverKey: `${delivery}.receiver_key`, orderKey: `${delivery}.order_key` };
}

/** Whether a delivery belongs to the key. */
export function hasKey(delivery: string, { receiverKey, orderKey }: KeySql): string {
  return `${delivery}.receiver_key = ${receiverKey} and ${delivery}.order_key = ${orderKey}`;
}

/** The id of a key's head, which is its owed delivery with the smallest id. Null if nothing is owed. */
export function headOf({ deliveries, orderedIndex }: Tables, key: KeySql): string {
  return `(
    select head.id
    from ${deliveries} head indexed by ${orderedIndex}
    where ${hasKey("head", key)} and head.completed_at is null
    order by head.id
    limit 1
  )`;
}

/** The id of a key's candidate: its leased delivery, even if the lease has expired, or else its head. */
export function candidateOf(tables: Tables, key: KeySql): string {
  const leased = `(
    select leased.id
    from ${tables.deliveries} leased indexed by ${tables.runningIndex}
    where ${hasKey("leased", key)} and leased.leased_until is not null and leased.completed_at is null
    order by leased.leased_until desc
    limit 1
  )`;
  return `coalesce(${leased}, ${headOf(tables, key)})`;
}

/** Whether a delivery is dead, and no operator has let its key continue past it. */
export function isBlocker(delivery: string): string {
  return `${delivery}.status = 'dead' and ${delivery}.passed_at is null`;
}

/** Whether the key has a delivery before this id that `isBlocker`. */
export function hasBlockerBefore({ deliveries, blockingIndex }: Tables, key: KeySql, id: string): string {
  return `exists (
    select 1
    from ${deliveries} blocker indexed by ${blockingIndex}
    where ${hasKey("blocker", key)} and blocker.id < ${id} and ${isBlocker("blocker")}
  )`;
}

/** A key, with the SQL of whether its receiver stops a key at a dead delivery. */
export interface BlockableKeySql extends KeySql {
  readonly blocksOnDead: string;
}

/** Whether a key's delivery must wait behind a dead one. A leased delivery has already started, and may finish. */
export function isBlocked(tables: Tables, key: BlockableKeySql, delivery: string): string {
  return `(${key.blocksOnDead}
    and ${delivery}.leased_until is null
    and ${hasBlockerBefore(tables, key, `${delivery}.id`)})`;
}

/**
 * The id of a key's candidate, or null if that `isBlocked` or fails the condition.
 *
 * @param condition gets the candidate's alias
 */
export function unblockedCandidateOf(
  tables: Tables,
  key: BlockableKeySql,
  condition: (delivery: string) => string = () => "true",
): string {
  return `(
    select key_candidate.id
    from ${tables.deliveries} key_candidate
    where key_candidate.id = ${candidateOf(tables, key)}
      and ${condition("key_candidate")}
      and not ${isBlocked(tables, key, "key_candidate")}
  )`;
}
