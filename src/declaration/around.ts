import type { DeliveryContext } from "./context.ts";

/**
 * Middleware around every durable attempt, for example to set a trace, log context or tenant. `next` runs the receiver
 * and settles after the outcome is recorded, logged and passed to `onFailure`. It rejects with the receiver's error;
 * catching that does not change the outcome. Throwing before `next`, or never calling it, fails the attempt. Errors
 * thrown afterwards are only logged. A returned failure counts as thrown. Do not hold a transaction open around `next`,
 * because the outcome is recorded outside it. On libSQL that would deadlock, so `next` rejects.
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
