/** Makes a claim wait before it takes over a lapsed lease; see `TAKEOVER_DELAY_MS`. */
import { realSleep } from "../../util/clock.ts";
import { TAKEOVER_DELAY_MS } from "../connection/deadline.ts";
import { silentClaimsOf } from "../sql/silent_claims.ts";
import type { Instant } from "../../util/instant.ts";
import type { MysqlTables } from "./identifiers.ts";

interface LockedRow {
  readonly id: string;
  /** The time of the previous claim, if its lease has lapsed. */
  readonly lapsedClaim: Instant | null;
}

/** Takes the rows that a claim has locked. Throws, to roll the claim back, if it has yet to wait for one of them. */
export type CheckTakeovers = (locked: readonly LockedRow[]) => void;

class EarlyTakeover extends Error {}

/** Runs a claim's transaction. If that finds newly lapsed rows, it frees them for their holders and runs again later. */
export async function delayingTakeovers<R>(
  tables: MysqlTables,
  claim: (check: CheckTakeovers) => Promise<R>,
): Promise<R> {
  const awaitedIds = new Set<string>();
  const check: CheckTakeovers = (locked) => {
    const silentClaims = silentClaimsOf(tables);
    for (const { id, lapsedClaim } of locked) {
      if (lapsedClaim !== null && awaitedIds.has(id)) silentClaims.add(lapsedClaim);
    }
    const early = locked.filter(({ lapsedClaim }) => lapsedClaim !== null && !silentClaims.has(lapsedClaim));
    for (const { id } of early) awaitedIds.add(id);
    if (early.length > 0) throw new EarlyTakeover();
  };
  while (true) {
    try {
      return await claim(check);
    } catch (error) {
      if (!(error instanceof EarlyTakeover)) throw error;
      await realSleep(TAKEOVER_DELAY_MS);
    }
  }
}
