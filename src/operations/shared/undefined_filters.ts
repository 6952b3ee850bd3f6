import type { Core } from "../../core.ts";
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";

const log = logger(["operations"]);

/** The options that select rows, in any operation that changes them. */
const FILTERS: readonly string[] = [
  "receivers",
  "target",
  "event",
  "events",
  "eventIds",
  "deliveryIds",
  "status",
  "fingerprint",
  "consumers",
  "messageIds",
  "reasons",
  "since",
  "until",
];

/**
 * Warns once of each filter that is present but undefined, as in `target: account.endpoint`, which then selects every
 * target. It cannot be an error, because released programs pass optional filters in this way.
 */
export function warnOfUndefinedFilters(core: Core, operation: string, options: object): void {
  for (const [filter, value] of Object.entries(options)) {
    if (value !== undefined || !FILTERS.includes(filter)) continue;
    warnOnce(core, "undefined filter", `${filter} to ${operation}`, () => {
      log.warn(
        "the filter {filter} is undefined in a call to {operation}, so it matches everything; give it a value, or " +
          "leave it out",
        { filter, operation },
      );
    });
  }
}
