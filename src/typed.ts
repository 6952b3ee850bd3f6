import type { ConsumerContext } from "./consuming/context.ts";
import { handle, type MessageHandler } from "./consuming/handler.ts";
import type { BatchContext, Batching } from "./declaration/batch.ts";
import type { DeliveryContext } from "./declaration/context.ts";
import type { AnyEvent, AnyEventDefinition, EventDefinition } from "./declaration/event.ts";
import { type PayloadOf, type Receiver, receiver } from "./declaration/receiver.ts";
import type { ReceiverOptions } from "./declaration/receiver_options.ts";
import type { Storage } from "./storage/contract/storage.ts";

/** The type of `tx.client` on a storage, as in `TransactionOf<typeof storage>`. */
export type TransactionOf<S> = S extends Storage<infer Client> ? Client : never;

/** `receiver` and `handle` with a fixed transaction type. */
export interface TypedDeclarations<Client> {
  /** Declares a batch receiver; see {@linkcode receiver}. */
  receiver<const Event extends AnyEventDefinition | readonly AnyEventDefinition[] | AnyEvent>(
    event: Event,
    key: string,
    handler: (payloads: PayloadOf<Event>[], ctx: BatchContext<Client>) => unknown,
    options: ReceiverOptions<PayloadOf<Event>> & { readonly batch: Batching },
  ): Receiver<Client>;
  /** Declares a receiver; see {@linkcode receiver}. */
  receiver<const Event extends AnyEventDefinition | readonly AnyEventDefinition[] | AnyEvent>(
    event: Event,
    key: string,
    handler: (payload: PayloadOf<Event>, ctx: DeliveryContext<Client>) => unknown,
    options?: ReceiverOptions<PayloadOf<Event>>,
  ): Receiver<Client>;
  /** Declares a consumer's handler; see {@linkcode handle}. */
  handle<Input, Output>(
    event: EventDefinition<Input, Output>,
    handler: (payload: Output, ctx: ConsumerContext<Client>) => unknown,
  ): MessageHandler<Client>;
}

/**
 * Returns `receiver` and `handle` typed for your driver's or ORM's transaction, so that no handler needs an annotation.
 * Listing such a receiver with a storage of another transaction type is a compile error.
 *
 * @example State the type once
 * ```ts
 * import { event, withTransactionType } from "@owed/outbox";
 * import type { TransactionSql } from "postgres";
 *
 * export const { receiver, handle } = withTransactionType<TransactionSql>();
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * export const book = receiver(OrderPlaced, "ledger.book", async (order, ctx) => {
 *   const { client: sql } = await ctx.transaction();
 *   await sql`insert into ledger (order_id) values (${order.orderId})`;
 * });
 * ```
 */
export function withTransactionType<Client>(): TypedDeclarations<Client> {
  return { receiver, handle };
}
