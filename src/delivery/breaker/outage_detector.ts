import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { setBounded } from "../../util/bounded_map.ts";
import { destinationOf, MAX_TARGETS } from "./destination.ts";

const WINDOW = 200;
/** Fewer failed calls in a row are more likely bad events, which must hold nothing up. */
const MIN_FAILURES = 5;
/** Each earlier failure in the window makes a run of failures less surprising, so the run must be this much longer. */
const FAILURES_PER_EARLIER_FAILURE = 3;
/** Bounds the probes of one `deliverPending` call, because its other receivers wait for each of them. */
const PASS_LIMITS = { probes: 20, ms: 5000 };
/** One in so many of a relay's probes takes the oldest delivery, in case the newest ones are the bad events. */
const OLDEST_PROBE_INTERVAL = 3;

interface Window {
  /** Whether each call failed, oldest first. An open circuit adds none, so a long outage weighs like a short one. */
  readonly calls: boolean[];
  /** Keep the deliveries of one batch from counting as several calls. */
  readonly failedCalls: WeakSet<object>;
  readonly succeededCalls: WeakSet<object>;
  isOpen: boolean;
  /** How many probes have failed since it opened, and how long they ran in all. */
  failedProbes: number;
  probesMs: number;
}

/**
 * Decides when the circuit of a receiver with `circuitBreaker` opens, from each destination's last 200 handler calls. A
 * destination is a receiver, or one of its targets.
 *
 * The circuit opens when the failures since the last success are too many for the rest of the window to explain: five
 * if no other call failed, and about 120 if half of them did. Any success closes it. So each time that a probe shows a
 * run of bad events to be a false alarm, the next alarm needs a run four times as long.
 */
export class OutageDetector {
  /** The keys of the receivers for which a circuit has ever opened. */
  readonly openedReceivers: Set<string> = new Set();
  readonly #isSinglePass: boolean;
  /** Only the destinations with a failure in their window. */
  readonly #windows = new Map<string, Window>();

  constructor(isSinglePass: boolean) {
    this.#isSinglePass = isSinglePass;
  }

  /** `call` is the attempt, or its batch. */
  onSucceeded(delivery: ClaimedDelivery, call: object): void {
    const window = this.#find(delivery);
    if (window === undefined) return;
    // A failed probe suggests a real outage, which must not make the next one harder to detect.
    if (window.failedProbes > 0) window.calls.length = 0;
    window.isOpen = false;
    window.failedProbes = 0;
    window.probesMs = 0;
    if (window.succeededCalls.has(call)) return;
    window.succeededCalls.add(call);
    append(window.calls, false);
    if (!window.calls.includes(true)) this.#windows.delete(destinationOf(delivery));
  }

  /** `call` is the attempt, or its batch. If it was a probe, `probeMs` is how long it ran. */
  onFailed(delivery: ClaimedDelivery, call: object, probeMs: number | undefined): void {
    const window: Window = this.#find(delivery) ??
      {
        calls: [],
        failedCalls: new WeakSet(),
        succeededCalls: new WeakSet(),
        isOpen: false,
        failedProbes: 0,
        probesMs: 0,
      };
    setBounded(this.#windows, destinationOf(delivery), window, MAX_TARGETS);
    if (window.isOpen && probeMs !== undefined) {
      window.failedProbes++;
      window.probesMs += probeMs;
    }
    if (window.isOpen || window.failedCalls.has(call)) return;
    window.failedCalls.add(call);
    append(window.calls, true);
    const inARow = failuresInARow(window);
    const earlier = window.calls.filter((hasFailed) => hasFailed).length - inARow;
    window.isOpen = inARow >= MIN_FAILURES + FAILURES_PER_EARLIER_FAILURE * earlier;
    if (window.isOpen) this.openedReceivers.add(delivery.receiverKey);
  }

  isOpen(delivery: ClaimedDelivery): boolean {
    return this.#find(delivery)?.isOpen ?? false;
  }

  /** How many probes have failed since the circuit opened. */
  failedProbes(delivery: ClaimedDelivery): number {
    return this.#find(delivery)?.failedProbes ?? 0;
  }

  /**
   * Whether the next probe starts without a wait. A relay's first one does. A single pass cannot wait, so it makes as
   * many probes as it took failures to open the circuit, and then leaves the destination to the next pass.
   */
  probesAtOnce(delivery: ClaimedDelivery): boolean {
    const window = this.#find(delivery);
    if (!window?.isOpen) return true;
    const { failedProbes, probesMs } = window;
    if (!this.#isSinglePass) return failedProbes === 0;
    return failedProbes < Math.min(failuresInARow(window), PASS_LIMITS.probes) && probesMs < PASS_LIMITS.ms;
  }

  /** Whether the circuit is open, and its next probe should be the newest delivery. */
  probesNewest(delivery: ClaimedDelivery): boolean {
    const window = this.#find(delivery);
    if (!window?.isOpen) return false;
    // Each pass begins with the oldest deliveries anyway.
    return this.#isSinglePass || (window.failedProbes + 1) % OLDEST_PROBE_INTERVAL !== 0;
  }

  #find(delivery: ClaimedDelivery): Window | undefined {
    return this.#windows.size === 0 ? undefined : this.#windows.get(destinationOf(delivery));
  }
}

function append(calls: boolean[], hasFailed: boolean): void {
  if (calls.push(hasFailed) > WINDOW) calls.shift();
}

function failuresInARow({ calls }: Window): number {
  return calls.length - 1 - calls.lastIndexOf(false);
}
