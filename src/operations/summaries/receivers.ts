import type { Core, OutboxSetup } from "../../core.ts";
import type { BlockedKeys } from "../../storage/contract/ordered.ts";
import { type DeliverySample, summaryQueries } from "./queries.ts";
import type { QueueSample } from "../../storage/sql/backend_queries/samples.ts";
import { dateOf } from "../../util/instant.ts";
import { BEHIND_AFTER_MS } from "../inspect/list_targets.ts";
import { maskPauses } from "../inspect/masks.ts";
import { blockedKeys } from "../monitor/health.ts";
import { activePauses, affectedBy, affects, type Pause } from "../pause.ts";
import { successQueries } from "../../storage/sql/queries/successes.ts";

/** A summary names up to this many blocked keys, which tells how many there are without counting each target. */
export const MAX_COUNTED_KEYS = 1000;

const LISTED_ROWS = 10;
const EMPTY = { owed: 0, running: 0, failing: 0, scheduled: 0, future: 0, dead: 0, orphaned: 0, oldest: null };

/** A receiver's most pressing condition. */
export type Condition = "paused" | "blocked" | "failing" | "behind" | "undelivered" | "healthy";

/** A receiver's backlog. */
export interface ReceiverSummary extends QueueSample {
  readonly condition: Condition;
  readonly pauses: readonly Pause[];
  /** The keys on which deliveries wait behind a dead one, as `outboxHealth` counts them. Null if there are none. */
  readonly blocked: BlockedKeys | null;
}

/**
 * Summarizes the durable receivers and any others with unfinished deliveries, ordered by key, or `only` one of them.
 */
export async function summarizeReceivers(core: OutboxSetup, nowMs: number, only?: string): Promise<ReceiverSummary[]> {
  const queues = await core.storage.queries(summaryQueries).queues(core.clock.now(), only);
  const allPauses = await maskPauses(core, await activePauses(core));
  const unfinished = queues.filter(({ owed, scheduled, dead, orphaned }) => owed + scheduled + dead + orphaned > 0);
  const byKey = new Map(unfinished.map((queue) => [queue.receiverKey, queue]));
  const mayBeBlocked = unfinished.some(({ owed, scheduled, dead }) => dead > 0 && owed + scheduled > 0);
  const blockedByReceiver = mayBeBlocked ? await blockedKeys(core, MAX_COUNTED_KEYS) : undefined;
  const keys = new Set([...core.registry.durableKeys, ...byKey.keys(), ...allPauses.flatMap(affectedBy)]);
  return [...keys].filter((key) => key === (only ?? key)).sort().map((key) => {
    const queue = byKey.get(key) ?? { ...EMPTY, receiverKey: key };
    const pauses = allPauses.filter((pause) => affects(pause, key));
    const isPaused = pauses.some(({ target }) => target === undefined);
    const blocked = blockedByReceiver?.get(key) ?? null;
    return { ...queue, pauses, blocked, condition: isPaused ? "paused" : conditionOf(queue, blocked, nowMs) };
  });
}

function conditionOf(
  { failing, oldest, dead, orphaned }: QueueSample,
  blocked: BlockedKeys | null,
  nowMs: number,
): Condition {
  // A failure may pass by itself, but a blocked key waits for an operator.
  if (blocked !== null) return "blocked";
  if (failing > 0) return "failing";
  if (oldest !== null && nowMs - oldest.sinceMs > BEHIND_AFTER_MS) return "behind";
  return dead + orphaned > 0 ? "undelivered" : "healthy";
}

/** A receiver that has missed events is not healthy, although none of its deliveries shows that. */
export function withGaps(summary: ReceiverSummary, gaps: readonly { receiverKey: string }[]): ReceiverSummary {
  const hasGap = gaps.some(({ receiverKey }) => receiverKey === summary.receiverKey);
  return hasGap && summary.condition === "healthy" ? { ...summary, condition: "undelivered" } : summary;
}

/** A receiver's first owed deliveries. */
export function nextDeliveries(core: Pick<Core, "storage" | "clock">, receiverKey: string): Promise<DeliverySample[]> {
  return core.storage.queries(summaryQueries).head(receiverKey, LISTED_ROWS, core.clock.now());
}

/** When a receiver last succeeded, even if that delivery was pruned. */
export async function lastSuccessOf(
  { storage, clock }: Pick<Core, "storage" | "clock">,
  receiverKey: string,
): Promise<Date | undefined> {
  const { successes: [last] } = await storage.queries(successQueries).lastSuccesses([receiverKey], clock.now());
  return last && dateOf(last.succeededAt);
}
