/**
 * Claims deliveries, with the SQL in `statements/claim.ts`. Each kind of claim says how to find its candidates; those of
 * ordered receivers are in `ordering.ts`.
 *
 * Candidates are found without locks, because a locking scan would also lock the rows that it passes. `claimRows` then
 * locks them by id, checks them again and leases them, in one short transaction. If two workers find the same row, the
 * second either skips it as locked, or sees the first one's lease when it checks again.
 */
import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import { RENEWAL_HEAD_START_MS } from "../connection/deadline.ts";
import { isDeliveryId } from "../contract/keys.ts";
import type { ClaimedDelivery } from "../contract/records.ts";
import type { ClaimOnlyRequest, ClaimRequest, Position, TakeRequest } from "../contract/backend.ts";
import type { ClaimTargetsRequest, TargetQuota } from "../contract/targets.ts";
import { byClaimOrder, byId, remainingAfter } from "../sql/claimed.ts";
import type { MysqlTables } from "./identifiers.ts";
import type { MysqlSession } from "./session.ts";
import { clock, type SqlText } from "./escaped_sql.ts";
import {
  excludingIds,
  findNamed,
  isClaimableWhere,
  isReadyWhenNamed,
  type LeaseCandidate,
  lockCandidates,
  type LockedDelivery,
  lockForTakeover,
  namedIds,
  oldestOfEachQueue,
  oldestOfEachTarget,
  type QueuedDelivery,
  type QueueSearch,
  withEvents,
  withoutIdle,
  writeLeases,
  writeTakeover,
} from "./statements/claim.ts";
import { insertTurn, lockTurns, readTurns } from "./statements/claim_ordered.ts";
import { isDue } from "./statements/fragments/queues.ts";
import { idsOf } from "./statements/fragments/rows.ts";
import { type CheckTakeovers, delayingTakeovers } from "./takeover.ts";

/** A claim that loses this many races for its candidates returns the rows that it has. */
const MAX_ROUNDS = 128;

/** Delays between attempts while another claim holds a receiver's turn. */
const TURN_DELAYS_MS: readonly number[] = [1, 5, 20];

/** Where a claim runs. */
export interface ClaimContext {
  readonly tables: MysqlTables;
  /** On the relay's pool, or in the caller's transaction. */
  readonly session: MysqlSession;
  /** Whether `session` is the caller's transaction. */
  readonly isInTransaction: boolean;
  /** For a write that should commit at once. It is `session` if the caller holds a connection of a full pool. */
  readonly pool: MysqlSession;
  /**
   * The ids that the caller's transaction is delivering. `skip locked` would not skip them, as the locks are its own.
   */
  readonly acknowledged: readonly string[];
}

/** The parts of a claim that differ between its kinds. */
export interface LeasePlan {
  readonly worker: string;
  readonly now: Instant | undefined;
  readonly receivers: readonly { readonly key: string; readonly leaseMs: number }[];
  readonly maxBytes?: number | undefined;
  /** What must hold for `delivery` under its lock, besides being owed and having no live lease. */
  readonly condition: SqlText;
  /** Whether the receivers are ordered, so that their claims must take turns. */
  readonly takesTurns?: boolean;
  /** Finds the candidates that are still needed after `claimed`, in order. `isClaimable` is the whole condition. */
  find(isClaimable: SqlText, claimed: readonly ClaimedDelivery[]): Promise<readonly LeaseCandidate[]>;
}

/** The result of `claimRows`. */
export interface Leased {
  readonly rows: ClaimedDelivery[];
  /** Whether the claim ended before it had checked all candidates. */
  readonly isCutShort: boolean;
}

/** The result of one round of `claimRows`. */
interface Round {
  readonly leased: ClaimedDelivery[];
  /** Whether an ordered receiver was left out, because another claim kept its turn. */
  readonly missedTurn: boolean;
}

