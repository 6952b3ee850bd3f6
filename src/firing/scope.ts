import { otherCopyHint } from "../util/copies.ts";
import { type AnyEventDefinition, isEvent } from "../declaration/event.ts";
import { uuidv7 } from "../util/uuid.ts";
import { rejectUnknownOptions, requireFlag, requireName } from "../util/validation.ts";
import { type Ambient, ambient, correlationOf, NO_SCOPE, runWithAmbient, type ScopeValues } from "./ambient.ts";

/** The actor and metadata to record on fired events. */
export interface Attribution {
  /**
   * The actor's id, such as `"user:42"`, truncated to 255 characters. Setting `actor` or `actorLabel` replaces both
   * inherited values.
   */
  readonly actor?: string;
  /** The actor's display name, truncated to 255 characters. */
  readonly actorLabel?: string;
  /**
   * Any text of up to 255 characters. Default: the enclosing correlation id, or a new one. Inside a receiver, the
   * handled event's correlation id always applies.
   */
  readonly correlationId?: string;
  /** JSON metadata stored with each event. Nested blocks are merged, and inner values win. */
  readonly facts?: Readonly<Record<string, unknown>>;
}

/** A frozen snapshot of the current attribution. */
export interface Scope {
  /** The actor, if any. */
  readonly actor: string | undefined;
  /** The display name, if any. */
  readonly actorLabel: string | undefined;
  /** The correlation id, if any. */
  readonly correlationId: string | undefined;
  /** The id of the causing event, if any. */
  readonly causationId: string | undefined;
  /** The merged metadata. */
  readonly facts: Readonly<Record<string, unknown>>;
}

/** Options of {@linkcode suppressed}. */
export interface SuppressedOptions {
  /** The reason, stored with each event. */
  readonly reason: string;
  /** The events that are not delivered. Default: all. */
  readonly events?: readonly AnyEventDefinition[];
  /** True (default) stores the events without deliveries. False discards them, and `fire` returns null. */
  readonly record?: boolean;
}

/**
 * Runs work and records the given attribution on every event fired inside it. Receivers read the stored values from
 * their context.
 *
 * @returns what the work returns
 * @throws {TypeError} for non-JSON facts or an unknown option, before the work starts
 * @throws whatever the work throws
 *
 * @example A request handler
 * ```ts
 * import { attributed, currentScope } from "@owed/outbox";
 *
 * await attributed({ actor: "user:42", actorLabel: "Ann", facts: { ip: "192.0.2.1" } }, async () => {
 *   console.log(currentScope().actor); // user:42
 *   // await placeOrder();
 * });
 * ```
 */
export function attributed<R>(by: Attribution, work: () => R): R {
  rejectUnknownOptions(by, ["actor", "actorLabel", "correlationId", "facts"], "attribute");
  const outer = ambient();
  const scope = outer?.scope ?? NO_SCOPE;
  const named = by.actor !== undefined || by.actorLabel !== undefined;
  return runWithAmbient(
    layer(outer, {
      ...scope,
      actor: named ? toStorableText(by.actor, "actor") : scope.actor,
      actorLabel: named ? toStorableText(by.actorLabel, "actorLabel") : scope.actorLabel,
      correlationId: toStorableText(by.correlationId, "correlationId") ?? scope.correlationId ??
        outer?.cause?.correlationId ??
        uuidv7(),
      facts: Object.freeze({ ...scope.facts, ...json(by.facts ?? {}) }),
    }),
    work,
  );
}

/**
 * Runs work whose events are not delivered. They are stored with the reason, or discarded. No receiver or `targets`
 * function runs. In nested blocks, the innermost reason is stored, any block that discards wins, and an inner block
 * cannot undo an outer one.
 *
 * @returns what the work returns
 * @throws {TypeError} for a missing reason, an unknown option or an invalid entry in `events`, before the work starts
 * @throws whatever the work throws
 *
 * @example A backfill
 * ```ts
 * import { event, suppressed } from "@owed/outbox";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * await suppressed({ events: [OrderPlaced], reason: "import of 2019" }, async () => {
 *   // await importOrders();
 * });
 * ```
 */
