/**
 * The second half of every claim. Candidates are found without locks, because a locking scan would also lock the rows
 * that it passes. They are then locked by id, checked again and leased, in one short transaction.
 */
import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import type { ClaimedDelivery, EventRecord } from "../records.ts";
import { byClaimOrder, ClaimedEvent, ClaimedRow, deletedEvent, remainingAfter } from "../shared/claimed.ts";
import { isDeliveryId } from "../shared/keys.ts";
import type { TakeRequest } from "../storage.ts";
import { EVENT_COLUMNS, eventOf, isFree, lockRows, updateRows } from "./statements/fragments.ts";
import type { MysqlSession, TextRow } from "./session.ts";
import { isHeldBy } from "./settle.ts";
import { clock, columns, integers, micros, raw, sql, type SqlText } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";

/** A claim that loses this many races for its candidates returns the rows that it has. */
const MAX_ROUNDS = 128;

/** Delays between attempts while another claim holds a receiver's turn. */
const TURN_DELAYS_MS: readonly number[] = [0, 1, 5, 20];

/** Whether the previous holder of row `d` crashed or hung. Excludes rows parked for a task queue. */
const IS_LAPSED = "(d.leased_until is not null and d.leased_until <> d.available_at)";

/** Where a claim runs. */
export interface ClaimContext {
  readonly tables: MysqlTables;
  /** On the relay's pool, or in the caller's transaction. */
  readonly session: MysqlSession;
  /** On the pool, unless the caller's transaction would wait there for its own connection. */
  readonly pool: MysqlSession;
  /** The rows that the caller's transaction acknowledges. Their locks do not exclude that transaction itself. */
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
  /** What must hold for row `d` under its lock, besides being owed and free. */
  readonly condition: SqlText;
  /** Whether the receivers are ordered, so that their claims must take turns. */
  readonly takesTurns?: boolean;
  /** Finds the candidates that are still needed after `taken`, in order. `isClaimable` is the whole condition. */
  find(isClaimable: SqlText, taken: readonly ClaimedDelivery[]): Promise<readonly LeaseCandidate[]>;
}

/** The result of `claimRows`. */
export interface Leased {
  readonly rows: ClaimedDelivery[];
  /** Whether the claim ended before it had checked all candidates. */
  readonly isCutShort: boolean;
}

/** Finds and leases rows. Candidates that another worker has locked or taken are replaced in a further round. */
export async function claimRows(context: ClaimContext, plan: LeasePlan): Promise<Leased> {
  const isClaimable = sql`d.completed_at is null and ${isFree(clock(plan.now))} and ${plan.condition}`;
  const tried = [...context.acknowledged];
  const rows: ClaimedDelivery[] = [];
  const bytesLeft = (): number => remainingAfter({ limit: 0, maxBytes: plan.maxBytes ?? Infinity }, rows).maxBytes;
  let isCutShort = true;
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const isUntried = tried.length === 0 ? raw("true") : sql`d.id not in (${integers(tried)})`;
    const candidates = await plan.find(sql`${isClaimable} and ${isUntried}`, rows);
    const lease = (tx: MysqlSession, chosen: readonly LeaseCandidate[]): Promise<ClaimedDelivery[]> =>
      leaseCandidates(tx, context.tables, plan, chosen, isClaimable, bytesLeft());
    const [leased, hadTurns] = candidates.length === 0
      ? [[], true]
      : plan.takesTurns
      ? await inTurn(context, candidates, lease)
      : [await context.session.atomically((tx) => lease(tx, candidates)), true];
    rows.push(...leased);
    if (!hadTurns || plan.maxBytes !== undefined && bytesLeft() <= 0) break;
    isCutShort = leased.length < candidates.length;
    if (!isCutShort) break;
    tried.push(...candidates.map(({ id }) => id));
  }
  return { rows: rows.sort(byClaimOrder), isCutShort };
}

/** Transfers a claim to another worker. Unparks the row, so that it counts as lapsed if that worker dies. */
export async function takeOver(
  session: MysqlSession,
  tables: MysqlTables,
  { fence, worker, leaseMs, now }: TakeRequest,
): Promise<ClaimedDelivery | null> {
  if (!isDeliveryId(fence.id)) return null;
  return await session.atomically(async (tx) => {
    const selected = leaseColumns(
      tables,
      now,
      "0",
      sql`if(d.available_at = d.leased_until, ${clock(now)}, d.available_at)`,
    );
    const [row] = await tx.query(
      sql`select ${selected} from ${tables.deliveries} d force index (primary) where ${
        isHeldBy(fence)
      } for update of d`,
    );
    if (row === undefined) return null;
    const [taken] = await withEvents(tx, tables, [row], worker);
    await updateRows(
      tx,
      tables.deliveries,
      [fence.id],
      sql`d.claimed_by = ${worker}, d.claimed_at = ${taken!.fence.claimedAt}, d.available_at = ${taken!.availableAt},
        d.leased_until = ${taken!.claimedNow + micros(leaseMs)}`,
    );
    return taken!;
  });
}

/**
 * Leases under the lock on each receiver's row in `ordered_turns`. The check that follows the lock has a newer snapshot,
 * so it sees every earlier claim. Also returns whether all receivers had their turn.
 */
