// Refuses a transaction that was joined with the outbox of a different database. Its events would be stored in the
// transaction's database, where this outbox never looks for them.
//
// PGlite, and an ORM on a `pg` pool of one, cannot be checked while their only connection is in a transaction.
import type { Core } from "../core.ts";
import { otherDatabaseError } from "../storage/connection/other_database.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { trackInBackground } from "../util/background.ts";
import { realTimers } from "../util/clock.ts";
import { errorType, logger } from "../util/log.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { completesWithin } from "../util/timeout.ts";
import { unwrapped } from "./open_joins.ts";

const log = logger(["firing"]);

/** After this long, the outbox's own query may be waiting for the connection that the caller holds, as in a pooler. */
export const WAIT_MS = 2000;

/** What is known about a database that joined transactions were on. */
interface Verdict {
  /** As of the last answer. Undefined before the first. */
  isOwn?: boolean;
  /** Whether a transaction went ahead before the first answer. */
  wasLetThrough?: boolean;
  /** While the outbox's database is being asked: resolves with its answer, or after `WAIT_MS`. */
  waiting?: Promise<unknown> | undefined;
}

/** By database id. A restart or a failover changes the id, and so adds an entry. */
const verdicts = new WeakMap<Core, Map<string, Verdict>>();

/**
 * Returns the error for a joined transaction that is on another database. The outbox asks its own database for its id
 * only until a transaction has matched it. If no answer comes in time, the last verdict stands, or else there is none.
 */
export async function findOtherDatabase(core: Core, joined: StorageTransaction): Promise<TypeError | undefined> {
  // The transaction may have failed or ended, which its own statements report.
  const id = await core.storage.databaseId(unwrapped(joined)).catch(() => undefined);
  if (id === undefined) return undefined;
  const verdict = verdictOn(core, id);
  if (verdict.isOwn) return undefined;
  // If the callers hold every connection, the answer cannot come before they commit, and waiting would stall the pool.
  const canWait = !core.storage.pool?.mayBeFilledBy?.(unwrapped(joined));
  verdict.waiting ??= compare(core, id, verdict);
  if (canWait) await verdict.waiting;
  verdict.wasLetThrough ||= verdict.isOwn === undefined;
  return verdict.isOwn === false ? otherDatabaseError(core.storage.address) : undefined;
}

function verdictOn(core: Core, id: string): Verdict {
  if (!verdicts.has(core)) verdicts.set(core, new Map());
  const byId = verdicts.get(core)!;
  if (!byId.has(id)) byId.set(id, {});
  return byId.get(id)!;
}

function compare(
  core: Pick<Core, "name" | "storage" | "background">,
  theirs: string,
  verdict: Verdict,
): Promise<unknown> {
  const answered = withOutboxName(core.name, () =>
    core.storage.databaseId().then((ours) => {
      // A proxy may send the outbox's reads to a replica, which cannot say what its primary's id is.
      verdict.isOwn = ours === undefined || ours === theirs;
      if (verdict.isOwn || !verdict.wasLetThrough) return;
      verdict.wasLetThrough = false;
      log.error(
        "a joined transaction was on another database; its events are stored there, and later ones are refused",
      );
    }, (error) => log.debug("could not identify the database ({error})", { error: errorType(error) })))
    .finally(() => verdict.waiting = undefined);
  trackInBackground(core.background, answered);
  return completesWithin(answered, WAIT_MS, realTimers);
}
