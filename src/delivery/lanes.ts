/**
 * Resolves the `lane` option of a relay or `deliverPending` to receivers. A lane is a named group of receivers, which
 * lets a slow group run in a relay of its own.
 */
import { DEFAULT_LANE } from "../declaration/lanes.ts";
import type { Registry } from "../declaration/registry.ts";

/** The lanes to serve: one, several, or null for all. */
export type LaneSelection = string | readonly string[] | null;

/** The lanes that the listed receivers name, sorted; the default lane is always among them. */
export function lanesOf(registry: Registry): string[] {
  const lanes = new Set([DEFAULT_LANE]);
  for (const receiver of registry.receivers.values()) lanes.add(receiver.policy.lane);
  return [...lanes].sort();
}

/**
 * The keys of the durable receivers in the selected lanes. Lanes are not stored, so a change moves owed deliveries too.
 */
export function receiversOf(registry: Registry, lane: LaneSelection): readonly string[] {
  return registry.durableKeys.filter((key) => servesLane(lane, registry.receivers.get(key)!.policy.lane));
}

/** Whether the selection includes the lane. */
export function servesLane(selection: LaneSelection, lane: string): boolean {
  return selection === null || [selection].flat().includes(lane);
}

/** Rows of unlisted receivers belong to the default lane. */
export function servesOrphans(lane: LaneSelection): boolean {
  return servesLane(lane, DEFAULT_LANE);
}

/**
 * Checks the lanes that a relay is to serve.
 *
 * @throws {RangeError} for one that no listed receiver declares: its relay would claim nothing and look healthy
 */
export function requireLane(registry: Registry, lane: LaneSelection): void {
  if (lane === null) return;
  const lanes = lanesOf(registry);
  const selected = [lane].flat();
  if (selected.length === 0) {
    throw new RangeError("Cannot serve an empty list of lanes: name one, or pass null for all");
  }
  for (const name of selected) {
    if (lanes.includes(name)) continue;
    throw new RangeError(
      `Cannot serve lane "${name}": no listed receiver declares it. Use one of these lanes: ${lanes.join(", ")}`,
    );
  }
}
