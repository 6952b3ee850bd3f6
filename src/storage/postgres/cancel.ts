import type { Instant } from "../../util/instant.ts";
import type { CancelFilter } from "../operations.ts";
import type { Parameter, Row } from "./drivers/client.ts";
import { idsText } from "./requeue.ts";
import { stampOrNull } from "./rows.ts";

/** The parameters of `cancellable`. */
export function cancellableOf(filter: CancelFilter, now: Instant | undefined): readonly Parameter[] {
  const { receiverKeys, target = null, eventIds, eventName = null, deliveryIds, owedAt, after = null, limit } = filter;
  const listed = (list: readonly string[] | undefined) => list === undefined ? null : JSON.stringify(list);
  const ids = deliveryIds === undefined ? null : idsText(deliveryIds);
  const filters = [listed(receiverKeys), listed(eventIds), eventName, ids, stampOrNull(owedAt), target];
  return [stampOrNull(now), after, limit, ...filters];
}

/** The parameters of `cancelOwed`; `mark` is that of the transaction it runs in. */
export function cancelOwedOf(
  deliveryIds: readonly string[],
  reason: string,
  now: Instant | undefined,
  mark: string | null,
): readonly Parameter[] {
  return [idsText(deliveryIds), stampOrNull(now), reason, mark];
}

/**
 * The ids that `cancelOwed` returns.
 *
 * @throws {TypeError} when the joined transaction has ended; nothing was cancelled
 */
export function cancelledOf(rows: readonly Row[]): string[] {
  if (rows.some(([id]) => id === null)) {
    throw new TypeError("Cannot cancel deliveries: the transaction has ended; await the call before it commits");
  }
  return rows.map(([id]) => String(id));
}
