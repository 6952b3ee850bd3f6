// Read-only queries that administrative interfaces use to resolve and check names and ids.
import { coreOf, type Outbox } from "../../core.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { timeOfId } from "../../util/uuid.ts";
import { eventLogQueries } from "../../storage/sql/queries/event_log.ts";
import { lookupQueries } from "./lookup_queries.ts";
import { inboxQueries, type OwedState } from "../messages/inbox_queries.ts";
import { messageQueries } from "../messages/queries.ts";
import { checkQueries } from "../checks/queries.ts";
import { monitorQueries } from "../monitor/queries.ts";

const RECENT_EVENTS = 100;
/** Generous, because several consumers may each have a row for one message id. */
const MAX_MESSAGE_ROWS = 10_000;

/** Returns when the oldest stored event was fired, or undefined if there is none. */
export async function oldestEventTime(outbox: Outbox): Promise<Date | undefined> {
  const { storage } = coreOf(outbox, "find the oldest event");
  const [id] = await storage.queries(eventLogQueries).windowEnd(ALL_EVENTS, 1);
  return id === undefined ? undefined : timeOfId(id);
}

/** Returns the id of a delivery's event, or undefined if the delivery does not exist. */
export async function eventIdOfDelivery(outbox: Outbox, deliveryId: string): Promise<string | undefined> {
  const { storage } = coreOf(outbox, "look up a delivery");
  return (await storage.findDeliveries({ deliveryId }))[0]?.eventId;
}

/** Returns the distinct ids that do not exist. */
export async function unknownIds(
  outbox: Outbox,
  ids: { readonly eventIds: readonly string[]; readonly deliveryIds: readonly string[] },
): Promise<{ events: readonly string[]; deliveries: readonly string[] }> {
  const { storage } = coreOf(outbox, "look up ids");
  return {
    events: await storage.queries(lookupQueries).unknownEvents([...new Set(ids.eventIds)]),
    deliveries: await storage.queries(lookupQueries).unknownDeliveries([...new Set(ids.deliveryIds)]),
  };
}

/** Returns the ids that match no message of this kind of these consumers and, if it is owed, in these states. */
export async function unknownMessageIds(
  outbox: Outbox,
  kind: "dead" | "gaps" | "blocking" | "owed",
  messageIds: readonly string[],
  consumers?: readonly string[],
  states?: readonly OwedState[],
): Promise<string[]> {
  if (messageIds.length === 0) return [];
  const { storage } = coreOf(outbox, "look up messages");
  const messages = { ...storage.queries(messageQueries), ...storage.queries(inboxQueries) };
  const filter = { consumers, messageIds, states, limit: MAX_MESSAGE_ROWS };
  const rows = await messages[kind](filter);
  const found = new Set(rows.map(({ messageId }) => messageId));
  return messageIds.filter((id) => !found.has(id));
}

/** Receiver keys and event names. */
export interface KnownNames {
  readonly receivers: readonly string[];
  readonly events: readonly string[];
}

/** Collects names from declarations, announcements, owed or dead deliveries, and recent events. */
export async function knownNames(
  outbox: Outbox,
  options: { readonly includeRegistered: boolean },
): Promise<KnownNames> {
  const { registry, storage } = coreOf(outbox, "list known names");
  const { announced } = await storage.queries(checkQueries).inspect();
  const { receivers } = await storage.queries(monitorQueries).health();
  const recent = await storage.queries(lookupQueries).latestEvents(RECENT_EVENTS);
  const registered = options.includeRegistered ? registry.receivers.keys() : [];
  const stored = [...announced, ...receivers].map(({ receiverKey }) => receiverKey);
  return {
    receivers: [...new Set([...registered, ...stored])],
    events: [...new Set([...registry.events.keys(), ...recent.map(({ name }) => name)])],
  };
}
