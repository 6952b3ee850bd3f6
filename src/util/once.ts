import { stateOf } from "./resettable_state.ts";

const createTopics = (): Set<string> => new Set();

/**
 * Whether this is the first call with this owner and topic, so that a warning is logged once. The owner is usually an
 * outbox, because two outboxes in one process can each have the same problem.
 */
export function isFirstTime(owner: object, topic: string): boolean {
  const seen = stateOf(owner, createTopics);
  if (seen.has(topic)) return false;
  seen.add(topic);
  return true;
}
