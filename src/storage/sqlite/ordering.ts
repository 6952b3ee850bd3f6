/** Claims for ordered receivers. `statements/claim_ordered.ts` explains which rows they may take. */
import type { ClaimOrderedRequest, Heads, OrderedReceiver } from "../contract/ordered.ts";
import type { ClaimedDelivery } from "../contract/records.ts";
import { remainingAfter } from "../sql/claimed.ts";
import { isDeliveryId } from "../contract/keys.ts";
import type { Now } from "../sql/backend_queries/query.ts";
import { nextOrderKeys } from "../sql/targets.ts";
import type { ClaimOnlyRequest } from "../contract/backend.ts";
import type { ClaimedTargets, ClaimTargetsRequest } from "../contract/targets.ts";
import { quotasAfter, withinBytes } from "./claim.ts";
import { claimInRounds, type Found, type Leasing } from "./claim_rounds.ts";
import type { Database } from "./connection/database.ts";
import type { OrderedLeaseArguments, VisitedKey } from "./statements/claim_ordered.ts";
import type { Candidate, LeasedDelivery } from "./statements/fragments/claimed.ts";
import type { SqliteStatement } from "./statements/statement.ts";
import type { SqliteTransaction } from "./transaction.ts";

/** The most keys, and the most rows that are not due yet, that `nextDueInOrder` reads for a receiver. */
const NEXT_DUE_LIMITS = { maxKeys: 1024, maxRows: 64 };

