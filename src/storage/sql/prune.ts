import type { PruneCandidate, PruneRequest } from "../operations.ts";

/**
 * A sentinel retention that marks a partly pruned event. An event larger than a batch loses its deliveries first,
 * because they are found through it. If pruning stopped there, a replay would recreate them. Replay and requeue
 * therefore treat a marked event as deleted, and the `own` rule finds it first, whatever the current retentions.
 */
export const PARTLY_PRUNED_SECONDS = -10_000_000_000;

/** What a batch will delete, subject to a recheck once the events are locked. */
export interface Choice {
  readonly ids: readonly string[];
  /** For an event larger than a batch: how many deliveries to delete. The event is marked and kept. */
  readonly part: number | null;
  /** Cursor for the next batch, or null after the last candidate. */
  readonly next: string | null;
  /** The cursor to use if nothing was deleted, so that the scan always advances. */
  readonly nextIfNoneDeleted: string | null;
}

/** Selects, in order, as many candidates as fit in a batch. */
export function choose(
  candidates: readonly PruneCandidate[],
  { arm, maxRows, maxEvents, only, after }: Omit<PruneRequest, "retentionMs">,
): Choice {
  const cursorAfter = (index: number): string | null =>
    index === candidates.length - 1 && candidates.length < maxEvents ? null : candidates[index]!.cursor;
  const ids: string[] = [];
  let remaining = maxRows;
  for (const [index, { id, deliveries }] of candidates.entries()) {
    if (deliveries === null || only?.(id) === false) continue;
    const rows = deliveries + 1;
    if (rows <= remaining) {
      ids.push(id);
      remaining -= rows;
      continue;
    }
    const before = index === 0 ? after ?? "" : candidates[index - 1]!.cursor;
    // An oversized event gets its own batch. The `own` rule then revisits it until it fits.
    if (ids.length === 0) {
      return { ids: [id], part: maxRows, next: arm === "own" ? "" : before, nextIfNoneDeleted: cursorAfter(index) };
    }
    return { ids, part: null, next: before, nextIfNoneDeleted: before };
  }
  const next = candidates.length === 0 ? null : cursorAfter(candidates.length - 1);
  return { ids, part: null, next, nextIfNoneDeleted: next };
}
