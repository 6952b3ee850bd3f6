/**
 * Masks keys, targets, actors and correlation ids for display: whatever `shown_payload.ts` hides of a payload is hidden
 * in them too. Only the payloads of events with private fields are read. See `shared/references.ts` for the way back.
 */
import type { AppSetup, OutboxSetup } from "../../core.ts";
import { REDACTED } from "../../declaration/redact.ts";
import { markForeignNumbers, parsePayload } from "../../declaration/stored_payload.ts";
import { identifierMaskOf, type Mask, valuesIn } from "../../retry/private_values.ts";
import { deliveryQueries, type ListedDelivery } from "./delivery_queries.ts";
import { ERASED_TEXT } from "../../storage/contract/erased.ts";
import type { InboxMessage, KeptMessage } from "../../storage/contract/inbox.ts";
import type { EventRecord } from "../../storage/contract/records.ts";
import { isEventId } from "../../util/uuid.ts";
import { batchesOf } from "../shared/filters.ts";
import {
  deliveryReference,
  type MaskedField,
  messageReference,
  pausedTargets,
  referenceIn,
  withReference,
} from "../shared/references.ts";
import { ALL_ROWS } from "../summaries/samples.ts";
import { PrivateEvents } from "./private_events.ts";
import { decodedPayloadOf, messagePayload, payloadOf, type ShownPayload } from "./shown_payload.ts";
import { blockedKeyQueries } from "../requeue/blocked_key_queries.ts";
import type { Registry } from "../../declaration/registry.ts";

/** Few, because a payload may take a megabyte. */
const EVENTS_PER_QUERY = 50;
/** Operators are shown the first keys that hold deliveries up, which are usually among this many blocked ones. */
const FIRST_BLOCKED_KEYS = 100;

const SHOW_ALL: Mask = (text) => text;
const HIDE_ALL: Mask = () => REDACTED;

/** Masks a value, and adds a reference to its row if that hid anything. */
export function maskField<Text extends string | null>(mask: Mask, text: Text, field: MaskedField, rowId: string): Text {
  if (!text || text === ERASED_TEXT) return text;
  // By default, a correlation id is an event's id, which is a UUID of version 7. Others may be private, such as a user's.
  if (mask === HIDE_ALL && field === "correlationId" && isEventId(text) && text[14] === "7") return text;
  const masked = mask(text);
  // A value that only looks masked must not be taken for the one that it seems to refer to.
  return masked === text && !referenceIn(text) ? text : withReference(masked, field, rowId) as Text;
}

/** Masks a delivery's target. */
export function maskTarget(mask: Mask, delivery: Pick<ListedDelivery, "id" | "eventId" | "target">): string {
  return maskField(mask, delivery.target, "target", deliveryReference(delivery));
}

/** The mask for the fields of an event and its deliveries. `event` is undefined if it was deleted. */
export async function maskOfEvent(core: OutboxSetup, event: EventRecord | undefined): Promise<Mask> {
  if (!await new PrivateEvents(core).includes(event?.name ?? null)) return SHOW_ALL;
  return event ? maskOfPrivateEvent(core.registry, event) : HIDE_ALL;
}

/** Masks the keys of listed events. */
export async function maskEvents<Event extends Pick<EventRecord, "id" | "name" | "key">>(
  core: OutboxSetup,
  events: readonly Event[],
): Promise<Event[]> {
  const masks = await loadMasks(core, events.flatMap(({ id, name, key }) => key === null ? [] : [[id, name]]));
  return events.map((event) => ({ ...event, key: maskField(masks(event.id), event.key, "key", event.id) }));
}

type Delivery = Pick<ListedDelivery, "id" | "eventId" | "eventName" | "target"> & { readonly key?: string | null };

/** Masks the targets of listed deliveries, and their keys if they have that field. */
export async function maskDeliveries<Row extends Delivery>(core: OutboxSetup, rows: readonly Row[]): Promise<Row[]> {
  const masks = await loadMasks(
    core,
    rows.flatMap((row) => row.key || row.target ? [[row.eventId, row.eventName]] : []),
  );
  return rows.map((row) => ({
    ...row,
    target: maskTarget(masks(row.eventId), row),
    ...row.key && { key: maskField(masks(row.eventId), row.key, "key", row.eventId) },
  }));
}

/** A receiver's target, and one of its deliveries if that is known. */
export interface NamedTarget {
  readonly receiverKey: string;
  readonly target: string;
  readonly deliveryId?: string | null;
}

/**
 * Masks targets that are named apart from a delivery, and returns them in the same order. Each is shown as in the given
 * delivery, or else in its newest one. Without any delivery, nothing says which part of a target is private, so it is
 * hidden whole if its receiver may get private events, and refers to its pause if it has one.
 */
