import type { AroundDelivery } from "../../declaration/around.ts";
import { requireSuccess } from "../../retry/returned_value.ts";
import { show } from "../../util/validation.ts";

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
        const returned = hook(ctx, () => {
          if (inner) return Promise.reject(new TypeError("Cannot go on twice: a hook calls next() once"));
          inner = layer(i + 1);
          // Avoids an unhandled rejection if the hook does not await next().
          inner.catch(() => {});
          return inner;
        });
        await requireSuccess(returned, "aroundDelivery");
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
