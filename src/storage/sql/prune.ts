/**
 * Chooses what one batch of a prune deletes.
 *
 * A prune makes a pass for each retention rule (`PruneRule`). Each batch scans the next `maxEvents` events of its rule,
 * and deletes at most `maxRows` rows, so that its transaction stays short. An event with 3 deliveries counts as 4 rows.
 * An event that alone exceeds `maxRows` loses its deliveries over several batches, and is deleted with the last.
 */
import type { PruneCandidate, PruneRequest, PruneRule } from "../contract/operations.ts";
import type { PruneSettings } from "./backend_queries/operations.ts";
import type { Now } from "./backend_queries/query.ts";

/**
 * A sentinel retention that marks a partly pruned event. An event larger than a batch loses its deliveries first,
 * because they are found through it. If pruning stopped there, a replay would recreate them. Replay and requeue
 * therefore treat a marked event as deleted, and the `own` rule finds it first, whatever the current retentions.
 */
export const PARTLY_PRUNED_SECONDS = -10_000_000_000;

/**
 * The least time that an event stays after one of its deliveries became dead or orphaned, unless its retention is
 * shorter. Retention counts from the fire, so a delivery that fails late could otherwise be deleted before anyone has
 * seen it. A dismissal starts this time again, so that it can be undone.
 */
export const REPAIR_SECONDS = 7 * 86_400;

/** What a batch will delete, subject to a recheck once the events are locked. */
export interface Choice {
  /** The events' ids. */
  readonly ids: readonly string[];
  /** Null to delete whole events. Otherwise, how many deliveries to delete of one oversized event, which is kept. */
  readonly part: number | null;
  /** Cursor for the next batch, or null after the last candidate. */
  readonly next: string | null;
  /** The cursor to use if nothing was deleted, so that the scan always advances. */
  readonly nextIfNoneDeleted: string | null;
}

/** Selects, in order, as many candidates as fit in a batch. */
export function choose(
  candidates: readonly PruneCandidate[],
  { rule, maxRows, maxEvents, only, after }: Omit<PruneRequest, "retentionMs">,
): Choice {
  // A scan that found fewer than `maxEvents` has reached the end.
  const cursorAfter = (index: number): string | null =>
    index === candidates.length - 1 && candidates.length < maxEvents ? null : candidates[index]!.cursor;
  const ids: string[] = [];
  let remaining = maxRows;
  for (const [index, { id, name, deliveries }] of candidates.entries()) {
    if (deliveries === null || only?.(id, name) === false) continue;
    const rows = deliveries + 1;
    if (rows <= remaining) {
      ids.push(id);
      remaining -= rows;
      continue;
    }
    const cursorBefore = index === 0 ? after ?? "" : candidates[index - 1]!.cursor;
    // An oversized event gets its own batch. Its mark then sorts it first under the `own` rule, so that rule's scan
    // starts over, and revisits it until it fits.
    if (ids.length === 0) {
      return {
        ids: [id],
        part: maxRows,
        next: rule === "own" ? "" : cursorBefore,
        nextIfNoneDeleted: cursorAfter(index),
      };
    }
    return { ids, part: null, next: cursorBefore, nextIfNoneDeleted: cursorBefore };
  }
  const next = candidates.length === 0 ? null : cursorAfter(candidates.length - 1);
  return { ids, part: null, next, nextIfNoneDeleted: next };
}

/** The settings by which a batch finds events, and checks them again before it deletes them. */
export function pruneSettingsOf(request: PruneRequest, now: Now): PruneSettings {
  const { retentionMs, blockingReceivers, expiringReceivers, awaitedEvents } = request;
  return { now, retentionMs, blockingReceivers, expiringReceivers, awaitedEvents };
}

/** Builds one variant of a statement for each retention rule. */
export function perRule<T>(build: (rule: PruneRule) => T): Record<PruneRule, T> {
  return { succeeded: build("succeeded"), settled: build("settled"), own: build("own"), ordinary: build("ordinary") };
}
