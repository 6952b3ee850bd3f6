// The steps of `fire` and `fireAll`, once `fire.ts` has found the transaction to write in.

import type { EventInstance } from "../declaration/event.ts";
import type { Receiver } from "../declaration/receiver.ts";
import { DuplicateEvent } from "../errors.ts";
import type { NewDelivery, NewEvent } from "../storage/contract/records.ts";
import type { OnCommitCall } from "./after_commit.ts";
import type { Cause } from "./ambient.ts";
import { ChainStep, stepName } from "./chain.ts";
import { buildDeliveries, immediateDeliveries } from "./deliveries.ts";
import type { FireAllOptions } from "./options.ts";
import { InlineContext } from "./inline_context.ts";
import { decodeForFire, encodeEvent, needsDecoding, prepare, type Prepared } from "./prepare.ts";
import type { TxScope } from "./transaction.ts";
import { storedPrivateValues } from "../retry/private_values.ts";
import type { Registry } from "../declaration/registry.ts";

const NONE: readonly never[] = Object.freeze([]);

/**
 * Validates all events, writes them with their deliveries, registers post-commit work, then runs inline receivers. A
 * veto discards the post-commit work along with the events.
 *
 * @returns the ids, in the order of the events; null for one that a surrounding block discards
 */
export async function fireInto(
  scope: TxScope,
  cause: Cause | undefined,
  events: readonly EventInstance[],
  options: FireAllOptions,
): Promise<(string | null)[]> {
  const { core, storageTx } = scope;
  const { occurredAt } = options;
  // Await only where necessary: a microtask costs more than most of these steps.
  const prepared: (Prepared | null)[] = [];
  for (const [index, event] of events.entries()) {
    const dedupeKey = options.dedupeKey?.(event, index);
    const encoded = encodeEvent(core, event);
    if (encoded === null) {
      prepared.push(null);
      continue;
    }
    const declared = needsDecoding(encoded.definition, encoded.receivers) ? await decodeForFire(encoded) : undefined;
    prepared.push(prepare(core, encoded, declared, { cause, dedupeKey, occurredAt }));
  }
  const kept = prepared.filter((one) => one !== null);
  if (kept.length === 0) return prepared.map(() => null);

  let deliveries: NewDelivery[] = [];
  for (const one of kept) {
    const eventDeliveries = immediateDeliveries(core, one) ?? await buildDeliveries(scope, one);
    one.isOwed = eventDeliveries.length > 0;
    if (kept.length === 1) deliveries = eventDeliveries;
    else for (const delivery of eventDeliveries) deliveries.push(delivery);
  }
  options.signal?.throwIfAborted();
  const rows = kept.map((one) => one.row);
  // Lock before delivery ids are assigned, so that id order matches commit order.
  if (options.serialize) await core.storage.serialize(storageTx, keysOf(rows));
  const { duplicates, standbyServer } = await core.storage.append(storageTx, rows, deliveries, core.clock.now());
  const checkingDatabase = scope.requireOwnDatabase();
  if (checkingDatabase) await checkingDatabase;
  if (duplicates.size > 0 && options.onDuplicate !== "ignore") {
    const written = rows.filter((row) => !duplicates.has(row.id)).map((row) => row.id);
    if (written.length > 0) await retract(scope, written);
    if (standbyServer !== undefined) await scope.confirmDuplicate(standbyServer);
    const taken = rows.find((row) => duplicates.has(row.id))!;
    throw new DuplicateEvent(taken.name, duplicates.get(taken.id)!);
  }

  const fresh = duplicates.size === 0 ? kept : kept.filter((one) => !duplicates.has(one.row.id));
  for (const one of fresh) registerAfterCommit(scope, one);
  try {
    for (const one of fresh) if (one.receivers.some(isInline)) await runInline(scope, one);
  } catch (veto) {
    scope.forget(fresh.map((one) => one.row.id));
    throw veto;
  }
  return prepared.map((one) => one && (duplicates.get(one.row.id) ?? one.row.id));
}

/** Deletes the events of a refused batch. A failure may leave some without deliveries, so it vetoes the commit. */
async function retract(scope: TxScope, eventIds: readonly string[]): Promise<void> {
  try {
    await scope.core.storage.retract(scope.storageTx, eventIds);
  } catch (error) {
    await scope.markRollbackOnly(error);
    throw error;
  }
}

/** Whether firing these events may run async user code, which could set a savepoint. */
export function callsBack(registry: Registry, events: readonly EventInstance[]): boolean {
  return !Array.isArray(events) || events.some((event) => {
    const definition = event?.definition;
    return typeof definition !== "function" || needsDecoding(definition, registry.receiversOf(definition.name));
  });
}

function keysOf(rows: readonly NewEvent[]): string[] {
  return [...new Set(rows.map(({ key }) => key).filter((key) => key !== null))];
}

/**
 * Schedules the wake-up, eager deliveries and on-commit receivers of a written event. The deliveries of a routed event
 * are never eager, because the relay that routes it may not serve their lanes.
 */
export function registerAfterCommit(
  scope: TxScope,
  { row, receivers, decoded, isOwed }: Prepared,
  isRouted: boolean = false,
): void {
  let eagerKeys: string[] | undefined;
  let onCommit: OnCommitCall[] | undefined;
  for (const receiver of receivers) {
    const { mode, eager } = receiver.policy;
    if (mode === "durable" && eager && isOwed && !isRouted) (eagerKeys ??= []).push(receiver.key);
    if (mode !== "on-commit") continue;
    const call = () => new InlineContext(scope.core, row, receiver.key, undefined).run(receiver, decoded);
    const privateValues = (): string[] => storedPrivateValues(scope.core.registry, row);
    (onCommit ??= []).push({ receiverKey: receiver.key, call, privateValues });
  }
  scope.afterCommit.push({
    eventId: row.id,
    eventName: row.name,
    owed: isOwed,
    isRouted,
    firedIn: scope.storageTx,
    caller: eagerKeys || onCommit ? ChainStep.current() : undefined,
    eagerKeys: eagerKeys ?? NONE,
    onCommit: onCommit ?? NONE,
  });
}

/** Whether the receiver runs inside the fire. */
export function isInline({ policy }: Receiver): boolean {
  return policy.mode === "inline";
}

/** Runs an event's inline receivers. An error vetoes the scope. */
export async function runInline(scope: TxScope, { row, receivers, decoded }: Prepared): Promise<void> {
  for (const receiver of receivers) {
    if (receiver.policy.mode !== "inline") continue;
    try {
      const step = new ChainStep(scope.core, stepName(row.name, receiver.key), {
        caller: ChainStep.current(),
        transaction: scope,
      });
      if (step.refusal) throw step.refusal;
      await step.run(() => new InlineContext(scope.core, row, receiver.key, scope).run(receiver, decoded));
    } catch (veto) {
      await scope.markRollbackOnly(veto);
      throw veto;
    }
  }
}
