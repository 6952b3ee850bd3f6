import type { OutboxSetup } from "../core.ts";
import { type LaneSelection, lanesOf, receiversOf, servesLane } from "../delivery/lanes.ts";
import { liveRelays } from "../operations/monitor/workers.ts";
import { realSleep } from "../util/clock.ts";
import { shellWord } from "../util/command_line.ts";
import { errorType, logger } from "../util/log.ts";

const log = logger(["relay"]);

/** Long enough for a relay that starts at about the same time to write its first heartbeat. */
const STARTUP_MS = 15_000;

/**
 * Warns once, shortly after a relay starts, about each lane (a named group of receivers) that no running relay serves.
 * A relay serves only the default lane unless told otherwise, so such deliveries could wait unnoticed. Never rejects.
 *
 * @param stopped aborts when the relay is told to stop, which ends the wait without a check
 * @param ended aborts when the relay ends for any reason, such as its last pass
 */
export async function warnOfUnservedLanes(
  core: OutboxSetup,
  served: LaneSelection,
  stopped: AbortSignal,
  ended: AbortSignal,
  startupMs: number = STARTUP_MS,
): Promise<void> {
  const others = lanesOf(core.registry).filter((lane) =>
    !servesLane(served, lane) && receiversOf(core.registry, lane).length > 0
  );
  if (others.length === 0) return;
  await realSleep(startupMs, ended);
  if (stopped.aborted) return;
  const { storage, clock } = core;
  try {
    const relays = await liveRelays(storage, clock.now());
    for (const lane of others) {
      if (relays.some(({ app, lanes }) => app === core.identity.app && lanes.includes(lane))) continue;
      // After a short run, other relays may have no heartbeat yet, so only waiting work counts as evidence.
      if (ended.aborted && await storage.nextDue(receiversOf(core.registry, lane), clock.now()) !== 0) continue;
      log.warn(
        "found no running relay that serves lane {lane}; unless a scheduled job delivers it, start one with " +
          "{option}, or serve every lane with --all-lanes (in runRelay, lane: null)",
        { lane, option: `--lane ${shellWord(lane)}` },
      );
    }
  } catch (error) {
    log.debug("could not check for unserved lanes ({error})", { error: errorType(error) });
  }
}
