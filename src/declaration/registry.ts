import { type AnyEventDefinition, isEvent } from "./event.ts";
import { eventsNamedBy, isReceiver, listensTo, listensToAll, type Receiver } from "./receiver.ts";
import { otherCopyHint } from "../util/copies.ts";

/** An outbox's events and receivers, indexed once at creation. */
export interface Registry {
  /** Declared events by name. */
  readonly events: ReadonlyMap<string, AnyEventDefinition>;
  /** All receivers by key, in the order in which they were listed. */
  readonly receivers: ReadonlyMap<string, Receiver>;
  /** An event's receivers in listing order, including `anyEvent` receivers. */
  receiversOf(eventName: string): readonly Receiver[];
  /** Whether it has events but no receivers, and so leaves it to a relay to route the events that it fires. */
  readonly isPlainProducer: boolean;
  /** The receiver that routes the events of plain producers. It is not listed, and needs one that is. */
  readonly router: Receiver | undefined;
  /** The receiver that runs the deliveries with this key: a listed one, or the router. */
  find(key: string): Receiver | undefined;
  /** Keys of the durable receivers. */
  readonly durableKeys: readonly string[];
  /** Keys of the ordered receivers. */
  readonly orderedKeys: readonly string[];
  /** Whether any receiver has a concurrency or rate limit. */
  readonly hasLimits: boolean;
  /**
   * Checks that each key belongs to a listed durable receiver. A mistyped key would otherwise match nothing and appear
   * to succeed.
   *
   * @throws {RangeError} naming the key and the operation, `what`
   */
  requireDurable(keys: readonly string[] | undefined, what: string): void;
  /** Like `requireDurable`, but also accepts the router's key. */
  requireRunnable(keys: readonly string[] | undefined, what: string): void;
  /** Replaces a receiver's handler, for tests. */
  replace(key: string, handler: Receiver["handler"]): void;
}

/**
 * Builds the registry.
 *
 * @throws {TypeError} for a value that is not a receiver or event, or a duplicate receiver key or event name
 */
export function buildRegistry(
  listed: readonly Receiver[],
  more: readonly AnyEventDefinition[],
  router?: Receiver,
): Registry {
  if (!Array.isArray(listed)) throw new TypeError("Cannot build the outbox: receivers must be an array");
  if (!Array.isArray(more)) throw new TypeError("Cannot build the outbox: events must be an array");
  const events = new Map<string, AnyEventDefinition>();
  const receivers = new Map<string, Receiver>();
  for (const event of more) {
    if (!isEvent(event)) {
      throw new TypeError(`Cannot build the outbox: events must hold what event() returned${otherCopyHint(event)}`);
    }
    addEvent(events, event);
  }
  for (const receiver of listed) {
    if (!isReceiver(receiver)) {
      throw new TypeError(
        `Cannot build the outbox: receivers must hold what receiver() returned${otherCopyHint(receiver)}`,
      );
    }
    if (receiver.key === router?.key) {
      throw new TypeError(`Cannot build the outbox: the receiver key "${receiver.key}" is reserved; choose another`);
    }
    const other = receivers.get(receiver.key);
    if (other === receiver) {
      throw new TypeError(`Cannot build the outbox: receiver "${receiver.key}" is listed twice`);
    }
    if (other !== undefined) {
      throw new TypeError(
        `Cannot build the outbox: two receivers have the key "${receiver.key}", one for ${
          describeEvents(other)
        } and one for ` +
          `${describeEvents(receiver)}; keys must be unique, so rename one`,
      );
    }
    receivers.set(receiver.key, receiver);
    for (const event of eventsNamedBy(receiver)) addEvent(events, event);
  }

  const listening = (name: string) =>
    [...receivers.values()].filter((receiver) => listensTo(receiver, events.get(name)!));
  // Built after all events are known, so `anyEvent` receivers also get events listed after them.
  const byEvent = new Map(events.keys().map((name) => [name, listening(name)]));
  const durableKeys = listed.filter((r) => r.policy.mode === "durable").map((r) => r.key);
  const ownRouter = listed.length > 0 ? router : undefined;
  return {
    events,
    receivers,
    receiversOf: (name) => byEvent.get(name) ?? [],
    isPlainProducer: listed.length === 0 && events.size > 0,
    router: ownRouter,
    find: (key) => receivers.get(key) ?? (key === ownRouter?.key ? ownRouter : undefined),
    durableKeys,
    orderedKeys: listed.filter((r) => r.policy.ordered).map((r) => r.key),
    hasLimits: listed.some((r) => r.policy.limits !== undefined),
    requireDurable: (keys, what) => requireAmong(durableKeys, keys, what),
    requireRunnable: (keys, what) => requireAmong(router ? [...durableKeys, router.key] : durableKeys, keys, what),
    replace: (key, handler) => {
      receivers.set(key, Object.freeze({ ...receivers.get(key)!, handler }));
      for (const name of events.keys()) byEvent.set(name, listening(name));
    },
  };
}

function requireAmong(allowed: readonly string[], keys: readonly string[] | undefined, what: string): void {
  if (keys === undefined) return;
  if (!Array.isArray(keys)) throw new TypeError(`Cannot ${what} receivers: expected a list of keys`);
  const unknown = keys.find((key) => !allowed.includes(key));
  if (unknown === undefined) return;
  throw new RangeError(`Cannot ${what} receiver "${unknown}": the outbox lists no durable receiver of that key`);
}

function addEvent(events: Map<string, AnyEventDefinition>, event: AnyEventDefinition): void {
  const other = events.get(event.name);
  if (other !== undefined && other !== event) {
    throw new TypeError(
      `Cannot build the outbox: two declarations of event "${event.name}" are listed; declare it once and import it`,
    );
  }
  events.set(event.name, event);
}

function describeEvents(receiver: Receiver): string {
  if (listensToAll(receiver)) return "every event";
  return `event ${eventsNamedBy(receiver).map(({ name }) => `"${name}"`).join(", ")}`;
}
