/**
 * Prepares settlements for the backends' statements. A settlement is the outcome to record for a claimed row, such as a
 * success or a retry. Its fence (row id, claimer and claim time) identifies the claim, and a statement changes the row
 * only if it still has that claim.
 */
import type { Instant } from "../../util/instant.ts";
import type { NewFailure } from "../contract/failures.ts";
import type { DeadMessageDetails, DeadReason, InboxSettlement, Parking } from "../contract/inbox.ts";
import type { Fence, FencedSettlement, Settlement } from "../contract/settlement.ts";

/** A unique string for a claim. No two claims of a row share a timestamp. */
export function claimKey({ id, claimedAt }: Fence): string {
  return `${id} ${claimedAt}`;
}

/** Rows whose fences differ only by id. */
export interface ClaimedTogether {
  readonly claimedBy: string;
  readonly claimedAt: Instant;
  readonly ids: string[];
}

/** Groups adjacent fences by claim. This is compact, because a batch usually comes from one or two claims. */
export function byClaim(fences: readonly Fence[]): ClaimedTogether[] {
  const claims: ClaimedTogether[] = [];
  let last: ClaimedTogether | undefined;
  for (const { id, claimedBy, claimedAt } of fences) {
    if (last?.claimedAt !== claimedAt || last.claimedBy !== claimedBy) {
      claims.push(last = { claimedBy, claimedAt, ids: [] });
    }
    last.ids.push(id);
  }
  return claims;
}

/**
 * Splits items into rounds with each row at most once. A process that lost and reclaimed a row may settle both claims
 * together, and a statement that returns row ids could not show which one applied.
 */
export function oncePerRow<T extends { readonly fence: Fence }>(items: readonly T[]): (readonly T[])[] {
  // Fast path: fences with the same timestamp are for different rows.
  if (items.every(({ fence }) => fence.claimedAt === items[0]!.fence.claimedAt)) return [items];
  if (new Set(items.map(({ fence }) => fence.id)).size === items.length) return [items];
  const rounds: { readonly ids: Set<string>; readonly items: T[] }[] = [];
  for (const item of items) {
    let round = rounds.find(({ ids }) => !ids.has(item.fence.id));
    if (round === undefined) rounds.push(round = { ids: new Set(), items: [] });
    round.ids.add(item.fence.id);
    round.items.push(item);
  }
  return rounds.map(({ items }) => items);
}

/** Keeps only each row's latest claim, since earlier ones are lost. */
export function latestClaims<T extends { readonly fence: Fence }>(items: readonly T[]): readonly T[] {
  const latest = new Map<string, T>();
  for (const item of items) {
    const other = latest.get(item.fence.id);
    if (other === undefined || other.fence.claimedAt < item.fence.claimedAt) latest.set(item.fence.id, item);
  }
  return latest.size === items.length ? items : [...latest.values()];
}

/** Whether this settlement deletes its row. */
export function isForgotten({ settlement }: Pick<FencedSettlement, "settlement">): boolean {
  return settlement.kind === "succeeded" && settlement.isForgotten === true;
}

/**
 * A receiver's transaction can write its success first, before the handler's work. If that work takes longer than this,
 * the success gets a new timestamp before the commit.
 */
const TIMESTAMP_TOLERANCE_MS = 100;

/** Whether a success written in advance needs its timestamp updated. `openedAt` is from `performance.now()`. */
export function needsFreshTimestamp(openedAt: number): boolean {
  return performance.now() - openedAt > TIMESTAMP_TOLERANCE_MS;
}

/** The column values that a settlement writes. */
export interface SettlementColumns {
  /** The new status, or null to leave it. */
  readonly status: "succeeded" | "pending" | "failed" | "dead" | "orphaned" | "cancelled" | null;
  /** 1 when the attempt counts. */
  readonly attempts: 0 | 1;
  /** When set, `available_at` becomes now plus this. */
  readonly delayMs: number | null;
  /** When set, `available_at` and `due_at` become this. */
  readonly dueAt: Instant | null;
  /** The new `last_error`, or null to leave it. */
  readonly error: string | null;
  /** Whether nothing is owed afterwards. */
  readonly completes: boolean;
}

