import { show } from "../util/validation.ts";
import type { DeliveryContext } from "./context.ts";

/**
 * Middleware around every durable attempt, for example to set a trace, log context or tenant. `next` runs the receiver
 * and settles after the outcome is recorded, logged and passed to `onFailure`. It rejects with the receiver's error;
 * catching that does not change the outcome. Throwing before `next`, or never calling it, fails the attempt. Errors
 * thrown afterwards are only logged. Do not hold a transaction open around `next`, because the outcome is recorded
 * outside it. On libSQL that would deadlock, so `next` rejects.
 *
 * Hooks of concurrent attempts overlap, unless `concurrency` is 1. Hooks of one batch always overlap, because the
 * receiver runs only after all have called `next`. Keep per-attempt state in an `AsyncLocalStorage`. A batch handler
 * does not see that async context, because each of its deliveries has its own; it reads `ctx.deliveries` instead.
 *
 * @example Log each attempt's duration
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { type AroundDelivery, createOutbox } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const timed: AroundDelivery = async (ctx, next) => {
 *   const start = performance.now();
 *   try {
 *     await next();
 *   } finally {
 *     console.log(ctx.receiverKey, performance.now() - start);
 *   }
 * };
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [], aroundDelivery: timed });
 * ```
 */
export type AroundDelivery = (ctx: DeliveryContext, next: () => Promise<void>) => Promise<void> | void;

/**
 * Combines hooks into one; the first is the outermost. A hook that fails before calling `next` skips the inner hooks.
 * Otherwise hooks are independent: each `next` settles with the receiver's result, whatever inner hooks catch or throw.
 *
 * @throws {TypeError} if a hook is not a function
 *
 * @example Make the tenant and actor available to receivers without `batch`
 * ```ts
 * import { AsyncLocalStorage } from "node:async_hooks";
 * import { composeAround } from "@owed/outbox";
 *
 * const tenant = new AsyncLocalStorage<unknown>();
 * const actor = new AsyncLocalStorage<string | undefined>();
 * // Pass this to createOutbox.
 * const aroundDelivery = composeAround(
 *   (ctx, next) => tenant.run(ctx.scope.tenant, next),
 *   (ctx, next) => actor.run(ctx.actor, next),
 * );
 * ```
 */
export function composeAround(...hooks: readonly AroundDelivery[]): AroundDelivery {
  for (const hook of hooks) {
    if (typeof hook !== "function") {
      throw new TypeError(`Cannot compose hooks: each must be a function, got ${show(hook)}`);
    }
  }
  return async (ctx, next) => {
    let receiver: Promise<void> | undefined;
    const lateErrors: unknown[] = [];
    const layer = async (i: number): Promise<void> => {
      const hook = hooks[i];
      if (hook === undefined) return await (receiver = next());
      let inner: Promise<void> | undefined;
      let thrown: unknown[] = [];
      try {
        await hook(ctx, () => {
          if (inner) return Promise.reject(new TypeError("Cannot go on twice: a hook calls next() once"));
          inner = layer(i + 1);
          // Avoids an unhandled rejection if the hook does not await next().
          inner.catch(() => {});
          return inner;
        });
        if (inner === undefined) throw new Error("A hook returned without calling next()");
      } catch (error) {
        if (inner === undefined) throw error;
        thrown = [error];
      }
      try {
        await inner;
      } catch (innerError) {
        thrown = thrown.filter((error) => error !== innerError);
        throw innerError;
      } finally {
        lateErrors.push(...thrown);
      }
    };
    try {
      await layer(0);
    } catch (error) {
      if (receiver === undefined || lateErrors.length === 0) throw error;
    }
    if (lateErrors.length > 1) throw new AggregateError(lateErrors, "Several hooks failed after their next()");
    if (lateErrors.length > 0) throw lateErrors[0];
  };
}
