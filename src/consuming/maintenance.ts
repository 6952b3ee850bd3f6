import { DEFAULT_APP } from "../core.ts";
import { ambient, isAnyOpen } from "../firing/ambient.ts";
import { logEndedSessions } from "../maintenance/stalled_sessions.ts";
import { sweepRemovedEvents } from "../maintenance/sweep.ts";
import { Upkeep, type UpkeepTask } from "../maintenance/upkeep.ts";
import { advanceStalledKeys } from "../operations/messages/advance_key.ts";
import { CONSUMES, DECLARE_EVERY_MS, privateDeclarationOf } from "../announcing/declarations.ts";
import { rejectionScope } from "../storage/connection/errors.ts";
import { errorType, logger } from "../util/log.ts";
import { forgetWarning, warnOnce } from "../util/once.ts";
import { stateOf } from "../util/resettable_state.ts";
import { storesTestData } from "../util/test_mode.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { serverLimitMs } from "./execute.ts";
import { logStorageFailure } from "./storage_failure.ts";
import { applicationQueries } from "../storage/sql/queries/applications.ts";

const log = logger(["consuming"]);
/**
 * How long a database session must be stuck before it is terminated. The session may belong to another consumer with a
 * longer timeout, so this leaves time for slow cursor reads.
 */
const STALLED_MS = 900_000;
const ANNOUNCE_EVERY_MS = 300_000;
/** How often to look for keys whose turn was not passed on, as after a crash. */
export const ADVANCE_EVERY_MS = 60_000;
const PRUNE_FAILED = "prune failed";

/** Records the topics and versions that this consumer reads, and which of them have private fields. */
export async function announce(consumer: BoundConsumer): Promise<void> {
  const { name, storage, handlers, clock } = consumer;
  const reads = [...handlers].map(([topic, { event }]) => ({ topic, version: event.version }));
  await storage.inbox.announce(name, reads, clock.now());
  await declarePrivateFields(consumer);
}

/**
 * Tells other processes to mask a consumer's private keys, before it stores its first message. Rejects in an outage, so
 * that no such message is stored, and the next call tries again.
 */
export async function declarePrivateFieldsOnce(consumer: BoundConsumer): Promise<void> {
  const state = stateOf(consumer, createDeclarationState);
  if (state.isDeclared) return;
  await declarePrivateFields(consumer);
  state.isDeclared = true;
}

function createDeclarationState(): { isDeclared: boolean } {
  return { isDeclared: false };
}

async function declarePrivateFields({ name, core, storage, handlers, policy, clock }: BoundConsumer): Promise<void> {
  const hasDecoder = policy.decode && true;
  const declarations = [...handlers].filter(([, { event }]) => event.private.length > 0)
    .map(([topic, { event }]) =>
      privateDeclarationOf({ name: event.name, topics: [topic], paths: event.private, hasDecoder })
    );
  if (declarations.length === 0) return;
  await storage.queries(applicationQueries).declare(core?.identity.app ?? DEFAULT_APP, declarations, clock.now()).catch(
    (error) => {
      if (rejectionScope(error) === undefined) throw error;
      warnOnce(handlers, "cannot declare", null, () => {
        log.warn(
          "consumer {consumer} could not record its private fields, so a process that does not list it shows its keys; " +
            "grant select, insert and update on the table declarations",
          { consumer: name },
        );
      });
    },
  );
}

/** Records that the tables are used outside a test, at once and then regularly. Never rejects. */
export async function declareUseIfDue(consumer: BoundConsumer): Promise<void> {
  if (!isDue(consumer, "declare", DECLARE_EVERY_MS) || storesTestData()) return;
  const { core, storage, clock } = consumer;
  const rows = [{ kind: CONSUMES, name: "", definition: "{}" }];
  await storage.queries(applicationQueries).declare(core?.identity.app ?? DEFAULT_APP, rows, clock.now()).catch(
    (error) => log.debug("could not record the declarations ({error})", { error: errorType(error) }),
  );
}

