import type { Core } from "../core.ts";
import type { EndedFilter, EndedRecord, EndedStatus } from "../storage/operations.ts";
import { scansOf } from "./filters.ts";
import { hasFingerprint } from "./fingerprint.ts";

const PAGE_ROWS = 500;

/** Filters for dead, orphaned or cancelled deliveries. */
export interface EndedSelection {
  readonly status: EndedStatus;
  readonly receivers?: readonly string[] | undefined;
  readonly target?: string | undefined;
  readonly deliveryIds?: readonly string[] | undefined;
  readonly fingerprint?: string | undefined;
}

/**
 * Yields matching rows in pages. Filtering by target or fingerprint can leave a page empty.
 *
 * @throws the signal's reason when it has aborted before a read
 */
export async function* endedPages(
  core: Core,
  selection: EndedSelection,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly EndedRecord[]> {
  const { status, receivers, target, deliveryIds, fingerprint } = selection;
  for (const filter of scansOf(receivers, deliveryIds)) {
    let after: EndedFilter["after"];
    for (;;) {
      signal?.throwIfAborted();
      const rows = await core.storage.operations.ended({ ...filter, status, after, limit: PAGE_ROWS });
      const last = rows.at(-1);
      if (last === undefined) break;
      yield rows.filter((row) =>
        (receivers === undefined || receivers.includes(row.receiverKey)) &&
        (target === undefined || row.target === target) &&
        (fingerprint === undefined || hasFingerprint(row.lastError, fingerprint))
      );
      if (rows.length < PAGE_ROWS) break;
      after = { receiverKey: last.receiverKey, id: last.id };
    }
  }
}
