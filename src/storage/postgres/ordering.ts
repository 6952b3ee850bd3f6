/** Runs the statements of ordered receivers. `statements/claim_ordered.ts` explains how they keep each key in order. */
import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import type { HandedOver, HandOverRequest } from "../contract/hand_over.ts";
import type { ClaimOrderedRequest, Heads, OrderedReceiver } from "../contract/ordered.ts";
import type { ClaimedDelivery } from "../contract/records.ts";
import { remainingAfter } from "../sql/claimed.ts";
import { isDeliveryId } from "../contract/keys.ts";
import { nextOrderKeys } from "../sql/targets.ts";
import type { ClaimOnlyRequest } from "../contract/backend.ts";
import type { ClaimedTargets, ClaimTargetsRequest } from "../contract/targets.ts";
import type { Run } from "./drivers/client.ts";
import { type ClaimedAndReports, type ClaimOrReport, splitReports } from "./statements/fragments/reports.ts";
import type { TurnReport } from "./statements/ordered_turns.ts";
import { type PostgresStatement, query, queryPayloads } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";
import { completeTakeovers, type Leases } from "./takeover.ts";

/** Delays between retries while another claim holds the receiver's turn. */
const RETRY_DELAYS_MS: readonly number[] = [1, 5, 20];

/** How many keys, and how many deliveries that are not due yet, `nextDueInOrder` reads for each receiver. */
const NEXT_DUE_LIMITS = { maxKeys: 1024, maxUpcoming: 64 };

/** Claims the next delivery of each of some ordering keys, and returns each receiver's next cursor. */
export async function claimOrdered(
  run: Run,
  statements: Statements,
  { worker, receivers, limit, maxBytes = Infinity, window, ignoreBackoff = false, now }: ClaimOrderedRequest,
): Promise<Heads> {
  if (receivers.length === 0 || limit < 1) return { rows: [], next: new Map() };
  const { claimed, reports } = await claimWithRetries(run, statements, statements.claimOrdered, (claimedSoFar) => ({
    receivers,
    worker,
    leases: receivers,
    now,
    limit: limit - claimedSoFar.length,
    maxBytes: remainingAfter({ limit, maxBytes }, claimedSoFar).maxBytes,
    window,
    ignoreBackoff,
  }));
  // A receiver that missed its turn keeps its cursor.
  const next = new Map<string, string | null>(receivers.map(({ key, after }) => [key, after ?? ""]));
  for (const { receiverKey, turn, progress } of reports) {
    if (turn === "had") next.set(receiverKey, progress);
  }
  return { rows: claimed, next };
}

/** Records successes and claims the next deliveries of their keys, in one statement. */
export async function handOver(
  run: Run,
  statements: Statements,
  { worker, successes, receivers, maxBytes, now }: HandOverRequest,
): Promise<HandedOver> {
  const rows = await queryPayloads(run, statements.handOver, {
    successes,
    worker,
    receiversThatBlockOnDead: receivers.filter(({ blocksOnDead }) => blocksOnDead).map(({ key }) => key),
    now,
    leases: receivers,
    maxBytes,
  });
  const { claimed, reports } = splitReports(rows, worker);
  const missed = new Set(reports.map(({ position }) => position));
  return { recorded: successes.map((_, position) => !missed.has(position)), rows: claimed };
}

/** Like `claimOrdered`, with a quota and a cursor for each fan-out target of one receiver. */
export async function claimTargetsInOrder(
  run: Run,
  statements: Statements,
  request: ClaimTargetsRequest,
): Promise<ClaimedTargets> {
  const { receiver, quotas, worker, leaseMs, now, window, ignoreBackoff = false, maxBytes = Infinity } = request;
  const receivers = [{ key: receiver.key, blocksOnDead: receiver.blocksOnDead, leaseMs }];
  const limit = quotas.reduce((sum, quota) => sum + quota.limit, 0);
  const args = { receivers, quotas, worker, leases: receivers, now, limit, maxBytes, window, ignoreBackoff };
  const { claimed, reports } = await claimWithRetries(run, statements, statements.claimTargetsInOrder, () => args);
  const { turn, progress } = reports[0]!;
  // Without the turn, the scans count for nothing, and every target keeps its cursor.
  const scanned = turn === "had" ? progress.scanned ?? [] : [];
  const isCutShort = turn !== "had" || progress.reachedMaxBytes === true;
  return { rows: claimed, next: nextOrderKeys(request, scanned, isCutShort) };
}

/** Claims specific deliveries if they are next for their ordering keys. */
export async function claimOnlyInOrder(
  run: Run,
  statements: Statements,
  { worker, receivers: requested, ordered = [], only, now }: ClaimOnlyRequest,
): Promise<ClaimedDelivery[]> {
  const leaseMsByKey = new Map(requested.map(({ key, leaseMs }) => [key, leaseMs]));
  const receivers = ordered
    .filter(({ key }) => leaseMsByKey.has(key))
    .map((receiver) => ({ ...receiver, leaseMs: leaseMsByKey.get(receiver.key)! }));
  const ids = "eventIds" in only ? only.eventIds : only.deliveryIds.filter(isDeliveryId);
  if (receivers.length === 0 || ids.length === 0) return [];
  const statement = "eventIds" in only ? statements.claimEventsInOrder : statements.claimDeliveriesInOrder;
  const args = { receivers, ids, worker, leases: receivers, now };
  return (await claimWithRetries(run, statements, statement, () => args)).claimed;
}

/** The milliseconds until a delivery of these receivers can be claimed, or null if none was found. */
export async function nextDueInOrder(
  run: Run,
  statements: Statements,
  receivers: readonly OrderedReceiver[],
  now: Instant | undefined,
): Promise<number | null> {
  const [row] = await query(run, statements.nextDueInOrder, { receivers, now, ...NEXT_DUE_LIMITS });
  return row?.waitMs ?? null;
}

/**
 * Runs an ordered claim. Repeats it if a receiver had no turn counter yet, or if a concurrent claim left it with
 * nothing. Returns the deliveries of all runs, and the reports of the last.
 */
async function claimWithRetries<Arguments extends Leases & { readonly worker: string }, Progress>(
  run: Run,
  { createTurns, takeOverDeliveries }: Statements,
  statement: PostgresStatement<Arguments, ClaimOrReport<TurnReport<Progress>>>,
  argumentsAfter: (claimedSoFar: readonly ClaimedDelivery[]) => NoInfer<Arguments>,
): Promise<ClaimedAndReports<TurnReport<Progress>>> {
  const claimed: ClaimedDelivery[] = [];
  for (let retries = 0;; retries++) {
    const args = argumentsAfter(claimed);
    const { claimed: newlyClaimed, reports } = splitReports(await queryPayloads(run, statement, args), args.worker);
    claimed.push(...await completeTakeovers(run, takeOverDeliveries, newlyClaimed, args));
    const delayMs = RETRY_DELAYS_MS[retries];
    if (delayMs === undefined || reports.every(({ turn }) => turn === "had")) return { claimed, reports };

    const withoutCounter = reports.filter(({ turn }) => turn === "no counter").map(({ receiverKey }) => receiverKey);
    if (withoutCounter.length > 0) await query(run, createTurns, { receivers: withoutCounter });
    else if (claimed.length > 0) return { claimed, reports };
    else await realSleep(delayMs);
  }
}
