import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { unavailable } from "./errors.ts";

const log = logger(["storage"]);

const ADVICE = "look for handlers or requests that hold one connection while they wait for a second, and lower " +
  "concurrency or raise the pool's size";

/**
 * The error for a request that timed out while the application's shared pool had no connection for it. Also warns,
 * because a relay logs only that the database gave no reply. That may be true as well, so the cause stays an outage.
 */
export function fullPoolError(pool: object, what: string, address: string, error: unknown): Error {
  warnOnce(pool, "full pool", null, () => {
    log.warn(`every connection of the shared pool stays in use; unless {address} is down, ${ADVICE}`, { address });
  });
  const message = `Cannot ${what}: no answer in time from the database at ${address}, and every connection of the ` +
    `shared pool is in use; unless the database is down, ${ADVICE}`;
  return Object.assign(unavailable("noReply", message, address, error), { code: "ETIMEDOUT" });
}
