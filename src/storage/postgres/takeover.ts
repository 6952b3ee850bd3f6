/** Completes a claim that has met lapsed leases. `statements/takeover.ts` explains the two steps. */
import { realSleep } from "../../util/clock.ts";
import { TAKEOVER_DELAY_MS } from "../connection/deadline.ts";
import type { Run } from "./drivers/client.ts";
import { query } from "./statements/statement.ts";
import type { Reservation, TakeoverStatement } from "./statements/takeover.ts";
import { silentClaimsOf } from "../sql/silent_claims.ts";

interface Claimed extends Omit<Reservation, "leaseMs"> {
  readonly lapses: number;
  readonly receiverKey?: string;
}

/** The leases that a claim asked for: one for all rows, or one for each receiver. */
export type Leases =
  | { readonly leaseMs: number }
  | { readonly receivers: readonly { readonly key: string; readonly leaseMs: number }[] };

/** Returns a claim's rows with their final fences, except those that their holders have settled or renewed meanwhile. */
export async function completeTakeovers<Row extends Claimed>(
  run: Run,
  statement: TakeoverStatement,
  rows: Row[],
  leases: Leases,
): Promise<Row[]> {
  if (!rows.some(isReserved)) return rows;
  const reservations = rows.filter(isReserved)
    .map((row) => ({ fence: row.fence, claimedNow: row.claimedNow, leaseMs: leaseOf(row, leases) }));
  // Nothing renews the claim's leases during the delay. If they lapsed, rivals could reserve a row in turns forever.
  const mayWait = rows.every((row) => leaseOf(row, leases) > 2 * TAKEOVER_DELAY_MS);
  const silentClaims = silentClaimsOf(statement);
  const takenIds = new Set<string>();
  const take = async (): Promise<void> => {
    for (const { id } of await query(run, statement, { reservations })) takenIds.add(id);
  };
  // This can miss a row that a concurrent claim locks for a moment.
  if (!mayWait || reservations.every(({ fence }) => silentClaims.has(fence.claimedAt))) await take();
  if (mayWait && takenIds.size < reservations.length) {
    await realSleep(TAKEOVER_DELAY_MS);
    await take();
  }
  for (const { fence } of reservations) if (takenIds.has(fence.id)) silentClaims.add(fence.claimedAt);
  return rows.flatMap((row) => {
    if (!isReserved(row)) return [row];
    if (!takenIds.has(row.fence.id)) return [];
    return [Object.assign(row, { fence: { ...row.fence, claimedAt: row.claimedNow }, lapses: row.lapses + 1 })];
  });
}

function leaseOf({ receiverKey }: Claimed, leases: Leases): number {
  return "leaseMs" in leases ? leases.leaseMs : leases.receivers.find(({ key }) => key === receiverKey)!.leaseMs;
}

/** A new fence is never older than its claim. */
function isReserved({ fence, claimedNow }: Claimed): boolean {
  return fence.claimedAt < claimedNow;
}