async function inTurn(
  { tables: { turns }, session, pool }: ClaimContext,
  candidates: readonly LeaseCandidate[],
  lease: (tx: MysqlSession, chosen: readonly LeaseCandidate[]) => Promise<ClaimedDelivery[]>,
): Promise<[ClaimedDelivery[], boolean]> {
  const keys = [...new Set(candidates.map(({ receiverKey }) => receiverKey))].sort();
  const select = sql`select ${
    columns("receiver_key")
  } from ${turns} force index (primary) where receiver_key in (${keys})`;
  for (let attempt = 0;; attempt++) {
    const isLast = attempt === TURN_DELAYS_MS.length;
    const result = await session.atomically(async (tx): Promise<[ClaimedDelivery[], boolean] | undefined> => {
      const held = new Set((await tx.query(sql`${select} for update skip locked`)).flat());
      if (held.size < keys.length && !isLast) return undefined;
      return [
        await lease(tx, candidates.filter(({ receiverKey }) => held.has(receiverKey))),
        held.size === keys.length,
      ];
    });
    if (result !== undefined) return result;
    if (attempt > 0) {
      await realSleep(TURN_DELAYS_MS[attempt]!);
      continue;
    }
    // A receiver's first claim creates its row, and commits that at once, so that no other claim waits for it.
    const existing = new Set((await session.query(select)).flat());
    for (const key of keys) {
      if (!existing.has(key)) await pool.execute(sql`insert ignore into ${turns} values (${key})`);
    }
  }
}

async function leaseCandidates(
  tx: MysqlSession,
  tables: MysqlTables,
  { worker, now, receivers }: LeasePlan,
  candidates: readonly LeaseCandidate[],
  isClaimable: SqlText,
  maxBytes: number,
): Promise<ClaimedDelivery[]> {
  const selected = leaseColumns(tables, now, IS_LAPSED, raw("d.available_at"));
  const locked = await lockRows(tx, tables.deliveries, candidates.map(({ id }) => id), selected, isClaimable);
  const byId = new Map(locked.map((row) => [row[0], row]));
  const chosen: TextRow[] = [];
  for (let index = 0, bytes = 0; index < candidates.length && bytes < maxBytes; index++) {
    const row = byId.get(candidates[index]!.id);
    if (row === undefined) continue;
    chosen.push(row);
    bytes += Number(row.at(-1));
  }
  if (chosen.length === 0) return [];

  // Payloads are read first, and the lease starts at its own statement's time, so reading them does not shorten it.
  const claimed = await withEvents(tx, tables, chosen, worker);
  const leaseMs = new Map(receivers.map(({ key, leaseMs }) => [key, leaseMs]));
  for (const [ms, rows] of Map.groupBy(claimed, ({ receiverKey }) => leaseMs.get(receiverKey)!)) {
    const assignments = sql`d.lapses = d.lapses + ${raw(IS_LAPSED)}, d.leased_until = ${clock(now)} + ${micros(ms)},
      d.claimed_by = ${worker}, d.claimed_at = ${nextClaimTime(sql`${rows[0]!.claimedNow}`)}`;
    await updateRows(tx, tables.deliveries, rows.map(({ fence }) => fence.id), assignments);
  }
  return claimed;
}

/** Increases even under a frozen clock, so that no two claims of a row share a fence. */
function nextClaimTime(now: SqlText): SqlText {
  return sql`greatest(${now}, coalesce(d.claimed_at, 0) + 1)`;
}

/** The values that row `d` will have once it is leased, and the size of its payload. */
function leaseColumns(
  { events }: MysqlTables,
  now: Instant | undefined,
  lapses: string,
  availableAt: SqlText,
): SqlText {
  return columns(
    ...["d.id", "d.event_id", "d.receiver_key", "d.target", "d.attempts", "d.max_attempts", `d.lapses + ${lapses}`],
    ...[availableAt, "d.due_at", "d.owed_since", nextClaimTime(clock(now)), clock(now)],
    sql`(select e.payload_bytes from ${events} e where e.id = d.event_id)`,
  );
}

/** Decodes rows of `leaseColumns`, and reads each of their events once. */
async function withEvents(
  tx: MysqlSession,
  { events }: MysqlTables,
  rows: readonly TextRow[],
  worker: string,
): Promise<ClaimedDelivery[]> {
  const eventIds = [...new Set(rows.map(([, eventId]) => eventId))];
  const found = await tx.query(
    sql`select ${EVENT_COLUMNS} from ${events} e force index (primary) where e.id in (${eventIds})`,
  );
  const byId = new Map<unknown, EventRecord>(
    found.map((row) => [row[0], new ClaimedEvent(eventOf(row), BigInt(row.at(-1)!))]),
  );
  return rows.map(([id, eventId, receiverKey, target, attempts, maxAttempts, lapses, ...times]) => {
    const [availableAt, dueAt, owedSince, claimedAt, claimedNow] = times;
    return new ClaimedRow({
      fence: { id: id!, claimedBy: worker, claimedAt: BigInt(claimedAt!) },
      receiverKey: receiverKey!,
      target: target!,
      attempts: Number(attempts),
      maxAttempts: Number(maxAttempts),
      lapses: Number(lapses),
      availableAt: BigInt(availableAt!),
      dueAt: dueAt ? BigInt(dueAt) : null,
      owedSince: BigInt(owedSince!),
      claimedNow: BigInt(claimedNow!),
      event: byId.get(eventId) ?? deletedEvent(eventId!),
    });
  });
}
