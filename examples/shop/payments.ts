import { fire, type Outbox, receiver } from "@owed/outbox";
import { PaymentReceived } from "./events.ts";
import { sqlIn } from "./sql.ts";

/** The payment provider's webhook body. It may arrive more than once. */
export interface PaymentNotice {
  noticeId: string;
  orderId: string;
  cents: number;
}

/** A repeated notice matches the dedupe key, and returns the first event's ID. */
export function receivePayment(outbox: Outbox, { noticeId, orderId, cents }: PaymentNotice): Promise<string | null> {
  return outbox.transaction((tx) =>
    fire(tx, PaymentReceived({ orderId, cents }), { dedupeKey: noticeId, onDuplicate: "ignore" })
  );
}

/** The increment is safe because writes in `ctx.transaction()` commit exactly once. */
export const creditOrder = receiver(PaymentReceived, "orders.credit", async ({ orderId, cents }, ctx) => {
  const sql = sqlIn(await ctx.transaction());
  await sql`update orders set paid_cents = paid_cents + ${cents} where order_id = ${orderId}`;
});
