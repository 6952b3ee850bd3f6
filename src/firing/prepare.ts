// Validates an event and builds its row: `encodeEvent`, then decoding if that is needed, then `prepare`. Decoding is a
// step of its own because only it can be asynchronous, which `fire` awaits and `fireSync` refuses.

import type { Core, OutboxSetup } from "../core.ts";
import { PayloadUndecodable } from "../declaration/codec.ts";
import type { AnyEventDefinition, EventInstance } from "../declaration/event.ts";
import { type DeclaredPayload, decodeDeclared, removeUndeclared } from "../declaration/fields/declared_fields.ts";
import { requireNoKeyNeeded } from "../declaration/ordering_keys.ts";
import { encodePayload, type NonJsonPayload, type PayloadLimits, tryEncodePayload } from "../declaration/payload.ts";
import { readsWhenFired, type Receiver } from "../declaration/receiver.ts";
import { PayloadRefused } from "../errors.ts";
import { explainFrozenPayload } from "../retry/frozen_payload.ts";
import type { NewEvent } from "../storage/contract/records.ts";
import { RELOAD_ADVICE } from "../util/copies.ts";
import { type InstantLike, instantOf } from "../util/instant.ts";
import { logger } from "../util/log.ts";
import { isPromise } from "../util/realm.ts";
import { uuidv7 } from "../util/uuid.ts";
import { requireName } from "../util/validation.ts";
import {
  ambient,
  type Cause,
  correlationOf,
  NO_SCOPE,
  runWithCause,
  type ScopeValues,
  suppressionOf,
} from "./ambient.ts";
import { ChainCounts } from "./chain_counts.ts";
import type { Registry } from "../declaration/registry.ts";

const log = logger(["firing"]);
// A larger payload is probably a copy of a whole object.
const LARGE_PAYLOAD = 64 * 1024;

/** An event that the outbox declares, with its payload as JSON text. */
export interface Encoded {
  readonly definition: AnyEventDefinition;
  /** Not text yet if only the schema can tell whether it can be stored. */
  readonly payload: string | NonJsonPayload;
  /** The payload as it was passed. */
  readonly given: unknown;
  readonly limits: PayloadLimits;
  /** Empty if the event is suppressed. */
  readonly receivers: readonly Receiver[];
  readonly scopeValues: ScopeValues;
  readonly suppressedReason: string | null;
}

/** What the call of `fire` adds to an event's row. */
interface FireDetails {
  readonly cause: Cause | undefined;
  readonly dedupeKey: string | undefined;
  readonly occurredAt: InstantLike | undefined;
}

/** A validated event, ready to be written. */
export interface Prepared {
  readonly receivers: readonly Receiver[];
  readonly row: NewEvent;
  /** The payload as a relay would decode it. Set only if needed during the fire. */
  readonly decoded: unknown;
  /** Whether it has any delivery. */
  isOwed: boolean;
}

/** Returns null for an event that a surrounding block discards. */
export function encodeEvent(core: Pick<Core, "registry" | "settings">, event: EventInstance): Encoded | null {
  const definition = declaredIn(core.registry, event);
  const scopeValues = ambient()?.scope ?? NO_SCOPE;
  const suppression = suppressionOf(scopeValues, definition.name);
  if (suppression && !suppression.record) return null;
  const limits = core.settings.payload;
  const payload = (definition.schema ? tryEncodePayload : encodePayload)(definition.name, event.payload, limits);
  const receivers = suppression ? [] : core.registry.receiversOf(definition.name);
  const suppressedReason = suppression?.reason ?? null;
  return { definition, payload, given: event.payload, limits, receivers, scopeValues, suppressedReason };
}

/**
 * Decodes a payload as a relay would, and removes its undeclared fields. This rejects undecodable payloads before they
 * are stored, and gives callbacks during the fire the same value that durable receivers get. Returns a promise only if
 * the schema does.
 *
 * @throws {PayloadRefused} when it does not fit the event's schema, owed cannot tell what to remove, or a value that
 * the schema asks for is not JSON
 */
