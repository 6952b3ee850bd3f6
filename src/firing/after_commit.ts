// The work that follows the commit of fired events: wake the relays, attempt eager deliveries and run on-commit
// receivers.

import { trackInBackground, trackWrite } from "../util/background.ts";
import type { Core } from "../core.ts";
import { errorDetail } from "../retry/error_detail.ts";
import { logFailure } from "../retry/log_failure.ts";
import { maskDetail, maskOf } from "../retry/private_values.ts";
import { errorType, logger } from "../util/log.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { keptAlive, requestKeepAlive } from "./keep_alive.ts";
import { ChainStep, stepName } from "./chain.ts";
import { announcerOf } from "../announcing/announcer.ts";
import type { Observers } from "../util/observers.ts";
import type { Backend } from "../storage/contract/backend.ts";

const log = logger(["firing"]);

/** A lookup reads whole events, and an import may have fired any number of them. */
const EVENTS_PER_LOOKUP = 1000;

/** The work to do for one event after its transaction commits. */
export interface AfterCommit {
  readonly eventId: string;
  readonly eventName: string;
  /** Whether any delivery was written for it. */
  readonly owed: boolean;
  /** Whether a plain producer fired it, and has counted it. */
  readonly isRouted?: boolean;
  readonly eagerKeys: readonly string[];
  readonly onCommit: readonly OnCommitCall[];
  /** If user code set savepoints in this transaction, the event may have been rolled back despite the commit. */
  readonly firedIn: StorageTransaction;
  /** The call of a receiver that fired the event, if any. */
  readonly caller: ChainStep | undefined;
}

/** An on-commit receiver with its payload and context bound. */
export interface OnCommitCall {
  readonly receiverKey: string;
  readonly call: () => unknown;
  /** Lists the payload's private values, to mask them in an error. */
  readonly privateValues: () => readonly string[];
}

/**
 * Runs post-commit work, awaited or in the background according to the `afterCommit` setting. Never throws, because the
 * caller would take an error for a failed commit.
 */
export async function runAfterCommit(core: Core, fired: readonly AfterCommit[]): Promise<void> {
  if (fired.length === 0) return;
  const keepAlive = requestKeepAlive(core);
  // If the host refused to keep the process alive, only waiting protects the work.
  const isAwaited = keepAlive === undefined && core.settings.afterCommit !== "background";
  const start = (): Promise<void> | undefined => startAfterCommit(core, fired);
  const running = isAwaited ? start() : keptAlive(keepAlive, start);
  if (running === undefined) return;
  if (isAwaited) return await running;
  trackInBackground(core.background, running);
}

/** Starts post-commit work, and returns a promise if any of it is still running. */
export function startAfterCommit(core: Core, fired: readonly AfterCommit[]): Promise<void> | undefined {
  if (fired.length === 0) return undefined;
  core.liveness.isWriter = true;
  // Announcing after commits spares a process that only fires a timer.
  trackWrite(core, announcerOf(core).announceIfDue("fires"));
  // The application may have rolled a fire back to a savepoint of its own, so ask the database which events exist.
  if (fired.some((one) => one.firedIn.hadForeignSavepoints) && dependsOnCommit(core.observers, fired)) {
    return filterCommitted(core.storage, fired).then((committed) => run(core, committed));
  }
  if (!fired.every(needsOnlyWake)) return run(core, fired);
  reportFired(core.observers, fired);
  wake(core, fired);
  return undefined;
}

/** Whether post-commit work would be wrong for a rolled-back event. Waking a relay needlessly is harmless. */
export function dependsOnCommit(observers: Observers, fired: readonly AfterCommit[]): boolean {
  return observers.current?.fired !== undefined || !fired.every(needsOnlyWake);
}

/** The common case, with nothing to await. */
function needsOnlyWake({ eagerKeys, onCommit }: AfterCommit): boolean {
  return eagerKeys.length === 0 && onCommit.length === 0;
}

function reportFired(observers: Observers, fired: readonly AfterCommit[]): void {
  observers.current?.fired?.(fired.filter((one) => !one.isRouted).map((one) => one.eventName));
}

