/**
 * Lets tests move, stop or replace the monotonic clock. Importing this module takes over `performance.now` and the
 * library's captured copy of it.
 * @module
 */
import { realTimers } from "../../src/util/clock.ts";

let source: () => number = performance.now.bind(performance);
let offsetMs = 0;

realTimers.now = () => source() + offsetMs;
Object.defineProperty(performance, "now", { value: realTimers.now, configurable: true, writable: true });

/** Moves the clock without running any timer. */
export function moveClock(ms: number): void {
  offsetMs += ms;
}

/**
 * Makes the clock advance as `next` does, until disposed. The clock never goes back at either end, because the library
 * keeps readings from one test to the next.
 */
export function followSource(next: () => number): Disposable {
  const previous = source;
  switchTo(next);
  return { [Symbol.dispose]: () => switchTo(previous) };
}

function switchTo(next: () => number): void {
  // A whole number, so that differences between readings of a stopped or virtual clock are exact.
  offsetMs = Math.ceil(source() + offsetMs) - next();
  source = next;
}
