const seenByOwner = new WeakMap<object, Set<string>>();

/**
 * Whether this is the first call with this owner and topic, so that a warning is logged once. The owner is usually an
 * outbox, because two outboxes in one process can each have the same problem.
 */
export function isFirstTime(owner: object, topic: string): boolean {
  const seen = seenByOwner.get(owner) ?? new Set();
  if (seen.has(topic)) return false;
  seenByOwner.set(owner, seen.add(topic));
  return true;
}
