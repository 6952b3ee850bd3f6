/**
 * The in-memory list of a receiver's fan-out targets that may have claimable rows. `TargetFinder` adds targets, and
 * `TargetClaims` claims for them and reports the result.
 *
 * For an ordered receiver, a claim scans a target's ordering keys for a head: a key's first owed delivery.
 */
import type { ClaimedTargets, TargetQuota } from "../../storage/contract/targets.ts";
import type { Instant } from "../../util/instant.ts";

/** How many targets `trim` keeps. A sweep finds the others again. */
export const MAX_CANDIDATES = 2_000;
/** Ordering keys remembered per target. The scan finds any further ones. */
const MAX_HINTS = 32;
/** A cursor stays this far behind the clock, because rows may commit late. */
const LOOKBACK_MICROS = 1_000_000n;

/** A row that suggests that its target has something to claim. */
export interface Sighting {
  readonly availableAt: Instant;
  /** Whether the target has no earlier claimable row. */
  readonly isFirst?: boolean;
  /** Whether it has no other row, so that a second claim would be wasted. */
  readonly isOnly?: boolean;
  /** Whether the sweep over all targets found it. */
  readonly isSwept?: boolean;
  readonly orderKey?: string | null;
}

/** A target that may have claimable rows, and where its next claim resumes. */
export class Candidate {
  /** The due time from which its next claim searches. This skips settled rows that Postgres has not vacuumed yet. */
  from: Instant | undefined;
  /** The last ordering key that was scanned. */
  after = "";
  /** Ordering keys that probably have a due head. */
  hints: string[] = [];
  /** Whether hints filled the last claim. The next goes to the scan, so that busy keys do not starve the others. */
  isScanNext = false;
  /** Whether a head may have appeared before `after`. */
  needsRescan = false;
  /** Claims in a row that scanned its keys without finding a head. */
  emptyScans = 0;
  /** Monotonic time until which such scans are put off. */
  cooldownUntil = -Infinity;
  /** Whether every sighting showed a single row. The target is then removed as soon as that row is claimed. */
  hasOneRow = true;
  /** Why it is listed: the sweep found it, another sighting did ("hint"), or it may have rows left after a claim. */
  origin: "sweep" | "hint" | "claim" = "hint";
  /** The set's revision when it was last sighted. */
  revision = 0;
}

/** One receiver's candidates, those claimed longest ago first. Only a hint: a missing target is delayed, never lost. */
export class TargetSet {
  readonly candidates: Map<string, Candidate> = new Map();
  /** Increases with each sighting, so that a query's result does not undo what was learned while it ran. */
  revision = 0;

  /** A new target goes last. */
  add(target: string, { availableAt, isFirst, isOnly = false, isSwept, orderKey }: Sighting): void {
    let candidate = this.candidates.get(target);
    if (candidate === undefined) {
      this.candidates.set(target, candidate = new Candidate());
      if (isFirst) candidate.from = availableAt;
      if (isSwept) candidate.origin = "sweep";
    }
    if (candidate.from !== undefined && availableAt < candidate.from) candidate.from = availableAt;
    if (orderKey != null && candidate.hints.length < MAX_HINTS && !candidate.hints.includes(orderKey)) {
      candidate.hints.push(orderKey);
    }
    candidate.needsRescan = candidate.after !== "";
    candidate.hasOneRow &&= isOnly;
    candidate.revision = ++this.revision;
  }

  /** Removes the targets that have not been sighted since `revision`. */
  retainSince(revision: number): void {
    for (const [target, candidate] of this.candidates) {
      if (candidate.revision <= revision) this.candidates.delete(target);
    }
  }

  /**
   * Evicts candidates beyond `MAX_CANDIDATES`: first those that may not be claimed now, then those that have had a
   * claim, then the rest, except those that the sweep has just found. Returns whether it evicted a claimable one.
   */
  trim(isHeld: (target: string) => boolean): boolean {
    let hasLostWork = false;
    for (const kind of ["held", "claim", "hint"] as const) {
      for (const [target, { origin }] of this.candidates) {
        if (this.candidates.size <= MAX_CANDIDATES) return hasLostWork;
        if (kind === "held" ? !isHeld(target) : origin !== kind) continue;
        this.candidates.delete(target);
        hasLostWork = kind !== "held";
      }
    }
    return hasLostWork;
  }

  /** Describes a candidate's part of a claim, and uses up its hints. */
  takeQuota(target: string, limit: number): TargetQuota {
    const { from, after, hints, isScanNext } = this.candidates.get(target)!;
    return { target, limit, from, after, keys: isScanNext ? [] : hints.splice(0) };
  }

  /**
   * Moves the claim's targets to the back, or removes those that have run out.
   *
   * @param revision the set's revision when the claim was sent
   * @param isCutShort whether the claim reached its byte limit
   */
  onClaimed(
    quotas: readonly TargetQuota[],
    { rows, next }: ClaimedTargets,
    revision: number,
    isCutShort: boolean,
  ): void {
    const byTarget = Map.groupBy(rows, ({ target }) => target);
    for (const { target, limit } of quotas) {
      const candidate = this.candidates.get(target);
      const own = byTarget.get(target) ?? [];
      const [first] = own;
      if (candidate === undefined || (isCutShort && first === undefined)) continue;
      // A sighting during the query may be of a row that the query did not see, so the target must stay.
      const isSighted = candidate.revision > revision;
      const after = next.get(target);
      const mayHaveMore = isCutShort || own.length === limit || after !== undefined || candidate.needsRescan ||
        candidate.hints.length > 0;
      this.candidates.delete(target);
      if (!isSighted && (!mayHaveMore || (candidate.hasOneRow && own.length === 1))) continue;
      this.candidates.set(target, candidate);
      candidate.origin = "claim";
      candidate.emptyScans = first || after === undefined ? 0 : candidate.emptyScans + 1;
      candidate.isScanNext = after === candidate.after;
      candidate.needsRescan = after !== undefined && (candidate.needsRescan || isSighted);
      candidate.after = after ?? "";
      if (first === undefined || isSighted) continue;
      const horizon = first.claimedNow - LOOKBACK_MICROS;
      candidate.from = first.availableAt < horizon ? first.availableAt : horizon;
    }
  }
}
