import type { ClaimedInOrder, ClaimOrderedRequest, Heads, OrderedReceiver } from "../ordered.ts";
import type { ClaimedDelivery } from "../records.ts";
import { remainingAfter } from "../shared/claimed.ts";
import type { ClaimOnlyRequest } from "../storage.ts";
import { nextOrderKeys } from "../sql/targets.ts";
import type { ClaimedTargets, ClaimTargetsRequest } from "../targets.ts";
import {
  type ClaimableRow,
  type ClaimStrategy,
  claimWith,
  quotasAfter,
  quotasText,
  withinBytes,
  withLeases,
} from "./claim.ts";
import type { Row } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import { arrayOf, candidatesOf } from "./rows.ts";
import type { SqliteTransaction } from "./transaction.ts";
import { idsText, microseconds } from "./values.ts";

/** The maximum numbers of keys and of future rows that `nextDueInOrder` scans. */
const NEXT_DUE_SCAN_LIMITS = [1024n, 64n] as const;

/** Claims the head row of each available key, and returns each receiver's next cursor. */
export async function claimOrdered<Tx>(
  database: Database<Tx>,
  { worker, receivers, limit, maxBytes = Infinity, window, ignoreBackoff = false, now: at }: ClaimOrderedRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<Heads> {
  if (receivers.length === 0 || limit < 1) return { rows: [], next: new Map() };
  const { sql } = database;
  const now = at ?? null;
  const ignore = ignoreBackoff ? 1n : 0n;
  const next = new Map<string, string | null>();
  const blocking = blockingOf(receivers);
  const rows = await claimWith(database, within, {
    findCandidates: async (read, taken) => {
      const claimable: ClaimableRow[] = [];
      let bytesLeft = remainingAfter({ limit, maxBytes }, taken).maxBytes;
      for (const receiver of receivers) {
        const maxRows = limit - taken.length - claimable.length;
        if (maxRows < 1 || bytesLeft <= 0) break;
        const { key, after = "", keys = [], scanOnly, blocksOnDead, leaseMs } = receiver;
        const args = [
          key,
          now,
          after,
          scanOnly ? null : JSON.stringify(keys),
          BigInt(window),
          BigInt(maxRows),
          blocksOnDead ? 1n : 0n,
          ignore,
        ];
        const found = (await read({ sql: sql.claimOrdered, args })).map(headOf);
        const chosen = withinBytes(found.slice(0, -1), bytesLeft);
        for (const { bytes } of chosen) bytesLeft -= bytes;
        const isFull = chosen.length === maxRows || bytesLeft <= 0;
        next.set(key, isFull ? lastScannedKey(chosen) ?? after : cursorAfterWindow(found.at(-1)!, window));
        claimable.push(...chosen.map(({ id, eventId }) => ({ id: id!, eventId, leaseMs })));
      }
      return { at: null, rows: claimable };
    },
    lease: (ids, leaseMs) => [{
      sql: sql.leaseOrdered,
      args: [ids, now, worker, microseconds(leaseMs), blocking, ignore],
    }],
    worker,
    receivers,
    now,
  });
  for (const { key, after = "" } of receivers) if (!next.has(key)) next.set(key, after);
  return { rows, next };
}

/** Claims heads by target. */
export async function claimTargetsInOrder<Tx>(
  database: Database<Tx>,
  request: ClaimTargetsRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedTargets> {
  const { worker, receiver, leaseMs, window, maxBytes = Infinity, ignoreBackoff = false, now = null } = request;
  const { sql } = database;
  const ignore = BigInt(ignoreBackoff);
  let next = new Map<string, string>();
  const rows = await claimWith(database, within, {
    findCandidates: async (read, taken) => {
      const quotas = quotasAfter(request.quotas, taken);
      const args = [now, receiver.key, quotasText(quotas), BigInt(window), BigInt(receiver.blocksOnDead), ignore];
      const found = (await read({ sql: sql.claimTargetsInOrder, args })).map(headOf);
      const fitting = withinBytes(found, remainingAfter({ limit: Infinity, maxBytes }, taken).maxBytes);
      const scanned = fitting.map(({ quota, key, position }) => ({ quotaIndex: quota, orderKey: key!, position }));
      next = nextOrderKeys({ ...request, quotas }, scanned, fitting.length < found.length);
      return { at: null, rows: fitting.flatMap(({ id, eventId }) => id === null ? [] : [{ id, eventId, leaseMs }]) };
    },
    lease: (ids) => [{
      sql: sql.leaseOrdered,
      args: [ids, now, worker, microseconds(leaseMs), blockingOf([receiver]), ignore],
    }],
    worker,
    receivers: [{ key: receiver.key, leaseMs }],
    now,
  });
  return { rows, next };
}

/** Claims the named rows that are next for their ordering keys. */
export async function claimOnlyInOrder<Tx>(
  database: Database<Tx>,
  { worker, receivers: all, ordered = [], only, now: at }: ClaimOnlyRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  const { sql } = database;
  const now = at ?? null;
  const receivers = all.filter(({ key }) => ordered.some((one) => one.key === key));
  const byEvent = "eventIds" in only;
  const named = byEvent ? JSON.stringify(only.eventIds) : idsText(only.deliveryIds);
  if (receivers.length === 0 || named === "[]") return [];
  const blocking = blockingOf(ordered);
  const keys = JSON.stringify(receivers.map(({ key }) => key));
  const [query, lease] = byEvent
    ? [sql.claimEventsInOrder, sql.leaseEventsInOrder]
    : [sql.claimDeliveriesInOrder, sql.leaseDeliveriesInOrder];
  const request: ClaimStrategy = {
    findCandidates: async (read) =>
      withLeases(candidatesOf(await read({ sql: query, args: [keys, now, named, blocking] })), receivers),
    lease: (ids, leaseMs) => [{ sql: lease, args: [ids, now, worker, microseconds(leaseMs), blocking] }],
    worker,
    receivers,
    now,
  };
  return await claimWith(database, within, request);
}

/** Milliseconds until a head is due. */
export async function nextDueInOrder<Tx>(
  database: Database<Tx>,
  receivers: readonly OrderedReceiver[],
  now: bigint | null,
): Promise<number | null> {
  let nearest: number | null = null;
  for (const { key, blocksOnDead } of receivers) {
    const args = [key, now, blocksOnDead ? 1n : 0n, ...NEXT_DUE_SCAN_LIMITS];
    const [row] = await database.read({ sql: database.sql.nextDueInOrder, args });
    const wait = row?.row ?? null;
    if (wait === null) continue;
    const ms = Math.ceil(Number(wait) / 1000);
    if (nearest === null || ms < nearest) nearest = ms;
  }
  return nearest;
}

interface Head {
  readonly id: string | null;
  readonly eventId: string;
  readonly key: string | null;
  readonly position: number;
  readonly bytes: number;
  /** In a claim by target, the index of the quota. */
  readonly quota: number;
}

function headOf(row: Row): Head {
  const [id, eventId, key, position, bytes, quota = 0] = arrayOf(row);
  return {
    id: id === null ? null : String(id),
    eventId: String(eventId),
    key: key === null ? null : String(key),
    position: Number(position),
    bytes: Number(bytes),
    quota: Number(quota),
  };
}

/** The cursor after a whole window; null if the scan reached the last key. */
function cursorAfterWindow({ key, position }: Head, window: number): string | null {
  return position < window ? null : key;
}

/** The last scanned key that was chosen. Position 0 marks priority keys, which do not move the cursor. */
function lastScannedKey(chosen: readonly Head[]): string | undefined {
  const last = chosen.at(-1);
  return last === undefined || last.position === 0 || last.key === null ? undefined : last.key;
}

function blockingOf(receivers: readonly (OrderedReceiver | ClaimedInOrder)[]): string {
  return JSON.stringify(receivers.filter(({ blocksOnDead }) => blocksOnDead).map(({ key }) => key));
}
