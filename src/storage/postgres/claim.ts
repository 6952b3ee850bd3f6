/** Chooses the statement and arguments for each kind of claim without ordering; the SQL is in `statements/claim.ts`. */
import type { ClaimedDelivery } from "../contract/records.ts";
import { isDeliveryId } from "../contract/keys.ts";
import type { ClaimOnlyRequest, ClaimRequest, TakeRequest } from "../contract/backend.ts";
import type { ClaimTargetsRequest } from "../contract/targets.ts";
import type { Run } from "./drivers/client.ts";
import { claimedDeliveries, type ClaimResult } from "./statements/fragments/claimed.ts";
import { type PostgresStatement, queryPayloads } from "./statements/statement.ts";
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

/** A claim that only lacks a connection to run on. */
export type Claim = (run: Run) => Promise<ClaimedDelivery[]>;

/** Builds the claim of due rows; null if it could match nothing. */
export function claimOf(request: ClaimRequest, statements: Statements): Claim | null {
  const { receivers, worker, limit, now } = request;
  if (receivers.length === 0 || limit < 1) return null;
  return claimWith(statementFor(request, statements), {
    cursors: receivers,
    worker,
    leases: receivers,
    now,
    limit,
    maxBytes: request.maxBytes ?? Infinity,
    dueForMs: request.dueForMs ?? 0,
  });
}

function statementFor(
  { receivers, limit, ignoreBackoff }: ClaimRequest,
  statements: Statements,
): ReturnType<Statements["claim"]> {
  const receiverCount = receivers.length;
  const wanted = powerOfTwo(limit);
  const depth = Math.max(wanted, MIN_SCAN_DEPTH);
  const depthWithSpare = Math.max(wanted * SPARE_FACTOR, MIN_SCAN_DEPTH);
  if (ignoreBackoff) return statements.claim({ receiverCount, depth: depthWithSpare, backoff: "ignored" });
  // This one skips locked rows while it scans, so it needs no spare rows.
  if (receiverCount === 1) return statements.claimOfOne({ depth: wanted });
  if (receiverCount > MAX_UNION_BRANCHES) {
    return statements.claimOfMany({ depth, initialRows: powerOfTwo(Math.ceil(depth / receiverCount)) });
  }
  const hasSpare = receiverCount <= MAX_RECEIVERS_WITH_SPARE;
  return statements.claim({ receiverCount, depth: hasSpare ? depthWithSpare : depth, backoff: "respected" });
}

/** Builds the claim by target for an unordered receiver. */
export function claimTargetsOf(request: ClaimTargetsRequest, statements: Statements): Claim {
  const { receiver: { key }, quotas, worker, leaseMs, now, ignoreBackoff, maxBytes = Infinity } = request;
  const depth = powerOfTwo(Math.max(...quotas.map(({ limit }) => limit)));
  return claimWith(statements.claimTargets({ depth, backoff: ignoreBackoff ? "ignored" : "respected" }), {
    receiverKey: key,
    quotas,
    worker,
    leases: [{ key, leaseMs }],
    now,
    limit: quotas.reduce((sum, { limit }) => sum + limit, 0),
    maxBytes,
  });
}

/** Builds the claim of specific rows; null if it could match nothing. */
export function claimOnlyOf({ receivers, worker, only, now }: ClaimOnlyRequest, statements: Statements): Claim | null {
  const ids = "eventIds" in only ? only.eventIds : only.deliveryIds.filter(isDeliveryId);
  if (receivers.length === 0 || ids.length === 0) return null;
  const statement = "eventIds" in only ? statements.claimEvents : statements.claimDeliveries;
  return claimWith(statement, { receivers, ids, worker, leases: receivers, now });
}

/** Builds the takeover of a claim; null if the delivery id is invalid. */
export function takeOf({ fence, worker, leaseMs, now }: TakeRequest, { take }: Statements): Claim | null {
  const { id, claimedBy, claimedAt } = fence;
  return isDeliveryId(id) ? claimWith(take, { id, claimedBy, claimedAt, worker, leaseMs, now }) : null;
}

function claimWith<Arguments extends { readonly worker: string }>(
  statement: PostgresStatement<Arguments, ClaimResult>,
  args: NoInfer<Arguments>,
): Claim {
  return async (run) => claimedDeliveries(await queryPayloads(run, statement, args), args.worker);
}

/** Rounds up so that a few prepared statements cover all limits. */
function powerOfTwo(limit: number): number {
  return 2 ** Math.ceil(Math.log2(limit));
}
