import { env } from "node:process";
import { clearTimeout as clearRealTimeout, setImmediate, setTimeout as setRealTimeout } from "node:timers";

/**
 * Ends any wait that hangs. It is far longer than a passing test needs on a loaded machine, so it asserts nothing about
 * speed. Set `OWED_TEST_HANG_LIMIT_MS` to see a failure sooner.
 */
export const HANG_LIMIT_MS: number = Number(env.OWED_TEST_HANG_LIMIT_MS ?? 150_000);

/** When a wait gives up. The clock is captured at load, so that a test can move it. Virtual time replaces both. */
export const waitLimit: { ms: number; now: () => number } = { ms: HANG_LIMIT_MS, now: Date.now };

export interface WaitForOptions {
  /** What is awaited, for the error. */
  what: string;
  everyMs?: number;
  /** Lengthens the hang limit, for work that takes minutes. */
  extraMs?: number;
}

/** Polls `predicate` until it returns a truthy value, and returns that value. */
export async function waitFor<T>(
  predicate: () => T | Promise<T>,
  { what, everyMs = 10, extraMs = 0 }: WaitForOptions,
): Promise<NonNullable<T>> {
  const giveUpAt = waitLimit.now() + waitLimit.ms + extraMs;
  while (true) {
    const isLastTry = waitLimit.now() > giveUpAt;
    const answer = await predicate();
    if (answer) return answer;
    if (isLastTry) {
      throw new Error(`Gave up waiting for ${what}; the last answer was ${JSON.stringify(answer)}`);
    }
    await takeTime(everyMs);
  }
}

/** Simulates slow work. To wait for a condition, use {@link waitFor}. */
export function takeTime(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Runs all pending work that is not waiting for a timer. */
export function turn(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}

/**
 * Rejects if the work hangs. Use it in place of a test's `timeout` option, which under Deno follows replaced timers. The
 * limit is longer than that of `waitFor`, whose error says more.
 */
export async function withinHangLimit<R>(work: Promise<R>): Promise<R> {
  const limitMs = HANG_LIMIT_MS * 1.5;
  const hung = Promise.withResolvers<never>();
  const timer = setRealTimeout(() => hung.reject(new Error(`Still running after ${limitMs} ms`)), limitMs);
  try {
    return await Promise.race([work, hung.promise]);
  } finally {
    clearRealTimeout(timer);
  }
}