/**
 * Rolls back a claim that took lapsed rows after a wait. A table lock that allows reads lets a claim find such rows
 * while their holder's renewal waits for the same lock.
 */
class OvertookRenewal extends Error {}

/** Claims due deliveries, oldest first. */
export async function claimDue(context: ClaimContext, request: ClaimRequest): Promise<ClaimedDelivery[]> {
  const { worker, receivers, limit, maxBytes, now, ignoreBackoff, dueForMs } = request;
  if (limit < 1) return [];
  const { session, tables } = context;
  const cursors = await withoutIdle(session, tables, receivers, ignoreBackoff ? undefined : clock(now));
  const { rows } = await claimRows(context, {
    worker,
    now,
    receivers,
    maxBytes,
    condition: isDue("delivery", { now, ignoreBackoff, dueForMs }),
    find: (isClaimable, claimed) =>
      oldestAcrossQueues(session, tables, { cursors, where: isClaimable, limit: limit - claimed.length }),
  });
  return rows;
}

/**
 * Claims deliveries by their own or their events' ids. A pending delivery that is listed by its own id need not be due.
 *
 * @param mayStartInOrder for ordered receivers, the further condition on `delivery`
 */
export async function claimNamed(
  context: ClaimContext,
  request: ClaimOnlyRequest,
  mayStartInOrder?: SqlText,
): Promise<ClaimedDelivery[]> {
  const { worker, receivers, only, now } = request;
  const ids = namedIds(only);
  if (receivers.length === 0 || ids.length === 0) return [];
  const { rows } = await claimRows(context, {
    worker,
    now,
    receivers,
    condition: isReadyWhenNamed(request, mayStartInOrder),
    takesTurns: mayStartInOrder !== undefined,
    find: (isClaimable) => findNamed(context.session, context.tables, request, ids, isClaimable),
  });
  return rows;
}

/** Claims the oldest due deliveries of each fan-out target, up to the target's quota. */
export async function claimTargets(context: ClaimContext, request: ClaimTargetsRequest): Promise<ClaimedDelivery[]> {
  const { worker, receiver, leaseMs, quotas, maxBytes, ignoreBackoff, now } = request;
  const { session, tables } = context;
  const { rows } = await claimRows(context, {
    worker,
    now,
    receivers: [{ key: receiver.key, leaseMs }],
    maxBytes,
    condition: isDue("delivery", { now, ignoreBackoff }),
    find(isClaimable, claimed) {
      const unfilled = quotasAfter(quotas, claimed).filter(({ limit }) => limit > 0);
      return oldestOfEachTarget(session, tables, request, unfilled, isClaimable);
    },
  });
  return rows;
}

/** What is left of the quotas once these deliveries are claimed. */
export function quotasAfter(quotas: readonly TargetQuota[], claimed: readonly ClaimedDelivery[]): TargetQuota[] {
  const byTarget = Map.groupBy(claimed, ({ target }) => target);
  return quotas.map((quota) => ({ ...quota, limit: quota.limit - (byTarget.get(quota.target)?.length ?? 0) }));
}

/**
 * Moves a claim from the relay that put the delivery in a task queue to the worker that received the task. Waits for
 * the row's lock and then checks the fence, so if the queue sends the task twice, only one worker gets it.
 */
export async function takeOver(
  session: MysqlSession,
  tables: MysqlTables,
  request: TakeRequest,
): Promise<ClaimedDelivery | null> {
  const { fence, worker, now } = request;
  if (!isDeliveryId(fence.id)) return null;
  return await session.atomically(async (tx) => {
    const [row] = await lockForTakeover(tx, tables, fence, now);
    if (row === undefined) return null;
    const [claimed] = await withEvents(tx, tables, [row], worker);
    await writeTakeover(tx, tables, row, request);
    return claimed!;
  });
}

