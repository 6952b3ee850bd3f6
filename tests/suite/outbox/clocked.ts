import {
  type CreateOutboxOptions,
  deliverPending,
  type DeliverPendingOptions,
  type DeliveryCounts,
  type Duration,
  type Outbox,
  type Receiver,
} from "../../../mod.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Given } from "./given.ts";
import { untilIdle } from "../../support/virtual_time.ts";
import { backgroundWork } from "../../support/relay.ts";

/** A manual clock for an outbox whose relay runs. `pass` and `step` need virtual time, to know when the relay is idle. */
export class RelayClock extends ManualClock {
  /** How many sleeps have begun. */
  sleeps = 0;

  override sleep(ms: number, signal?: AbortSignal): Promise<void> {
    this.sleeps++;
    return super.sleep(ms, signal);
  }

  /** Waits until a woken relay has polled and is asleep again. */
  async asleepAfter(wake: () => unknown): Promise<void> {
    const before = this.sleeps;
    await wake();
    await waitFor(() => this.sleeps > before, { what: "the relay to go to sleep again" });
  }

  /** Advances once the relay is idle. Otherwise a loop could poll at the old time, sleep from the new one and never wake. */
  async pass(by: Duration): Promise<void> {
    await untilIdle();
    this.advance(by);
  }

  /** Advances, then waits until the relay has done what became due. */
  async step(by: Duration): Promise<void> {
    await this.pass(by);
    await untilIdle();
  }
}

/** An outbox driven by a manual clock. */
export function clocked(
  given: Given,
  receivers: readonly Receiver[],
  options: Partial<CreateOutboxOptions> = {},
): { outbox: Outbox; clock: RelayClock } {
  const clock = new RelayClock();
  const backoff = { base: { minutes: 10 }, cap: { minutes: 10 } };
  const settings = { backoff, poll: { hours: 1 }, ...options.settings };
  return { outbox: buildOutbox({ storage: given.storage, receivers, ...options, settings }, clock), clock };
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
    await backgroundWork(outbox);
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
