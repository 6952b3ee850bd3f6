import type { Core } from "../../core.ts";
import { deliveryPageQueries, type EndedRecord } from "../../storage/sql/queries/delivery_pages.ts";
import type { EndedStatus } from "../../storage/contract/states.ts";
import { BATCH_ROWS, pagesOf, scansOf } from "./filters.ts";
import { fingerprintOf } from "./fingerprint.ts";
import { unmask } from "./references.ts";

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
  core: Pick<Core, "storage" | "clock">,
  selection: EndedSelection,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly EndedRecord[]> {
  const { status, receivers, target, deliveryIds, fingerprint } = await unmask(core, selection, "select deliveries");
  for (const filter of scansOf(receivers, deliveryIds)) {
    const read = (last: EndedRecord | undefined) => {
      const after = last && { receiverKey: last.receiverKey, id: last.id };
      return core.storage.queries(deliveryPageQueries).ended({ ...filter, status, after, limit: BATCH_ROWS });
    };
    for await (const rows of pagesOf(read, signal)) {
      yield rows.filter((row) =>
        (receivers === undefined || receivers.includes(row.receiverKey)) &&
        (target === undefined || row.target === target) &&
        (fingerprint === undefined || fingerprintOf(row.lastError) === fingerprint)
      );
    }
  }
}
