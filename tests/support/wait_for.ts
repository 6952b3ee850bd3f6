import { env } from "node:process";

/**
 * Ends any wait that hangs. It is far longer than a passing test needs on a loaded machine, so it asserts nothing about
 * speed. Set `OWED_TEST_HANG_LIMIT_MS` to see a failure sooner.
 */
export const HANG_LIMIT_MS: number = Number(env.OWED_TEST_HANG_LIMIT_MS ?? 150_000);

// Captured at load, so that a test can move or stop the clock.
const realNow = performance.now.bind(performance);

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
  const giveUpAt = realNow() + HANG_LIMIT_MS + extraMs;
  while (true) {
    const isLastTry = realNow() > giveUpAt;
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
