import {
  type CreateOutboxOptions,
  deliverPending,
  type DeliverPendingOptions,
  type DeliveryCounts,
  type Duration,
  type Outbox,
  type Receiver,
} from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { realSleep } from "../../../src/util/clock.ts";
import type { Instant } from "../../../src/util/instant.ts";
import { turn } from "../../support/fake_time.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Given } from "./given.ts";

/** A manual clock that tracks its sleepers. */
export class WatchedClock extends ManualClock {
  sleeps = 0;
  #asleep = 0;
  #readings = 0;

  override now(): Instant {
    this.#readings++;
    return super.now();
  }

  override monotonic(): number {
    this.#readings++;
    return super.monotonic();
  }

  override async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    this.sleeps++;
    this.#asleep++;
    await super.sleep(ms, signal);
    this.#asleep--;
  }

  /** Waits until a woken relay has polled and is asleep again. */
  async asleepAfter(wake: () => unknown): Promise<void> {
    const before = this.sleeps;
    await wake();
    await waitFor(() => this.sleeps > before, { what: "the relay to go to sleep again" });
  }

  /**
   * Advances once both relay loops are asleep. Otherwise a loop could poll at the old time, sleep from the new one and
   * never wake.
   */
  async pass(by: Duration): Promise<void> {
    await waitFor(() => this.#areAsleep(), { what: "the relay's loops to sleep" });
    this.advance(by);
  }

  /** Advances, then waits until both relay loops have polled and are asleep again. */
  async step(by: Duration): Promise<void> {
    await this.pass(by);
    await waitFor(() => this.#areAsleep(), { what: "the relay's loops to sleep again" });
  }

  /**
   * Checks on the next event loop turn, when an interrupted sleep's timer has been cleared. A loop that is woken during
   * that turn still has its timer, but shows itself by reading the clock.
   */
  async #areAsleep(): Promise<boolean> {
    const before = this.#readings;
    await turn();
    return this.#asleep >= 2 && this.#readings === before;
  }
}

/** An outbox driven by a manual clock. */
export function clocked(
  given: Given,
  receivers: readonly Receiver[],
  options: Partial<CreateOutboxOptions> = {},
): { outbox: Outbox; clock: WatchedClock } {
  const clock = new WatchedClock();
  const backoff = { base: { minutes: 10 }, cap: { minutes: 10 } };
  const settings = { backoff, poll: { hours: 1 }, ...options.settings };
  return { outbox: buildOutbox({ storage: given.storage, receivers, ...options, settings }, clock), clock };
}

/**
 * Like {@link clocked}, but sleeps take real time. With a short lease, an outcome can find its row locked by a renewal,
 * and then sleeps before it is sent again.
 */
export function clockedWithRealSleeps(...args: Parameters<typeof clocked>): ReturnType<typeof clocked> {
  const made = clocked(...args);
  made.clock.sleep = realSleep;
  return made;
}

/** Simulates a process that polls once a minute for the given time. */
export async function living(
  { outbox, clock }: ReturnType<typeof clocked>,
  minutes: number,
  options: DeliverPendingOptions = {},
): Promise<DeliveryCounts> {
  const sum: DeliveryCounts = {};
  for (let minute = 0; minute < minutes; minute++) {
    clock.advance({ minutes: 1 });
    Object.assign(sum, await deliverPending(outbox, options));
    await Promise.all(coreOf(outbox, "look into it").background);
  }
  return sum;
}

/** Runs work while `Math.random` gives this number. */
export async function drawn<R>(random: number, work: () => Promise<R>): Promise<R> {
  const original = Math.random;
  Math.random = () => random;
  try {
    return await work();
  } finally {
    Math.random = original;
  }
}