export function decodeForFire(encoded: Encoded): DeclaredPayload | Promise<DeclaredPayload> {
  const { definition, payload, given, limits } = encoded;
  const refuse = (error: unknown): never => {
    if (!(error instanceof PayloadUndecodable)) throw error;
    const { path, shownPath, reason, issues } = error;
    const notJson = typeof payload === "string" ? undefined : payload.values.get(path)?.reason;
    // A strict schema's issue about further fields has the path of their object.
    if (notJson !== undefined && path === shownPath) throw new PayloadRefused(definition.name, path, notJson);
    throw Object.assign(new PayloadRefused(definition.name, shownPath, reason, issues), { path });
  };
  try {
    const declared = typeof payload === "string"
      ? decodeDeclared(definition, payload, given)
      : decodeNonJson(definition, payload, limits);
    return isPromise(declared) ? declared.catch(refuse) : declared;
  } catch (error) {
    return refuse(error);
  }
}

function decodeNonJson(
  definition: AnyEventDefinition,
  { copy: payload, values }: NonJsonPayload,
  limits: PayloadLimits,
): DeclaredPayload | Promise<DeclaredPayload> {
  const decodeRest = () => decodeDeclared(definition, encodePayload(definition.name, payload, limits), payload);
  const removal = removeUndeclared(definition, payload, values);
  return isPromise(removal) ? removal.then(decodeRest) : decodeRest();
}

/**
 * Builds the event's row.
 *
 * @param declared the result of `decodeForFire`, if the event needs decoding
 */
export function prepare(
  core: OutboxSetup & Pick<Core, "traceContext">,
  encoded: Encoded,
  declared: DeclaredPayload | undefined,
  { cause, dedupeKey, occurredAt }: FireDetails,
): Prepared {
  const { definition, receivers, scopeValues, suppressedReason } = encoded;
  // Only an event with a schema can lack its text, and that is always decoded.
  const payload = declared?.payload ?? encoded.payload as string;
  const decoded = declared?.decoded;
  warnIfLarge(definition.name, payload);
  requireUsefulDedupeKey(definition, dedupeKey);
  if (definition.key === undefined) requireNoKeyNeeded(definition.name, receivers);
  if (cause) ChainCounts.add(core, cause);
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
    suppressedReason,
    retentionSeconds: definition.retention.retentionSeconds,
    deleteWhen: definition.retention.deleteWhen,
  };
  return { receivers, row, decoded, isOwed: false };
}

function warnIfLarge(eventName: string, payload: string): void {
  if (payload.length <= LARGE_PAYLOAD) return;
  log.warn("{event} was fired with a payload of {characters} characters: fire a fact, not a copy of the object", {
    event: eventName,
    characters: payload.length,
  });
}

function traceOf({ traceContext }: Pick<Core, "traceContext">, cause: Cause | undefined): string | null {
  if (traceContext === undefined) return null;
  // `openTelemetry()` reads the cause from the async context, which a callback that calls `fire(ctx)` may have lost.
  return cause?.trace === undefined ? traceContext() : runWithCause(cause, traceContext);
}

function encodeFacts(scopeValues: ScopeValues): string | null {
  if (scopeValues === NO_SCOPE || Object.keys(scopeValues.facts).length === 0) return null;
  return JSON.stringify(scopeValues.facts);
}

function declaredIn(registry: Registry, event: EventInstance): AnyEventDefinition {
  const definition = event?.definition;
  if (typeof definition !== "function") {
    throw new TypeError(
      "Cannot fire: expected what a declared event returns for a payload, such as OrderPlaced({ ... })",
    );
  }
  if (registry.events.get(definition.name) !== definition) {
    const advice = registry.events.has(definition.name)
      ? `it has another declaration of that name, so declare the event once and import it. ${RELOAD_ADVICE}`
      : registry.isPlainProducer
      ? "list it in events"
      : "list all of its receivers here, as in the relay, or list no receivers at all and name it in events. Only if no " +
        "process has a receiver for it, add it to events beside the other receivers";
    throw new TypeError(`Cannot fire "${definition.name}": this outbox does not declare it; ${advice}`);
  }
  return definition;
}

/** Whether firing this event runs code that reads its payload. */
export function needsDecoding(definition: AnyEventDefinition, receivers: readonly Receiver[]): boolean {
  return definition.schema !== undefined || definition.key !== undefined ||
    receivers.some(readsWhenFired);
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