/** Whether another release of the consumer handles this topic, and has run lately. */
export function isAnnounced({ name, storage, settings, clock }: BoundConsumer, topic: string): Promise<boolean> {
  return storage.inbox.hasAnnounced(name, topic, Math.max(settings.orphanAfterMs, 2 * ANNOUNCE_EVERY_MS), clock.now());
}

/** Schedules a consumer's background maintenance until the signal aborts. */
export function inboxUpkeepOf(consumer: BoundConsumer, signal: AbortSignal, hasAnnounced: boolean): Upkeep {
  const { name, storage: { inbox }, settings, clock } = consumer;
  const stalledMs = Math.max(STALLED_MS, serverLimitMs(consumer));
  const cleanUps: UpkeepTask[] = [
    { name: "end stalled sessions", everyMs: 60_000, run: () => logEndedSessions(inbox.endStalled(stalledMs)) },
    { name: "clean up", everyMs: 60_000, run: (signal) => sweepRemovedEvents(consumer, "page", signal) },
    {
      name: "prune its inbox",
      everyMs: settings.prune ? settings.pruneEveryMs : Infinity,
      run: (signal) => pruneInbox(consumer, Infinity, signal),
    },
  ];
  const tasks: UpkeepTask[] = [
    { name: "announce its topics", everyMs: ANNOUNCE_EVERY_MS, isDelayed: hasAnnounced, run: () => announce(consumer) },
    { name: "record its use", everyMs: ANNOUNCE_EVERY_MS, run: () => declareUseIfDue(consumer) },
    { name: "advance its keys", everyMs: ADVANCE_EVERY_MS, run: () => advanceStalledKeys(consumer, name) },
    ...cleanUps.map((task) => ({ ...task, isDelayed: true })),
  ];
  return new Upkeep(tasks, clock, signal, (task, error) => {
    logStorageFailure(`consumer {consumer} could not ${task} ({error})`, { consumer: name, error });
  });
}

/** Announces a consumer that has no worker, at once and then regularly. Never rejects. */
export async function announceIfDue(consumer: BoundConsumer): Promise<void> {
  if (!isDue(consumer, "announce", ANNOUNCE_EVERY_MS)) return;
  await announce(consumer).catch((error) => {
    logStorageFailure("consumer {consumer} could not announce its topics ({error})", {
      consumer: consumer.name,
      error,
    });
  });
}

/** Advances the stalled keys of a consumer that has no worker, at once and then regularly. */
export async function advanceKeysIfDue(consumer: BoundConsumer): Promise<boolean> {
  return isDue(consumer, "advance", ADVANCE_EVERY_MS) && await advanceStalledKeys(consumer, consumer.name);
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
  const { name, settings } = consumer;
  // The caller's transaction may hold the write lock or the last connection.
  if (!settings.prune || signal?.aborted || isAnyOpen(ambient()?.transaction)) return;
  if (!isDue(consumer, "prune", settings.pruneEveryMs)) return;
  try {
    if (!await pruneInbox(consumer, maxBatches, signal)) makeDue(consumer, "prune");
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

/** Whether a task of single calls is due. If so, it counts as done, so that concurrent calls and failures do not repeat it. */
export function isDue(consumer: BoundConsumer, task: SingleCallTask, everyMs: number): boolean {
  const schedule = stateOf(consumer, createSchedule);
  const now = consumer.clock.monotonic();
  if (now < (schedule.get(task) ?? -Infinity)) return false;
  schedule.set(task, now + everyMs);
  return true;
}

/** Makes a task that has left work undone due again. */
export function makeDue(consumer: BoundConsumer, task: SingleCallTask): void {
  stateOf(consumer, createSchedule).delete(task);
}

type SingleCallTask = "announce" | "declare" | "advance" | "prune" | "retry";

/** The monotonic time from which each task is due. */
function createSchedule(): Map<SingleCallTask, number> {
  return new Map();
}

/** Deletes the rows whose window has ended, in a transaction per batch. Returns false if some may be left. */
async function pruneInbox(
  { name, storage, settings, policy: { windowMs }, clock }: BoundConsumer,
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
