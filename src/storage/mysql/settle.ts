import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import type { Answer, Fence, FencedSettlement, Settlement } from "../settlement.ts";
import { isDeliveryId } from "../shared/keys.ts";
import { columnsOf, isForgotten, latestClaims } from "../shared/settle.ts";
import type { Renewal } from "../storage.ts";
import { byIds, lockRows, updateRows, withFailure, writeRows } from "./statements/fragments.ts";
import type { MysqlSession, TextRow } from "./session.ts";
import { clock, columns, integers, micros, raw, sql, type SqlText, type SqlValue } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";

/** Delays between retries of locked rows; a concurrent claim locks rows briefly while checking them. */
const RESEND_MS: readonly number[] = [1, 5, 20];

/** The columns that `holds` and `classify` read. Settling clears the lease, so a claim is settled only once. */
const CLAIM = ["d.id", "d.claimed_by", "d.claimed_at", "if(d.completed_at is null, d.leased_until, null)"];

/** The columns that follow for an outcome other than success, after the clock. */
const ATTEMPTS = ["d.status", "d.attempts", "d.available_at", "d.due_at", "d.last_error", "d.failures"];

/** How settlements are written in an open transaction. */
export interface SettleMode {
  /** Whether to wait for locked rows instead of answering `busy`. */
  readonly waits: boolean;
  /** A condition on each write. */
  readonly isCurrent?: SqlText;
}

/** Records settlements in a new transaction, retrying those whose rows are locked. */
export async function settle(
  session: MysqlSession,
  tables: MysqlTables,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  const answers = settlements.map((): Answer => "busy");
  for (const delayMs of [0, ...RESEND_MS]) {
    const busy = [...answers.keys()].filter((index) => answers[index] === "busy");
    if (busy.length === 0) break;
    if (delayMs > 0) await realSleep(delayMs);
    const open = busy.map((index) => settlements[index]!);
    const results = await session.atomically((tx) => settleIn(tx, tables, open, now, { waits: false }));
    busy.forEach((index, position) => answers[index] = results[position]!);
  }
  return answers;
}

/** Locks the rows, compares their fences, and writes the outcomes of those that match. */
export async function settleIn(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
  { waits, isCurrent = raw("true") }: SettleMode,
): Promise<Answer[]> {
  const ids = idsOf(settlements);
  if (ids.length === 0) return settlements.map(() => "gone");
  const allSucceeded = settlements.every(({ settlement }) => settlement.kind === "succeeded");
  const selected = allSucceeded ? columns(...CLAIM) : columns(...CLAIM, clock(now), ...ATTEMPTS);
  const locked = rowsById(
    await tx.query(
      sql`select ${selected} from ${byIds(deliveries, ids)} for update ${raw(waits ? "" : "skip locked")}`,
    ),
  );
  const missed = waits ? [] : ids.filter((id) => !locked.has(id));
  const unlocked = rowsById(
    missed.length === 0 ? [] : await tx.query(sql`select ${columns(...CLAIM)} from ${byIds(deliveries, missed)}`),
  );

  const applied = new Map<string, FencedSettlement>();
  const answers = settlements.map((one): Answer => {
    const { fence } = one;
    if (holds(locked.get(fence.id), fence) && !applied.has(fence.id)) {
      applied.set(fence.id, one);
      return "applied";
    }
    if (holds(unlocked.get(fence.id), fence)) return "busy";
    const row = locked.get(fence.id) ?? unlocked.get(fence.id);
    return row === undefined ? "gone" : isOfClaim(row, fence) ? "already" : "lost";
  });

  const { kept = [], forgotten = [], other = [] } = Object.groupBy(
    applied.values(),
    (one) => one.settlement.kind !== "succeeded" ? "other" : isForgotten(one) ? "forgotten" : "kept",
  );
  await updateRows(tx, deliveries, idsOf(kept), successAssignments(now), isCurrent);
  if (forgotten.length > 0) {
    await tx.execute(sql`delete d from ${byIds(deliveries, idsOf(forgotten))} and ${isCurrent}`);
  }
  await writeRows(tx, deliveries, other.map((one) => outcomeOf(locked.get(one.fence.id)!, one.settlement)), isCurrent);
  return answers;
}

