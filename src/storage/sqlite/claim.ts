/** Claims for unordered receivers. Each chooses a search and a lease from `statements/claim.ts`. */
import type { ClaimedDelivery } from "../contract/records.ts";
import { remainingAfter } from "../sql/claimed.ts";
import { isDeliveryId } from "../contract/keys.ts";
import type { ClaimOnlyRequest, ClaimRequest, TakeRequest } from "../contract/backend.ts";
import type { ClaimTargetsRequest, TargetQuota } from "../contract/targets.ts";
import { claimInRounds, type Leasing } from "./claim_rounds.ts";
import type { Database } from "./connection/database.ts";
import type { Lease, LeaseArguments } from "./statements/claim.ts";
import { claimedDeliveries, type SearchResult } from "./statements/fragments/claimed.ts";
import type { SqliteTransaction } from "./transaction.ts";

/** Above this many receivers, one UNION branch each takes longer to prepare than to run. */
const MAX_UNION_BRANCHES = 8;

/** Claims due deliveries, oldest first. */
export async function claimDue<Tx>(
  database: Database<Tx>,
  { worker, receivers, limit, maxBytes = Infinity, ignoreBackoff = false, dueForMs = 0, now }: ClaimRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  if (receivers.length === 0 || limit <= 0) return [];
  const { sql } = database;
  const searchOfMany = ignoreBackoff ? sql.claimOfManyIgnoringBackoff : sql.claimOfMany;
  const query = receivers.length > MAX_UNION_BRANCHES
    ? searchOfMany
    : sql.claim({ receiverCount: receivers.length, backoff: ignoreBackoff ? "ignored" : "respected" });
  return await claimInRounds(database, within, {
    worker,
    receivers,
    now,
    search: async (read, taken) => {
      const left = remainingAfter({ limit, maxBytes }, taken);
      const [found] = await read(query, { receivers, limit: left.limit, dueForMs, now });
      return { foundAt: found!.foundAt, candidates: withinBytes(found!.candidates, left.maxBytes) };
    },
    leasing: leasingWith(ignoreBackoff ? sql.leaseIgnoringBackoff : sql.leaseDue, { worker, dueForMs, now }),
  });
}

/** Claims the oldest due deliveries of each target. */
export async function claimTargets<Tx>(
  database: Database<Tx>,
  { worker, receiver: { key }, leaseMs, quotas, maxBytes = Infinity, ignoreBackoff, now }: ClaimTargetsRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  const { sql } = database;
  const query = ignoreBackoff ? sql.claimTargetsIgnoringBackoff : sql.claimTargets;
  return await claimInRounds(database, within, {
    worker,
    receivers: [{ key, leaseMs }],
    now,
    search: async (read, taken) => {
      const left = remainingAfter({ limit: Infinity, maxBytes }, taken);
      const [found] = await read(query, { receiverKey: key, quotas: quotasAfter(quotas, taken), now });
      return { foundAt: found!.foundAt, candidates: withinBytes(found!.candidates, left.maxBytes) };
    },
    leasing: leasingWith(ignoreBackoff ? sql.leaseIgnoringBackoff : sql.leaseDue, { worker, dueForMs: 0, now }),
  });
}

/** Claims deliveries by event id or delivery id. */
export async function claimNamed<Tx>(
  database: Database<Tx>,
  { worker, receivers, only, now }: ClaimOnlyRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  const { sql } = database;
  const { ids, query, lease } = "eventIds" in only
    ? { ids: only.eventIds, query: sql.claimEvents, lease: sql.leaseDue }
    : { ids: only.deliveryIds.filter(isDeliveryId), query: sql.claimDeliveries, lease: sql.leaseNamed };
  if (receivers.length === 0 || ids.length === 0) return [];
  const receiverKeys = receivers.map(({ key }) => key);
  return await claimInRounds(database, within, {
    worker,
    receivers,
    now,
    search: async (read) => (await read(query, { receiverKeys, ids, now }))[0]!,
    leasing: leasingWith(lease, { worker, dueForMs: 0, now }),
  });
}

/** Transfers a claim to another worker. Returns null if the fence no longer matches. */
export async function takeOver<Tx>(
  database: Database<Tx>,
  { fence, worker, leaseMs, now }: TakeRequest,
): Promise<ClaimedDelivery | null> {
  if (!isDeliveryId(fence.id)) return null;
  const { take, eventOfDelivery } = database.sql;
  const [rows, events] = await database.write([
    take.bind({ ...fence, worker, leaseMs, now }),
    eventOfDelivery.bind({ id: fence.id }),
  ]);
  const [taken] = claimedDeliveries(take.decode(rows!), eventOfDelivery.decode(events!), worker);
  if (taken === undefined) return null;
  if (now === undefined) database.leases.claimed(taken.fence, leaseMs);
  return taken;
}

/** What is left of the quotas after the rows of earlier rounds. */
export function quotasAfter(quotas: readonly TargetQuota[], taken: readonly ClaimedDelivery[]): TargetQuota[] {
  const byTarget = Map.groupBy(taken, ({ target }) => target);
  return quotas.map((quota) => ({ ...quota, limit: quota.limit - (byTarget.get(quota.target)?.length ?? 0) }));
}

/** The first rows, up to and including the one that brings their payloads to `maxBytes`. */
export function withinBytes<T extends { readonly bytes: number }>(rows: readonly T[], maxBytes: number): T[] {
  let count = 0;
  for (let total = 0; count < rows.length && total < maxBytes; count++) total += rows[count]!.bytes;
  return rows.slice(0, count);
}

function leasingWith(
  { select, take }: Lease,
  { worker, dueForMs, now }: Pick<LeaseArguments, "worker" | "dueForMs" | "now">,
): Leasing<SearchResult> {
  return {
    bind(ids, leaseMs, { foundAt }) {
      const args = { ids, worker, leaseMs, dueForMs, foundAt, now };
      return [select.bind(args), take.bind(args)];
    },
    // `take` returns no rows.
    decode: (rows) => select.decode(rows).flatMap(({ leased }) => leased),
  };
}
