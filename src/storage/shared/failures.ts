import type { NewFailure } from "../failures.ts";
import type { Burial, InboxSettlement, Parking } from "../inbox.ts";
import type { Settlement } from "../settlement.ts";

/** The most entries in a row's attempt history. */
export const MAX_FAILURES = 10;

/** The earliest entries are never dropped: they show how the trouble began. */
export const FIRST_FAILURES_KEPT = 2;

/**
 * An assignment that changes nothing. Settlements need this column, so claims name it too: on a schema that lacks it,
 * they fail before a handler has run. Unlike a version check, this costs no query and needs no migration records.
 */
export const REQUIRE_FAILURES_COLUMN = "failures = failures";

/** The history entry that an outcome adds, as JSON. */
export function failureJson(outcome: Settlement | InboxSettlement | Parking | Burial): string | null {
  const { failure } = outcome as { readonly failure?: NewFailure };
  return failure === undefined ? null : JSON.stringify(failure);
}
