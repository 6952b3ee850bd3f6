/**
 * Claims the deliveries of ordered receivers. This file chooses them, with the SQL in `statements/claim_ordered.ts`, and
 * `claimRows` locks and leases them.
 *
 * **One row per key, in order.** A key's *candidate* is its leased row, live or lapsed, or else its head: the owed row
 * with the smallest id. Only candidates are claimed. A receiver's claims take turns, and each checks its candidates
 * again in one snapshot that includes all earlier claims. Suppose that row 7 is running when row 5 commits late or is
 * reopened. Row 5 becomes the head, but row 7 is still the candidate, so row 5 waits for it.
 *
 * **Cost is independent of the backlog.** Each claim scans a window of keys, with one index probe per key, from where
 * the last claim stopped. So that new work need not wait for the scan to reach it, *priority keys* are checked first:
 * those that the caller names, and those with recently due rows.
 */
import type { ClaimOrderedRequest, Heads } from "../contract/ordered.ts";
import type { ClaimedDelivery } from "../contract/records.ts";
import { isFilled } from "../sql/claimed.ts";
import { targetDigest } from "../contract/keys.ts";
import { nextOrderKeys, type ScannedKey } from "../sql/targets.ts";
import type { ClaimOnlyRequest } from "../contract/backend.ts";
import type { ClaimedTargets, ClaimTargetsRequest } from "../contract/targets.ts";
import { type ClaimContext, claimNamed, claimRows, quotasAfter } from "./claim.ts";
import { withoutIdle } from "./statements/claim.ts";
import {
  distinctKeys,
  headsOf,
  isDueAndMayStart,
  type KeyToCheck,
  mayStart,
  recentKeys,
  scanKeys,
} from "./statements/claim_ordered.ts";

/** Claims the candidates of order keys, and returns each receiver's next cursor. */
export async function claimOrdered(context: ClaimContext, request: ClaimOrderedRequest): Promise<Heads> {
  const { worker, receivers, limit, maxBytes, window, ignoreBackoff, now } = request;
  if (receivers.length === 0 || limit < 1) return { rows: [], next: new Map() };
  const { session, tables } = context;
  const active = await withoutIdle(session, tables, receivers);
  const scans = active.map(({ key, after }) => ({ receiverKey: key, after }));
  const recent = active.flatMap(({ key, scanOnly }, scan) => scanOnly ? [] : recentKeys(tables, request, key, scan));
  const named = active.flatMap(({ key, keys = [], scanOnly }, scan) => scanOnly ? [] : asPriorityKeys(key, keys, scan));
  const foundKeys = await scanKeys(session, tables, scans, window, recent);
  // Priority keys come first, then every receiver's first key, then every receiver's second, and so on.
  const keys = distinctKeys([...named, ...foundKeys].sort((a, b) => a.position - b.position));

  const keyByDeliveryId = new Map<string, KeyToCheck>();
  const { rows, isCutShort } = await claimRows(context, {
    worker,
    now,
    receivers,
    maxBytes,
    takesTurns: true,
    condition: isDueAndMayStart(tables, receivers, { now, ignoreBackoff }),
    async find(isClaimable, claimed) {
      const heads = await headsOf(session, tables, keys, isClaimable, limit - claimed.length);
      for (const head of heads) keyByDeliveryId.set(head.id, head);
      return heads;
    },
  });

  const claimedKeys = rows.map(({ fence }) => keyByDeliveryId.get(fence.id)!);
  const hasCheckedAll = !isCutShort && !isFilled({ limit, maxBytes: maxBytes ?? Infinity }, rows);
  return { rows, next: nextCursors(request, { foundKeys, claimedKeys, hasCheckedAll }) };
}

