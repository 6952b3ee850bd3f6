/**
 * Counts the blocked ordering keys. With `onDead: "block"`, a dead delivery holds back the later deliveries of its key
 * until it is owed again, or an operator lets them pass it, which sets its `passed_at`.
 *
 * A row's `order_key` is its event's key. If the receiver fans out, `#` and the target's digest in hexadecimal follow.
 */
import { integer, json, text } from "../../sql/columns.ts";
import { TARGET_SUFFIX_LENGTH } from "../../sql/dialect.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Builds the statements for blocked keys. */
export function blockedKeyStatements(tables: Tables) {
  return {
    /**
     * Counts each receiver's keys on which an owed delivery waits behind a dead one, and names the first few. The
     * recursion is a skip scan: one index lookup finds each key that has a dead delivery, and a null key ends the list.
     */
    blocked: statement({
      parameters: { receiverKeys: parameter.list, maxNamed: parameter.integer },
      sql: ({ receiverKeys }, columns) => `
        with recursive keys_with_dead (receiver_key, order_key) as (
          select receiver.value, (
            select dead.order_key
            from ${tables.deliveries} dead indexed by ${tables.blockingIndex}
            where dead.receiver_key = receiver.value and ${isBlocking("dead")}
            order by dead.order_key
            limit 1
          )
          from json_each(${receiverKeys}) receiver
          union all
          select previous.receiver_key, (
            select dead.order_key
            from ${tables.deliveries} dead indexed by ${tables.blockingIndex}
            where dead.receiver_key = previous.receiver_key
              and ${isBlocking("dead")}
              and dead.order_key > previous.order_key
            order by dead.order_key
            limit 1
          )
          from keys_with_dead previous
          where previous.order_key is not null
        ),
        blocked as (
          select found.receiver_key,
            row_number() over (partition by found.receiver_key order by found.order_key) as position,
            ${firstDeadId(tables, "found")} as dead_id
          from keys_with_dead found
          where found.order_key is not null
            and exists (
              select 1 from ${tables.deliveries} waiting indexed by ${tables.orderedIndex}
              where waiting.receiver_key = found.receiver_key
                and waiting.order_key = found.order_key
                and waiting.completed_at is null
                and waiting.id > ${firstDeadId(tables, "found")}
            )
        )
        select ${columns}
        from blocked
        cross join ${tables.deliveries} delivery on delivery.id = blocked.dead_id
        group by blocked.receiver_key
        order by blocked.receiver_key`,
      columns: ({ maxNamed }) => ({
        receiverKey: text("blocked.receiver_key"),
        keys: integer("count(*)"),
        first: json<string[]>(
          `json_group_array(distinct ${eventKeyOf("delivery")}) filter (where blocked.position <= ${maxNamed})`,
        ),
      }),
    }),
  } satisfies SomeStatements;
}

/** The predicate of the index `deliveries_blocking`. */
function isBlocking(delivery: string): string {
  return `${delivery}.status = 'dead' and ${delivery}.order_key is not null and ${delivery}.passed_at is null`;
}

/** The id of a key's first blocking delivery. `key` is the alias of a row with a `receiver_key` and an `order_key`. */
function firstDeadId(tables: Tables, key: string): string {
  return `(
    select dead.id
    from ${tables.deliveries} dead indexed by ${tables.blockingIndex}
    where dead.receiver_key = ${key}.receiver_key and dead.order_key = ${key}.order_key and ${isBlocking("dead")}
    order by dead.id
    limit 1
  )`;
}

/** A delivery's `order_key` without the suffix for its target. */
function eventKeyOf(delivery: string): string {
  return `case
    when ${delivery}.target = '' then ${delivery}.order_key
    else substr(${delivery}.order_key, 1, length(${delivery}.order_key) - ${TARGET_SUFFIX_LENGTH})
  end`;
}
