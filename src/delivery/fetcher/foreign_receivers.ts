import type { Core } from "../../core.ts";
import type { LastAnnouncement } from "../../storage/contract/applications.ts";
import { INTAKE_KEY } from "../../storage/contract/intake.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";

const log = logger(["relay"]);

/** Returns those of the unserved receivers that this process may orphan, and warns of the others. */
export async function withoutForeignReceivers(core: Core, unserved: readonly string[]): Promise<string[]> {
  if (unserved.length === 0) return [];
  const owners = foreignReceivers(await core.storage.applications.lastAnnouncements("relay"), core.identity.app);
  for (const receiver of unserved) {
    if (!owners.has(receiver)) continue;
    warnOnce(core, "left to another app", receiver, () => {
      log.warn(
        "deliveries to {receiver} wait for app {app}, which uses the same tables and has not run lately. Give each " +
          "application its own schema or prefix. If that one is gone, cancel them",
        { receiver, app: owners.get(receiver) },
      );
    });
  }
  return unserved.filter((receiver) => !owners.has(receiver));
}

/**
 * Finds the receivers that belong to other applications on the same tables, and returns each one's application. Their
 * silence proves nothing, because such an application may run from a scheduler, so `app` must not orphan their rows.
 *
 * A receiver belongs to the application that announced it last. The exception is one that `app` has listed too, and
 * that the other has dropped since: a web process and its worker may have different names, and remove a receiver
 * together.
 */
export function foreignReceivers(announcements: readonly LastAnnouncement[], app: string): Map<string, string> {
  // The intake and the router are announced under apps of their own names, which are no applications.
  const newestFirst = announcements.filter((one) => one.app !== INTAKE_KEY && one.app !== ROUTER_KEY)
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
