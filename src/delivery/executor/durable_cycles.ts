// Finds durable receivers that keep firing each other's events. A receiver that has fired often under one correlation id
// may only be working through a large fan-out, so the stored causes of its next event decide.
// A step is an event for which a receiver fires others under the same correlation id.

import type { Core, OutboxSetup } from "../../core.ts";
import { DEEP_REPEATS, describeCycle, MAX_DEPTH, stepName } from "../../firing/chain.ts";
import { type ChainCount, ChainCounts } from "../../firing/chain_counts.ts";
import { PermanentFailure } from "../../retry/control_errors.ts";
import type { ClaimedDelivery, EventRecord } from "../../storage/contract/records.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { stateOf } from "../../util/resettable_state.ts";
import type { Attempt } from "../attempt/attempt.ts";
import type { Backend } from "../../storage/contract/backend.ts";

const log = logger(["delivery"]);

/** Higher than a pass's limit, because this one makes a delivery dead, and a relay does other work meanwhile. */
export const MAX_RELAYED_STEPS = 10_000;
/** A chain that takes longer for those steps paces itself, as a poller does. */
const WINDOW_MS = 3_600_000;
/** Each cause takes one query. */
const MAX_CAUSES = 200;

/** The error of a delivery whose handler was not run, because it would continue a cycle. */
export class CycleStopped extends PermanentFailure {}

/** Counts for an outbox's relays, task workers and eager deliveries, from their first event that has a cause. */
const createCounts = (core: OutboxSetup): ChainCounts => new ChainCounts(core);

/**
 * Fails an attempt permanently if it would continue a cycle that is over the limit. Returns a promise only if it has to
 * read the event's causes.
 */
export function stopCycle(core: OutboxSetup, attempt: Attempt): Promise<void> | undefined {
  const { event: { causationId, correlationId }, receiverKey, dueAt, fence } = attempt.delivery;
  if (causationId === null || correlationId === null || !core.settings.stopCycles) return;
  const counts = stateOf(core, createCounts);
  const count = counts.get(correlationId, receiverKey);
  if (count === undefined) return;
  const isPaced = dueAt !== null || core.clock.monotonic() - count.since > WINDOW_MS;
  const wasRequeued = count.stopped?.has(fence.id);
  if (isPaced || wasRequeued) return void counts.forget(correlationId);
  if (count.steps < MAX_RELAYED_STEPS) return;
  return confirmCycle(core, attempt.delivery, count).then((cycle) => {
    if (cycle === undefined || attempt.outcome) return;
    (count.stopped ??= new Set()).add(fence.id);
    const error = new CycleStopped(`Cannot continue ${cycle}`);
    attempt.end({ kind: "failed", error });
    // The log of a failure omits its message.
    warnOnce(core, "durable cycle stopped", receiverKey, () => {
      log.error("receiver {receiver} was stopped; requeue its dead deliveries to go on. {reason}", {
        receiver: receiverKey,
        reason: error.message,
      });
    });
  });
}

/** Describes a cycle over the limit that one of a pass's claimed rows belongs to, if there is one. */
export async function findCycle(
  core: Pick<Core, "storage" | "clock">,
  counts: ChainCounts,
  rows: readonly ClaimedDelivery[],
  within: StorageTransaction | undefined,
): Promise<string | undefined> {
  for (const row of rows) {
    const { event: { correlationId }, receiverKey } = row;
    const count = correlationId === null ? undefined : counts.get(correlationId, receiverKey);
    if (count === undefined || count.steps < MAX_DEPTH) continue;
    const cycle = await confirmCycle(core, row, count, within);
    if (cycle !== undefined) return cycle;
  }
  return undefined;
}

/** Describes the delivery's cycle. If it has none, starts the count again, so that the causes are rarely read. */
async function confirmCycle(
  core: Pick<Core, "storage" | "clock">,
  { event, receiverKey }: ClaimedDelivery,
  count: ChainCount,
  within?: StorageTransaction,
): Promise<string | undefined> {
  const { steps } = count;
  const names = [stepName(event.name, receiverKey)];
  let repeats = 0;
  for await (const { name, payload } of causesOf(core.storage, event, count.firstEventId, within)) {
    const isRepeat = name === event.name;
    names.push(isRepeat ? names[0]! : `event "${name}"`);
    // A cycle that branches widely takes too long to get deep, but usually comes back to a payload.
    if (isRepeat && (++repeats >= DEEP_REPEATS || payload === event.payload)) return describeCycle(names, steps);
  }
  count.steps = 0;
  count.since = core.clock.monotonic();
  return undefined;
}

/** Yields an event's causes, nearest first, back to the one with `firstId`. Ends early if one cannot be read. */
async function* causesOf(
  storage: Backend,
  { causationId }: EventRecord,
  firstId: string,
  within: StorageTransaction | undefined,
): AsyncGenerator<EventRecord> {
  for (let read = 0; read < MAX_CAUSES && causationId !== null && causationId >= firstId; read++) {
    const [cause]: EventRecord[] = await storage.findEvents({ ids: [causationId] }, within).catch(() => []);
    if (cause === undefined) return;
    yield cause;
    causationId = cause.causationId;
  }
}
