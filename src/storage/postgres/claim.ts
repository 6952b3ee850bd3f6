import { isDeliveryId, targetDigest } from "../shared/keys.ts";
import { byClaimOrder } from "../shared/claimed.ts";
import type { ClaimedDelivery } from "../records.ts";
import type { ClaimedReceiver, ClaimOnlyRequest, ClaimRequest, Position, TakeRequest } from "../storage.ts";
import type { ClaimTargetsRequest } from "../targets.ts";
import { claimedOf, padToFlush, stamp, stampOrNull } from "./rows.ts";
import type { Parameter, Row, Statement } from "./drivers/client.ts";
import { fenceParameters } from "./settle.ts";
import type { Statements } from "./statements/statements.ts";

/** Up to this many receivers, each scan returns spare rows in case a concurrent claim locks some. */
const MAX_RECEIVERS_WITH_SPARE = 16;
const SPARE_FACTOR = 4;

/**
 * Minimum rows scanned per receiver. Rows locked by receivers' transactions are not renewed, so they lapse and stay at
 * the head of the queue; a small claim must see past them. Sessions bound their number (100 by default). The depth is
 * free when scans are merged lazily, and costs about one normal batch when they are sorted.
 */
const MIN_SCAN_DEPTH = 128;

/** Above this many receivers, one UNION branch each takes longer to plan than to run. */
const MAX_UNION_BRANCHES = 64;

/** A statement and its parameters. */
export interface BoundStatement {
  readonly statement: Statement;
  readonly parameters: readonly Parameter[];
}

/** Builds the claim of due rows; null if it could match nothing. */
export function claimOf(request: ClaimRequest, statements: Statements): BoundStatement | null {
  const { receivers, worker, limit } = request;
  if (receivers.length === 0 || limit < 1) return null;
  const parameters = [
    padToFlush(positionsOf(receivers)),
    worker,
    limit,
    stampOrNull(request.now),
    leasesOf(receivers),
    request.dueForMs ?? 0,
    String(request.maxBytes ?? Infinity),
  ];
  return { statement: statementOf(request, statements), parameters };
}

function statementOf({ receivers: { length }, limit, ignoreBackoff }: ClaimRequest, statements: Statements): Statement {
  const wanted = powerOfTwo(limit);
  // Locks while scanning, so locked rows do not count towards the limit.
  if (length === 1 && !ignoreBackoff) return statements.claimOfOne(wanted);
  const spared = Math.max(wanted * SPARE_FACTOR, MIN_SCAN_DEPTH);
  if (ignoreBackoff) return statements.claimIgnoringBackoff(length, spared);
  const depth = Math.max(wanted, MIN_SCAN_DEPTH);
  if (length > MAX_UNION_BRANCHES) return statements.claimOfMany(depth);
  return statements.claim(length, length > MAX_RECEIVERS_WITH_SPARE ? depth : spared);
}

/** Builds the claim by target for an unordered receiver. */
export function claimTargetsOf(request: ClaimTargetsRequest, statements: Statements): BoundStatement {
  const { quotas, ignoreBackoff = false, maxBytes = Infinity } = request;
  const depth = powerOfTwo(Math.max(...quotas.map(({ limit }) => limit)));
  return {
    statement: statements.claimTargets(depth, ignoreBackoff),
    parameters: [...quotaParameters(request), 0, String(maxBytes)],
  };
}

/** The first five parameters of both claims by target. */
export function quotaParameters(
  { receiver: { key, blocksOnDead }, quotas, worker, leaseMs, now }: ClaimTargetsRequest,
): Parameter[] {
  const q = quotas.map(({ target, limit, from, after = "", keys = [] }, i) => ({
    i,
    t: targetDigest(target),
    n: limit,
    at: stampOrNull(from),
    f: after,
    h: keys,
  }));
  return [
    padToFlush(JSON.stringify([{ k: key, b: blocksOnDead, q }])),
    worker,
    quotas.reduce((sum, { limit }) => sum + limit, 0),
    stampOrNull(now),
    leasesOf([{ key, leaseMs }]),
  ];
}

/** Builds the claim of specific rows; null if it could match nothing. */
export function claimOnlyOf(request: ClaimOnlyRequest, statements: Statements): BoundStatement | null {
  const { receivers, worker, only } = request;
  const ids = "eventIds" in only ? only.eventIds : only.deliveryIds.filter(isDeliveryId);
  if (receivers.length === 0 || ids.length === 0) return null;
  return {
    statement: "eventIds" in only ? statements.claimEvents : statements.claimDeliveries,
    parameters: [
      positionsOf(receivers),
      worker,
      JSON.stringify(ids),
      stampOrNull(request.now),
      leasesOf(receivers),
    ],
  };
}

/** Builds the takeover of a claim; null if the delivery id is invalid. */
export function takeOf({ fence, worker, leaseMs, now }: TakeRequest, { take }: Statements): BoundStatement | null {
  if (!isDeliveryId(fence.id)) return null;
  return { statement: take, parameters: [...fenceParameters(fence), worker, leaseMs, stampOrNull(now)] };
}

/** Decodes and sorts claimed rows, and empties the driver's result. */
export function claimedFrom(rows: readonly Row[], worker: string): ClaimedDelivery[] {
  const claimed = claimedOf(rows, worker).sort(byClaimOrder);
  empty(rows);
  return claimed;
}

/** Frees the payloads: postgres.js retains each result long after it was read. */
function empty(rows: readonly Row[]): void {
  for (const row of rows as unknown[][]) row.length = 0;
  (rows as Row[]).length = 0;
}

/** Rounds up so that a few prepared statements cover all limits. */
function powerOfTwo(limit: number): number {
  return 2 ** Math.ceil(Math.log2(limit));
}

/** Encodes receivers with the position at which each scan starts. */
export function positionsOf(
  receivers: readonly { readonly key: string; readonly from?: Position | undefined }[],
): string {
  return JSON.stringify(
    receivers.map(({ key, from }) =>
      from === undefined ? { k: key } : { k: key, at: stamp(from.availableAt), id: from.id }
    ),
  );
}

/** Encodes lease durations by receiver key. */
export function leasesOf(receivers: readonly Pick<ClaimedReceiver, "key" | "leaseMs">[]): string {
  return JSON.stringify(Object.fromEntries(receivers.map(({ key, leaseMs }) => [key, leaseMs])));
}
