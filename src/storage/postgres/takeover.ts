/** Completes a claim that has met lapsed leases. `statements/takeover.ts` explains the two steps. */
import { realSleep } from "../../util/clock.ts";
import { TAKEOVER_DELAY_MS } from "../shared/deadline.ts";
import type { Run } from "./drivers/client.ts";
import { query } from "./statements/statement.ts";
import type { Reservation, TakeoverStatement } from "./statements/takeover.ts";
import { silentClaimsOf } from "../shared/silent_claims.ts";

/** Returns a claim's rows with their final fences, except those that their previous holders have settled meanwhile. */
export async function completeTakeovers<Row extends Reservation & { readonly lapses: number }>(
  run: Run,
  statement: TakeoverStatement,
  rows: Row[],
): Promise<Row[]> {
  if (!rows.some(isReserved)) return rows;
  const reservations = rows.filter(isReserved);
  const silentClaims = silentClaimsOf(statement);
  const takenIds = new Set<string>();
  const take = async (): Promise<void> => {
    for (const { id } of await query(run, statement, { reservations })) takenIds.add(id);
  };
  // This can miss a row that a concurrent claim locks for a moment.
  if (reservations.every(({ fence }) => silentClaims.has(fence.claimedAt))) await take();
  if (takenIds.size < reservations.length) {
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

/** A new fence is never older than its claim. */
function isReserved({ fence, claimedNow }: Reservation): boolean {
  return fence.claimedAt < claimedNow;
}
