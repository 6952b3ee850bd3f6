import { INTAKE_BATCH_SIZE, INTAKE_KEY, type IntakeDelivery } from "../intake.ts";
import type { ClaimOrderedRequest } from "../ordered.ts";
import type { ClaimedDelivery } from "../records.ts";
import { remainingAfter } from "../shared/claimed.ts";
import { claimedFrom, leasesOf } from "./positional.ts";
import type { Run } from "./drivers/client.ts";
import { stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";

/** Fills the SQL intake's batch with the rows that follow its claimed heads, as far as the request has room. */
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
  const rows = await run(statements.claimFollowers, [
    JSON.stringify(leaders.map(({ fence }) => fence.id)),
    worker,
    room,
    stampOrNull(now),
    leasesOf(receivers),
    String(left.maxBytes),
  ]);
  const predecessors = new Map(rows.map((row) => [String(row[0]), String(row.at(-1))]));
  return claimedFrom(rows, worker).map((row) => Object.assign(row, { predecessorId: predecessors.get(row.fence.id)! }));
}
