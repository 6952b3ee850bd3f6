import type { OutboxSetup } from "../core.ts";
import { readForeignReceivers } from "../delivery/fetcher/foreign_receivers.ts";
import { INTAKE_ADVICE, INTAKE_KEY } from "../storage/contract/intake.ts";
import { ROUTER_KEY } from "../storage/contract/routing.ts";
import { logger } from "../util/log.ts";
import { hasWarned, warnOnce } from "../util/once.ts";
import { roundMsOf } from "../maintenance/tasks.ts";
import { announcerOf } from "../announcing/announcer.ts";

const log = logger(["relay"]);

/** Longer than the minute between a relay's announcements. */
const UNLISTED_AFTER_MS = 90_000;

/** How often to call `warnOfUnlistedReceivers`, so that it warns within two minutes. */
export const UNLISTED_CHECK_MS = 20_000;

/** Warns once about each receiver whose deliveries are on their way to being orphaned, as after a rollback. */
export async function warnOfUnlistedReceivers(core: OutboxSetup): Promise<void> {
  const { storage, registry, clock } = core;
  // After an outage, other processes need time to announce their receivers again.
  if (announcerOf(core).announcingForMs < roundMsOf(core.settings) / 2) return;
  const unlisted =
    (await storage.unlistedReceivers([...registry.durableKeys, ROUTER_KEY], UNLISTED_AFTER_MS, clock.now()))
      .filter((key) => !hasWarned(core, "unlisted", key));
  if (unlisted.length === 0) return;
  const foreign = await readForeignReceivers(core, "relay");
  for (const receiver of unlisted) {
    warnOnce(core, "unlisted", receiver, () => {
      // Tested in here, so that such a receiver is looked up only once.
      if (foreign.has(receiver)) return;
      const advice = receiver === INTAKE_KEY
        ? INTAKE_ADVICE
        : "Deploy a release that lists it, or cancel them; otherwise they are orphaned after orphanAfter";
      log.warn(`deliveries of receiver {receiver} are waiting, and no running process lists it. ${advice}`, {
        receiver,
      });
    });
  }
}
