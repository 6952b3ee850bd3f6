import { coreOf, type Outbox } from "../../core.ts";
import type { Mask } from "../../retry/private_values.ts";
import { rejectUnknownOptions, requireFlag } from "../../util/validation.ts";
import { dateOf, dateOrNull, type InstantLike, instantOf } from "../../util/instant.ts";
import type { DeliveryRecord, EventRecord } from "../../storage/contract/records.ts";
import { ERASED_SUFFIX, isErased } from "../../storage/contract/erased.ts";
import type { Status } from "../../storage/contract/states.ts";
import { isEventId, requireEventId } from "../../util/uuid.ts";
import { shownError } from "../shared/shown_error.ts";
import { explainWaiting, type Waiting } from "./waiting.ts";
import { type FailedAttempt, failedAttemptOf } from "./attempt_history.ts";
import { maskField, maskOfEvent, maskTarget } from "./masks.ts";
import { payloadOf } from "./shown_payload.ts";
import { attemptHistoryQueries } from "../../storage/sql/queries/attempt_history.ts";
import { lookupQueries } from "./lookup_queries.ts";

/** An event's identity and time. */
export interface EventSummary {
  /** UUID v7. */
  readonly id: string;
  /** The event's name. */
  readonly name: string;
  /** When it happened. */
  readonly occurredAt: Date;
}

/** A delivery of the event, as it is now. */
export interface ShownDelivery {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** `claimed` while it runs under a live lease. */
  readonly status: Status;
  /** Attempts recorded so far. */
  readonly attempts: number;
  /** Attempts before it is dead. */
  readonly maxAttempts: number;
  /** Claims that lapsed without an outcome. */
  readonly lapses: number;
  /** When it became owed: written, replayed or requeued. */
  readonly owedSince: Date;
  /** When it can next be claimed. Meaningless once settled. */
  readonly availableAt: Date;
  /** The scheduled time, or null to use the event's. */
  readonly dueAt: Date | null;
  /** The worker of the last claim, or null. */
  readonly claimedBy: string | null;
  /** The time of the last claim, or null. */
  readonly claimedAt: Date | null;
  /** When the lease expires, or null if there is none. */
  readonly leasedUntil: Date | null;
  /** When it was settled; null while it is owed. */
  readonly completedAt: Date | null;
  /** `Type: message` of the last failure, or null. */
  readonly lastError: string | null;
  /** Why it is not running. Absent if it is claimed or settled. */
  readonly waiting?: Waiting;
  /** The first two and latest eight failed attempts, oldest first. Absent if none is recorded. */
  readonly failures?: readonly FailedAttempt[];
}

/** An event with its cause, effects and deliveries. */
export interface ShownEvent extends EventSummary {
  /** The version under which it was written. */
  readonly version: number;
  /** The aggregate id, or null. */
  readonly key: string | null;
  /** The topic, or null. */
  readonly topic: string | null;
  /** Who caused it, or null. */
  readonly actor: string | null;
  /** The actor as shown to people, or null. */
  readonly actorLabel: string | null;
  /** The correlation id, or null if this event starts the chain. */
  readonly correlationId: string | null;
  /** Id of the event that caused it, or null. */
  readonly causationId: string | null;
  /** The causing event; null if there is none or it was deleted. */
  readonly cause: EventSummary | null;
  /** Events that this one caused, in the order they were fired. */
  readonly caused: readonly EventSummary[];
  /** Whether it caused more than are listed. */
  readonly causedMore: boolean;
  /** Its deliveries, in the order in which they were written. */
  readonly deliveries: readonly ShownDelivery[];
  /** Set if the event was erased. Its payload is then withheld, and its key and attribution are null. */
  readonly isErased?: true;
  /** If requested, the redacted payload or the reason it is withheld. */
  readonly payload?: { readonly value: unknown } | { readonly withheld: string };
}

