// Previews (see `shared/preview.ts`) for backfill and replay. Their deliveries may not exist yet, so each is identified
// by its receiver, target and event instead of an id.
import type { NewDelivery, Reopened, Reopening } from "../../storage/contract/records.ts";
import type { Instant } from "../../util/instant.ts";
import { scopeOf } from "../shared/preview.ts";
import { replayQueries } from "./queries.ts";
import type { Backend } from "../../storage/contract/backend.ts";

type DeliveryIdentity = Pick<NewDelivery, "receiverKey" | "target" | "eventId">;

/** In a confirmed run, drops the deliveries that were not previewed. */
export function onlyPreviewed(deliveries: NewDelivery[], options: object): NewDelivery[] {
  return deliveries.filter((delivery) => isPreviewed(delivery, options));
}

/** False in a confirmed run if the delivery was not previewed, or was settled after the preview. */
export function isPreviewed(delivery: DeliveryIdentity, options: object, settledAt?: Instant): boolean {
  return scopeOf(options).confirmed?.includes(keyOf(delivery), settledAt) ?? true;
}

/**
 * Counts what a reopen would do. A preview also records the deliveries that it would change: one that is still owed
 * must be left out, or it would run again if it finished before the confirmation.
 *
 * @param changesOf how many of the counted deliveries the operation changes
 */
export async function countChanges(
  storage: Backend,
  batch: readonly Reopening[],
  changesOf: (counts: Reopened) => number,
  options: object,
): Promise<Reopened> {
  const { record } = scopeOf(options);
  if (record === undefined) return await storage.queries(replayQueries).countReopen(batch);
  // The storage says how many deliveries would change, but not which. To find them, halve the list until all or none of
  // a part would change. If 2 of [a, b, c, d] would, and both of [a, b], then a and b are recorded.
  const bisect = async (part: readonly NewDelivery[]): Promise<Reopened> => {
    const counts = await storage.queries(replayQueries).countReopen(
      part.map((one) => ({ eventId: one.eventId, deliveries: [one] })),
    );
    const changes = changesOf(counts);
    if (changes === part.length) part.map(keyOf).forEach(record);
    if (changes === part.length || changes === 0) return counts;
    const [a, b] = [await bisect(part.slice(0, part.length >> 1)), await bisect(part.slice(part.length >> 1))];
    return { reopened: a.reopened + b.reopened, added: a.added + b.added };
  };
  // Sorting by receiver and target saves queries, because the deliveries of one destination tend to share a status.
  return await bisect(batch.flatMap(({ deliveries }) => deliveries).sort((a, b) => keyOf(a) < keyOf(b) ? -1 : 1));
}

function keyOf({ receiverKey, target, eventId }: DeliveryIdentity): string {
  return JSON.stringify([receiverKey, target, eventId]);
}
