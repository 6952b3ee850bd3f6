/**
 * The conditions under which an ordered delivery may start; `ordering.ts` explains the rule.
 *
 * They read the index `ordered`, which holds generated columns. `order_phase` is `owed`, or `blocking` for a dead
 * delivery that no operator has passed. `queue_key` is the order key of those rows, and `is_waiting` sorts leased rows
 * before the others.
 */
import type { OrderedReceiver } from "../../../contract/ordered.ts";
import type { MysqlTables } from "../../identifiers.ts";
import { escapedSql, raw, type SqlText, type SqlValue } from "../../escaped_sql.ts";

/**
 * The id of an order key's candidate: its leased row, live or lapsed, or else its first owed row. Sorts by the whole
 * index, because MySQL does not treat a correlated column as a constant, and would sort all of the key's rows.
 */
export function candidateOf({ deliveries }: MysqlTables, receiverKey: SqlValue, orderKey: SqlValue): SqlText {
  return escapedSql`(
    select of_key.id
    from ${deliveries} of_key force index (ordered)
    where of_key.order_phase = 'owed' and of_key.receiver_key = ${receiverKey} and of_key.queue_key = ${orderKey}
    order by of_key.order_phase, of_key.receiver_key, of_key.queue_key, of_key.is_waiting, of_key.id
    limit 1
  )`;
}

/** Whether a delivery has not started, and a dead delivery of its key precedes it. */
export function isBlocked({ deliveries }: MysqlTables, alias: string): SqlText {
  const delivery = raw(alias);
  return escapedSql`(${delivery}.leased_until is null and (
    select 1
    from ${deliveries} blocker force index (ordered)
    where blocker.order_phase = 'blocking'
      and blocker.receiver_key = ${delivery}.receiver_key
      and blocker.queue_key = ${delivery}.order_key
      and blocker.id < ${delivery}.id
    limit 1
  ) is not null)`;
}

/** Whether no dead delivery holds this one back. Only receivers with `blocksOnDead` wait for dead deliveries. */
export function isUnblocked(tables: MysqlTables, alias: string, receivers: readonly OrderedReceiver[]): SqlText {
  const blocking = receivers.filter(({ blocksOnDead }) => blocksOnDead).map(({ key }) => key);
  if (blocking.length === 0) return raw("true");
  return escapedSql`not (${raw(alias)}.receiver_key in (${blocking}) and ${isBlocked(tables, alias)})`;
}

/** Whether a delivery is its key's candidate, and is not blocked. True of any delivery without a key. */
export function isNextForKey(tables: MysqlTables, alias: string, receivers: readonly OrderedReceiver[]): SqlText {
  const delivery = raw(alias);
  const candidate = candidateOf(tables, escapedSql`${delivery}.receiver_key`, escapedSql`${delivery}.order_key`);
  return escapedSql`(${delivery}.order_key is null
    or ${delivery}.id = ${candidate} and ${isUnblocked(tables, alias, receivers)})`;
}

/**
 * Whether no other delivery of a candidate's key has a live lease. A key has several leased rows only if they were
 * claimed before their receiver became ordered. An unleased candidate needs no lookup, since leased rows sort first.
 */
export function hasNoRunningSibling({ deliveries }: MysqlTables, alias: string, now: SqlText): SqlText {
  const delivery = raw(alias);
  return escapedSql`(${delivery}.leased_until is null or (
    select 1
    from ${deliveries} sibling force index (ordered)
    where sibling.order_phase = 'owed'
      and sibling.receiver_key = ${delivery}.receiver_key
      and sibling.queue_key = ${delivery}.order_key
      and sibling.is_waiting = 0
      and sibling.id <> ${delivery}.id
      and sibling.leased_until > ${now}
    limit 1
  ) is null)`;
}
