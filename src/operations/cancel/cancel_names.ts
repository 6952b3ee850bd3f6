/** Refuses a cancellation that names a receiver or event which does not exist, since the work would run. */
import type { OutboxSetup } from "../../core.ts";
import { isProfile, type Profile } from "../../storage/contract/applications.ts";
import { type CancelFilter, cancelQueries } from "./queries.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

type Names = Pick<CancelFilter, "receiverKeys" | "eventName">;

/**
 * A name exists if this outbox lists it, some process has recorded it, or it has a delivery to cancel. Names that the
 * outbox lists cost no query. An outbox without durable receivers cannot tell, because its relay may not have started.
 *
 * @throws {TypeError} for a name that does not exist
 */
export async function requireKnownNames(
  { registry, storage, clock }: OutboxSetup,
  { receiverKeys = [], eventName }: Names,
  within: StorageTransaction | undefined,
): Promise<void> {
  if (registry.durableKeys.length === 0) return;
  const unlistedKeys = receiverKeys.filter((key) => !registry.receivers.has(key));
  const isEventUnlisted = eventName !== undefined && !registry.events.has(eventName);
  if (unlistedKeys.length === 0 && !isEventUnlisted) return;

  const announcements = await storage.queries(applicationQueries).lastAnnouncements("background", within);
  const unannouncedKeys = unlistedKeys.filter((key) => !announcements.some((one) => one.receiverKey === key));
  if (unannouncedKeys.length === 0 && !isEventUnlisted) return;

  const profiles = (await storage.queries(applicationQueries).declarations("background", within)).filter(isProfile)
    .map(({ definition }): Profile => JSON.parse(definition));
  const requireDelivery = async (what: string, names: Names): Promise<void> => {
    if ((await storage.queries(cancelQueries).cancellable({ ...names, limit: 1 }, clock.now(), within)).length > 0) {
      return;
    }
    throw new TypeError(
      `Cannot cancel deliveries of ${what}: this outbox does not list it, no process has recorded it, and it has ` +
        "none to cancel; check its spelling, or leave it out if it was removed",
    );
  };
  for (const key of unannouncedKeys) {
    if (profiles.some(({ receivers }) => receivers.some((receiver) => receiver.key === key))) continue;
    await requireDelivery(`receiver "${key}"`, { receiverKeys: [key] });
  }
  if (isEventUnlisted && !profiles.some(({ events }) => events.includes(eventName))) {
    await requireDelivery(`event "${eventName}"`, { eventName });
  }
}
