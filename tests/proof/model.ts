import type { Instant } from "../../src/util/instant.ts";
import type { DeleteWhen } from "../../src/storage/contract/records.ts";
import type { Answer, Fence, Settlement } from "../../src/storage/contract/settlement.ts";
import { columnsOf } from "../../src/storage/sql/settle.ts";
import type { Status } from "../../src/storage/contract/states.ts";

/** The expected state of a delivery. */
export interface ModelRow {
  /** The storage's own id, learned when the row is first seen. */
  readonly id: bigint;
  readonly eventId: string;
  readonly receiver: string;
  status: Exclude<Status, "claimed">;
  attempts: number;
  lapses: number;
  maxAttempts: number;
  availableAt: Instant;
  dueAt: Instant | null;
  owedSince: Instant;
  claimedBy: string | null;
  claimedAt: Instant | null;
  leasedUntil: Instant | null;
  /** Completion time, or `"then"` if only the database knows it. */
  completedAt: Instant | "then" | null;
  lastError: string | null;
  /** The reason of a cancellation that found it claimed. */
  cancelReason?: string | undefined;
  /** Whether it was dead or orphaned when it was cancelled. */
  isDismissed?: boolean;
}

/** The expected state of an event. */
export interface ModelEvent {
  readonly id: string;
  readonly dedupeKey: string | null;
  readonly recordedAt: Instant;
  readonly retentionSeconds: number | null;
  readonly deleteWhen: DeleteWhen | null;
}

/** Which rows a claim asks for. */
export interface Wanted {
  readonly receivers: readonly string[];
  readonly limit: number;
  readonly ignoreBackoff?: boolean;
  readonly dueForMs?: number;
  /** Restricts the claim to these ids. Pending rows need not be due. */
  readonly ids?: readonly bigint[];
}

/** A sequential, in-memory reference model of the outbox, written from the guarantees alone. */
export class Model {
  readonly events = new Map<string, ModelEvent>();
  readonly rows = new Map<bigint, ModelRow>();
  /** The last heartbeat of each registered receiver. */
  readonly listed = new Map<string, Instant>();

  isOwed = (row: ModelRow): boolean => row.completedAt === null;
  isFree = (row: ModelRow, now: Instant): boolean => row.leasedUntil === null || row.leasedUntil <= now;

  /** The fence's row, if it is still owed, leased and not reclaimed. */
  held(fence: Fence): ModelRow | undefined {
    const row = this.rows.get(BigInt(fence.id));
    const holds = row !== undefined && this.isOwed(row) && row.leasedUntil !== null &&
      row.claimedBy === fence.claimedBy && row.claimedAt === fence.claimedAt;
    return holds ? row : undefined;
  }

  /** The rows a claim would return, in order. `take` leases them. */
  claimable({ receivers, limit, ignoreBackoff, dueForMs = 0, ids }: Wanted, now: Instant): ModelRow[] {
    const isDue = (row: ModelRow): boolean => {
      if (ids !== undefined) return row.status === "pending" || row.availableAt <= now;
      if (row.availableAt <= now - BigInt(dueForMs) * 1000n) return true;
      return ignoreBackoff === true && row.status === "failed" && (row.dueAt === null || row.dueAt <= now);
    };
    return [...this.rows.values()]
      .filter((row) => receivers.includes(row.receiver) && this.isOwed(row) && this.isFree(row, now) && isDue(row))
      .filter((row) => ids === undefined || ids.includes(row.id))
      .sort((a, b) => Number(a.availableAt - b.availableAt) || Number(a.id - b.id)).slice(0, limit);
  }

  lease(row: ModelRow, worker: string, leaseMs: number, now: Instant): void {
    if (row.leasedUntil !== null && row.leasedUntil !== row.availableAt) row.lapses++;
    this.#hold(row, worker, leaseMs, now);
  }

  take(row: ModelRow, worker: string, leaseMs: number, now: Instant): void {
    if (row.availableAt === row.leasedUntil) row.availableAt = now;
    this.#hold(row, worker, leaseMs, now);
  }

