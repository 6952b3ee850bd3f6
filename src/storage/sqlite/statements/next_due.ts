/** The reads that tell a relay when its unordered receivers next have work. They take no write lock. */
import { integer, json, mapped, nullable, text } from "../../sql/columns.ts";
import type { Position } from "../../contract/backend.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** How many leased deliveries `nextDue` reads for each receiver. Polling finds a lapsed lease beyond them. */
const MAX_LEASED_ROWS = 1000;

/** The largest integer, and so later than any time. */
const END_OF_TIME = "0x7fffffffffffffff";

/** Builds the reads of due times. */
export function nextDueStatements({ deliveries }: Tables) {
  return {
    /**
     * How long until a delivery can be claimed, or null if none is owed. Finds each receiver's first delivery that no
     * lease delays. Only the leased ones before it can become claimable sooner, so it reads nothing after it.
     */
    nextDue: statement({
      parameters: { receivers: parameter.list, now: parameter.clock },
      sql: ({ receivers }, columns) => `
        with first_undelayed (receiver_key, available_at) as materialized (
          select receiver.value, (
            select delivery.available_at
            from ${deliveries} delivery
            where delivery.completed_at is null
              and delivery.receiver_key = receiver.value
              and (delivery.leased_until is null or delivery.leased_until <= delivery.available_at)
            order by delivery.available_at, delivery.id
            limit 1
          )
          from json_each(${receivers}) receiver
        )
        select ${columns}
        from (
          select first_undelayed.available_at as claimable_at from first_undelayed
          union all
          select (
            select min(leased_until)
            from (
              select delivery.leased_until
              from ${deliveries} delivery
              where delivery.completed_at is null
                and delivery.receiver_key = first_undelayed.receiver_key
                and delivery.available_at < coalesce(first_undelayed.available_at, ${END_OF_TIME})
              order by delivery.available_at, delivery.id
              limit ${MAX_LEASED_ROWS}
            )
          )
          from first_undelayed
        )`,
      columns: ({ now }) => ({
        waitMs: nullable(mapped(integer(`max(0, min(claimable_at) - ${now})`), (micros) => Math.ceil(micros / 1000))),
      }),
    }),

    /**
     * Finds each receiver's oldest due delivery without a live lease. SQLite has no lateral join, so a subquery returns
     * both parts of its position as one JSON value.
     */
    firstDue: statement({
      parameters: { receivers: parameter.list, now: parameter.clock },
      sql: ({ receivers }, columns) => `select ${columns} from json_each(${receivers}) receiver`,
      columns: ({ now }) => {
        const oldest = json<{ availableAt: string; id: string }>(`
          select json_object('availableAt', cast(delivery.available_at as text), 'id', cast(delivery.id as text))
          from ${deliveries} delivery
          where delivery.completed_at is null
            and delivery.receiver_key = receiver.value
            and delivery.available_at <= ${now}
            and ${hasNoLiveLease("delivery", now)}
          order by delivery.available_at, delivery.id
          limit 1`);
        const position = mapped(oldest, ({ availableAt, id }): Position => ({ availableAt: BigInt(availableAt), id }));
        return { receiverKey: text("receiver.value"), position: nullable(position) };
      },
    }),
  };
}
