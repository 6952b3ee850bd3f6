import { COUNTED_QUEUE_ROWS } from "../../sql/backend_queries/relay.ts";
import { integer, nullable, text } from "../../sql/columns.ts";
import { isRunning } from "./fragments/leases.ts";
import { candidateOf, hasKey, isBlocker, keyOf } from "./fragments/ordering.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Builds the statements that explain why deliveries wait. They only read. */
export function backlogStatements(tables: Tables) {
  const { deliveries, owedIndex, runningIndex, blockingIndex } = tables;
  return {
    /**
     * Counts each receiver's running deliveries. It looks in two places instead of reading the whole backlog: the front
     * of the queue, and the small index of leased ordered deliveries.
     *
     * A correlated subquery returns one value, so both of its counts go into one JSON object. `materialized` keeps it
     * from running once for each. The column `expired` is for the runner; see `IS_FILE_HELD`.
     */
    countClaimed: statement({
      parameters: { receiverKeys: parameter.list, now: parameter.clock },
      sql: ({ receiverKeys, now }, columns) => `
        with counted (receiver_key, counts) as materialized (
          select receiver.value, (
            select json_object(
              'running', count(*) filter (where ${isRunning("examined", now)}),
              'expired', count(*) filter (where examined.leased_until <= ${now})
            )
            from (
              select *
              from (
                select delivery.id, delivery.leased_until
                from ${deliveries} delivery indexed by ${owedIndex}
                where delivery.receiver_key = receiver.value
                  and delivery.completed_at is null
                order by delivery.available_at, delivery.id
                limit ${COUNTED_QUEUE_ROWS}
              )
              union
              select delivery.id, delivery.leased_until
              from ${deliveries} delivery indexed by ${runningIndex}
              where delivery.receiver_key = receiver.value
                and delivery.order_key is not null
                and delivery.leased_until is not null
                and delivery.completed_at is null
            ) examined
          )
          from json_each(${receiverKeys}) receiver
        )
        select ${columns}, counted.counts -> 'expired' as expired
        from counted`,
      columns: { receiverKey: text("counted.receiver_key"), count: integer("counted.counts ->> 'running'") },
    }),

    /**
     * Finds what an ordered delivery may be waiting for: the first dead delivery before it that no operator has
     * unblocked, and its key's candidate (the leased delivery, or else the first owed one), if that is another row.
     */
    predecessor: statement({
      parameters: { deliveryId: parameter.text },
      sql: ({ deliveryId }, columns) => `
        select ${columns}
        from ${deliveries} delivery
        where delivery.id = cast(${deliveryId} as integer)`,
      columns: {
        deadId: nullable(text(`(
          select dead.id
          from ${deliveries} dead indexed by ${blockingIndex}
          where ${hasKey("dead", keyOf("delivery"))}
            and dead.id < delivery.id
            and ${isBlocker("dead")}
          order by dead.id
          limit 1
        )`)),
        candidateId: nullable(text(`nullif(${candidateOf(tables, keyOf("delivery"))}, delivery.id)`)),
      },
    }),
  } satisfies SomeStatements;
}
