import type { DeliveryContext } from "./context.ts";

/**
 * A receiver's function. A batch receiver gets an array of payloads and a `BatchContext`. It fails by throwing, or by
 * returning a failure such as an `Error`, a response that is not ok or `{ error }`; see `docs/guides/retries.md`.
 *
 * These returned values are failures:
 *
 * - An `Error`, or a response whose status is not 2xx. A response's unread body is discarded.
 * - `{ error }`, as from Resend and Supabase, `{ ok: false }`, `{ success: false }`, and the failed results of
 *   neverthrow, ts-results, Effect and fp-ts.
 * - Work that never ran: a function, generator, Effect, Observable, or query of Kysely or TypeORM.
 * - A list with any of these, such as the result of `Promise.allSettled`. Promises in a list are awaited.
 *
 * If a result holds an `Error`, that error is thrown, so `err(new PermanentFailure(reason))` makes the delivery dead.
 * Other failed responses and results become an error named `ReturnedFailure`.
 *
 * A database row is a success. So `error` counts only if it is an `Error`, or has no fields beside it but those of a
 * response, such as `status`. `ok` and `success` do not count in an ORM's model, or beside a value in a column such as
 * `id`, `order_id` or `created_at`.
 *
 * The same rules apply to consumers, middleware, brokers, task backends and hooks such as `onFailure`.
 */
export type Handler<Payload, Client = unknown, Context = DeliveryContext<Client>> = (
  payload: Payload,
  ctx: Context,
) => unknown;

/**
 * Loads a handler on first use, so a process that only fires events does not import the handler's dependencies. If
 * loading fails, the attempt fails and the next attempt loads it again.
 *
 * @param load returns the handler, or a module whose default export is the handler
 *
 * @example A mailer that only the relay loads
 * ```ts no-run
 * import { event, lazy, receiver } from "@owed/outbox";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const email = receiver(OrderPlaced, "email.receipt", lazy(() => import("./email_receipt.ts")));
 * ```
 */
export function lazy<Payload, Client = unknown, Context = DeliveryContext<Client>>(
  load: () => Promise<
    Handler<Payload, Client, Context> | { readonly default: Handler<Payload, Client, Context> }
  >,
): Handler<Payload, Client, Context> {
  let loaded: Promise<Handler<Payload, Client, Context>> | undefined;
  return async (payload, ctx) => {
    // Do not cache a failure: the next attempt may succeed.
    loaded ??= load().then(handlerOf).catch((error) => {
      loaded = undefined;
      throw error;
    });
    const handler = await loaded;
    return await handler(payload, ctx);
  };
}

function handlerOf<Payload, Client, Context>(
  module: Handler<Payload, Client, Context> | { readonly default: Handler<Payload, Client, Context> },
): Handler<Payload, Client, Context> {
  const handler = typeof module === "function" ? module : module?.default;
  if (typeof handler === "function") return handler;
  throw new TypeError("Cannot run a lazy receiver: its module must have the handler as its default export");
}
