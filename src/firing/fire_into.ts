// The steps of `fire` and `fireAll`, once `fire.ts` has found the transaction to write in.

import type { Core } from "../core.ts";
import type { AnyEventDefinition, EventInstance } from "../declaration/event.ts";
import { encodePayload } from "../declaration/payload.ts";
import type { Receiver } from "../declaration/receiver.ts";
import { requireName } from "../util/validation.ts";
import { DuplicateEvent, PayloadRefused } from "../errors.ts";
import { instantOf } from "../util/instant.ts";
import { logger } from "../util/log.ts";
import type { NewDelivery, NewEvent } from "../storage/records.ts";
import { uuidv7 } from "../util/uuid.ts";
import type { OnCommitCall } from "./after_commit.ts";
import {
  ambient,
  type Cause,
  correlationOf,
  NO_SCOPE,
  runWithCause,
  type ScopeValues,
  suppressionOf,
} from "./ambient.ts";
import { ChainStep, stepName } from "./chain.ts";
import { buildDeliveries, immediateDeliveries } from "./deliveries.ts";
import { warnOfDroppedFields } from "./dropped_field_warning.ts";
import type { FireAllOptions } from "./options.ts";
import { InlineContext } from "./inline_context.ts";
import type { TxScope } from "./transaction.ts";
import { decodePayload } from "../declaration/stored_payload.ts";
import { PayloadUndecodable } from "../declaration/codec.ts";
import { RELOAD_ADVICE } from "../util/copies.ts";
import { storedPrivateValues } from "../retry/private_values.ts";
import { isPromise } from "../util/realm.ts";
import { explainFrozenPayload } from "../retry/frozen_payload.ts";

const log = logger(["firing"]);
// A larger payload is probably a copy of a whole object.
const LARGE_PAYLOAD = 64 * 1024;
const NONE: readonly never[] = Object.freeze([]);

/** A validated event, ready to be written. */
export interface Prepared {
  readonly receivers: readonly Receiver[];
  readonly row: NewEvent;
  /** The payload as a relay would decode it. Set only if needed during the fire. */
  readonly decoded: unknown;
  /** Whether it has any delivery. */
  isOwed: boolean;
}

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
  // Await only real promises: a microtask costs more than most of these steps.
  const prepared: (Prepared | null)[] = [];
  for (const [index, event] of events.entries()) {
    const one = prepare(scope.core, cause, event, options, options.dedupeKey?.(event, index));
    prepared.push(isPromise(one) ? await one : one);
  }
  const kept = prepared.filter((one) => one !== null);
  if (kept.length === 0) return prepared.map(() => null);

  let deliveries: NewDelivery[] = [];
  for (const one of kept) {
    const eventDeliveries = immediateDeliveries(scope.core, one) ?? await buildDeliveries(scope, one);
    one.isOwed = eventDeliveries.length > 0;
    if (kept.length === 1) deliveries = eventDeliveries;
    else for (const delivery of eventDeliveries) deliveries.push(delivery);
  }
  options.signal?.throwIfAborted();
  const { core, storageTx } = scope;
  const rows = kept.map((one) => one.row);
  // Lock before delivery ids are assigned, so that id order matches commit order.
  if (options.serialize) await core.storage.serialize(storageTx, keysOf(rows));
  const { duplicates } = await core.storage.append(storageTx, rows, deliveries, core.clock.now());
  if (duplicates.size > 0 && options.onDuplicate !== "ignore") {
    const written = rows.filter((row) => !duplicates.has(row.id)).map((row) => row.id);
    if (written.length > 0) await retract(scope, written);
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
    await scope.doom(error);
    throw error;
  }
}

/** Whether firing these events may run async user code, which could set a savepoint. */
export function callsBack(core: Core | undefined, events: readonly EventInstance[]): boolean {
  // A consumer without an outbox has no `core` and cannot fire. Its `fireIn` reports the error.
  if (core === undefined) return true;
  return !Array.isArray(events) || events.some((event) => {
    const definition = event?.definition;
    return typeof definition !== "function" || needsDecoding(definition, core.registry.receiversOf(definition.name));
  });
}

function keysOf(rows: readonly NewEvent[]): string[] {
  return [...new Set(rows.map(({ key }) => key).filter((key) => key !== null))];
}

function prepare(
  core: Core,
  cause: Cause | undefined,
  event: EventInstance,
  { occurredAt }: FireAllOptions,
  dedupeKey: string | undefined,
): Prepared | null | Promise<Prepared> {
  const definition = declaredIn(core, event);
  const scopeValues = ambient()?.scope ?? NO_SCOPE;
  const suppression = suppressionOf(scopeValues, definition.name);
  if (suppression && !suppression.record) return null;
  const payload = encodePayload(definition.name, event.payload, core.settings.payload);
  warnIfLarge(definition.name, payload);
  const receivers = suppression ? [] : core.registry.receiversOf(definition.name);
  const prepared = (decoded: unknown): Prepared => {
    requireUsefulDedupeKey(definition, dedupeKey);
    const row: NewEvent = {
      id: uuidv7(),
      name: definition.name,
      version: definition.version,
      key: keyOf(definition, decoded),
      topic: definition.topic ?? null,
      payload,
      occurredAt: occurredAt === undefined ? null : instantOf(occurredAt, "occurredAt"),
      actor: scopeValues.actor ?? null,
      actorLabel: scopeValues.actorLabel ?? null,
      scope: encodeFacts(scopeValues),
      correlationId: correlationOf(cause, scopeValues) ?? null,
      causationId: cause?.eventId ?? null,
      trace: traceOf(core, cause),
      dedupeKey: dedupeKey ?? null,
      suppressedReason: suppression?.reason ?? null,
      retentionSeconds: definition.retention.retentionSeconds,
      deleteWhen: definition.retention.deleteWhen,
    };
    return { receivers, row, decoded, isOwed: false };
  };
  if (!needsDecoding(definition, receivers)) return prepared(undefined);
  return decodeForFire(definition, payload).then((decoded) => {
    const result = prepared(decoded);
    return warnOfDroppedFields(definition, event.payload, decoded)?.then(() => result) ?? result;
  });
}

