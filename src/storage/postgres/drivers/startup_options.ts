/**
 * The relay pools' `lock_timeout`, as the server shows it. The odd value tells it from one that the application set.
 */
export const RELAY_LOCK_TIMEOUT = "999ms";

/**
 * Adds a relay pool's start-up options to the application's. The last value of a setting wins, so its `lock_timeout`
 * stays.
 */
export function withStartupOptions(given: unknown, startup: string, limitsLockWaits = false): string {
  const lockTimeout = limitsLockWaits ? `-c lock_timeout=${RELAY_LOCK_TIMEOUT}` : "";
  const options = String(given ?? "");
  // A factory may have passed the options on, or may return the same client again.
  const unlessGiven = (option: string): string => options.includes(option) ? "" : option;
  return `${unlessGiven(lockTimeout)} ${options} ${unlessGiven(startup)}`.trim();
}
