// Lets a built-in broker know the topics that its publishers declare, before it has been asked to send to each.

import type { Broker } from "./broker.ts";

const topicsByBroker = new WeakMap<Broker, Set<string>>();

/** Records topics that a publisher sends to through this broker. */
export function addDeclaredTopics(broker: Broker, topics: readonly string[]): void {
  topicsByBroker.set(broker, new Set([...declaredTopicsOf(broker), ...topics]));
}

/** Omits the topics that a function chooses, and those of publishers that were given a wrapper of the broker. */
export function declaredTopicsOf(broker: Broker): ReadonlySet<string> {
  return topicsByBroker.get(broker) ?? new Set();
}
