/**
 * The second half of every claim. Candidates are found without locks, because a locking scan would also lock the rows
 * that it passes. They are then locked by id, checked again and leased, in one short transaction. If two workers
 * find the same row, the second either skips it as locked, or sees the first one's lease when it checks again.
 *
 * Every statement and condition here calls the row `delivery`.
 */
import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import type { ClaimedDelivery, EventRecord } from "../contract/records.ts";
import { byClaimOrder, ClaimedEvent, ClaimedRow, deletedEvent, remainingAfter } from "../sql/claimed.ts";
import { isDeliveryId } from "../contract/keys.ts";
import { type ColumnsOf, eventColumns, instant, integer, nullable, text } from "../sql/columns.ts";
import type { TakeRequest } from "../contract/storage.ts";
import type { MysqlTables } from "./identifiers.ts";
import { select } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { clock, integers, micros, raw, sql, type SqlText } from "./sql.ts";
import { hasNoLiveLease, isHeldByClaim, isParked } from "./statements/fragments/leases.ts";
import { idsOf, lockRows, updateRows } from "./statements/fragments/rows.ts";
import { RENEWAL_HEAD_START_MS } from "../connection/deadline.ts";
import { type CheckTakeovers, delayingTakeovers } from "./takeover.ts";

/** A claim that loses this many races for its candidates returns the rows that it has. */
const MAX_ROUNDS = 128;

/** Delays between attempts while another claim holds a receiver's turn. */
const TURN_DELAYS_MS: readonly number[] = [1, 5, 20];

/** A claimable delivery's lease has lapsed if it is still set, unless the row was parked and so never started. */
const HAS_LAPSED = sql`(delivery.leased_until is not null and not ${isParked("delivery")})`;

const LAPSES_AFTER_CLAIM = sql`delivery.lapses + ${HAS_LAPSED}`;

const EVENT_COLUMNS = { ...eventColumns("event"), recordedAt: instant("event.recorded_at") };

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