/** Options of {@linkcode showEvent}. */
export interface ShowEventOptions {
  /** Shows the payload too, with `[private]` at the event's private paths. Default false. */
  readonly payload?: boolean;
  /** The reference time for statuses. Default: the database's clock. */
  readonly now?: InstantLike;
  /** If already aborted, the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

const MAX_EFFECTS = 100;

/**
 * Loads an event with its cause, effects and deliveries. Private values in its key, attribution and targets are masked;
 * other operations accept the masked text. Runs no application code, except the event's `upgrade`.
 *
 * @returns the event, or null if it does not exist
 * @throws {TypeError} for an invalid event id
 * @throws the database's error if a query fails
 *
 * @example List an event's delivery statuses
 * ```ts
 * import { type Outbox, showEvent } from "@owed/outbox";
 *
 * export async function stateOf(outbox: Outbox, eventId: string): Promise<string[]> {
 *   const event = await showEvent(outbox, eventId);
 *   return event?.deliveries.map(({ receiverKey, status }) => `${receiverKey}: ${status}`) ?? [];
 * }
 * ```
 */
export async function showEvent(
  outbox: Outbox,
  eventId: string,
  options: ShowEventOptions = {},
): Promise<ShownEvent | null> {
  const core = coreOf(outbox, "show an event");
  rejectUnknownOptions(options, ["payload", "now", "signal"], "show an event");
  requireEventId(eventId, "show an event");
  const { payload = false, signal } = options;
  requireFlag(payload, "show an event", "payload");
  const now = options.now === undefined ? core.clock.now() : instantOf(options.now, "the option now");
  signal?.throwIfAborted();
  const { storage } = core;
  const [event] = await storage.findEvents({ ids: [eventId] });
  if (event === undefined) return null;
  const deliveries = await storage.findDeliveries({ eventId }, now);
  const histories = await storage.queries(attemptHistoryQueries).ofEvent(event.id);
  const mask = await maskOfEvent(core, event);
  const waiting = await explainWaiting(core, deliveries, now, event);
  const caused = await storage.queries(lookupQueries).causedBy(eventId, MAX_EFFECTS + 1);
  const { causationId } = event;
  // Callers may pass any string as the causation id.
  const [cause] = causationId === null || !isEventId(causationId)
    ? []
    : await storage.findEvents({ ids: [causationId] });
  const { version, key, topic, actor, actorLabel, correlationId } = event;
  return {
    ...summaryOf(event),
    version,
    key: maskField(mask, key, "key", event.id),
    topic,
    actor: maskField(mask, actor, "actor", event.id),
    actorLabel: actorLabel && mask(actorLabel),
    correlationId: maskField(mask, correlationId, "correlationId", event.id),
    causationId,
    cause: cause === undefined ? null : summaryOf(cause),
    caused: caused.slice(0, MAX_EFFECTS).map(summaryOf),
    causedMore: caused.length > MAX_EFFECTS,
    deliveries: deliveries.map((row) =>
      shownDelivery(row, mask, histories.get(row.id)?.map(failedAttemptOf), waiting.get(row.id))
    ),
    ...payload ? { payload: payloadOf(core.registry, event) } : {},
    ...erasedFields(event),
  };
}

/** The fields to show in place of an erased event's own. Its key and actor stay stored while a delivery is running. */
export function erasedFields(event: EventRecord): Pick<ShownEvent, "isErased" | "name" | "key" | "actor"> | undefined {
  if (!isErased(event)) return undefined;
  return { isErased: true, name: event.name.slice(0, -ERASED_SUFFIX.length), key: null, actor: null };
}

function summaryOf({ id, name, occurredAt }: EventRecord): EventSummary {
  return { id, name, occurredAt: dateOf(occurredAt) };
}

/** Converts a stored delivery for display. */
export function shownDelivery(
  { eventId, ...row }: DeliveryRecord,
  mask: Mask,
  failures: FailedAttempt[] | undefined,
  waiting: Waiting | undefined,
): ShownDelivery {
  return {
    ...row,
    target: maskTarget(mask, { ...row, eventId }),
    owedSince: dateOf(row.owedSince),
    availableAt: dateOf(row.availableAt),
    dueAt: dateOrNull(row.dueAt),
    claimedAt: dateOrNull(row.claimedAt),
    leasedUntil: dateOrNull(row.leasedUntil),
    completedAt: dateOrNull(row.completedAt),
    lastError: shownError(row.lastError),
    ...failures && { failures },
    ...waiting && { waiting },
  };
}