/** Finds and leases rows. Candidates that another worker has locked or claimed are replaced in a further round. */
export async function claimRows(context: ClaimContext, plan: LeasePlan): Promise<Leased> {
  const isClaimable = isClaimableWhere(plan.condition, plan.now);
  const excludedIds = [...context.acknowledged];
  const rows: ClaimedDelivery[] = [];
  const bytesLeft = (): number => remainingAfter({ limit: 0, maxBytes: plan.maxBytes ?? Infinity }, rows).maxBytes;
  // A caller's transaction cannot be rolled back.
  let mayYield = !context.isInTransaction;
  const delaysTakeovers = !context.isInTransaction && plan.now === undefined;

  async function lease(
    tx: MysqlSession,
    candidates: readonly LeaseCandidate[],
    check?: CheckTakeovers,
  ): Promise<ClaimedDelivery[]> {
    const sentAt = performance.now();
    const mustYield = (): boolean => mayYield && performance.now() - sentAt >= RENEWAL_HEAD_START_MS;
    // After a wait for a lock, the holders get the longer head start first.
    const onLocked: CheckTakeovers = (locked) => mustYield() ? undefined : check?.(locked);
    const leased = await leaseCandidates(tx, context.tables, plan, candidates, isClaimable, bytesLeft(), onLocked);
    if (mustYield() && leased.some(({ lapses }) => lapses > 0)) throw new OvertookRenewal();
    return leased;
  }

  async function runRound(candidates: readonly LeaseCandidate[]): Promise<Round> {
    if (candidates.length === 0) return { leased: [], missedTurn: false };
    const claim = async (check?: CheckTakeovers): Promise<Round> => {
      if (plan.takesTurns) return await leaseInTurn(context, candidates, (tx, inTurn) => lease(tx, inTurn, check));
      return { leased: await context.session.atomically((tx) => lease(tx, candidates, check)), missedTurn: false };
    };
    return await (delaysTakeovers ? delayingTakeovers(context.tables, claim) : claim());
  }

  for (let round = 0; round < MAX_ROUNDS; round++) {
    const candidates = await plan.find(excludingIds(isClaimable, excludedIds), rows);
    const { leased, missedTurn } = await runRound(candidates).catch(async (error) => {
      if (!(error instanceof OvertookRenewal)) throw error;
      mayYield = false;
      await realSleep(RENEWAL_HEAD_START_MS);
      return await runRound(candidates);
    });
    rows.push(...leased);
    if (missedTurn || plan.maxBytes !== undefined && bytesLeft() <= 0) break;
    if (leased.length === candidates.length) return { rows: rows.sort(byClaimOrder), isCutShort: false };
    excludedIds.push(...idsOf(candidates));
  }
  return { rows: rows.sort(byClaimOrder), isCutShort: true };
}

/**
 * Leases while it has each receiver's *turn*: the lock on the receiver's row in `ordered_turns`. The candidates are
 * checked after that lock, in a newer snapshot that includes every earlier claim, so two claims cannot start two rows
 * of one key. It never waits for the lock. It tries a few times, and then goes ahead with the receivers that it has.
 */
async function leaseInTurn(
  context: ClaimContext,
  candidates: readonly LeaseCandidate[],
  lease: (tx: MysqlSession, candidates: readonly LeaseCandidate[]) => Promise<ClaimedDelivery[]>,
): Promise<Round> {
  const receiverKeys = [...new Set(candidates.map(({ receiverKey }) => receiverKey))].sort();
  for (let attempt = 0;; attempt++) {
    const isLastAttempt = attempt > TURN_DELAYS_MS.length;
    const round = await context.session.atomically(async (tx): Promise<Round | undefined> => {
      const held = await lockTurns(tx, context.tables, receiverKeys);
      const missedTurn = held.size < receiverKeys.length;
      if (missedTurn && !isLastAttempt) return undefined;
      return { leased: await lease(tx, candidates.filter(({ receiverKey }) => held.has(receiverKey))), missedTurn };
    });
    if (round !== undefined) return round;
    if (attempt === 0) await createMissingTurns(context, receiverKeys);
    else await realSleep(TURN_DELAYS_MS[attempt - 1]!);
  }
}

