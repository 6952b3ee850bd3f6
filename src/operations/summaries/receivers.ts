import type { Core } from "../../core.ts";
import type { DeliverySample, QueueSample } from "../../storage/samples.ts";
import { activePauses, affectedBy, affects, type Pause } from "../pause.ts";
import { type Count, requireSamples, SAMPLE_SIZE } from "./samples.ts";

const BEHIND_AFTER_MS = 60_000;
const LISTED_ROWS = 10;
const EMPTY = { owed: 0, running: 0, failing: 0, scheduled: 0, future: 0, dead: 0, orphaned: 0, oldest: null };

/** A receiver's most pressing condition. */
export type Condition = "paused" | "failing" | "behind" | "undelivered" | "healthy";

/** A receiver's backlog; see `QueueSample` for the counts. */
export interface ReceiverSummary
  extends Readonly<Record<"owed" | "running" | "failing" | "scheduled" | "dead" | "orphaned", Count>> {
  readonly key: string;
  readonly condition: Condition;
  readonly oldest: QueueSample["oldest"];
  readonly pauses: readonly Pause[];
}

/** Summarizes the durable receivers and any others with unfinished deliveries, ordered by key. */
export async function summarizeReceivers(core: Core, nowMs: number): Promise<ReceiverSummary[]> {
  const queues = await requireSamples(core).queues(SAMPLE_SIZE, core.clock.now());
  const allPauses = await activePauses(core);
  const unfinished = queues.filter(({ owed, scheduled, dead, orphaned }) => owed + scheduled + dead + orphaned > 0);
  const byKey = new Map(unfinished.map((queue) => [queue.receiverKey, queue]));
  const keys = new Set([...core.registry.durableKeys, ...byKey.keys(), ...allPauses.flatMap(affectedBy)]);
  return [...keys].sort().map((key) => {
    const queue = byKey.get(key) ?? { ...EMPTY, receiverKey: key };
    const pauses = allPauses.filter((pause) => affects(pause, key));
    const moreAvailable = queue.owed + queue.scheduled - queue.future >= SAMPLE_SIZE;
    const moreFuture = queue.future >= SAMPLE_SIZE;
    return {
      key,
      pauses,
      condition: pauses.some(({ target }) => target === undefined) ? "paused" : conditionOf(queue, nowMs),
      oldest: queue.oldest,
      owed: { value: queue.owed, isPartial: moreAvailable || moreFuture },
      running: { value: queue.running, isPartial: moreAvailable },
      failing: { value: queue.failing, isPartial: moreAvailable || moreFuture },
      scheduled: { value: queue.scheduled, isPartial: moreFuture },
      dead: { value: queue.dead, isPartial: queue.dead >= SAMPLE_SIZE },
      orphaned: { value: queue.orphaned, isPartial: queue.orphaned >= SAMPLE_SIZE },
    };
  });
}

function conditionOf({ failing, oldest, dead, orphaned }: QueueSample, nowMs: number): Condition {
  if (failing > 0) return "failing";
  if (oldest !== null && nowMs - oldest.sinceMs > BEHIND_AFTER_MS) return "behind";
  return dead + orphaned > 0 ? "undelivered" : "healthy";
}

/** A receiver's first owed deliveries. */
export function nextDeliveries(core: Core, receiverKey: string): Promise<DeliverySample[]> {
  return requireSamples(core).head(receiverKey, LISTED_ROWS, core.clock.now());
}

/** A receiver's first blocked ordering keys, each with the id of an event that blocks it. */
export async function firstBlockedKeys(core: Core, receiverKey: string): Promise<Map<string, string>> {
  const policy = core.registry.receivers.get(receiverKey)?.policy;
  if (!policy?.ordered || policy.onDead !== "block") return new Map();
  const rows = await requireSamples(core).blockedKeys(receiverKey, LISTED_ROWS);
  return new Map(rows.map(({ key, eventId }) => [key, eventId]));
}
