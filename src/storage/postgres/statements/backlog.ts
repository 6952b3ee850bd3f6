import { COUNTED_QUEUE_ROWS } from "../../sql/backend_queries/relay.ts";
import { integer, nullable, text } from "../../sql/columns.ts";
import { isRunning } from "./fragments/leases.ts";
import { candidateIdOf } from "./fragments/order_keys.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the statements that explain why deliveries wait. They lock nothing. `owed` is the schema's quoted name. */
export function backlogStatements(owed: string) {
  const candidateId = candidateIdOf(owed, { receiverKey: "delivery.receiver_key", orderKey: "delivery.order_key" });
  return {
    /**
     * Counts each receiver's running deliveries. No index holds leases, so this looks in two places instead of reading
     * the whole backlog: the front of the queue, and the small index of ordered deliveries that have been claimed.
     * It misses a running unordered delivery that is not among the queue's first `COUNTED_QUEUE_ROWS` rows.
     */
    countClaimed: statement({
      name: "count_claimed",
      parameters: { receiverKeys: parameter.array("text"), now: parameter.clock },
      sql: ({ receiverKeys }, columns) => `
        select ${columns}
        from unnest(${receiverKeys}) receiver(key)`,
      columns: ({ now }) => ({
        receiverKey: text("receiver.key"),
        count: integer(`(
          select count(*)
          from (
            (
              select delivery.id, ${isRunning("delivery", now)} as is_running
              from ${owed}.deliveries delivery
              where delivery.receiver_key = receiver.key
                and delivery.completed_at is null
              order by delivery.available_at, delivery.id
              limit ${COUNTED_QUEUE_ROWS}
            )
            union
            select delivery.id, ${isRunning("delivery", now)}
            from ${owed}.deliveries delivery
            where delivery.receiver_key = receiver.key
              and delivery.completed_at is null
              and delivery.running_key is not null
          ) examined
          where examined.is_running
        )`),
      }),
    }),

    /**
     * Finds what an ordered delivery may be waiting for: the first dead delivery before it that no operator has
     * unblocked, and its key's candidate (the started delivery, or else the first owed one), if that is another row.
     */
    predecessor: statement({
      name: "predecessor",
      parameters: { deliveryId: parameter.bigint },
      sql: ({ deliveryId }, columns) => `
        select ${columns}
        from ${owed}.deliveries delivery
        where delivery.id = ${deliveryId}`,
      columns: {
        deadId: nullable(text(`(
          select dead.id
          from ${owed}.deliveries dead
          where dead.receiver_key = delivery.receiver_key
            -- With an equality, the planner would sort by id alone, and might scan the primary key.
            and dead.order_key between delivery.order_key and delivery.order_key
            and dead.id < delivery.id
            and dead.status = 'dead'
            and dead.passed_at is null
          order by dead.order_key, dead.id
          limit 1
        )`)),
        candidateId: nullable(text(`nullif(${candidateId}, delivery.id)`)),
      },
    }),
  } satisfies SomeStatements;
}
