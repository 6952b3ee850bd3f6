/** Runs many timeouts on one native timer. */
import { clearTimeout, setTimeout } from "node:timers";
import type { Timers } from "./clock.ts";
import { SlotList } from "./slot_list.ts";

/** A pending timeout on the shared timer. */
export interface SharedTimer {
  readonly endsAt: number;
  onTimeout: (() => void) | undefined;
  index: number;
  /** Its own timer, where timers cannot be shared. */
  native?: ReturnType<typeof setTimeout>;
}

/** Node's timers, which can be unref'd under every runtime. owed's own tests replace them to run in virtual time. */
export const nativeTimers: { setTimeout: typeof setTimeout; clearTimeout: typeof clearTimeout } = {
  setTimeout,
  clearTimeout,
};

/**
 * Every statement and transaction has a timeout that rarely expires. A native timer for each measurably slows firing,
 * so they share one, set to the earliest deadline. Cancelling leaves it armed, since another timeout soon follows. It
 * is unref'd: the connection keeps the process alive while a response is pending.
 *
 * Cancelling clears the callback. Otherwise an entry promoted to the old generation would retain its closure until the
 * next full garbage collection, which also slows firing.
 */
const pending = new SlotList<SharedTimer>();
let timer: ReturnType<typeof setTimeout> | undefined;
let firesAt = Infinity;
let isReleaseRequested = false;

// workerd drops a timer when the request that started it ends.
const canShare = globalThis.navigator?.userAgent !== "Cloudflare-Workers";

/** Calls `onTimeout` after `ms` milliseconds unless cancelled. */
export function startTimer(ms: number, onTimeout: () => void): SharedTimer {
  const entry: SharedTimer = { endsAt: performance.now() + ms, onTimeout, index: -1 };
  if (!canShare) return { ...entry, native: nativeTimers.setTimeout(onTimeout, ms) };
  entry.index = pending.add(entry);
  if (entry.endsAt < firesAt || isTimerLost()) fireAt(Math.min(entry.endsAt, firesAt));
  return entry;
}

/** Cancels a timeout. Safe to call twice or after expiry. */
export function cancelTimer(entry: SharedTimer): void {
  if (entry.native !== undefined) nativeTimers.clearTimeout(entry.native);
  else if (pending.delete(entry.index, entry)) entry.onTimeout = undefined;
  if (isReleaseRequested) releaseSharedTimer();
}

/**
 * Clears the native timer as soon as no timeout is pending. A storage calls this when it closes, because Deno's test
 * sanitizers report even an unref'd timer.
 */
export function releaseSharedTimer(): void {
  isReleaseRequested = pending.size > 0;
  if (isReleaseRequested || timer === undefined) return;
  nativeTimers.clearTimeout(timer);
  timer = undefined;
  firesAt = Infinity;
}

/** The shared timer, for `withTimeout` and `completesWithin`. */
export const sharedTimers: Timers = {
  setTimeout: (onTimeout, ms) => startTimer(ms, onTimeout),
  clearTimeout: cancelTimer,
};

/** Sets the native timer again, after a test has moved the clock or replaced `nativeTimers`. */
export function rearmSharedTimer(): void {
  if (timer !== undefined) fireAt(firesAt);
}

/**
 * Bun's fake timers take over every timer that is set while they are on, and drop it when they are turned off. One test
 * could then stop all timeouts for the rest of the process. No public member tells whether a timer is still set.
 */
function isTimerLost(): boolean {
  return (timer as { readonly _destroyed?: boolean } | undefined)?._destroyed === true;
}

function fireAt(time: number): void {
  if (timer !== undefined) nativeTimers.clearTimeout(timer);
  firesAt = time;
  timer = nativeTimers.setTimeout(fire, Math.max(1, time - performance.now()));
  timer.unref();
}

function fire(): void {
  timer = undefined;
  firesAt = Infinity;
  const now = performance.now();
  let next = Infinity;
  for (const entry of pending) {
    if (entry.endsAt > now) {
      next = Math.min(next, entry.endsAt);
      continue;
    }
    const { onTimeout } = entry;
    cancelTimer(entry);
    onTimeout?.();
  }
  if (next < firesAt && pending.size > 0) fireAt(next);
}
