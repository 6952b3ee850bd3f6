/** Keeps a recovery operation that names no receiver away from other applications' deliveries on the same tables. */
import { type Core, DEFAULT_APP, type OutboxSetup } from "../../core.ts";
import { describeOwner, readForeignReceivers } from "../../delivery/fetcher/foreign_receivers.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { overlaps, profilesIn, type StoredProfile } from "../../announcing/declarations.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";
import type { Registry } from "../../declaration/registry.ts";

const log = logger(["operations"]);

/** The filters by which a caller can ask for any application's deliveries. */
export interface NamingFilters {
  readonly receivers?: readonly string[];
  readonly deliveryIds?: readonly string[];
  readonly eventIds?: readonly string[];
}

/** Leaves other applications' deliveries out of the pages, unless the filters name them. */
export async function* withoutForeignDeliveries<Row extends { readonly receiverKey: string }>(
  core: OutboxSetup,
  operation: string,
  pages: AsyncIterable<readonly Row[]>,
  filters: NamingFilters,
): AsyncGenerator<readonly Row[]> {
  if (namesDeliveries(filters) || !standsForApplication(core.registry)) return yield* pages;
  let owners: ReadonlyMap<string, string> | undefined;
  for await (const page of pages) {
    const unlisted = new Set(page.map((row) => row.receiverKey).filter((key) => !core.registry.receivers.has(key)));
    if (unlisted.size > 0) owners ??= await readForeignReceivers(core, "background");
    const foreign = new Set(unlisted.values().filter((key) => owners!.has(key)));
    for (const receiver of foreign) {
      const app = owners!.get(receiver)!;
      warnOnce(core, `${operation} of another app`, receiver, () => {
        log.warn(
          `did not ${operation} of receiver {receiver}, which belongs to ${describeOwner(app)}. To include them, ` +
            "use that application's outbox, or give their ids",
          { receiver, app },
        );
      });
    }
    yield page.filter((row) => !foreign.has(row.receiverKey));
  }
}

/** The receivers of other applications that an operation with these filters must leave alone. */
export async function receiversToSpare(
  core: OutboxSetup,
  filters: NamingFilters,
  within: StorageTransaction | undefined,
): Promise<string[]> {
  if (namesDeliveries(filters) || !standsForApplication(core.registry)) return [];
  const owners = await readForeignReceivers(core, "background", within);
  return [...owners.keys()].filter((key) => !core.registry.receivers.has(key));
}

/**
 * @param filters null for an operation that cannot name receivers
 * @throws {TypeError} if neither the outbox nor the filters say which of several applications is meant
 */
export async function requireOneApplication(
  core: Pick<Core, "storage" | "registry">,
  operation: string,
  filters: NamingFilters | null,
  within?: StorageTransaction,
): Promise<void> {
  if (namesDeliveries(filters ?? {}) || standsForApplication(core.registry)) return;
  const queries = core.storage.queries(applicationQueries);
  const profiles = profilesIn(
    await queries.declarations("background", within),
    await queries.lastAnnouncements("background", within),
  ).filter(({ receivers, events, isRetentionSet }) => receivers.length > 0 || isRetentionSet && events.length > 0);
  if (profiles.length === 0 || profiles.some((whole) => profiles.every((part) => mayBeOne(part, whole)))) return;
  throw new TypeError(
    `Cannot ${operation}: several applications use these tables; ${filters ? "name the receivers, or " : ""}` +
      "use one application's outbox, which a command takes from the module that you name",
  );
}

function namesDeliveries({ receivers, deliveryIds, eventIds }: NamingFilters): boolean {
  return (receivers ?? deliveryIds ?? eventIds) !== undefined;
}

/** False for the outbox of a command without a module. */
function standsForApplication(registry: Registry): boolean {
  return registry.durableKeys.length > 0;
}

function mayBeOne(part: StoredProfile, whole: StoredProfile): boolean {
  const sharesEvent = part.events.some((event) => whole.events.includes(event));
  // A plain producer may belong to any application that has its events, but cannot show that two of those are one.
  if (part.receivers.length === 0) return sharesEvent || part.app === whole.app && part.app !== DEFAULT_APP;
  if (whole.receivers.length === 0) return false;
  if (part.app !== whole.app) return overlaps(part, whole);
  return part.app !== DEFAULT_APP || sharesEvent;
}
