/** Maintains the `failures` column of deliveries and inbox messages: a JSON list of their unsuccessful attempts. */
import type { Instant } from "../../../../util/instant.ts";
import type { FailureRecord, NewFailure } from "../../../contract/failures.ts";
import { FIRST_FAILURES_KEPT, MAX_FAILURES } from "../../../sql/settle.ts";

/**
 * The attempt history `stored` with `failure` appended. A deferral replaces a deferral directly before it, so that an
 * outage does not grow every waiting row.
 */
export function withFailure(stored: string | null, failure: NewFailure | undefined, now: Instant): string | null {
  if (failure === undefined) return stored;
  const history: FailureRecord[] = JSON.parse(stored ?? "[]");
  const last = history.at(-1);
  if (failure.outcome === "deferred" && last?.outcome === "deferred") history.pop();
  else if (history.length >= MAX_FAILURES) history.splice(FIRST_FAILURES_KEPT, 1);
  return JSON.stringify([...history, { ...failure, sequence: (last?.sequence ?? 0) + 1, at: Number(now / 1000n) }]);
}
