import type { Timers } from "./clock.ts";

/**
 * Settles like `work` or, after `ms`, like `onTimeout`. Does not cancel the work. The default timers are the global
 * ones, so fake timers can drive it.
 */
export function withTimeout<R, Late>(
  work: Promise<R>,
  ms: number,
  onTimeout: () => Late | Promise<Late>,
  { setTimeout, clearTimeout }: Timers = globalThis,
): Promise<R | Late> {
  // Runs for every statement, so it avoids the extra promises of `Promise.race` and `finally`.
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(Promise.try(onTimeout)), ms);
    work.then((result) => {
      clearTimeout(timer);
      resolve(result);
    }, (error) => {
      clearTimeout(timer);
      reject(error);
    });
  });
}

/** Whether `work` resolves within `ms` (null for no limit). Rejects if it rejects in time. */
export function completesWithin(work: Promise<unknown>, ms: number | null, timers?: Timers): Promise<boolean> {
  const completing = work.then(() => true);
  return ms === null ? completing : withTimeout(completing, ms, () => false, timers);
}

/** Settles like `work`, or resolves to undefined when the signal aborts. */
export async function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  const aborted = Promise.withResolvers<undefined>();
  const resolve = (): void => aborted.resolve(undefined);
  signal.addEventListener("abort", resolve);
  if (signal.aborted) resolve();
  try {
    return await Promise.race([work, aborted.promise]);
  } finally {
    signal.removeEventListener("abort", resolve);
  }
}
