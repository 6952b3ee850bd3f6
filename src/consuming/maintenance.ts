import { logEndedSessions } from "../maintenance/stalled_sessions.ts";
import { sweepRemovedEvents } from "../maintenance/sweep.ts";
import { Upkeep, type UpkeepTask } from "../maintenance/upkeep.ts";
import { logger } from "../util/log.ts";
import type { BoundConsumer } from "./consumer.ts";
import { serverLimitMs } from "./execute.ts";
import { logStorageFailure } from "./storage_failure.ts";

const log = logger(["consuming"]);
/**
 * How long a database session must be stuck before it is terminated. The session may belong to another consumer with a
 * longer timeout, so this leaves time for slow cursor reads.
 */
const STALLED_MS = 900_000;

/** Records the topics and versions that this consumer reads. */
export async function announce({ name, storage, handlers, clock }: BoundConsumer): Promise<void> {
  const reads = [...handlers].map(([topic, { event }]) => ({ topic, version: event.version }));
  await storage.inbox.announce(name, reads, clock.now());
}

/**
 * Schedules a consumer's background maintenance until the signal aborts. No task runs at once, because `runConsumer`
 * has just announced the consumer.
 */
export function inboxUpkeepOf(consumer: BoundConsumer, signal: AbortSignal): Upkeep {
  const { storage: { inbox }, settings, clock } = consumer;
  const stalledMs = Math.max(STALLED_MS, serverLimitMs(consumer));
  const tasks: UpkeepTask[] = [
    { name: "announce its topics", everyMs: 300_000, run: () => announce(consumer) },
    { name: "end stalled sessions", everyMs: 60_000, run: () => logEndedSessions(inbox.endStalled(stalledMs)) },
    { name: "clean up", everyMs: 60_000, run: (signal) => sweepRemovedEvents(consumer, "page", signal) },
    {
      name: "prune its inbox",
      everyMs: settings.prune ? settings.pruneEveryMs : Infinity,
      run: (signal) => pruneInbox(consumer, signal),
    },
  ];
  return new Upkeep(tasks.map((task) => ({ ...task, isDelayed: true })), clock, signal, (name, error) => {
    logStorageFailure(`consumer {consumer} could not ${name} ({error})`, { consumer: consumer.name, error });
  });
}

async function pruneInbox(
  { name, storage, settings, policy, clock }: BoundConsumer,
  signal: AbortSignal,
): Promise<void> {
  let count = 0;
  for (let pruned = Infinity; pruned >= settings.pruneBatchRows && !signal.aborted; count += pruned) {
    pruned = await storage.inbox.prune(name, policy.windowMs, settings.pruneBatchRows, clock.now());
  }
  if (count > 0) {
    log.info("consumer {consumer} pruned {count} messages older than its window", { consumer: name, count });
  }
}
