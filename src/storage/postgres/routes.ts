/** Where each shared query runs. */
import type { Queries } from "../sql/queries/all.ts";
import type { ReadRoute } from "../sql/runner.ts";

// deno-fmt-ignore
const ROUTES = {
  /** The relay pools. Like the next, it reports missing migrations. */
  relay: [
    "findEvents", "strangers", "giveOrder", "releaseUnknown",
    "readLimits", "writeLimits", "writeTargetLimits", "hasPauses", "writePause",
    "hasTargetIndexes", "recentTargets", "sweepTargets",
  ],
  /** The work pool, with the short deadline. */
  brief: ["announce", "countClaimed", "predecessor"],
  /** The same with the short deadline, for writes that relays and consumers wait for. */
  quick: ["rememberSuccess", "announceConsumer"],
  /** The relay pools, which hung receivers cannot fill. */
  poll: ["nextMessage"],
  /** The same, without waiting for the commit to be durable. */
  heartbeat: ["writeHeartbeat", "removeHeartbeat"],
  /** A message's transaction, if there is one, or else `quick`. */
  inMessage: ["outrankMessage", "settleMessage"],
  beforeHandler: ["holdMessage", "rankMessage"],
  /**
   * A transaction with the planner settings of this name, like the next two. With stale statistics, the planner would
   * sort or scan a whole table for one page. A query of several statements must take one of these routes.
   */
  byIndexes: [
    "prunable", "countPrunable", "sampleQueues", "sampleChain", "sampleActivity",
    "erasedEvents", "effectsOfErased", "countErasure", "eraseEvents", "finishErasure", "eraseMessages", "eraseRanks",
    "strandedInOrder", "cancelStranded", "strandedEvents", "pruneStranded",
  ],
  byRanges: ["lastSuccesses"],
  byHashing: ["sampleOutcomes"],
} satisfies Record<string, (keyof Queries)[]>;

/**
 * A pool, deadline and error translation. `work` is the caller's transaction, or the work pool's long deadline.
 * `background` is the same, and reports missing migrations.
 */
export type Route = keyof typeof ROUTES | "background" | "work";

const BY_QUERY = new Map(
  Object.entries(ROUTES).flatMap(([route, names]) => names.map((name): [string, Route] => [name, route as Route])),
);

/** Returns the route of a query. */
export function routeOf(name: keyof Queries): Route {
  return BY_QUERY.get(name) ?? "work";
}

/** Returns the route of a shared read. */
export function routeOfRead(route: ReadRoute): Route {
  return route === "lookup" ? "relay" : route === "status" ? "brief" : route;
}