function warnIfLarge(eventName: string, payload: string): void {
  if (payload.length <= LARGE_PAYLOAD) return;
  log.warn("{event} was fired with a payload of {characters} characters: fire a fact, not a copy of the object", {
    event: eventName,
    characters: payload.length,
  });
}

function traceOf({ traceContext }: Core, cause: Cause | undefined): string | null {
  if (traceContext === undefined) return null;
  // `openTelemetry()` reads the cause from the async context, which a callback that calls `fire(ctx)` may have lost.
  return cause?.trace === undefined ? traceContext() : runWithCause(cause, traceContext);
}

function encodeFacts(scopeValues: ScopeValues): string | null {
  if (scopeValues === NO_SCOPE || Object.keys(scopeValues.facts).length === 0) return null;
  return JSON.stringify(scopeValues.facts);
}

function declaredIn(core: Core, event: EventInstance): AnyEventDefinition {
  const definition = event?.definition;
  if (typeof definition !== "function") {
    throw new TypeError(
      "Cannot fire: expected what a declared event returns for a payload, such as OrderPlaced({ ... })",
    );
  }
  if (core.registry.events.get(definition.name) !== definition) {
    const advice = core.registry.events.has(definition.name)
      ? `it has another declaration of that name, so declare the event once and import it. ${RELOAD_ADVICE}`
      : "list all of its receivers here, as in the relay, because a receiver gets only the events of processes that " +
        "list it. Only if no process has a receiver for it, list it in events";
    throw new TypeError(`Cannot fire "${definition.name}": this outbox does not declare it; ${advice}`);
  }
  return definition;
}

function needsDecoding(definition: AnyEventDefinition, receivers: readonly Receiver[]): boolean {
  return definition.schema !== undefined || definition.key !== undefined ||
    receivers.some(({ policy }) =>
      policy.mode !== "durable" || policy.targets !== undefined || typeof policy.due === "function"
    );
}

function requireUsefulDedupeKey(definition: AnyEventDefinition, dedupeKey: string | undefined): void {
  if (dedupeKey === undefined) return;
  requireName(dedupeKey, `fire "${definition.name}"`, "dedupeKey");
  if (definition.retention.deleteWhen === null) return;
  throw new TypeError(
    `Cannot fire "${definition.name}" with a dedupeKey: its rows go once they are ${definition.retention.deleteWhen}, ` +
      `and the key with them; give it a retention that is a time`,
  );
}

/** The key that the declaration derives from a payload, if it declares one. */
export function keyOf(definition: AnyEventDefinition, decoded: unknown): string | null {
  if (definition.key === undefined) return null;
  try {
    const key = definition.key(decoded);
    requireName(key, `fire "${definition.name}"`, "its key");
    return key;
  } catch (error) {
    throw explainFrozenPayload(error, decoded);
  }
}

/** Schedules the wake-up, eager deliveries and on-commit receivers of a written event. */
export function registerAfterCommit(scope: TxScope, { row, receivers, decoded, isOwed }: Prepared): void {
  let eagerKeys: string[] | undefined;
  let onCommit: OnCommitCall[] | undefined;
  for (const receiver of receivers) {
    const { mode, eager } = receiver.policy;
    if (mode === "durable" && eager && isOwed) (eagerKeys ??= []).push(receiver.key);
    if (mode !== "on-commit") continue;
    const call = () => new InlineContext(scope.core, row, receiver.key, undefined).run(receiver, decoded);
    const privateValues = (): string[] => storedPrivateValues(scope.core.registry, row);
    (onCommit ??= []).push({ receiverKey: receiver.key, call, privateValues });
  }
  scope.afterCommit.push({
    eventId: row.id,
    eventName: row.name,
    owed: isOwed,
    firedIn: scope.storageTx,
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
      const step = new ChainStep(scope.core, stepName(row.name, receiver.key), { transaction: scope });
      if (step.refusal) throw step.refusal;
      await step.run(() => new InlineContext(scope.core, row, receiver.key, scope).run(receiver, decoded));
    } catch (veto) {
      await scope.doom(veto);
      throw veto;
    }
  }
}

/**
 * Decodes a payload as a relay would. This rejects undecodable payloads before they are stored, and gives callbacks
 * during the fire the same value that durable receivers get.
 *
 * @throws {PayloadRefused} when it does not fit the event's schema
 */
export async function decodeForFire(definition: AnyEventDefinition, payload: string): Promise<unknown> {
  try {
    return await decodePayload(definition, payload, definition.version);
  } catch (error) {
    if (!(error instanceof PayloadUndecodable)) throw error;
    const { path, shownPath, reason, issues } = error;
    throw Object.assign(new PayloadRefused(definition.name, shownPath, reason, issues), { path });
  }
}
