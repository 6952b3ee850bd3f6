import type { Core } from "../../core.ts";
import type { Position } from "../../storage/storage.ts";
import type { Instant } from "../../util/instant.ts";
import { reachedLimits } from "../limits/reached_limits.ts";
import { orderedOf, partitionOrdered } from "./ordered_claims.ts";
import type { TargetClaims } from "./target_claims.ts";
import { deliveryStateOf } from "../state.ts";

/** How often a receiver at its concurrency limit is checked for a slot that another worker has freed. */
const SLOT_POLL_MS = 100;

/**
 * Milliseconds until a row of these receivers is due, unpaused and within its limits: 0 when one is, null when none is
 * owed or all wait for `resume`. Rows before `positions` may be ignored.
 */
export async function nextDue(
  core: Core,
  targets: TargetClaims,
  keys: readonly string[],
  now: Instant | undefined,
  positions?: ReadonlyMap<string, Position>,
): Promise<number | null> {
  const waits = new Map<string, number>();
  for (const [key, reason] of core.registry.hasLimits ? await reachedLimits(core, keys, now) : []) {
    waits.set(key, reason.limit === "rateLimit" ? reason.waitMs : SLOT_POLL_MS);
  }
  for (const key of keys) {
    const pausedMs = deliveryStateOf(core).pauses.remainingMs(key, now);
    if (pausedMs > (waits.get(key) ?? 0)) waits.set(key, pausedMs);
  }
  let nearest = await nextDueIgnoringLimits(core, targets, keys.filter((key) => !waits.has(key)), now, positions);
  for (const [key, waitMs] of waits) {
    if ((nearest ?? Infinity) <= waitMs) continue;
    const dueMs = await nextDueIgnoringLimits(core, targets, [key], now, positions);
    if (dueMs !== null) nearest = Math.min(nearest ?? Infinity, Math.max(dueMs, waitMs));
  }
  return nearest;
}

async function nextDueIgnoringLimits(
  core: Core,
  targets: TargetClaims,
  keys: readonly string[],
  now: Instant | undefined,
  positions: ReadonlyMap<string, Position> | undefined,
): Promise<number | null> {
  const { whole, byTarget } = await targets.partition(keys);
  const { ordered, others } = partitionOrdered(core, whole);
  const times = [
    others.length === 0 ? null : await core.storage.nextDue(others, now, positions),
    ordered.length === 0 ? null : await core.storage.nextDueInOrder(orderedOf(core, ordered), now),
    await targets.nextDue(byTarget),
  ].filter((ms) => ms !== null);
  return times.length === 0 ? null : Math.min(...times);
}