/** Claims the next row of each key that is free to run, and returns where each receiver's next scan should start. */
export async function claimOrdered<Tx>(
  database: Database<Tx>,
  { worker, receivers, limit, maxBytes = Infinity, window, ignoreBackoff = false, now }: ClaimOrderedRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<Heads> {
  if (receivers.length === 0 || limit < 1) return { rows: [], next: new Map() };
  const { sql } = database;
  // A receiver that the search does not reach keeps its cursor.
  const next = new Map<string, string | null>(receivers.map(({ key, after = "" }) => [key, after]));
  const rows = await claimInRounds(database, within, {
    worker,
    receivers,
    now,
    search: async (read, taken) => {
      const candidates: Candidate[] = [];
      let bytesLeft = remainingAfter({ limit, maxBytes }, taken).maxBytes;
      for (const [receiverIndex, { key, after = "", keys = [], scanOnly, blocksOnDead }] of receivers.entries()) {
        const rowsLeft = limit - taken.length - candidates.length;
        if (rowsLeft < 1 || bytesLeft <= 0) break;
        const visited = await read(sql.claimOrdered, {
          receiverKey: key,
          blocksOnDead,
          afterKey: after,
          hintedKeys: scanOnly ? null : keys,
          window,
          limit: rowsLeft,
          ignoreBackoff,
          now,
        });
        const endOfWindow = visited.pop()!;
        const chosen = withinBytes(visited, bytesLeft);
        for (const { bytes } of chosen) bytesLeft -= bytes;
        // A full claim may have left claimable keys in its window, so the next one resumes after the last key taken.
        const isFull = chosen.length === rowsLeft || bytesLeft <= 0;
        next.set(key, isFull ? lastScannedKey(chosen) ?? after : cursorAfterWindow(endOfWindow, window));
        candidates.push(...candidatesIn(chosen, receiverIndex));
      }
      return { candidates };
    },
    leasing: leasingWith(sql.leaseOrdered, { worker, blockingReceivers: blockingAmong(receivers), ignoreBackoff, now }),
  });
  return { rows, next };
}

/** Like `claimOrdered`, for the targets of one receiver. Each target has its own quota and cursor. */
export async function claimTargetsInOrder<Tx>(
  database: Database<Tx>,
  request: ClaimTargetsRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedTargets> {
  const { worker, receiver, leaseMs, window, maxBytes = Infinity, ignoreBackoff = false, now } = request;
  const { key: receiverKey, blocksOnDead } = receiver;
  const { sql } = database;
  let next = new Map<string, string>();
  const rows = await claimInRounds(database, within, {
    worker,
    receivers: [{ key: receiverKey, leaseMs }],
    now,
    search: async (read, taken) => {
      const quotas = quotasAfter(request.quotas, taken);
      const visited = await read(sql.claimTargetsInOrder, {
        receiverKey,
        blocksOnDead,
        quotas,
        window,
        ignoreBackoff,
        now,
      });
      const chosen = withinBytes(visited, remainingAfter({ limit: Infinity, maxBytes }, taken).maxBytes);
      const scanned = chosen.map(({ quotaIndex, orderKey, position }) => ({
        quotaIndex,
        orderKey: orderKey!,
        position,
      }));
      next = nextOrderKeys({ ...request, quotas }, scanned, chosen.length < visited.length);
      return { candidates: candidatesIn(chosen, 0) };
    },
    leasing: leasingWith(sql.leaseOrdered, {
      worker,
      blockingReceivers: blockingAmong([receiver]),
      ignoreBackoff,
      now,
    }),
  });
  return { rows, next };
}

/** Claims the named rows that are next for their ordering keys. */
export async function claimOnlyInOrder<Tx>(
  database: Database<Tx>,
  { worker, receivers: allReceivers, ordered = [], only, now }: ClaimOnlyRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  const { sql } = database;
  const receivers = allReceivers.filter(({ key }) => ordered.some((one) => one.key === key));
  const { ids, query, lease } = "eventIds" in only
    ? { ids: only.eventIds, query: sql.claimEventsInOrder, lease: sql.leaseEventsInOrder }
    : {
      ids: only.deliveryIds.filter(isDeliveryId),
      query: sql.claimDeliveriesInOrder,
      lease: sql.leaseDeliveriesInOrder,
    };
  if (receivers.length === 0 || ids.length === 0) return [];
  const receiverKeys = receivers.map(({ key }) => key);
  const blockingReceivers = blockingAmong(ordered);
  return await claimInRounds(database, within, {
    worker,
    receivers,
    now,
    search: async (read) => (await read(query, { receiverKeys, blockingReceivers, ids, now }))[0]!,
    leasing: leasingWith(lease, { worker, blockingReceivers, ignoreBackoff: false, now }),
  });
}

/** Milliseconds until one of the receivers has a claimable row, or null if none was found. */
export async function nextDueInOrder<Tx>(
  database: Database<Tx>,
  receivers: readonly OrderedReceiver[],
  now: Now,
): Promise<number | null> {
  const query = database.sql.nextDueInOrder;
  let nearestMs: number | null = null;
  for (const { key, blocksOnDead } of receivers) {
    const rows = await database.read(query.bind({ receiverKey: key, blocksOnDead, now, ...NEXT_DUE_LIMITS }));
    const { waitMicros } = query.decode(rows)[0]!;
    if (waitMicros !== null) nearestMs = Math.min(nearestMs ?? Infinity, Math.ceil(waitMicros / 1000));
  }
  return nearestMs;
}

function leasingWith(
  lease: SqliteStatement<OrderedLeaseArguments, LeasedDelivery>,
  args: Omit<OrderedLeaseArguments, "ids" | "leaseMs">,
): Leasing<Found> {
  return { bind: (ids, leaseMs) => [lease.bind({ ids, leaseMs, ...args })], decode: lease.decode };
}

function candidatesIn(visited: readonly VisitedKey[], receiverIndex: number): Candidate[] {
  return visited.filter(({ id }) => id !== null)
    .map(({ id, eventId, bytes }) => ({ id: id!, eventId: eventId!, receiverIndex, bytes }));
}

/** The cursor after a whole window; null if the keys ran out before the window was full. */
function cursorAfterWindow({ orderKey, position }: VisitedKey, window: number): string | null {
  return position < window ? null : orderKey;
}

/** The last chosen key that came from the scan, if any. Keys that were checked out of turn do not move the cursor. */
function lastScannedKey(chosen: readonly VisitedKey[]): string | null {
  const last = chosen.at(-1);
  return last === undefined || last.position === 0 ? null : last.orderKey;
}

/** The keys of the receivers whose ordering keys stop at a dead delivery. */
function blockingAmong(receivers: readonly OrderedReceiver[]): string[] {
  return receivers.filter(({ blocksOnDead }) => blocksOnDead).map(({ key }) => key);
}
