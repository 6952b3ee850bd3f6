import type { BatchContext, Batching } from "./batch.ts";
import type { DeliveryContext } from "./context.ts";
import { type AnyEvent, anyEvent, type AnyEventDefinition, type EventDefinition, isEvent } from "./event.ts";
import type { ReceiverOptions } from "./receiver_options.ts";
import { policyOf, type ReceiverPolicy } from "./receiver_policy.ts";
import { requireName } from "../util/validation.ts";
import { otherCopyHint, recordOrigin } from "../util/copies.ts";

/** A declared receiver. `Client` is the driver's transaction that its handler asks for. */
export interface Receiver<Client = unknown> {
  /** The stable identifier stored with each delivery. */
  readonly key: string;
  /** What it listens to. */
  readonly events: readonly AnyEventDefinition[] | AnyEvent;
  /** The user's function; where the receiver takes batches, it gets a list of payloads and a `BatchContext`. */
  readonly handler: (payload: never, ctx: DeliveryContext<Client>) => unknown;
  /** Its checked options. */
  readonly policy: ReceiverPolicy;
}

/** The payload that a receiver of this event gets, or of these events; unknown for `anyEvent`. */
export type PayloadOf<Event> = Event extends AnyEvent ? unknown
  // deno-lint-ignore no-explicit-any -- whatever its input is
  : Event extends EventDefinition<any, infer Output> ? Output
  // deno-lint-ignore no-explicit-any -- the same
  : Event extends readonly (infer One)[] ? One extends EventDefinition<any, infer Output> ? Output : never
  : never;

const declared = new WeakSet<object>();

// Must be the first overload: batch options passed in a variable would match the others too.
/**
 * Declares a batch receiver, with one transaction per batch. Each delivery keeps its own attempts and outcome:
 * `ctx.fail` fails one, and throwing fails all.
 *
 * @param event what it listens to: an event, a list of them, or `anyEvent`
 * @param key the stable identifier stored with each delivery; keep it when the function is renamed
 * @param handler gets the payloads in due order; `ctx.deliveries` has the metadata of each
 * @param options `batch` makes it a batch receiver; `eager` and `site: "task"` cannot be combined with it
 * @returns the receiver, to be listed in `createOutbox`
 * @throws {TypeError | RangeError} naming the receiver, the option and what is allowed
 *
 * @example One insert for a hundred orders
 * ```ts
 * import { type BatchContext, event, receiver } from "@owed/outbox";
 * import type { TransactionSql } from "postgres";
 *
 * const OrderPlaced = event<{ orderId: number; total: string }>("orders.placed");
 * const report = receiver(
 *   OrderPlaced,
 *   "report.orders",
 *   async (orders, ctx: BatchContext<TransactionSql>) => {
 *     const { client: sql } = await ctx.transaction(); // one for all
 *     await sql`insert into report ${sql(orders.map(({ orderId, total }) => ({ order_id: orderId, total })))}`;
 *   },
 *   { batch: { max: 100, linger: { milliseconds: 50 } } },
 * );
 * ```
 */
export function receiver<
  const Event extends AnyEventDefinition | readonly AnyEventDefinition[] | AnyEvent,
  Client = unknown,
>(
  event: Event,
  key: string,
  handler: (payloads: PayloadOf<Event>[], ctx: BatchContext<Client>) => unknown,
  options: ReceiverOptions<PayloadOf<Event>> & { readonly batch: Batching },
): Receiver<Client>;
/**
 * Declares a receiver for every event, including those declared later. The payload is the output of the event's schema,
 * or plain JSON if it has none.
 *
 * @param event `anyEvent`
 * @param key the stable identifier stored with each delivery; keep it when the function is renamed
 * @param handler can narrow its payload with `isPayloadOf`
 * @throws {TypeError | RangeError} as for a receiver of one event
 *
 * @example Log every event
 * ```ts
 * import { anyEvent, receiver } from "@owed/outbox";
 *
 * const tail = receiver(anyEvent, "tail", (_payload, ctx) => ctx.log.info("{name}", { name: ctx.eventName }));
 * console.log(tail.policy.mode); // durable
 * ```
 */
export function receiver<Client = unknown>(
  event: AnyEvent,
  key: string,
  handler: (payload: unknown, ctx: DeliveryContext<Client>) => unknown,
  options?: ReceiverOptions<unknown>,
): Receiver<Client>;
/**
 * Declares one receiver for several events. The payload type is the union of theirs.
 *
 * @param events the events to receive, without duplicates
 * @param key the stable identifier stored with each delivery; keep it when the function is renamed
 * @param handler can narrow its payload with `isPayloadOf`
 * @throws {TypeError | RangeError} as for a receiver of one event, and for an empty list
 *
 * @example One receiver for two events
 * ```ts
 * import { event, receiver } from "@owed/outbox";
 *
 * const Placed = event<{ sku: string }>("orders.placed");
 * const Returned = event<{ sku: string }>("orders.returned");
 * const count = receiver([Placed, Returned], "stock.count", ({ sku }, ctx) => {
 *   ctx.log.info("{name} of {sku}", { name: ctx.eventName, sku });
 * });
 * console.log(count.policy.mode); // durable
 * ```
 */
