import type { OutboxSetup } from "../core.ts";
import { hasSqlState } from "../storage/connection/errors.ts";
import { UNLIMITED_MS } from "../util/duration.ts";
import { errorType, logger } from "../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../util/once.ts";
import { timeoutOf } from "../delivery/attempt/attempt.ts";

const log = logger(["storage"]);

const INSUFFICIENT_PRIVILEGE = "42501";

/**
 * A periodic task of the relay. A process that freezes in the middle of a statement can leave its database session
 * holding the lock on a delivery, which no other relay can then claim. This asks the storage to end such sessions once
 * they have outlasted their receiver's timeout.
 */
export async function endStalled(core: OutboxSetup): Promise<void> {
  const { registry, storage } = core;
  const keys = registry.router ? [...registry.durableKeys, registry.router.key] : registry.durableKeys;
  const limits = keys.map((key) => {
    // The same timeout that the receiver's transactions set on the server.
    return [key, timeoutOf(core.settings, registry.find(key)) ?? UNLIMITED_MS];
  });
  if (limits.length > 0) await logEndedSessions(storage.endStalled(Object.fromEntries(limits)));
}

/** Logs how many sessions were ended. Errors are not thrown, because the check repeats within a minute. */
export async function logEndedSessions(ending: Promise<number>): Promise<void> {
  try {
    const count = await ending;
    if (count > 0) log.warn("ended {count} stalled sessions that held row locks", { count });
  } catch (error) {
    const details = { error: errorType(error) };
    if (!hasSqlState(error, INSUFFICIENT_PRIVILEGE)) {
      return log.debug("could not check for stalled sessions ({error})", details);
    }
    warnOnce(THIS_PROCESS, "stalled sessions", null, () => {
      log.warn(
        "cannot end the sessions of frozen workers ({error}), which would keep their locks; " +
          "let this role read pg_stat_activity and pg_locks, and execute pg_terminate_backend",
        details,
      );
    });
  }
}
