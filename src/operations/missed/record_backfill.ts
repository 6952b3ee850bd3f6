/**
 * Records how much of a doubtful gap a backfill has covered. The deliveries cannot show that, because those events may
 * still have none. Neither function rejects, since the backfill does not depend on this.
 */
import type { OutboxSetup } from "../../core.ts";
import { errorType, logger } from "../../util/log.ts";
import { BACKFILLED, type Listing } from "./listings.ts";
import { type Gap, MissedEventSearch } from "./search.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

const log = logger(["operations"]);
const SEARCH_LIMIT_MS = 5_000;

/** Call this before the backfill, whose deliveries hide a gap until they succeed and are deleted. */
export async function doubtfulGaps(
  core: OutboxSetup,
  receiverKey: string,
  eventNames: readonly string[],
): Promise<Gap[]> {
  const applies = (listing: Listing): boolean =>
    listing.doubt !== undefined && listing.receiverKey === receiverKey && eventNames.includes(listing.eventName);
  try {
    const search = await MissedEventSearch.load(core);
    if (search.listings.some(applies)) await search.run(SEARCH_LIMIT_MS);
    return search.gaps.filter(({ listing }) => applies(listing));
  } catch (error) {
    logFailure(error);
    return [];
  }
}

/** Marks the gaps that start between these event ids as repaired up to the second. */
export async function recordBackfill(
  core: OutboxSetup,
  gaps: readonly Gap[],
  from: string,
  upTo: string,
): Promise<void> {
  const rows = gaps.filter(({ above }) => from <= above && above < upTo)
    .map(({ listing }) => ({ kind: BACKFILLED, name: listing.name, definition: JSON.stringify({ upTo }) }));
  if (rows.length === 0) return;
  await core.storage.queries(applicationQueries).declare(core.identity.app, rows, core.clock.now()).catch(logFailure);
}

function logFailure(error: unknown): void {
  log.debug("could not record the backfill ({error})", { error: errorType(error) });
}
