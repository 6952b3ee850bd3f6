import { canHoldParked, type HoldLease, type KeptMessage } from "../storage/contract/inbox.ts";
import type { Fence } from "../storage/contract/settlement.ts";
import type { BoundConsumer } from "./consumer.ts";
import { inTransaction, isLockConflict } from "./execute.ts";
import { parkRedelivered } from "./receive.ts";
import { type ConsumeOutcome, report } from "./report.ts";
import { retry } from "./retry.ts";
import { Interrupted } from "./timeout.ts";
import type { Worker } from "./worker.ts";

/**
 * Parks a redelivered message under this worker's claim, and runs it at once. Brokers do not say whether it crashed a
 * worker or was released by one that stopped. The claim counts a further crash as a lapse, and running the message
 * before it is acknowledged keeps its place in the broker's order.
 *
 * @throws {Interrupted} if the shutdown grace period has ended, so that the broker keeps the message
 */
export async function runRedelivered(
  consumer: BoundConsumer,
  row: KeptMessage,
  worker: Worker,
): Promise<ConsumeOutcome> {
  const { storage: { inbox }, policy: { leaseMs, maxAttempts }, clock } = consumer;
  if (worker.stop?.aborted) throw Interrupted.by(worker.stop);
  if (!canHoldParked(inbox)) return await parkRedelivered(consumer, row, worker);
  const lease: HoldLease = { worker: worker.name, leaseMs, maxAttempts, parked: true };
  let fence: Fence | null;
  try {
    fence = await inTransaction(
      { consumer, worker },
      ({ storageTx }) => worker.claims.writes.follow(inbox.hold(storageTx, row, lease, clock.now())),
    );
  } catch (error) {
    if (isLockConflict(error)) return await parkRedelivered(consumer, row, worker);
    throw error;
  }
  if (fence === null) return report(consumer, "duplicate", row);
  using _claim = worker.claims.hold(fence);
  return await retry(consumer, { ...row, fence, attempts: 0, maxAttempts, lapses: 0, ageMs: 0 }, worker);
}
