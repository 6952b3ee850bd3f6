import { INTAKE_BATCH_SIZE, INTAKE_KEY, type IntakeDelivery } from "../contract/intake.ts";
import type { ClaimOrderedRequest } from "../contract/ordered.ts";
import type { ClaimedDelivery } from "../contract/records.ts";
import { remainingAfter } from "../sql/claimed.ts";
import type { Run } from "./drivers/client.ts";
import { claimedDeliveries } from "./statements/fragments/claimed.ts";
import { queryPayloads } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";

/**
 * Fills the SQL intake's batch with the deliveries that follow its claimed heads, as far as the request has room. See
 * `statements/claim_followers.ts` for why that keeps their order.
 */
export async function claimFollowers(
  run: Run,
  statements: Statements,
  { worker, receivers, limit, maxBytes = Infinity, now }: ClaimOrderedRequest,
  heads: readonly ClaimedDelivery[],
): Promise<IntakeDelivery[]> {
  const batch = heads.filter(({ receiverKey }) => receiverKey === INTAKE_KEY);
  // A head that has failed or crashed may do so again, and its followers would be claimed in vain.
  const leaders = batch.filter(({ event, attempts, lapses }) => event.key !== null && attempts === 0 && lapses === 0);
  if (leaders.length === 0) return [];
  const left = remainingAfter({ limit, maxBytes }, heads);
  const room = Math.min(left.limit, INTAKE_BATCH_SIZE - batch.length);
  if (room <= 0 || left.maxBytes <= 0) return [];
  const rows = await queryPayloads(run, statements.claimFollowers, {
    headIds: leaders.map(({ fence }) => fence.id),
    worker,
    limit: room,
    now,
    leases: receivers,
    maxBytes: left.maxBytes,
  });
  const predecessors = new Map(rows.map(({ deliveryId, predecessorId }) => [deliveryId, predecessorId]));
  return claimedDeliveries(rows, worker)
    .map((follower) => Object.assign(follower, { predecessorId: predecessors.get(follower.fence.id)! }));
}
