/**
 * Stores the time of each receiver's last success, from which `quietReceivers` reports those that have gone quiet. The
 * delivery rows alone cannot show it: they are pruned, and without `keepSettled` a success deletes its row at once.
 */
import type { Core, OutboxSetup } from "../../core.ts";
import { errorType, logger } from "../../util/log.ts";
import { stateOf } from "../../util/resettable_state.ts";
import { deletesSuccessesOf } from "../../announcing/declarations.ts";
import { trackWrite } from "../../util/background.ts";
import { successQueries } from "../../storage/sql/queries/successes.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

const log = logger(["operations"]);
/** Minimum interval between `recordSuccess`'s writes per receiver, and so their maximum staleness. */
const SUCCESS_INTERVAL_MS = 60_000;

const createWriteTimes = (): Map<string, number> => new Map();

/**
 * Records a success that leaves no row. It writes at most once a minute for each receiver, which is exact for quiet
 * receivers and cheap for busy ones. The write runs in the background.
 */
export function recordSuccess(
  core: OutboxSetup & Pick<Core, "background" | "housekeeping">,
  receiverKey: string,
): void {
  const { clock } = core;
  const notedAt = stateOf(core, createWriteTimes);
  const at = clock.monotonic();
  if (at - (notedAt.get(receiverKey) ?? -Infinity) < SUCCESS_INTERVAL_MS) return;
  notedAt.set(receiverKey, at);
  const writing = writeSuccess(core, receiverKey).catch((error) => {
    // The next success tries again.
    notedAt.delete(receiverKey);
    logFailure(error);
  });
  trackWrite(core, writing);
}

async function writeSuccess({ storage, clock, registry, identity }: OutboxSetup, receiverKey: string): Promise<void> {
  await storage.queries(successQueries).rememberSuccess(receiverKey, clock.now());
  if (registry.receivers.get(receiverKey)?.policy.site !== "task") return;
  // A task worker declares nothing else, and its successes must not be taken for missed events.
  await storage.queries(applicationQueries).declare(identity.app, [deletesSuccessesOf(receiverKey)], clock.now()).catch(
    logFailure,
  );
}

/** Saves the last successes that the delivery rows show. If that fails, the next query just reads more rows. */
export async function checkpointSuccesses({ storage, clock }: Pick<Core, "storage" | "clock">): Promise<void> {
  await storage.queries(successQueries).rememberSuccesses(clock.now()).catch(logFailure);
}

function logFailure(error: unknown): void {
  log.debug("could not record the last successes ({error})", { error: errorType(error) });
}