function wake(core: Pick<Core, "wake">, fired: readonly AfterCommit[]): void {
  if (fired.some((one) => one.owed)) core.wake();
}

async function run(core: Core, fired: readonly AfterCommit[]): Promise<void> {
  reportFired(core.observers, fired);
  const eager = fired.filter((one) => one.eagerKeys.length > 0);
  const byName = Map.groupBy(fired, (one) => one.eventName);
  const stepFor = ({ eventName, caller }: AfterCommit, receiverKey: string, isEager: boolean): ChainStep =>
    new ChainStep(core, stepName(eventName, receiverKey), { caller, isEager, waiting: byName.get(eventName)!.length });
  const eagerStep = eager[0] && stepFor(eager[0], eager[0].eagerKeys.join('", "'), true);
  if (eagerStep && !eagerStep.refusal) await eagerStep.run(() => wakeAndDeliver(core, eager));
  else wake(core, fired);
  for (const event of fired) {
    for (const receiver of event.onCommit) {
      const step = stepFor(event, receiver.receiverKey, false);
      if (step.refusal) continue;
      await step.run(receiver.call).catch((error) => logOnCommitFailure(core, event, receiver, error));
    }
  }
}

/** Claims eager rows before waking the relays, which would otherwise race for them. */
async function wakeAndDeliver(core: Pick<Core, "wake" | "eager">, eager: readonly AfterCommit[]): Promise<void> {
  let attempt: (() => Promise<void>) | undefined;
  try {
    const keys = new Set(eager.flatMap((one) => one.eagerKeys));
    attempt = await core.eager!.claim(eager.map((one) => one.eventId), [...keys]);
  } catch (error) {
    log.warn("could not claim eager deliveries ({error}); the relay will deliver them", { error: errorType(error) });
  }
  wake(core, eager);
  try {
    if (attempt !== undefined) await attempt();
  } catch (error) {
    log.warn("an eager attempt ended without an outcome ({error}); the relay will retry it", {
      error: errorType(error),
    });
  }
}

function logOnCommitFailure(
  core: Pick<Core, "settings">,
  { eventId, eventName }: AfterCommit,
  { receiverKey, privateValues }: OnCommitCall,
  error: unknown,
): void {
  logFailure(log, core, {
    level: "error",
    template: "on-commit receiver {receiver} failed to handle event {eventName} ({error}); it will not be retried",
    properties: {
      receiver: receiverKey,
      eventId,
      eventName,
      error: errorType(error),
      hint: 'The error is not stored; log it with the setting logErrorDetails. For retries, remove mode: "on-commit"',
    },
    thrown: maskDetail(errorDetail(error), maskOf(privateValues())),
  });
}

/** Sorts events into the order in which they were fired, across transactions and savepoints. Their ids increase. */
export function inFiringOrder(fired: readonly AfterCommit[]): AfterCommit[] {
  return fired.toSorted((a, b) => a.eventId < b.eventId ? -1 : 1);
}

/** Keeps the entries whose event is in the database. */
export async function findCommitted<Entry extends AfterCommit>(
  storage: Backend,
  fired: readonly Entry[],
): Promise<Entry[]> {
  const committed = new Set<string>();
  for (let start = 0; start < fired.length; start += EVENTS_PER_LOOKUP) {
    const ids = fired.slice(start, start + EVENTS_PER_LOOKUP).map((one) => one.eventId);
    for (const { id } of await storage.findEvents({ ids })) committed.add(id);
  }
  return fired.filter((one) => committed.has(one.eventId));
}

/** Like `findCommitted`, but never throws, because the caller might retry committed work. */
export async function filterCommitted(
  storage: Backend,
  fired: readonly AfterCommit[],
): Promise<readonly AfterCommit[]> {
  try {
    return await findCommitted(storage, fired);
  } catch (error) {
    log.error("could not verify which events were committed ({error}); skipping their on-commit receivers", {
      error: errorType(error),
    });
    return [];
  }
}