export function receiver<const Events extends readonly AnyEventDefinition[], Client = unknown>(
  events: Events,
  key: string,
  handler: (payload: PayloadOf<Events[number]>, ctx: DeliveryContext<Client>) => unknown,
  options?: ReceiverOptions<PayloadOf<Events[number]>>,
): Receiver<Client>;
// The most common overload comes last, because TypeScript reports mismatches against the last one.
/**
 * Declares a receiver for an event. It has no effect until it is listed in `createOutbox`.
 *
 * @param event what it listens to, or `anyEvent`
 * @param key the stable identifier stored with each delivery; keep it when the function is renamed
 * @param handler gets the payload as the schema's output, deeply frozen and parsed afresh for each attempt
 * @throws {TypeError} for an unknown option, a wrong type, or a durable-only option in another mode
 * @throws {RangeError} for a value out of range; both name the receiver, the option and what is allowed
 *
 * @example Stock that is reserved exactly once
 * ```ts
 * import { type DeliveryContext, event, receiver } from "@owed/outbox";
 * import type { TransactionSql } from "postgres";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const reserveStock = receiver(
 *   OrderPlaced,
 *   "stock.reserve",
 *   async (order, ctx: DeliveryContext<TransactionSql>) => {
 *     const { client: sql } = await ctx.transaction();
 *     await sql`update stock set on_hand = on_hand - 1 where order_id = ${order.orderId}`;
 *   },
 *   { maxAttempts: 10, backoff: { base: { seconds: 5 } } },
 * );
 * ```
 */
export function receiver<Input, Output, Client = unknown>(
  event: EventDefinition<Input, Output>,
  key: string,
  handler: (payload: Output, ctx: DeliveryContext<Client>) => unknown,
  options?: ReceiverOptions<Output>,
): Receiver<Client>;
export function receiver<Client>(
  event: AnyEventDefinition | readonly AnyEventDefinition[] | AnyEvent,
  key: string,
  handler: (payload: never, ctx: never) => unknown,
  options: ReceiverOptions<never> & { readonly batch?: Batching } = {},
): Receiver<Client> {
  requireName(key, "declare a receiver", "its key");
  if (typeof handler !== "function") {
    throw new TypeError(`Cannot declare receiver "${key}": its handler must be a function, got ${typeof handler}`);
  }
  // The type cannot express that a batch handler takes an array and a batch context.
  const own = handler as Receiver<Client>["handler"];
  return declareReceiver<Client>({ key, events: eventsOf(key, event), handler: own, policy: policyOf(key, options) });
}

/** Creates a receiver from validated parts. */
export function declareReceiver<Client>(checked: Receiver<Client>): Receiver<Client> {
  const complete = Object.freeze(checked);
  declared.add(recordOrigin(complete));
  return complete;
}

/**
 * Normalizes a receiver's `event` argument to a list, or `anyEvent`.
 *
 * @throws {TypeError} for a value that is not an event, an empty list, or a duplicate
 */
export function eventsOf(key: string, given: unknown): readonly AnyEventDefinition[] | AnyEvent {
  if (given === anyEvent) return anyEvent;
  const events: unknown[] = Array.isArray(given) ? [...given] : [given];
  if (events.length === 0 || !events.every(isEvent)) {
    throw new TypeError(
      `Cannot declare receiver "${key}": its event must be made by event(), a list of events, or anyEvent` +
        otherCopyHint(events),
    );
  }
  const twice = events.find((one, index) => events.indexOf(one) !== index);
  if (twice) throw new TypeError(`Cannot declare receiver "${key}": it lists event "${twice.name}" twice`);
  return Object.freeze(events);
}

/** The events a receiver lists explicitly; empty for `anyEvent`. */
export function eventsNamedBy({ events }: Receiver): readonly AnyEventDefinition[] {
  return events === anyEvent ? [] : events as readonly AnyEventDefinition[];
}

/** Whether the receiver was declared with `anyEvent`. */
export function listensToAll({ events }: Receiver): boolean {
  return events === anyEvent;
}

/** Whether the receiver gets this event. */
export function listensTo(receiver: Receiver, event: AnyEventDefinition): boolean {
  return listensToAll(receiver) || eventsNamedBy(receiver).includes(event);
}

/** Whether this is `sqlIntake()`: the only receiver that lists no event, because SQL writes its deliveries. */
export function isIntake(receiver: Receiver): boolean {
  return !listensToAll(receiver) && eventsNamedBy(receiver).length === 0;
}

/** Whether firing an event runs code of this receiver that reads the payload. */
export function readsWhenFired({ policy }: Receiver): boolean {
  return policy.mode !== "durable" || policy.targets !== undefined || typeof policy.due === "function";
}

/** Whether a value was made by {@linkcode receiver}. */
export function isReceiver(value: unknown): value is Receiver {
  return typeof value === "object" && value !== null && declared.has(value);
}
