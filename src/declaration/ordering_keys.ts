// Refuses ordered receivers whose events have no key. Those events would run in any order, such as "shipped" before
// "paid" after one retry.
import { eventsNamedBy, isIntake, listensTo, listensToAll, type Receiver } from "./receiver.ts";
import type { Registry } from "./registry.ts";

/** @throws {TypeError} for an ordered receiver that could not keep its events in order */
export function requireOrderingKeys({ events, receivers }: Registry): void {
  // SQL can give a key to an event that declares none. Each event is then checked when it is fired.
  if (receivers.values().some(isIntake)) return;
  for (const receiver of receivers.values()) {
    if (!receiver.policy.ordered || publishesAll(receiver)) continue;
    const received = [...events.values()].filter((event) => listensTo(receiver, event));
    const keyless = received.filter(({ key }) => key === undefined);
    if (keyless.length === 0 || !needsEveryKey(receiver) && keyless.length < received.length) continue;
    throw new TypeError(`Cannot build the outbox: ${describeMissingKey(receiver, keyless[0]!.name)}`);
  }
}

/**
 * Checks that an event without a key may go to its receivers.
 *
 * @throws {TypeError} if one of them needs a key
 */
export function requireNoKeyNeeded(eventName: string, receivers: readonly Receiver[]): void {
  const receiver = receivers.find(needsEveryKey);
  if (receiver !== undefined) throw new TypeError(`Cannot fire the event: ${describeMissingKey(receiver, eventName)}`);
}

/** A publisher, or a receiver of every event, takes unrelated events. It orders those that have a key. */
export function needsEveryKey(receiver: Receiver): boolean {
  return receiver.policy.ordered && receiver.policy.publishes === undefined && eventsNamedBy(receiver).length > 0;
}

/** Whether an event's declaration derives a key, and one of its receivers is ordered by it. */
export function ordersByDeclaredKey({ events, receiversOf }: Registry, eventName: string): boolean {
  return events.get(eventName)?.key !== undefined && receiversOf(eventName).some(({ policy }) => policy.ordered);
}

/** Such a publisher is ordered by default, in case any event has a key. */
function publishesAll(receiver: Receiver): boolean {
  return receiver.policy.publishes !== undefined && listensToAll(receiver);
}

function describeMissingKey({ key }: Receiver, eventName: string): string {
  return `receiver "${key}" is ordered, but event "${eventName}" has no key to order it by; give event() the option ` +
    "key, as in { key: (order) => `order-${order.id}` }, or remove ordered";
}