export async function maskTargets(core: OutboxSetup, targets: readonly NamedTarget[]): Promise<string[]> {
  const privateEvents = new PrivateEvents(core);
  // By index, for the targets that may be private.
  const ids = new Map<number, string | undefined>();
  for (const [index, { receiverKey, target, deliveryId }] of targets.entries()) {
    if (target === "" || !await privateEvents.needsLookup(receiverKey)) continue;
    const newest = async () =>
      (await core.storage.queries(deliveryQueries).list({ receiverKeys: [receiverKey], target }, 1, core.clock.now()))[
        0
      ]?.id;
    const id = deliveryId ?? await newest();
    if (id !== undefined || await privateEvents.mayReach(receiverKey)) ids.set(index, id);
  }
  const shown = new Map<string | undefined, string>();
  for (const batch of batchesOf([...ids.values()].filter((id) => id !== undefined))) {
    const rows = await core.storage.queries(deliveryQueries).list({ ids: batch }, batch.length, core.clock.now());
    for (const { id, target } of await maskDeliveries(core, rows)) shown.set(id, target);
  }
  const paused = Map.groupBy(
    ids.values().every((id) => shown.has(id)) ? [] : await pausedTargets(core),
    ({ name }) => name,
  );
  return targets.map(({ receiverKey, target }, index) => {
    if (!ids.has(index)) return target;
    const pause = paused.get(target)?.find((one) => one.receiverKey === receiverKey);
    return shown.get(ids.get(index)) ?? (pause ? withReference(REDACTED, "target", pause.rowId) : REDACTED);
  });
}

/** Masks the targets of pauses. */
export async function maskPauses<Pause extends { readonly name: string; readonly target?: string }>(
  core: OutboxSetup,
  pauses: readonly Pause[],
): Promise<Pause[]> {
  const shown = await maskTargets(core, pauses.map(({ name, target = "" }) => ({ receiverKey: name, target })));
  return pauses.map((pause, index) => pause.target === undefined ? pause : { ...pause, target: shown[index]! });
}

/** Masks a receiver's blocked keys, each as in a dead delivery that blocks it. */
export async function maskBlockedKeys(
  core: OutboxSetup,
  receiverKey: string,
  keys: readonly string[],
): Promise<string[]> {
  if (keys.length === 0 || !await new PrivateEvents(core).needsLookup(receiverKey)) return [...keys];
  const { storage } = core;
  const read = async (size: number): Promise<Map<string, string>> =>
    new Map(
      (await storage.queries(blockedKeyQueries).firstKeys(receiverKey, size)).map(({ key, eventId }) => [key, eventId]),
    );
  let eventIds = await read(FIRST_BLOCKED_KEYS);
  if (!keys.every((key) => eventIds.has(key))) eventIds = await read(ALL_ROWS);
  const events = await storage.findEvents({ ids: keys.flatMap((key) => eventIds.get(key) ?? []) });
  const masks = await loadMasks(core, events.map(({ id, name }) => [id, name]));
  return keys.map((key) => {
    const event = events.find(({ id }) => id === eventIds.get(key));
    // Without an event, the key was unblocked meanwhile, or its event was deleted.
    return event ? maskField(masks(event.id), key, "key", event.id) : HIDE_ALL(key);
  });
}

/**
 * Masks the key of a consumer's message. If the topic has private fields, the whole key is hidden unless the body shows
 * which part of it is private.
 *
 * @param readContent loads the body and headers, and is called only if they are needed
 * @param privateEvents one for all messages of a list, which saves a query for each
 */
export async function maskMessageKey(
  core: OutboxSetup,
  message: InboxMessage,
  readContent?: () => Promise<Pick<KeptMessage, "body" | "headers"> | null | undefined>,
  privateEvents: PrivateEvents = new PrivateEvents(core),
): Promise<string | null> {
  if (message.key === null || !await privateEvents.includesMessage(message)) return message.key;
  // A `decode` may drop or change a private value, and nothing else can read the body that holds it.
  const content = await privateEvents.hasDecoder(message) ? undefined : await readContent?.();
  const mask = content
    ? maskOfMessage(core, { ...message, ...content }, await privateEvents.hasUnknownFields(message))
    : HIDE_ALL;
  return maskField(mask, message.key, "key", messageReference(message));
}

/** Returns a function that gives an event's mask by its id. */
async function loadMasks(
  core: OutboxSetup,
  events: readonly (readonly [id: string, name: string | null])[],
): Promise<(eventId: string) => Mask> {
  const privateEvents = new PrivateEvents(core);
  const masks = new Map<string, Mask>();
  // An event that turns out to be deleted keeps this mask.
  for (const [id, name] of events) if (await privateEvents.includes(name)) masks.set(id, HIDE_ALL);
  for (const ids = [...masks.keys()]; ids.length > 0;) {
    for (const event of await core.storage.findEvents({ ids: ids.splice(0, EVENTS_PER_QUERY) })) {
      masks.set(event.id, maskOfPrivateEvent(core.registry, event));
    }
  }
  return (eventId) => masks.get(eventId) ?? SHOW_ALL;
}

function maskOfPrivateEvent(registry: Registry, event: EventRecord): Mask {
  try {
    return maskOfPayload(parsePayload(event.name, markForeignNumbers(event.payload)), payloadOf(registry, event));
  } catch {
    return HIDE_ALL;
  }
}

function maskOfMessage(core: AppSetup, message: KeptMessage, hasUnknownFields: boolean): Mask {
  return maskOfPayload(decodedPayloadOf(core, message)?.payload, messagePayload(core, message, hasUnknownFields));
}

/** Hides each value that a payload holds more often than it shows. A withheld payload shows none. */
function maskOfPayload(stored: unknown, shown: ShownPayload): Mask {
  // The payload was erased, or its fields cannot be told apart.
  if (typeof stored !== "object" || stored === null || ArrayBuffer.isView(stored)) return HIDE_ALL;
  const visible = Map.groupBy("value" in shown ? valuesIn(shown.value) : [], (value) => value);
  const hidden = valuesIn(stored).filter((value) => visible.get(value)?.pop() === undefined);
  return identifierMaskOf(hidden);
}
