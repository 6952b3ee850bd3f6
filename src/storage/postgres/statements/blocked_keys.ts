/**
 * Counts the blocked ordering keys. With `onDead: "block"`, a dead delivery holds back the later deliveries of its key
 * until it is owed again, or an operator lets them pass it, which sets its `passed_at`.
 *
 * A row's `order_key` is its event's key. If the receiver fans out, `#` and the target's digest in hexadecimal follow.
 */
import { integer, json, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the statements for blocked keys. `owed` is the schema's quoted name. */
export function blockedKeyStatements(owed: string) {
  return {
    /**
     * Counts each receiver's keys on which an owed delivery waits behind a dead one, and names the first few. Locks
     * nothing. The recursion is a skip scan of `deliveries_blocking`: one lookup finds each key's first dead delivery.
     */
    blocked: statement({
      name: "blocked",
      parameters: { receiverKeys: parameter.array("text"), maxNamed: parameter.integer },
      sql: ({ receiverKeys }, columns) => `
        select ${columns}
        from unnest(${receiverKeys}) receiver(key)
        cross join lateral (
          with recursive first_dead as (
            (
              select dead.order_key, dead.id, ${eventKeyOf("dead")} as event_key
              from ${owed}.deliveries dead
              where dead.receiver_key = receiver.key and dead.order_key is not null and ${isBlocking("dead")}
              order by dead.receiver_key, dead.order_key, dead.id
              limit 1
            )
            union all
            select following.*
            from first_dead previous
            cross join lateral (
              select dead.order_key, dead.id, ${eventKeyOf("dead")} as event_key
              from ${owed}.deliveries dead
              where dead.receiver_key = receiver.key and dead.order_key > previous.order_key and ${isBlocking("dead")}
              order by dead.receiver_key, dead.order_key, dead.id
              limit 1
            ) following
          )
          select count(*) as key_count, array_agg(distinct first_dead.event_key) as event_keys
          from first_dead
          where exists (
            select from ${owed}.deliveries waiting
            where waiting.receiver_key = receiver.key
              -- A range instead of equality keeps the planner on the index of ordering keys.
              and waiting.order_key between first_dead.order_key and first_dead.order_key
              and waiting.completed_at is null
              and waiting.id > first_dead.id
          )
        ) blocked
        where blocked.key_count > 0
        order by receiver.key`,
      columns: ({ maxNamed }) => ({
        receiverKey: text("receiver.key"),
        keys: integer("blocked.key_count"),
        first: json<string[]>(`to_json(blocked.event_keys[1:${maxNamed}])`),
      }),
    }),
  } satisfies SomeStatements;
}

function isBlocking(delivery: string): string {
  return `${delivery}.status = 'dead' and ${delivery}.passed_at is null`;
}

/** A delivery's `order_key` without the suffix for its target. */
function eventKeyOf(delivery: string): string {
  return `case
    when ${delivery}.target_digest is null then ${delivery}.order_key
    else left(${delivery}.order_key, -1 - 2 * length(${delivery}.target_digest))
  end`;
}
