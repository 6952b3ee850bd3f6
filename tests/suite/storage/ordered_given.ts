import type { ClaimedInOrder, ClaimOrderedRequest, Heads } from "../../../src/storage/contract/ordered.ts";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import type { Given } from "./given.ts";

/** What `claimHeads` takes, all of it optional. */
export interface HeadsClaim
  extends Partial<Omit<ClaimOrderedRequest, "receivers">>, Partial<Omit<ClaimedInOrder, "key">> {
  readonly receivers?: readonly string[];
  readonly by?: Backend;
  readonly within?: StorageTransaction;
}

/** Claims key heads and returns the cursor too. */
export function claimHeads(given: Given, claim: HeadsClaim = {}): Promise<Heads> {
  const { receivers = ["stock.reserve"], by = given.storage, within, leaseMs = 60_000, blocksOnDead = false } = claim;
  const { worker = "worker-a", limit = 100, window = 100, ignoreBackoff = false, now = given.now } = claim;
  const each = receivers.map((key) => ({ key, leaseMs, blocksOnDead, after: claim.after, keys: claim.keys ?? [] }));
  return by.claimOrdered({ worker, receivers: each, limit, window, ignoreBackoff, now }, within);
}

/** Claims heads from the first key on. */
export async function heads(given: Given, claim: HeadsClaim = {}): Promise<ClaimedDelivery[]> {
  return (await claimHeads(given, claim)).rows;
}

/** Writes one row for each of these keys, in their order; gives the deliveries' ids. */
export async function fireKeys(given: Given, ...keys: string[]): Promise<string[]> {
  const before = new Set((await given.rows()).map((row) => row.id));
  for (const orderKey of keys) await given.fire({ orderKey, key: orderKey });
  return (await given.rows()).map((row) => row.id).filter((id) => !before.has(id));
}
