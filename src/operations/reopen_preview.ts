// Previews for backfill and replay. Their deliveries may not exist yet, so they are identified by content instead of id.
import type { Core } from "../core.ts";
import type { NewDelivery } from "../storage/records.ts";
import type { Reopened, Reopening } from "../storage/storage.ts";
import { scopeOf } from "./preview.ts";

/** In a confirmed run, drops the deliveries that were not previewed. */
export function onlyPreviewed(deliveries: NewDelivery[], options: object): NewDelivery[] {
  const { confirmed } = scopeOf(options);
  return confirmed ? deliveries.filter((delivery) => confirmed.includes(keyOf(delivery))) : deliveries;
}

/**
 * Counts what a reopen would do. A preview also records the deliveries that it would change: one that is still owed must
 * be left out, or it would run again if it finished before the confirmation.
 *
 * @param changesOf how many of the counted deliveries the operation changes
 */
export async function countChanges(
  { storage }: Core,
  batch: readonly Reopening[],
  changesOf: (counts: Reopened) => number,
  options: object,
): Promise<Reopened> {
  const { record } = scopeOf(options);
  if (record === undefined) return await storage.operations.countReopen(batch);
  // The storage only counts, so a mixed list is halved until all or none of its deliveries change.
  const bisect = async (part: readonly NewDelivery[]): Promise<Reopened> => {
    const counts = await storage.operations.countReopen(
      part.map((one) => ({ eventId: one.eventId, deliveries: [one] })),
    );
    const changes = changesOf(counts);
    if (changes === part.length) part.map(keyOf).forEach(record);
    if (changes === part.length || changes === 0) return counts;
    const [a, b] = [await bisect(part.slice(0, part.length >> 1)), await bisect(part.slice(part.length >> 1))];
    return { reopened: a.reopened + b.reopened, added: a.added + b.added };
  };
  // The deliveries of one destination tend to share a status.
  return await bisect(batch.flatMap(({ deliveries }) => deliveries).sort((a, b) => keyOf(a) < keyOf(b) ? -1 : 1));
}

function keyOf({ receiverKey, target, eventId }: NewDelivery): string {
  return JSON.stringify([receiverKey, target, eventId]);
}