/** A receiver's first claim creates its row, and commits that at once, so that no other claim waits for it. */
async function createMissingTurns({ tables, session, pool }: ClaimContext, keys: readonly string[]): Promise<void> {
  const existing = await readTurns(session, tables, keys);
  for (const key of keys) {
    if (!existing.has(key)) await insertTurn(pool, tables, key);
  }
}

/** Locks the candidates that are still claimable, and leases them in order until their payloads reach `maxBytes`. */
async function leaseCandidates(
  tx: MysqlSession,
  tables: MysqlTables,
  { worker, now, receivers }: LeasePlan,
  candidates: readonly LeaseCandidate[],
  isClaimable: SqlText,
  maxBytes: number,
  checkTakeovers: CheckTakeovers,
): Promise<ClaimedDelivery[]> {
  const locked = await lockCandidates(tx, tables, candidates, isClaimable, now);
  checkTakeovers(locked);
  const lockedById = new Map(locked.map((row) => [row.id, row]));
  const chosen: LockedDelivery[] = [];
  let bytes = 0;
  for (const { id } of candidates) {
    if (bytes >= maxBytes) break;
    const row = lockedById.get(id);
    if (row === undefined) continue;
    chosen.push(row);
    bytes += row.payloadBytes ?? 0;
  }
  if (chosen.length === 0) return [];

  // Payloads are read first, and the lease starts at its own statement's time, so reading them does not shorten it.
  const claimed = await withEvents(tx, tables, chosen, worker);
  // `claimed_at` must equal the fences in `claimed`, so it uses the time of the statement that computed them.
  const lockedAt = chosen[0]!.claimedNow;
  const leaseMsByReceiver = new Map(receivers.map(({ key, leaseMs }) => [key, leaseMs]));
  for (const [leaseMs, rows] of Map.groupBy(chosen, ({ receiverKey }) => leaseMsByReceiver.get(receiverKey)!)) {
    await writeLeases(tx, tables, idsOf(rows), { worker, leaseMs, lockedAt, now });
  }
  return claimed;
}

/**
 * The first `limit` matching deliveries of all queues together, in order.
 *
 * Reading `limit` rows of every queue would be wasteful, so it starts with twice an equal share: 20 each, for 100 rows
 * of 10 queues. If a queue's 20th row is among the oldest 100 so far, its 21st may be too. The next round continues
 * only such queues, and reads four times as far.
 */
async function oldestAcrossQueues(
  session: MysqlSession,
  tables: MysqlTables,
  { cursors, where, limit }: QueueSearch,
): Promise<QueuedDelivery[]> {
  let oldest: QueuedDelivery[] = [];
  let unfinished = cursors;
  for (let share = 2 * limit / cursors.length; unfinished.length > 0; share *= 4) {
    const depth = Math.min(limit, Math.ceil(share));
    const rows = await oldestOfEachQueue(session, tables, { cursors: unfinished, where, limit: depth });
    oldest = oldest.concat(rows).sort(byPosition).slice(0, limit);
    const cutoff = oldest[limit - 1];
    unfinished = [...Map.groupBy(rows, ({ receiverKey }) => receiverKey)].flatMap(([key, queue]) => {
      if (queue.length < depth) return [];
      const last = queue.sort(byPosition).at(-1)!;
      if (cutoff !== undefined && byPosition(last, cutoff) >= 0) return [];
      return [{ key, from: { availableAt: last.availableAt, id: String(BigInt(last.id) + 1n) } }];
    });
  }
  return oldest;
}

function byPosition(a: Position, b: Position): number {
  if (a.availableAt === b.availableAt) return byId(a.id, b.id);
  return a.availableAt < b.availableAt ? -1 : 1;
}
