import type { DeliveryPipeline } from "../delivery/pipeline.ts";
import { type Clock, timersOf } from "../util/clock.ts";
import { logger } from "../util/log.ts";
import { summarizeByReceiver } from "../delivery/scheduler/scheduler.ts";
import { shareErrorClasses } from "../util/copies.ts";
import { completesWithin, untilAborted } from "../util/timeout.ts";

const log = logger(["relay"]);
// A shutdown without a grace period logs what it is waiting for after this time.
const SLOW_SHUTDOWN_WARNING_MS = 10_000;
// How long the outcomes of released attempts may take to be recorded before their leases are left to lapse.
const LAST_WAIT_MS = 5000;

/** The abort reason of `ctx.signal` when a stopping relay's grace period expires. */
export class RelayStopped extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "RelayStopped";

  /** Built by the library. */
  constructor() {
    super("The relay is stopping and its grace period has expired: the attempt is released and does not count");
  }
}

interface ShutdownOptions {
  readonly signal: AbortSignal;
  readonly graceMs: number | undefined;
  /** Aborted when the grace period ends, which interrupts the handlers of consumers. */
  readonly graceExpired: AbortController;
}

/**
 * Waits for the relay to finish, and releases attempts still running after the grace period. The period starts at the
 * stop signal, because on a single-writer database a receiver's open transaction keeps the loops from ending.
 *
 * Without a grace period, it waits for as long as the handlers and the database take.
 */
export async function shutDown(
  clock: Clock,
  { scheduler, completer }: DeliveryPipeline,
  work: Promise<void>,
  { signal, graceMs, graceExpired }: ShutdownOptions,
): Promise<void> {
  await untilAborted(work, signal);
  const timers = timersOf(clock);
  if (await completesWithin(work, graceMs ?? SLOW_SHUTDOWN_WARNING_MS, timers)) return;
  if (graceMs === undefined) {
    log.warn(
      "shutdown is waiting for unfinished deliveries: {receivers}; limit the wait with --grace (in runRelay, grace)",
      { receivers: summarizeByReceiver(scheduler.unfinished) },
    );
    return await work;
  }
  // The work that remains may be only commits and writes of outcomes, which hold no slot.
  if (scheduler.running.length > 0) {
    log.warn("{running} receivers are still running at the end of the grace period; releasing their claims", {
      running: scheduler.running.length,
    });
  }
  const reason = new RelayStopped();
  graceExpired.abort(reason);
  for (const attempt of scheduler.running) attempt.interrupt({ kind: "released", reason });
  if (await completesWithin(work, LAST_WAIT_MS, timers)) return;
  completer.batcher.giveUp();
  log.warn("some outcomes could not be recorded; their leases will lapse");
}

shareErrorClasses({ RelayStopped });
