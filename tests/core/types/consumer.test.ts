import assert from "node:assert/strict";
import { it } from "node:test";
import type { TransactionSql } from "postgres3";
import { z } from "zod";
import { consumer, type ConsumerContext, event, fire, handle, type Storage } from "../../../mod.ts";

const OrderPlaced = event("order.placed", { schema: z.object({ order_id: z.int(), total: z.string() }) });

/** Whether two types are the same. */
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;
const same = <A, B>(_: Same<A, B>): void => {};

// Only compiled: there is no such storage.
export function declared(storage: Storage<TransactionSql>): void {
  consumer("billing", {
    storage,
    handlers: {
      "order.placed": handle(OrderPlaced, async (order, ctx: ConsumerContext<TransactionSql>) => {
        same<typeof order, { order_id: number; total: string }>(true);
        await ctx.client`insert into invoices (order_id) values (${order.order_id})`;
        await ctx.savepoint(async (tx) => void await tx.client`select 1`);
        await fire(ctx, OrderPlaced({ order_id: 1, total: "49.00" }));
      }),
      "order.paid": handle(OrderPlaced, (_order, ctx) => {
        same<typeof ctx.key, string | undefined>(true);
        // @ts-expect-error there is no such thing
        ctx.deliveryId;
      }),
    },
    rank: ({ payload }) => payload.order_id,
  });
  consumer("billing", {
    storage,
    // @ts-expect-error a handler is what handle() returned
    handlers: { "order.placed": () => {} },
  });
}

it("handlers are typed by their event and their client", () => assert.equal(typeof declared, "function"));