  #hold(row: ModelRow, worker: string, leaseMs: number, now: Instant): void {
    row.claimedBy = worker;
    row.claimedAt = row.claimedAt !== null && row.claimedAt >= now ? row.claimedAt + 1n : now;
    row.leasedUntil = now + BigInt(leaseMs) * 1000n;
  }

  settle(fence: Fence, settlement: Settlement, now: Instant | "then"): Answer {
    const row = this.held(fence);
    if (row === undefined) {
      const there = this.rows.get(BigInt(fence.id));
      if (there === undefined) return "gone";
      return there.claimedBy === fence.claimedBy && there.claimedAt === fence.claimedAt ? "already" : "lost";
    }
    const { status, attempts, delayMs, dueAt, error, completes } = columnsOf(settlement);
    row.status = status ?? row.status;
    row.attempts += attempts;
    row.leasedUntil = null;
    if (delayMs !== null && now !== "then") row.availableAt = now + BigInt(delayMs) * 1000n;
    if (dueAt !== null) row.availableAt = row.dueAt = dueAt;
    row.lastError = error ?? row.lastError;
    if (completes) row.completedAt = now;
    if (row.cancelReason !== undefined && status !== "succeeded") {
      Object.assign(row, { status: "cancelled", completedAt: now, lastError: row.cancelReason });
      if (status !== "cancelled") return "cancelled";
    }
    return "applied";
  }

  renew(fence: Fence, leaseMs: number, parked: boolean, now: Instant): boolean {
    const row = this.held(fence);
    if (row === undefined) return false;
    const until = now + BigInt(leaseMs) * 1000n;
    if (until > row.leasedUntil!) row.leasedUntil = until;
    if (parked) row.availableAt = row.leasedUntil!;
    return true;
  }

  /** Releases rows that the worker claimed but does not know about. */
  releaseUnknown(worker: string, known: readonly string[]): number {
    const unknown = [...this.rows.values()].filter((row) =>
      this.isOwed(row) && row.leasedUntil !== null && row.claimedBy === worker && row.availableAt <= row.claimedAt! &&
      !known.includes(`${row.id}`)
    );
    for (const row of unknown) row.leasedUntil = row.claimedBy = null;
    return unknown.length;
  }

  /** Resets a row to pending, with no attempts. */
  afresh(row: ModelRow, now: Instant, maxAttempts = row.maxAttempts): void {
    Object.assign(row, {
      status: "pending",
      attempts: 0,
      lapses: 0,
      maxAttempts,
      availableAt: now,
      dueAt: null,
      owedSince: now,
      claimedBy: null,
      leasedUntil: null,
      completedAt: null,
      lastError: null,
      cancelReason: undefined,
      isDismissed: false,
    });
  }

  cancel(ids: readonly bigint[], reason: string, now: Instant): bigint[] {
    const rows = ids.map((id) => this.rows.get(id)).filter((row) => row !== undefined)
      .filter(({ status }) => status !== "succeeded" && status !== "cancelled")
      .filter((row) => this.isFree(row, now) || row.cancelReason === undefined);
    for (const row of rows) {
      const isInTaskQueue = row.availableAt === row.leasedUntil;
      if (!this.isFree(row, now) && !isInTaskQueue) {
        row.cancelReason = reason;
        continue;
      }
      const isDismissed = !this.isOwed(row);
      Object.assign(row, {
        status: "cancelled",
        completedAt: now,
        lastError: isDismissed ? `${row.lastError}\n${reason}` : reason,
        claimedBy: null,
        leasedUntil: null,
        isDismissed,
      });
    }
    return rows.map(({ id }) => id);
  }

  /** What may be deleted now. `storedEnds` has the completion times that only the database knows, by row id. */
  prunable(retentionMs: number, now: Instant, storedEnds: ReadonlyMap<string, Instant | null>): string[] {
    const ends = (event: ModelEvent): boolean => {
      const rows = [...this.rows.values()].filter(({ eventId }) => eventId === event.id);
      if (event.deleteWhen === "succeeded" && rows.every(({ status }) => status === "succeeded")) return true;
      if (rows.some(this.isOwed)) return false;
      if (event.deleteWhen === "settled") return true;
      const keptMs = event.retentionSeconds === null ? retentionMs : event.retentionSeconds * 1000;
      const repairMicros = BigInt(Math.min(keptMs, 7 * 86_400_000)) * 1000n;
      const awaitsRepair = ({ id, status, completedAt, isDismissed }: ModelRow): boolean =>
        (status === "dead" || status === "orphaned" || isDismissed === true) &&
        now - (completedAt === "then" ? storedEnds.get(`${id}`) : completedAt)! < repairMicros;
      return event.recordedAt + BigInt(keptMs) * 1000n < now && !rows.some(awaitsRepair);
    };
    return [...this.events.values()].filter(ends).map(({ id }) => id);
  }

  delete(eventId: string): void {
    this.events.delete(eventId);
    for (const row of this.rows.values()) if (row.eventId === eventId) this.rows.delete(row.id);
  }

  /** Milliseconds until these receivers' next delivery is due, or null if none is owed. */
  nextDue(receivers: readonly string[], now: Instant): number | null {
    const moments = [...this.rows.values()].filter((row) => this.isOwed(row) && receivers.includes(row.receiver))
      .map(({ availableAt, leasedUntil }) =>
        leasedUntil !== null && leasedUntil > availableAt ? leasedUntil : availableAt
      );
    if (moments.length === 0) return null;
    const first = moments.reduce((one, other) => one < other ? one : other);
    return Math.max(0, Math.ceil(Number(first - now) / 1000));
  }

  /** Unregistered receivers with deliveries overdue by the grace period. */
  unlistedReceivers(known: readonly string[], graceMs: number, now: Instant): string[] {
    const since = now - BigInt(graceMs) * 1000n;
    const late = [...this.rows.values()].filter((row) => this.isOwed(row) && row.availableAt <= since);
    return [...new Set(late.map(({ receiver }) => receiver))].sort()
      .filter((key) => !known.includes(key) && !((this.listed.get(key) ?? -1n) > since));
  }
}
