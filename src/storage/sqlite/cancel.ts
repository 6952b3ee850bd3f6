import type { Instant } from "../../util/instant.ts";
import type { CancelFilter } from "../operations.ts";
import type { Statement } from "./drivers/client.ts";
import { idOf } from "./requeue.ts";
import type { Statements } from "./statements/statements.ts";
import { idsText } from "./values.ts";

/** Builds the query for a page of cancellable deliveries. */
export function cancellableOf(sql: Statements, filter: CancelFilter, now: Instant | null): Statement {
  const { receiverKeys, target = null, eventIds, eventName = null, deliveryIds, owedAt = null, after, limit } = filter;
  const listed = (list: readonly string[] | undefined) => list === undefined ? null : JSON.stringify(list);
  const by = {
    receiverKeys: receiverKeys !== undefined,
    eventIds: eventIds !== undefined,
    eventName: eventName !== null,
    deliveryIds: deliveryIds !== undefined,
  };
  const from = after === undefined ? null : idOf(after);
  const ids = deliveryIds === undefined ? null : idsText(deliveryIds);
  const args = [now, from, BigInt(limit), listed(receiverKeys), listed(eventIds), eventName, ids, owedAt, target];
  return { sql: sql.cancellable(by), args };
}
