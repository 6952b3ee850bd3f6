/** Generous for loaded CI machines. It does not slow down passing tests. */
export const defaultTimeoutMs = 15_000;

// Captured at load, so that a test can move or stop the clock.
const monotonic = performance.now.bind(performance);

export interface WaitForOptions {
  /** What is awaited, for the error. */
  what: string;
  /** Ends a test that hangs. It must not be used to assert speed. */
  timeoutMs?: number;
  everyMs?: number;
}

/** Polls `predicate` until it returns a truthy value, and returns that value. */
export async function waitFor<T>(
  predicate: () => T | Promise<T>,
  { what, timeoutMs = defaultTimeoutMs, everyMs = 10 }: WaitForOptions,
): Promise<NonNullable<T>> {
  const giveUpAt = monotonic() + timeoutMs;
  while (true) {
    const answer = await predicate();
    if (answer) return answer;
    if (monotonic() > giveUpAt) {
      throw new Error(
        `Waited ${timeoutMs} ms for ${what}; the last answer was ${JSON.stringify(answer)}`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}

/** Simulates slow work. To wait for a condition, use {@link waitFor}. */
export function takeTime(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