/** The assignments that record a success. */
export function successAssignments(now: Instant | undefined): SqlText {
  return sql`d.status = 'succeeded', d.attempts = d.attempts + 1, d.completed_at = ${
    clock(now)
  }, d.leased_until = null`;
}

/** Matches row `d` only under this claim. */
export function isHeldBy({ id, claimedBy, claimedAt }: Fence): SqlText {
  return sql`d.id = ${BigInt(id)} and d.claimed_by = ${claimedBy} and d.claimed_at = ${claimedAt}
    and d.completed_at is null and d.leased_until is not null`;
}

/** Locks the rows of these claims, waiting if necessary, and returns whether all are still held. */
export async function lockClaims(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  fences: readonly Fence[],
): Promise<boolean> {
  const rows = rowsById(
    await tx.query(sql`select ${columns(...CLAIM)} from ${deliveries} d force index (primary)
      where d.id in (${integers(fences.map(({ id }) => id))}) for update`),
  );
  return fences.every((fence) => holds(rows.get(fence.id), fence));
}

/** Extends leases, and returns the ids of those that it extended. Never shortens one. */
export async function renew(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  all: readonly Renewal[],
  now: Instant | undefined,
): Promise<Set<string>> {
  const asked = latestClaims(all);
  if (idsOf(asked).length === 0) return new Set();
  // Locking the row of a lost claim would make its new holder's renewal skip it, and give up.
  const seen = rowsById(await session.query(sql`select ${columns(...CLAIM)} from ${byIds(deliveries, idsOf(asked))}`));
  const renewals = asked.filter(({ fence }) => holds(seen.get(fence.id), fence));
  if (renewals.length === 0) return new Set();
  return await session.atomically(async (tx) => {
    const rows = rowsById(
      await lockRows(tx, deliveries, idsOf(renewals), columns(...CLAIM, clock(now), "d.available_at")),
    );
    const held = renewals.filter(({ fence }) => holds(rows.get(fence.id), fence));
    await writeRows(
      tx,
      deliveries,
      held.map(({ fence, leaseMs, parked }) => {
        const [leasedUntil, at, availableAt] = rows.get(fence.id)!.slice(3).map((column) => BigInt(column!));
        const wanted = at! + micros(leaseMs);
        const until = wanted > leasedUntil! ? wanted : leasedUntil!;
        return { id: BigInt(fence.id), leased_until: until, available_at: parked ? until : availableAt };
      }),
    );
    return new Set(idsOf(held));
  });
}

function outcomeOf(row: TextRow, settlement: Settlement): { id: bigint } & Record<string, SqlValue> {
  const [id, , , , at, status, attempts, availableAt, dueAt, lastError, failures] = row;
  const outcome = columnsOf(settlement);
  const now = BigInt(at!);
  return {
    id: BigInt(id!),
    status: outcome.status ?? status,
    attempts: Number(attempts) + outcome.attempts,
    available_at: outcome.dueAt ?? (outcome.delayMs === null ? BigInt(availableAt!) : now + micros(outcome.delayMs)),
    due_at: outcome.dueAt ?? (dueAt ? BigInt(dueAt) : null),
    completed_at: outcome.completes ? now : null,
    last_error: outcome.error ?? lastError,
    failures: withFailure(failures ?? null, "failure" in settlement ? settlement.failure : undefined, now),
    leased_until: null,
  };
}

function holds(row: TextRow | undefined, fence: Fence): boolean {
  return row !== undefined && isOfClaim(row, fence) && row[3] !== null;
}

function isOfClaim([, claimedBy, claimedAt]: TextRow, fence: Fence): boolean {
  return claimedBy === fence.claimedBy && claimedAt === String(fence.claimedAt);
}

function rowsById(rows: readonly TextRow[]): Map<string, TextRow> {
  return new Map(rows.map((row) => [row[0]!, row]));
}

function idsOf(items: readonly { readonly fence: Fence }[]): string[] {
  return items.map(({ fence }) => fence.id).filter(isDeliveryId);
}
