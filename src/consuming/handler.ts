import { type AnyEventDefinition, type EventDefinition, isEvent } from "../declaration/event.ts";
import type { ConsumerContext } from "./context.ts";
import { otherCopyHint, recordOrigin } from "../util/copies.ts";

/** A consumer's handler for one topic. Created by {@linkcode handle}. */
export interface MessageHandler<Client = unknown> {
  /** The declaration used to decode payloads. */
  readonly event: AnyEventDefinition;
  /** The handler function. */
  // deno-lint-ignore no-explicit-any -- the payload type depends on the event
  readonly work: (payload: any, ctx: ConsumerContext<Client>) => unknown;
}

const createdHandlers = new WeakSet<object>();

/**
 * Creates a handler for one topic. The event declaration belongs to the consumer: its schema covers only the fields the
 * consumer reads, `version` is the newest it supports, and `upgrade` converts older payloads to that version.
 *
 * @param event the consumer's declaration of the event
 * @param work receives the upgraded, validated payload and the message's context; a failure that it returns counts as
 * thrown
 * @throws {TypeError} if `event` was not created by `event()`, or `work` is not a function
 *
 * @example Two versions, read as one
 * ```ts
 * import { event, handle } from "@owed/outbox";
 * import { z } from "zod";
 *
 * const OrderPlaced = event("order.placed", {
 *   version: 2,
 *   schema: z.object({ order_id: z.int(), total_excluding_tax: z.string() }),
 *   // Version 1 had one total, without the tax.
 *   upgrade: (order, from) => from === 1 ? { ...Object(order), total_excluding_tax: Object(order).total } : order,
 * });
 * const raiseInvoice = handle(OrderPlaced, (order, ctx) => {
 *   ctx.log.info("invoice for {order}", { order: order.order_id });
 * });
 * console.log(raiseInvoice.event.version); // 2
 * ```
 */
export function handle<Input, Output, Client = unknown>(
  event: EventDefinition<Input, Output>,
  work: (payload: Output, ctx: ConsumerContext<Client>) => unknown,
): MessageHandler<Client> {
  if (!isEvent(event)) {
    throw new TypeError(`Cannot make a handler: the first argument must be created by event()${otherCopyHint(event)}`);
  }
  if (typeof work !== "function") {
    throw new TypeError(`Cannot make a handler of event "${event.name}": expected a function, got ${typeof work}`);
  }
  const handler = Object.freeze({ event, work });
  createdHandlers.add(recordOrigin(handler));
  return handler;
}

/** Whether a value was made by {@linkcode handle}. */
export function isHandler(value: unknown): value is MessageHandler {
  return typeof value === "object" && value !== null && createdHandlers.has(value);
}
