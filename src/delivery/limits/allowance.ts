/**
 * The arithmetic of the limits that hold across all processes, as pure functions. `Ledger` stores the results. The
 * stored usage of a receiver or target has two lists:
 *
 * - `holders`, for `globalConcurrency`: the ids of the deliveries that hold one of its slots.
 * - `starts`, for `rateLimit`: a sliding window of `[time in ms, count]` entries. With 10 per second and the entries
 *   `[[200, 4], [900, 5]]`, one more attempt may start at time 1000, and five at time 1200.
 */
import type { ReceiverLimits } from "../../declaration/receiver_limits.ts";
import type { LimitRecord, LimitUsage } from "../../storage/contract/limits.ts";

/** Starts within the same hundredth of the period share an entry, which bounds the record's size. */
const ENTRIES_PER_PERIOD = 100;

/** A validated rate limit. */
export type Rate = NonNullable<ReceiverLimits["rate"]>;

/** The limit that keeps a receiver's deliveries waiting. Only a rate limit ends at a known time. */
export type ReachedLimit =
  | { readonly limit: "concurrency" | "globalConcurrency" }
  | { readonly limit: "rateLimit"; readonly waitMs: number };

/** How many more deliveries may hold a global slot. */
export function freeSlots({ globalConcurrency = Infinity }: ReceiverLimits, holders: readonly string[]): number {
  return Math.max(0, globalConcurrency - holders.length);
}

/** How many more attempts the rate limit allows now. */
export function freeStarts({ rate }: ReceiverLimits, usage: LimitUsage): number {
  if (rate === undefined) return Infinity;
  return Math.max(0, recentStarts(rate, usage).reduce((left, [, count]) => left - count, rate.max));
}

/** The global limit that allows no claim now, if any. */
export function reachedLimit(limits: ReceiverLimits, usage: LimitUsage): ReachedLimit | undefined {
  const { rate } = limits;
  if (rate && freeStarts(limits, usage) === 0) {
    return { limit: "rateLimit", waitMs: recentStarts(rate, usage)[0]![0] + rate.perMs - usage.nowMs };
  }
  // A holder whose lease has lapsed can be claimed again without a free slot.
  const isFull = freeSlots(limits, usage.holders) === 0 && usage.lapsed.length === 0;
  return isFull ? { limit: "globalConcurrency" } : undefined;
}

/** A receiver's global slots that are kept for targets that hold none. */
export interface Reserve {
  readonly slots: number;
  /** How many of the deliveries belong to a target that holds no slot, one per target. They must come first. */
  readonly firsts: number;
}

/**
 * How many of `free` slots may be taken, given that only `firsts` may use the reserve. With 3 free slots of which 2 are
 * reserved, busy targets may take 1, while three idle targets may take all 3.
 */
export function beyondReserve(free: number, { slots, firsts }: Reserve): number {
  return Math.min(free, Math.max(firsts, free - slots));
}

/**
 * Counts claimed deliveries against the limits. The first `count` of the `ids` may start, `record` is the usage with
 * those added, and `isReached` says that no further one would fit.
 */
export function charge(
  limits: ReceiverLimits,
  usage: LimitUsage,
  ids: readonly string[],
  reserve: Reserve = { slots: 0, firsts: 0 },
): { count: number; record: LimitRecord; isReached: boolean } {
  const claimed = new Set(ids);
  // A delivery that is claimed again takes over its own slot.
  const others = usage.holders.filter((id) => !claimed.has(id));
  const room = Math.min(beyondReserve(freeSlots(limits, others), reserve), freeStarts(limits, usage));
  const count = Math.min(ids.length, room);
  const holders = limits.globalConcurrency === undefined ? others : [...others, ...ids.slice(0, count)];
  const starts = limits.rate ? withStarts(limits.rate, usage, count) : usage.starts;
  return { count, record: { ...usage, holders, starts }, isReached: count === room };
}

/** Removes a start that was charged at `chargedAtMs`. Returns undefined if it has expired anyway. */
export function refund(usage: LimitUsage, { perMs }: Rate, chargedAtMs: number): LimitUsage | undefined {
  const index = usage.starts.findIndex(([atMs]) => atMs >= chargedAtMs);
  if (index < 0 || chargedAtMs + perMs <= usage.nowMs) return undefined;
  const [atMs, count] = usage.starts[index]!;
  return { ...usage, starts: usage.starts.with(index, [atMs, count - 1]).filter(([, left]) => left > 0) };
}

function recentStarts({ perMs }: Rate, { starts, nowMs }: LimitUsage): LimitRecord["starts"] {
  return starts.filter(([atMs]) => atMs + perMs > nowMs);
}

/** The recent starts, and `count` more at the present time. */
export function withStarts(rate: Rate, usage: LimitUsage, count: number): LimitRecord["starts"] {
  const recent = recentStarts(rate, usage);
  const last = recent.at(-1);
  const entryOf = (ms: number): number => Math.floor(ms / (rate.perMs / ENTRIES_PER_PERIOD));
  if (last === undefined || entryOf(last[0]) < entryOf(usage.nowMs)) return [...recent, [usage.nowMs, count]];
  // A shared entry takes the later time, so that no start expires early.
  return recent.with(-1, [Math.max(last[0], usage.nowMs), last[1] + count]);
}