/** Like `claimOrdered`, for one fan-out receiver. Each target has its own scan, quota and cursor. */
export async function claimTargetsInOrder(
  context: ClaimContext,
  request: ClaimTargetsRequest,
): Promise<ClaimedTargets> {
  const { worker, receiver, leaseMs, quotas, maxBytes, window, ignoreBackoff, now } = request;
  const { session, tables } = context;
  const receiverKey = receiver.key;
  const scans = quotas.map(({ target, after }) => ({ receiverKey, digest: targetDigest(target), after }));
  const named = quotas.flatMap(({ keys = [] }, scan) => asPriorityKeys(receiverKey, keys, scan));
  const foundKeys = await scanKeys(session, tables, scans, window);
  const keys = distinctKeys([...named, ...foundKeys]);

  const keyByDeliveryId = new Map<string, KeyToCheck>();
  const { rows, isCutShort } = await claimRows(context, {
    worker,
    now,
    receivers: [{ key: receiverKey, leaseMs }],
    maxBytes,
    takesTurns: true,
    condition: isDueAndMayStart(tables, [receiver], { now, ignoreBackoff }),
    async find(isClaimable, claimed) {
      const byScan = Map.groupBy(await headsOf(session, tables, keys, isClaimable, keys.length), ({ scan }) => scan);
      const heads = quotasAfter(quotas, claimed).flatMap(({ limit }, scan) => byScan.get(scan)?.slice(0, limit) ?? []);
      for (const head of heads) keyByDeliveryId.set(head.id, head);
      return heads;
    },
  });

  const claimedKeys = rows.map(({ fence }) => keyByDeliveryId.get(fence.id)!);
  const claimedByScan = Map.groupBy(claimedKeys, ({ scan }) => scan);
  // A scan that did not fill its quota has checked its whole window, so its cursor may move to the window's last key.
  const windowEnds = foundKeys.filter(({ scan, position }) =>
    !isCutShort && position === window && (claimedByScan.get(scan)?.length ?? 0) < quotas[scan]!.limit
  );
  const scanned = [...claimedKeys, ...windowEnds]
    .map(({ scan, orderKey, position }): ScannedKey => ({ quotaIndex: scan, orderKey, position }));
  return { rows, next: nextOrderKeys(request, scanned, isCutShort) };
}

/** Claims those of the listed deliveries that are next for their order keys. */
export async function claimNamedInOrder(context: ClaimContext, request: ClaimOnlyRequest): Promise<ClaimedDelivery[]> {
  const { ordered = [], now } = request;
  const receivers = request.receivers.filter(({ key }) => ordered.some((receiver) => receiver.key === key));
  return await claimNamed(context, { ...request, receivers }, mayStart(context.tables, "delivery", ordered, now));
}

function asPriorityKeys(receiverKey: string, keys: readonly string[], scan: number): KeyToCheck[] {
  return keys.map((orderKey) => ({ receiverKey, orderKey, scan, position: 0 }));
}

/** How far a claim got through the keys that it found. */
interface ScanProgress {
  readonly foundKeys: readonly KeyToCheck[];
  readonly claimedKeys: readonly KeyToCheck[];
  /** If not, it checked the keys up to the last one that it claimed. */
  readonly hasCheckedAll: boolean;
}

/** Each receiver's last checked key, after which its next scan starts. Null if the scan has reached the end. */
function nextCursors(
  { receivers, window }: ClaimOrderedRequest,
  { foundKeys, claimedKeys, hasCheckedAll }: ScanProgress,
): Map<string, string | null> {
  const lastPosition = Math.max(0, ...claimedKeys.map(({ position }) => position));
  const lastScan = Math.max(...claimedKeys.filter(({ position }) => position === lastPosition).map(({ scan }) => scan));
  // Keys of one position are checked in the receivers' order, so a full claim may have stopped between them.
  const wasChecked = ({ position, scan }: KeyToCheck): boolean =>
    hasCheckedAll || position < lastPosition || position === lastPosition && scan <= lastScan;
  const byReceiver = Map.groupBy(foundKeys.filter(({ position }) => position > 0), ({ receiverKey }) => receiverKey);
  return new Map(receivers.map(({ key, after = "" }) => {
    const scanned = byReceiver.get(key) ?? [];
    const hasReachedEnd = hasCheckedAll && scanned.length < window;
    return [key, hasReachedEnd ? null : scanned.findLast(wasChecked)?.orderKey ?? after];
  }));
}
