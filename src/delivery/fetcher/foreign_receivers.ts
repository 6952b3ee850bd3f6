import { type Core, DEFAULT_APP, type OutboxSetup } from "../../core.ts";
import {
  type DeclarationRecord,
  isProfile,
  type LastAnnouncement,
  type Profile,
} from "../../storage/contract/applications.ts";
import { isRoutingKey } from "../../storage/contract/routing.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

const log = logger(["relay"]);

/** Returns those of the unserved receivers that this process may orphan, and warns of the others. */
export async function withoutForeignReceivers(core: OutboxSetup, unserved: readonly string[]): Promise<string[]> {
  if (unserved.length === 0) return [];
  const owners = await readForeignReceivers(core, "relay");
  for (const receiver of unserved) {
    if (!owners.has(receiver)) continue;
    warnOnce(core, "left to another app", receiver, () => {
      const app = owners.get(receiver)!;
      log.warn(
        `deliveries to {receiver} wait for ${describeOwner(app)}, which uses the same tables and has not run lately. ` +
          "Give each application its own schema or prefix. If that one is gone, cancel them",
        { receiver, app },
      );
    });
  }
  return unserved.filter((receiver) => !owners.has(receiver));
}

/** Names an owner in a log message that has the property `app`. */
export function describeOwner(app: string): string {
  return app === DEFAULT_APP ? "an application without a name" : "app {app}";
}

/** Reads what `ownersOfForeignReceivers` needs, and calls it. */
export async function readForeignReceivers(
  core: OutboxSetup,
  route: "relay" | "background",
  within?: StorageTransaction,
): Promise<Map<string, string>> {
  const announcements = await core.storage.queries(applicationQueries).lastAnnouncements(route, within);
  const declarations = core.identity.app === DEFAULT_APP
    ? await core.storage.queries(applicationQueries).declarations(route, within)
    : [];
  return ownersOfForeignReceivers(core, announcements, declarations);
}

/**
 * Finds the receivers that belong to other applications on the same tables, and returns each one's application. Their
 * silence proves nothing, because such an application may run from a scheduler, so this one must not orphan their rows.
 *
 * Two processes that both have the default name count as different applications if they have no event in common.
 */
export function ownersOfForeignReceivers(
  { identity: { app }, registry }: Pick<Core, "identity" | "registry">,
  announcements: readonly LastAnnouncement[],
  declarations: readonly DeclarationRecord[],
): Map<string, string> {
  const owners = foreignReceivers(announcements, app);
  if (app !== DEFAULT_APP || registry.events.size === 0) return owners;
  const { own = [], other = [] } = Object.groupBy(
    declarations.filter((one) => isProfile(one) && one.app === app).map((one) => JSON.parse(one.definition) as Profile),
    ({ events }) => events.some((name) => registry.events.has(name)) ? "own" : "other",
  );
  const keysOf = (profiles: Profile[]) => new Set(profiles.flatMap(({ receivers }) => receivers.map(({ key }) => key)));
  for (const key of keysOf(other).difference(keysOf(own))) if (!owners.has(key)) owners.set(key, DEFAULT_APP);
  return owners;
}

/**
 * Finds the receivers of applications with another name than `app`, and returns each one's application.
 *
 * A receiver belongs to the application that announced it last. The exception is one that `app` has listed too, and
 * that the other has dropped since: a web process and its worker may have different names, and remove a receiver
 * together.
 */
export function foreignReceivers(announcements: readonly LastAnnouncement[], app: string): Map<string, string> {
  // The intake and the router are announced under apps of their own names, which are no applications.
  const newestFirst = announcements.filter((one) => !isRoutingKey(one.app))
    .sort((a, b) => Number(b.lastSeen - a.lastSeen));
  const byApp = Map.groupBy(newestFirst, (one) => one.app);
  const owners = new Map<string, string>();
  for (const [key, ofReceiver] of Map.groupBy(newestFirst, (one) => one.receiverKey)) {
    const own = ofReceiver.find((one) => one.app === app);
    const owner = ofReceiver.find((one) => {
      const isStillListed = one.lastSeen === byApp.get(one.app)![0]!.lastSeen;
      return own === undefined || one.lastSeen > own.lastSeen && isStillListed;
    });
    if (owner !== undefined) owners.set(key, owner.app);
  }
  return owners;
}
