/**
 * Cancels deliveries so that no attempt starts after the commit.
 *
 * A delivery that no worker holds is cancelled at once. A claimed one may be running, so it must keep its claim: a
 * success has to be recorded, and its ordering key must stay taken. It gets a *request* in the table `cancellations`,
 * which has three effects:
 *
 * 1. A relay that has the delivery queued does not start it; see `START_WINDOW_MS`.
 * 2. Any outcome but a success is recorded as `cancelled`.
 * 3. A later claim, as after a lapse, returns the request with the row, and the relay cancels it without an attempt.
 *
 * The request is not a column, because a receiver's transaction locks its delivery. Waiting for that lock would deadlock
 * whenever the receiver waits for a row of the transaction that cancels.
 */
import { realSleep, realTimers } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import { type ClaimState, START_WINDOW_MS } from "../contract/cancellation.ts";
import type { Answer, Fence } from "../contract/settlement.ts";

/** The statuses from which a delivery can be cancelled, as an SQL list. */
export const CANCELLABLE_STATUSES = "('pending', 'failed', 'dead', 'orphaned')";

/** Delays between tries for locked rows. Claims, renewals and outcomes hold their locks only briefly. */
const RETRY_MS: readonly number[] = [5, 20, 75, 150];

/** What one round did with a delivery. `requested` also locked it, and `skipped` found it locked. */
export interface CancelResult {
  readonly id: string;
  readonly action: "cancelled" | "requested" | "skipped";
}

/**
 * Cancels deliveries without waiting for a lock. Omits those that cannot be cancelled, or are claimed and have a request
 * already. With `requestsSkipped`, it also writes a request for each that it skips.
 */
export type CancelRound = (ids: readonly string[], requestsSkipped: boolean) => Promise<readonly CancelResult[]>;

/** Cancels deliveries in an open transaction, and returns their ids once that transaction may commit. */
export async function cancelInRounds(ids: readonly string[], round: CancelRound): Promise<string[]> {
  const cancelledIds: string[] = [];
  let mayCommitAt = -Infinity;
  for (let index = 0; ids.length > 0; index++) {
    if (index > 0) await realSleep(RETRY_MS[index - 1]!);
    const isLast = index === RETRY_MS.length;
    const results = await round(ids, isLast);
    if (results.some(({ action }) => action === "requested")) mayCommitAt = realTimers.now() + START_WINDOW_MS;
    const skippedIds: string[] = [];
    for (const { id, action } of results) (action === "skipped" && !isLast ? skippedIds : cancelledIds).push(id);
    ids = skippedIds;
  }
  // A timer can fire slightly early.
  while (realTimers.now() < mayCommitAt) await realSleep(Math.ceil(mayCommitAt - realTimers.now()));
  return cancelledIds;
}

/** Leaves out the deliveries that a receiver's transaction is running, so that a receiver does not cancel itself. */
export function withoutOwn(ids: readonly string[], acknowledged: readonly Fence[] = []): string[] {
  const ownIds = new Set(acknowledged.map(({ id }) => id));
  return ids.filter((id) => !ownIds.has(id));
}

/** The reason of a request to cancel the delivery with this id, or null. `table` is the name of `cancellations`. */
export function cancelReasonOf(table: string, deliveryId: string): string {
  // Without the order, a planner may scan the table in the hope of an early match.
  return `(
    select request.reason
    from ${table} request
    where request.delivery_id = ${deliveryId}
    order by request.request_id
    limit 1
  )`;
}

/** Whether this very write changed the row. */
export function wasWritten(answer: Answer): boolean {
  return answer === "applied" || answer === "cancelled";
}

/** A delivery that some claim holds. */
export interface HeldDelivery {
  readonly id: string;
  readonly claimedBy: string | null;
  readonly claimedAt: Instant | null;
  readonly isLocked: boolean;
  readonly cancelReason: string | null;
}

/** The state of each claim, given those of their rows that are held. */
export function claimStatesOf(fences: readonly Fence[], held: readonly HeldDelivery[]): ClaimState[] {
  const rows = new Map(held.map((row) => [row.id, row]));
  return fences.map(({ id, claimedBy, claimedAt }): ClaimState => {
    const row = rows.get(id);
    if (row?.claimedBy !== claimedBy || row.claimedAt !== claimedAt) return { kind: "lost" };
    if (row.cancelReason !== null) return { kind: "cancelled", reason: row.cancelReason };
    return { kind: row.isLocked ? "locked" : "held" };
  });
}
