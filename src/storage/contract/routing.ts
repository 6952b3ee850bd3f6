/**
 * Events that wait to be routed. A plain producer, which is an outbox that lists no receivers, cannot write an event's
 * deliveries. It writes one delivery to the "router" instead, and a relay that declares the event adds the real ones.
 *
 * That delivery's target is the event's name, so that a relay finds the events that it knows through the indexes of
 * targets, however many others wait. Its ordering key is the event's key.
 */
import { INTAKE_KEY } from "./intake.ts";
import type { TargetedReceiver } from "./targets.ts";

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

/** How many events are routed in one transaction. */
export const ROUTER_BATCH_SIZE = 100;
