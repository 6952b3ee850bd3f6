/**
 * Events that wait to be routed. A plain producer, which is an outbox that lists no receivers, cannot write an event's
 * deliveries. It writes one delivery to the "router" instead, and a relay that declares the event adds the real ones.
 *
 * That delivery's target is the event's name, so that a relay finds the events that it knows through the indexes of
 * targets, however many others wait. Its ordering key is the event's key.
 */
import type { Instant } from "../../util/instant.ts";
import { INTAKE_KEY } from "./intake.ts";
import type { DeliveryRecord } from "./records.ts";
import type { TargetedReceiver } from "./targets.ts";
import type { StorageTransaction } from "./transaction.ts";

/**
 * The router's receiver key. Producers also announce it under an app of this name, because relays of release 0.9.0 do
 * not orphan another application's deliveries.
 */
export const ROUTER_KEY = "owed.route";

/** Whether this is the key of the router or of the SQL intake, whose delivery stands for all that its event will get. */
export function isRoutingKey(key: string): boolean {
  return key === ROUTER_KEY || key === INTAKE_KEY;
}

/** The router, for the reads of targets. */
export const ROUTER: TargetedReceiver = { key: ROUTER_KEY, isOrdered: false, blocksOnDead: false };

/**
 * The receiver key of a request to cancel the deliveries that an event has yet to get. The request is a cancelled
 * delivery of that event, whose target is a `CancelRequest` in JSON and whose last error is the reason. So it is erased
 * and pruned with its event.
 *
 * A request is added under the event's lock, as the event's deliveries are. Whichever comes second sees the other.
 */
export const CANCEL_REQUEST_KEY = "owed.cancel";

/** Which of an event's deliveries to cancel. A field that is left out matches all. */
export interface CancelRequest {
  readonly receiverKey?: string | undefined;
  readonly target?: string | undefined;
}

/** Selects events. All given fields must match. */
export interface UnroutedFilter {
  readonly key?: string | undefined;
  readonly eventIds?: readonly string[] | undefined;
  readonly eventName?: string | undefined;
}

/** An event that the router or the SQL intake has yet to give its deliveries. */
export interface UnroutedEvent {
  readonly id: string;
  readonly name: string;
  /** Its delivery to the router or the intake. */
  readonly deliveryId: string;
}

/** How many events are routed in one transaction. */
export const ROUTER_BATCH_SIZE = 100;

/** A delivery to the router or the SQL intake that is owed, or dead. */
export interface UnroutedDelivery {
  readonly id: string;
  /** The event's key, or null. */
  readonly orderKey: string | null;
  readonly availableAt: Instant;
  /** Whether the delivery is due, and no worker holds its lease. */
  readonly isClaimable: boolean;
  /** Whether it has neither failed nor lost a lease. */
  readonly isUntried: boolean;
}

/** What the searches for unrouted events share. */
export interface UnroutedSearch {
  /** The names of the events to search among. */
  readonly eventNames: readonly string[];
  /** Counts a failed delivery as due before its backoff is over. */
  readonly ignoreBackoff: boolean;
  readonly now: Instant | undefined;
  readonly within: StorageTransaction | undefined;
}

/** The reads of events that wait to be routed. */
export interface StorageRouting {
  /** Returns the oldest `limit` claimable deliveries of each event name, in any order, except those of some keys. */
  claimable(search: UnroutedSearch, limit: number, exceptKeys: readonly string[]): Promise<UnroutedDelivery[]>;
  /** Returns the owed deliveries of these keys, up to and including the id `lastId`, in any order. */
  ofKeys(search: UnroutedSearch, keys: readonly string[], lastId: string): Promise<UnroutedDelivery[]>;
  /** Returns the dead deliveries of these keys, in any order. */
  deadOfKeys(search: UnroutedSearch, keys: readonly string[]): Promise<UnroutedDelivery[]>;
  /** Returns the oldest deliveries to the SQL intake whose events have no key, unless they have been put off. */
  keylessFromSql(search: UnroutedSearch, limit: number): Promise<UnroutedDelivery[]>;
  /** Returns when each of these events was written, by its id. */
  firedAt(eventIds: readonly string[], within: StorageTransaction): Promise<Map<string, Instant>>;
  /** Returns the matching events whose delivery to the router or the SQL intake is owed or dead, oldest first. */
  matching(filter: UnroutedFilter, within?: StorageTransaction): Promise<UnroutedEvent[]>;
  /**
   * Whether any of these deliveries has succeeded, although the transaction's snapshot shows it as owed. Postgres throws
   * its serialization failure instead. Takes shared locks, without waiting.
   */
  isRoutedUnseen(deliveryIds: readonly string[], within: StorageTransaction): Promise<boolean>;
  /** Returns the deliveries of these events that have not succeeded, or only those to one receiver. */
  unsuccessful(
    eventIds: readonly string[],
    within: StorageTransaction,
    receiverKey?: string,
  ): Promise<Pick<DeliveryRecord, "id" | "eventId" | "receiverKey" | "target" | "status" | "lastError">[]>;
  /** Returns those of these events that have not been routed, each with whether that is still owed. */
  unrouted(eventIds: readonly string[]): Promise<Map<string, { readonly isOwed: boolean }>>;
}
