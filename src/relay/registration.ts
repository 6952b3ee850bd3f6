/** Describes relays to the health probes: what each is called, and which others can replace it. */
import { type LaneSelection, lanesOf, receiversOf, servesLane } from "../delivery/lanes.ts";
import type { Startup } from "../storage/connection/startup.ts";
import type { RegisteredWorker } from "../util/worker_registry.ts";
import type { Registry } from "../declaration/registry.ts";

/** The duty of every relay, whatever its lanes. */
const UPKEEP = "upkeep";

/** A relay whose options were refused. Its lanes are unknown, so any relay replaces it. */
export const INVALID_RELAY: RegisteredWorker = { name: "a relay", duties: [UPKEEP], hasStarted: () => false };

/** A relay is replaced once each of its lanes that has receivers is served again. */
export function describeRelay(registry: Registry, selection: LaneSelection, startup: Startup): RegisteredWorker {
  const lanes = lanesOf(registry).filter((lane) => servesLane(selection, lane));
  const inUse = lanes.filter((lane) => receiversOf(registry, lane).length > 0);
  return {
    name: `the relay of ${lanes.length === 1 ? "lane" : "lanes"} ${lanes.join(", ")}`,
    duties: [UPKEEP, ...inUse.map((lane) => `lane ${lane}`)],
    hasStarted: () => startup.isComplete,
  };
}
