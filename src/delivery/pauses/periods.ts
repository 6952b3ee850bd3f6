/**
 * Pure functions over the stored records of operators' pauses. A record holds the latest pause of a receiver, lane or
 * target, and the periods of its `earlier` ones. Those are kept because paused time does not count towards
 * `giveUpAfter`.
 */
import type { Registry } from "../../declaration/registry.ts";
import type { PauseRecord } from "../../storage/sql/queries/pauses.ts";

/** Bounds the record that every relay reads on each poll. */
const MAX_EARLIER = 32;

/** Whether the pause is in effect. */
export function isActive({ isResumed, untilMs }: PauseRecord, nowMs: number): boolean {
  return !isResumed && (untilMs === null || untilMs > nowMs);
}

/**
 * Whether the pause applies to the receiver, or to the given target of it. For a lane's pause, the receiver's declared
 * lane decides. If this process does not list the receiver, the list of receivers in the record decides.
 */
export function covers(record: PauseRecord, key: string, registry: Registry, target?: string): boolean {
  if (record.target) return record.target.receiverKey === key && record.target.name === target;
  const { scope, name, receivers } = record;
  const lane = scope === "lane" ? registry.receivers.get(key)?.policy.lane : undefined;
  return lane === undefined ? receivers.includes(key) : lane === name;
}

/** Returns a lookup of the records that may cover a target's deliveries. Thousands of other targets may be paused. */
export function indexByTarget(records: readonly PauseRecord[]): (target: string) => readonly PauseRecord[] {
  const byTarget = Map.groupBy(records, ({ target }) => target?.name);
  const general = byTarget.get(undefined) ?? [];
  return (target) => byTarget.get(target)?.concat(general) ?? general;
}

/** The `earlier` list for a new pause that replaces this ended one. If it is too long, its two oldest periods merge. */
export function periodsAfter({ earlier, sinceMs, untilMs }: PauseRecord): PauseRecord["earlier"] {
  const periods = [...earlier, [sinceMs, untilMs!] as const];
  // Merging counts the gap as paused, so a delivery may be given up late, but never early.
  return periods.length <= MAX_EARLIER ? periods : [[periods[0]![0], periods[1]![1]], ...periods.slice(2)];
}

/**
 * The milliseconds between two times during which any of the records was in effect.
 *
 * Overlaps count once: pauses from 10 to 30 and from 20 to 50 give 30 between the times 0 and 40.
 */
export function pausedBetween(records: readonly PauseRecord[], fromMs: number, toMs: number): number {
  const periods = records.flatMap(({ earlier, sinceMs, untilMs }) => [...earlier, [sinceMs, untilMs ?? toMs] as const]);
  let total = 0;
  let countedTo = fromMs;
  for (const [sinceMs, untilMs] of periods.sort(([a], [b]) => a - b)) {
    const end = Math.min(untilMs, toMs);
    total += Math.max(0, end - Math.max(sinceMs, countedTo));
    countedTo = Math.max(countedTo, end);
  }
  return total;
}