/** A row that was claimable when it was read. */
export interface LeaseCandidate {
  readonly id: string;
  readonly receiverKey: string;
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

/** A locked delivery, with the values that it will have once it is leased. */
interface LockedDelivery extends Omit<ClaimedDelivery, "fence" | "event"> {
  readonly id: string;
  readonly eventId: string;
  readonly claimedAt: Instant;
  /** Null if the event was deleted. */
  readonly payloadBytes: number | null;
}

/**
 * Rolls back a claim that took lapsed rows after a wait. A table lock that allows reads lets a claim find such rows
 * while their holder's renewal waits for the same lock.
 */
class OvertookRenewal extends Error {}

/** Finds and leases rows. Candidates that another worker has locked or claimed are replaced in a further round. */
export async function claimRows(context: ClaimContext, plan: LeasePlan): Promise<Leased> {
  const isClaimable = sql`delivery.completed_at is null
    and ${hasNoLiveLease("delivery", clock(plan.now))}
    and ${plan.condition}`;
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
    const isNotExcluded = excludedIds.length === 0 ? true : sql`delivery.id not in (${integers(excludedIds)})`;
    const candidates = await plan.find(sql`${isClaimable} and ${isNotExcluded}`, rows);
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
 * Moves a claim from the relay that put the delivery in a task queue to the worker that received the task. Waits for
 * the row's lock and then checks the fence, so if the queue sends the task twice, only one worker gets it.
 */
export async function takeOver(
  session: MysqlSession,
  tables: MysqlTables,
  { fence, worker, leaseMs, now }: TakeRequest,
): Promise<ClaimedDelivery | null> {
  if (!isDeliveryId(fence.id)) return null;
  return await session.atomically(async (tx) => {
    const [row] = await select(tx, {
      sql: (columns) =>
        sql`
        select ${columns}
        from ${tables.deliveries} delivery force index (primary)
        where ${isHeldByClaim("delivery", fence)}
        for update of delivery`,
      columns: {
        ...lockedColumns(tables, now),
        lapses: integer("delivery.lapses"),
        // The row is no longer parked, so the next claim counts a lapse if this worker dies.
        availableAt: instant(sql`if(${isParked("delivery")}, ${clock(now)}, delivery.available_at)`),
      },
    });
    if (row === undefined) return null;
    const [claimed] = await withEvents(tx, tables, [row], worker);
    await updateRows(tx, {
      table: tables.deliveries,
      alias: "delivery",
      ids: [fence.id],
      set: sql`
        delivery.claimed_by = ${worker},
        delivery.claimed_at = ${row.claimedAt},
        delivery.available_at = ${row.availableAt},
        delivery.leased_until = ${row.claimedNow + micros(leaseMs)}`,
    });
    return claimed!;
  });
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
      const held = await readTurns(tx, context.tables, receiverKeys, raw("for update skip locked"));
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
    if (!existing.has(key)) await pool.execute(sql`insert ignore into ${tables.turns} values (${key})`);
  }
}

/** Returns the receivers whose rows it read. */
async function readTurns(
  session: MysqlSession,
  { turns }: MysqlTables,
  receiverKeys: readonly string[],
  lockClause: SqlText = raw(""),
): Promise<Set<string>> {
  const rows = await select(session, {
    sql: (columns) =>
      sql`
      select ${columns}
      from ${turns} force index (primary)
      where receiver_key in (${receiverKeys})
      ${lockClause}`,
    columns: { receiverKey: text("receiver_key") },
  });
  return new Set(rows.map(({ receiverKey }) => receiverKey));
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
  const locked = await lockRows(tx, {
    table: tables.deliveries,
    alias: "delivery",
    ids: idsOf(candidates),
    where: isClaimable,
    columns: {
      ...lockedColumns(tables, now),
      lapsedClaim: nullable(instant(sql`if(${HAS_LAPSED}, delivery.claimed_at, null)`)),
    },
  });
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
  const lockedAt = sql`${chosen[0]!.claimedNow}`;
  const leaseMsByReceiver = new Map(receivers.map(({ key, leaseMs }) => [key, leaseMs]));
  for (const [leaseMs, rows] of Map.groupBy(chosen, ({ receiverKey }) => leaseMsByReceiver.get(receiverKey)!)) {
    await updateRows(tx, {
      table: tables.deliveries,
      alias: "delivery",
      ids: idsOf(rows),
      // `lapses` comes first, because it must see the previous lease.
      set: sql`
        delivery.lapses = ${LAPSES_AFTER_CLAIM},
        delivery.leased_until = ${clock(now)} + ${micros(leaseMs)},
        delivery.claimed_by = ${worker},
        delivery.claimed_at = ${nextClaimTime(lockedAt)}`,
    });
  }
  return claimed;
}

/** Increases even under a frozen clock, so that no two claims of a row share a fence. */
function nextClaimTime(now: SqlText): SqlText {
  return sql`greatest(${now}, coalesce(delivery.claimed_at, 0) + 1)`;
}

function lockedColumns({ events }: MysqlTables, now: Instant | undefined): ColumnsOf<LockedDelivery> {
  const payloadBytes = sql`(select event.payload_bytes from ${events} event where event.id = delivery.event_id)`;
  return {
    id: text("delivery.id"),
    eventId: text("delivery.event_id"),
    receiverKey: text("delivery.receiver_key"),
    target: text("delivery.target"),
    attempts: integer("delivery.attempts"),
    maxAttempts: integer("delivery.max_attempts"),
    lapses: integer(LAPSES_AFTER_CLAIM),
    availableAt: instant("delivery.available_at"),
    dueAt: nullable(instant("delivery.due_at")),
    owedSince: instant("delivery.owed_since"),
    claimedAt: instant(nextClaimTime(clock(now))),
    claimedNow: instant(clock(now)),
    payloadBytes: nullable(integer(payloadBytes)),
  };
}

/** Turns locked rows into claimed deliveries. Reads each of their events once, without locking it. */
async function withEvents(
  tx: MysqlSession,
  tables: MysqlTables,
  rows: readonly LockedDelivery[],
  worker: string,
): Promise<ClaimedDelivery[]> {
  const eventIds = [...new Set(rows.map(({ eventId }) => eventId))];
  const events = await select(tx, {
    sql: (columns) =>
      sql`
      select ${columns}
      from ${tables.events} event force index (primary)
      where event.id in (${eventIds})`,
    columns: EVENT_COLUMNS,
  });
  const eventsById = new Map<string, EventRecord>(
    events.map((event) => [event.id, new ClaimedEvent(event, event.recordedAt)]),
  );
  return rows.map((row) =>
    new ClaimedRow({
      fence: { id: row.id, claimedBy: worker, claimedAt: row.claimedAt },
      receiverKey: row.receiverKey,
      target: row.target,
      attempts: row.attempts,
      maxAttempts: row.maxAttempts,
      lapses: row.lapses,
      availableAt: row.availableAt,
      dueAt: row.dueAt,
      owedSince: row.owedSince,
      claimedNow: row.claimedNow,
      event: eventsById.get(row.eventId) ?? deletedEvent(row.eventId),
    })
  );
}
