import { ambient, isAnyOpen } from "../firing/ambient.ts";
import { logEndedSessions } from "../maintenance/stalled_sessions.ts";
import { sweepRemovedEvents } from "../maintenance/sweep.ts";
import { Upkeep, type UpkeepTask } from "../maintenance/upkeep.ts";
import { errorType, logger } from "../util/log.ts";
import { forgetWarning, warnOnce } from "../util/once.ts";
import { stateOf } from "../util/resettable_state.ts";
import type { BoundConsumer } from "./consumer.ts";
import { serverLimitMs } from "./execute.ts";
import { logStorageFailure } from "./storage_failure.ts";

const log = logger(["consuming"]);
/**
 * How long a database session must be stuck before it is terminated. The session may belong to another consumer with a
 * longer timeout, so this leaves time for slow cursor reads.
 */
const STALLED_MS = 900_000;
const PRUNE_FAILED = "prune failed";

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
      run: (signal) => pruneInbox(consumer, consumer.policy.windowMs, Infinity, signal),
    },
  ];
  return new Upkeep(tasks.map((task) => ({ ...task, isDelayed: true })), clock, signal, (name, error) => {
    logStorageFailure(`consumer {consumer} could not ${name} ({error})`, { consumer: consumer.name, error });
  });
}

/**
 * Prunes for a consumer that has no worker, such as one for webhooks. A new process prunes at once, because it may not
 * get a second call. It then waits for `pruneEvery`, unless expired rows may be left. Never rejects.
 */
export async function pruneInboxIfDue(
  consumer: BoundConsumer,
  maxBatches: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { name, settings, policy, clock } = consumer;
  const schedule = stateOf(consumer, createPruneSchedule);
  const now = clock.monotonic();
  if (!settings.prune || now < schedule.dueAt || signal?.aborted) return;
  // The caller's transaction may hold the write lock or the last connection.
  if (isAnyOpen(ambient()?.transaction)) return;
  // Set first, so that neither concurrent calls nor failures repeat the statement.
  schedule.dueAt = now + settings.pruneEveryMs;
  try {
    const isFinished = await pruneInbox(consumer, policy.singleCallWindowMs, maxBatches, signal);
    if (!isFinished) schedule.dueAt = now;
    forgetWarning(consumer, PRUNE_FAILED, null);
  } catch (error) {
    warnOnce(consumer, PRUNE_FAILED, null, () => {
      log.warn(
        "consumer {consumer} could not prune its inbox ({error}), and will try again. If its database role may not " +
          "delete from the inbox, grant that right, or set prune: false, which on an outbox also keeps its events",
        { consumer: name, error: errorType(error) },
      );
    });
  }
}

/** `dueAt` is the monotonic time from which a call prunes. */
function createPruneSchedule(): { dueAt: number } {
  return { dueAt: -Infinity };
}

/** Deletes the rows whose window has ended, in a transaction per batch. Returns false if some may be left. */
async function pruneInbox(
  { name, storage, settings, clock }: BoundConsumer,
  windowMs: number,
  maxBatches: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  let count = 0;
  let isFinished = false;
  for (let batches = 0; batches < maxBatches && !isFinished && !signal?.aborted; batches++) {
    const pruned = await storage.inbox.prune(name, windowMs, settings.pruneBatchRows, clock.now());
    count += pruned;
    isFinished = pruned < settings.pruneBatchRows;
  }
  if (count > 0) {
    log.info("consumer {consumer} pruned {count} messages older than its window", { consumer: name, count });
  }
  return isFinished;
}
