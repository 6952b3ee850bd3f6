/**
 * The statements that find and unblock blocked ordering keys. With `onDead: "block"`, a dead delivery holds back the
 * later deliveries of its key until it is owed again, or an operator lets them pass it, which sets its `passed_at`.
 *
 * A row's `order_key` is its event's key. If the receiver fans out, `#` and the target's digest in hexadecimal follow.
 */
import { instant, integer, json, text } from "../../sql/columns.ts";
import type { List } from "../../sql/backend_queries/query.ts";
import { optional } from "../../sql/statement.ts";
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

    /** Lists the dead deliveries that block a key, for any target. Uses `deliveries_blocking`, and locks nothing. */
    blocking: statement({
      name: "blocking",
      parameters: { receiverKey: parameter.text, eventKey: parameter.text },
      sql: ({ receiverKey, eventKey }, columns) => `
        select ${columns}
        from ${owed}.deliveries delivery
        where delivery.receiver_key = ${receiverKey}
          and ${isBlocking("delivery")}
          and ${hasEventKey("delivery", eventKey)}`,
      columns: { id: text("delivery.id"), completedAt: instant("delivery.completed_at") },
    }),

    /** Stops a key's dead deliveries, or only the listed ones, from blocking it. Waits for their locks. */
    unblock: statement({
      name: "unblock",
      parameters: {
        receiverKey: parameter.text,
        eventKey: parameter.text,
        now: parameter.clock,
        deliveryIds: optional(parameter.json<List>()),
      },
      sql: ({ receiverKey, eventKey, now, deliveryIds }) => `
        update ${owed}.deliveries delivery
        set passed_at = ${now}
        where delivery.receiver_key = ${receiverKey}
          and ${isBlocking("delivery")}
          and ${hasEventKey("delivery", eventKey)}
          and (
            ${deliveryIds} is null
            or delivery.id in (select listed.id::bigint from json_array_elements_text(${deliveryIds}) listed(id))
          )
        returning 1`,
    }),
  } satisfies SomeStatements;
}

function isBlocking(delivery: string): string {
  return `${delivery}.status = 'dead' and ${delivery}.passed_at is null`;
}

/** Whether a delivery is ordered by this event key, whatever its target. */
function hasEventKey(delivery: string, eventKey: string): string {
  return `${delivery}.order_key is not null
    and ${delivery}.order_key = ${eventKey} || coalesce('#' || encode(${delivery}.target_digest, 'hex'), '')`;
}

/** A delivery's `order_key` without the suffix for its target. */
function eventKeyOf(delivery: string): string {
  return `case
    when ${delivery}.target_digest is null then ${delivery}.order_key
    else left(${delivery}.order_key, -1 - 2 * length(${delivery}.target_digest))
  end`;
}
