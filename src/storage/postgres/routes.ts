/** Where each shared query runs. */
import type { Queries } from "../sql/queries.ts";

// deno-fmt-ignore
const ROUTES = {
  /** The relay pools. Like the next two, it reports missing migrations. */
  relay: [
    "findEvents", "findDeliveries", "strangers", "giveOrder", "releaseUnknown",
    "readLimits", "writeLimits", "writeTargetLimits", "hasPauses", "readPauses", "writePause",
    "hasTargetIndexes", "recentTargets", "sweepTargets",
  ],
  /** The work pool, with the short deadline. */
  brief: ["announce", "health", "countFailing", "countClaimed", "predecessor"],
  /** The work pool, with the long deadline. */
  background: ["firstUntargeted", "countTarget"],
  /** The relay pools, which hung receivers cannot fill. */
  poll: ["ended", "endedOf", "endedNamed", "nextMessage"],
  /** The same, without waiting for the commit to be durable. */
  heartbeat: ["writeHeartbeat", "removeHeartbeat"],
  /** A message's transaction, if there is one. */
  inMessage: ["outrankMessage", "settleMessage"],
  beforeHandler: ["holdMessage", "rankMessage"],
  /**
   * A transaction with the planner settings of this name, like the next two. With stale statistics, the planner would
   * sort or scan a whole table for one page. A query of several statements must take one of these routes.
   */
  byIndexes: [
    "retryable", "prunable", "countPrunable", "listDeliveries", "listErrors",
    "sampleClock", "sampleQueues", "sampleDeliveryErrors", "sampleMessageErrors", "sampleHead",
    "sampleBlockedKeys", "sampleChain", "sampleFailures", "sampleActivity", "sampleMessages",
    "erasedEvents", "effectsOfErased", "countErasure", "eraseEvents", "finishErasure", "messagesOfIds",
    "eraseMessages", "ranksOfKey", "eraseRanks", "strandedInOrder", "cancelStranded", "strandedEvents",
    "pruneStranded",
  ],
  byRanges: ["lastSuccesses"],
  byHashing: ["sampleOutcomes"],
} satisfies Record<string, (keyof Queries)[]>;

/** A pool, deadline and error translation. `work` is the caller's transaction, or the work pool's long deadline. */
export type Route = keyof typeof ROUTES | "work";

const BY_QUERY = new Map(
  Object.entries(ROUTES).flatMap(([route, names]) => names.map((name): [string, Route] => [name, route as Route])),
);

/** Returns the route of one call. */
export function routeOf(name: keyof Queries, args: readonly unknown[]): Route {
  // No index covers an event's key, so this search has to scan.
  if ((name === "listDeliveries" || name === "listErrors") && args.at(-1) === "key") return "work";
  return BY_QUERY.get(name) ?? "work";
}