/** Maps a settlement to column values. */
export function columnsOf(settlement: Settlement): SettlementColumns {
  switch (settlement.kind) {
    case "succeeded":
      return { ...NOTHING, status: "succeeded", attempts: 1, completes: true };
    case "retryAt":
      return { ...NOTHING, status: "failed", attempts: 1, delayMs: settlement.delayMs, error: settlement.error };
    case "deferredUntil":
      return { ...NOTHING, status: "failed", delayMs: settlement.delayMs, error: settlement.error };
    case "notYetUntil":
      return { ...NOTHING, status: "pending", dueAt: settlement.until };
    case "dead":
    case "cancelled":
      return {
        ...NOTHING,
        status: settlement.kind,
        attempts: settlement.counted ? 1 : 0,
        error: settlement.error,
        completes: true,
      };
    case "orphaned":
      return { ...NOTHING, status: "orphaned", error: settlement.error, completes: true };
    case "postponed":
      return { ...NOTHING, delayMs: settlement.delayMs };
    case "released":
      return NOTHING;
  }
}

const NOTHING: SettlementColumns = Object.freeze({
  status: null,
  attempts: 0,
  delayMs: null,
  dueAt: null,
  error: null,
  completes: false,
});

/** The column values that an inbox settlement writes. */
export interface MessageColumns {
  /** The new status. All but `parked` are final. */
  readonly status: InboxSettlement["kind"];
  /** 1 when the attempt counts. */
  readonly attempts: 0 | 1;
  /** When it is tried again, for `parked`. */
  readonly wait: Parking["wait"] | null;
  /** The new `last_error`, or null to leave it. */
  readonly error: string | null;
  /** Why it is dead. */
  readonly reason: DeadReason | null;
}

/** Maps an inbox settlement to column values. */
export function columnsOfMessage(settlement: InboxSettlement): MessageColumns {
  const { kind: status } = settlement;
  switch (settlement.kind) {
    case "processed":
    case "stale":
      return { status, attempts: settlement.kind === "processed" ? 1 : 0, wait: null, error: null, reason: null };
    case "parked":
    case "dead":
      return {
        status,
        attempts: settlement.counted ? 1 : 0,
        wait: settlement.kind === "parked" ? settlement.wait : null,
        error: settlement.error,
        reason: settlement.kind === "dead" ? settlement.reason : null,
      };
  }
}

/** Makes the settlement's delay count from a test clock's time, because a receiver's transaction takes no `now`. */
export function withDelayStart(settlement: Settlement, now: Instant | undefined): Settlement {
  return now !== undefined && "delayMs" in settlement ? { ...settlement, from: now } : settlement;
}

/** The time from which these settlements' delays count; undefined for the database's clock. */
export function delayStartOf(settlements: readonly FencedSettlement[]): Instant | undefined {
  for (const { settlement } of settlements) if ("from" in settlement) return settlement.from;
  return undefined;
}

/** The most entries in a row's attempt history. */
export const MAX_FAILURES = 10;

/** The earliest entries are never dropped: they show how the trouble began. */
export const FIRST_FAILURES_KEPT = 2;

/**
 * An assignment that changes nothing, but makes a claim fail if the migration that adds `failures` has not run.
 * Otherwise the handler would run, and only then would its settlement fail on the missing column. Unlike a version
 * check, this costs no query and needs no migration records.
 */
export const REQUIRE_FAILURES_COLUMN = "failures = failures";

/** The history entry that an outcome adds, as JSON. */
export function failureJson(outcome: Settlement | InboxSettlement | Parking | DeadMessageDetails): string | null {
  const { failure } = outcome as { readonly failure?: NewFailure };
  return failure === undefined ? null : JSON.stringify(failure);
}