export function suppressed<R>(options: SuppressedOptions, work: () => R): R {
  rejectUnknownOptions(options, ["reason", "events", "record"], "suppress events");
  const { reason, events, record = true } = options;
  if (typeof reason !== "string" || reason.trim() === "") {
    throw new TypeError("Cannot suppress events: a reason is needed, it is stored on their rows");
  }
  if (events !== undefined && !(Array.isArray(events) && events.every(isEvent))) {
    throw new TypeError(
      `Cannot suppress events: events must be a list of what event() returned${otherCopyHint(events)}`,
    );
  }
  // Require a boolean: the string "false" is truthy, and would store events that the caller meant to discard.
  requireFlag(record, "suppress events", "record");
  const outer = ambient();
  const scope = outer?.scope ?? NO_SCOPE;
  const names = events && new Set(events.map((event) => event.name));
  const suppressions = [...scope.suppressions, { names, reason: toStorableText(reason, "reason")!, record }];
  return runWithAmbient(layer(outer, { ...scope, suppressions }), work);
}

/**
 * Runs work and records `eventId` as the cause of every event fired inside it. Use it for follow-up work outside a
 * receiver.
 *
 * @param eventId the id of the causing event
 * @param work the function to run
 * @param correlationId defaults to the enclosing correlation id, or else `eventId`
 * @returns what the work returns
 * @throws {TypeError} for an id that is blank or could not be stored, before the work starts
 * @throws whatever the work throws
 *
 * @example A webhook received in response to an event
 * ```ts
 * import { causedBy, currentScope } from "@owed/outbox";
 *
 * causedBy("01890a5d-ac96-774b-bcce-b302099a8057", () => {
 *   console.log(currentScope().causationId);
 * });
 * ```
 */
export function causedBy<R>(eventId: string, work: () => R, correlationId?: string): R {
  requireName(eventId, "name a cause", "the event's id");
  const outer = ambient();
  const correlation = toStorableText(correlationId, "correlationId") ?? outer?.scope.correlationId ?? eventId;
  const cause = { eventId, correlationId: correlation, receiverKey: "", durable: false, trace: outer?.cause?.trace };
  return runWithAmbient({ ...layer(outer, outer?.scope ?? NO_SCOPE), cause }, work);
}

/**
 * Returns the current attribution. It is empty outside any block or receiver.
 *
 * @example Log the current actor
 * ```ts
 * import { attributed, currentScope } from "@owed/outbox";
 *
 * attributed({ actor: "user:42" }, () => console.log(currentScope().actor)); // user:42
 * console.log(currentScope().actor); // undefined
 * ```
 */
export function currentScope(): Scope {
  const current = ambient();
  const scope = current?.scope ?? NO_SCOPE;
  const { actor, actorLabel, facts } = scope;
  return Object.freeze({
    actor,
    actorLabel,
    facts,
    correlationId: correlationOf(current?.cause, scope),
    causationId: current?.cause?.eventId,
  });
}

/** Captures the current scope, and returns a reusable function that runs work in it. */
export function captureScope(): <R>(work: () => R) => R {
  const current = ambient();
  // Omit the transaction, which will have ended.
  const kept: Ambient = { cause: current?.cause, scope: current?.scope ?? NO_SCOPE, transaction: undefined };
  return (work) => runWithAmbient(kept, work);
}

function layer(outer: Ambient | undefined, scope: ScopeValues): Ambient {
  // Share the transaction object, so that every nested context sees it open and close.
  return { cause: outer?.cause, transaction: outer?.transaction, scope };
}

function toStorableText(text: string | undefined, what: string): string | undefined {
  if (text === undefined || text === "") return undefined;
  if (typeof text !== "string") throw new TypeError(`Cannot attribute: ${what} must be a string, got ${typeof text}`);
  // Truncate first, since that may split a surrogate pair. A lone surrogate or NUL would abort a Postgres transaction.
  return text.slice(0, 255).toWellFormed().replaceAll("\0", "\ufffd");
}

// Validates here, where the stack still shows the caller. The frozen copy stops mutations from affecting later events.
function json(facts: Readonly<Record<string, unknown>>): Record<string, unknown> {
  try {
    const text = JSON.stringify(facts);
    if (typeof facts === "object" && facts !== null && !Array.isArray(facts)) {
      return JSON.parse(text, (_, value) => Object.freeze(value));
    }
  } catch (cause) {
    throw new TypeError("Cannot attribute: facts must be JSON", { cause });
  }
  throw new TypeError("Cannot attribute: facts must be an object of JSON values");
}
