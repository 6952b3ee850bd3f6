/**
 * SQL that lists ordering keys, and finds the one delivery of each key that may be claimed. `../claim_ordered.ts`
 * explains the terms. Each subquery has an alias of its own, so that arguments can mention the caller's `delivery`.
 */

/** The SQL that identifies one ordering key of one receiver. */
export interface KeySql {
  readonly receiverKey: string;
  readonly orderKey: string;
}

/** A key, and whether its receiver stops at dead deliveries. */
export interface BlockableKeySql extends KeySql {
  readonly blocksOnDead: string;
}

/**
 * Whether a delivery has this key. BETWEEN stands for equality. With `=`, the planner would reduce
 * `order by order_key, id` to `order by id`, and might scan the primary key through every other key's rows.
 */
function hasKey(delivery: string, { receiverKey, orderKey }: KeySql): string {
  return `${delivery}.receiver_key = ${receiverKey} and ${delivery}.order_key between ${orderKey} and ${orderKey}`;
}

/** Whether a delivery is owed and has this key. */
export function isOwedWithKey(delivery: string, key: KeySql): string {
  return `${hasKey(delivery, key)} and ${delivery}.completed_at is null`;
}

/** Whether a delivery is owed to this receiver. */
export function isOwedTo(delivery: string, receiverKey: string): string {
  return `${delivery}.receiver_key = ${receiverKey} and ${delivery}.completed_at is null`;
}

/** Selects the `id` of a key's head: its owed delivery with the lowest id. */
export function headOf(owed: string, key: KeySql, { exceptId }: { exceptId?: string } = {}): string {
  return `
    select head.id
    from ${owed}.deliveries head
    where ${isOwedWithKey("head", key)}
      ${exceptId === undefined ? "" : `and head.id <> ${exceptId}`}
    order by head.order_key, head.id
    limit 1`;
}

/**
 * Selects the `id` of a key's started delivery: the one that has a lease, live or lapsed. A claim copies `order_key` to
 * `running_key`, so this reads the small index `deliveries_running` instead of the key's whole backlog.
 *
 * A key can have several if they were claimed before their receiver became ordered. The latest lease then counts.
 */
export function startedOf(owed: string, key: KeySql, { exceptId }: { exceptId?: string } = {}): string {
  return `
    select started.id
    from ${owed}.deliveries started
    where started.receiver_key = ${key.receiverKey}
      and started.running_key = ${key.orderKey}
      and started.completed_at is null
      and started.leased_until is not null
      ${exceptId === undefined ? "" : `and started.id <> ${exceptId}`}
    order by started.leased_until desc
    limit 1`;
}

/** The id of a key's candidate: its started delivery, or else its head. */
export function candidateIdOf(owed: string, key: KeySql): string {
  return `coalesce((${startedOf(owed, key)}), (${headOf(owed, key)}))`;
}

/** Whether the key has a dead delivery before this id. One that an operator has unblocked has `passed_at`. */
export function hasDeadBefore(owed: string, key: KeySql, id: string): string {
  return `exists (
    select
    from ${owed}.deliveries dead
    where ${hasKey("dead", key)}
      and dead.id < ${id}
      and dead.status = 'dead'
      and dead.passed_at is null
  )`;
}

/**
 * Selects `id`, `event_id` and `is_started` of a key's candidate, if it meets the condition and is not blocked. A dead
 * delivery never blocks one that has already started.
 *
 * @param condition gets the candidate's alias
 */
export function unblockedCandidateOf(
  owed: string,
  key: BlockableKeySql,
  condition: (delivery: string) => string,
): string {
  return `
    select candidate.id, candidate.event_id, candidate.leased_until is not null as is_started
    from ${owed}.deliveries candidate
    where candidate.id = ${candidateIdOf(owed, key)}
      and ${condition("candidate")}
      and not (${key.blocksOnDead} and candidate.leased_until is null and ${hasDeadBefore(owed, key, "candidate.id")})
    limit 1`;
}

/** Which keys `scanKeys` lists. */
interface KeyScanSql {
  /** The alias that `isOwed` uses. */
  readonly delivery: string;
  /** Matches the deliveries that are owed to one receiver, or to one of its targets. */
  readonly isOwed: string;
  /** The scan starts after this key. */
  readonly after: string;
  readonly maxKeys: string;
}

/**
 * Selects each distinct `order_key` in ascending order, with its `scan_position`, which counts from 1. It is a skip
 * scan: one index lookup per key, however many deliveries the key has.
 */
export function scanKeys(owed: string, { delivery, isOwed, after, maxKeys }: KeyScanSql): string {
  const firstRowAfter = (orderKey: string): string => `
    from ${owed}.deliveries ${delivery}
    where ${isOwed}
      and ${delivery}.order_key is not null
      and ${delivery}.order_key > ${orderKey}
    order by ${delivery}.order_key, ${delivery}.id
    limit 1`;
  return `
    with recursive key_scan (order_key, scan_position) as (
      (select ${delivery}.order_key, 1 ${firstRowAfter(after)})
      union all
      select next_key.order_key, key_scan.scan_position + 1
      from key_scan
      cross join lateral (select ${delivery}.order_key ${firstRowAfter("key_scan.order_key")}) next_key
      where key_scan.scan_position < ${maxKeys}
    )
    select order_key, scan_position from key_scan`;
}
