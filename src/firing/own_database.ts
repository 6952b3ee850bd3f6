// Detects a transaction that was joined with the outbox of a different database. The event would be stored in the
// transaction's database, and the outbox, not finding it in its own, would skip the post-commit work. Only outboxes
// with a name check for this, at the cost of one statement per join.
import type { Core } from "../core.ts";
import type { StorageTransaction } from "../storage/contract/storage.ts";
import { trackInBackground } from "../util/background.ts";
import { realTimers } from "../util/clock.ts";
import { errorType, logger } from "../util/log.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { withTimeout } from "../util/timeout.ts";
import { backendOf } from "./open_joins.ts";

const log = logger(["firing"]);

/** After this long, the outbox's own query may be waiting for the connection that the caller holds. */
export const WAIT_MS = 1000;

const databaseIds = new WeakMap<Core, string | undefined>();

/**
 * Checks that a joined transaction is on the outbox's database. If that is not known in time, the fire goes ahead and a
 * mismatch is logged.
 *
 * @throws {TypeError} if it is on another
 */
export async function requireOwnDatabase(core: Core, joined: StorageTransaction): Promise<void> {
  const { operations, address } = core.storage;
  const theirs = await operations.databaseId(backendOf(joined));
  if (theirs === undefined || theirs === databaseIds.get(core)) return;
  // Read the outbox's database id again before refusing, since a restart or a failover changes it.
  const differs = operations.databaseId().then((ours) => {
    databaseIds.set(core, ours);
    return ours !== undefined && ours !== theirs;
  });
  const verdict = await withTimeout(differs, WAIT_MS, () => undefined, realTimers).catch(() => undefined);
  if (verdict === true) {
    throw new TypeError(
      `Cannot fire in outbox "${core.name}": the joined transaction is not on its database, ${address}; ` +
        `join it with the outbox of the database that it was opened on`,
    );
  }
  if (verdict === false) return;
  const reported = withOutboxName(core.name, () =>
    differs.then(
      (isForeign) =>
        isForeign && log.error(
          "a joined transaction was on another database; its events are stored there, and their on-commit receivers are skipped",
        ),
      (error) => log.debug("could not identify the database ({error})", { error: errorType(error) }),
    ));
  trackInBackground(core.background, reported);
}
