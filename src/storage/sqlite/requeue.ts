import { isDeliveryId } from "../shared/keys.ts";
import type { EndedFilter, EndedRecord } from "../operations.ts";
import type { Row, Statement } from "./drivers/client.ts";
import { jsonOf } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";
import { idsText } from "./values.ts";

/** The statement that reads a page of ended rows. */
export function endedOf(sql: Statements, filter: EndedFilter): Statement {
  const { status, receiverKey, deliveryIds, after, limit } = filter;
  const page = [status, after?.receiverKey ?? "", idOf(after?.id ?? "0"), BigInt(limit)];
  if (deliveryIds !== undefined) {
    return { sql: sql.endedNamed, args: [...page, receiverKey ?? null, idsText(unique(deliveryIds))] };
  }
  if (receiverKey === undefined) return { sql: sql.ended, args: page };
  return { sql: sql.endedOf, args: [...page, receiverKey] };
}

/** Parses a row of `ended`, `endedOf` or `endedNamed`. */
export function endedRecordOf(row: Row): EndedRecord {
  const columns = jsonOf(row);
  return { ...columns as unknown as EndedRecord, completedAt: BigInt(columns.completedAt as string) };
}

/** Converts a page cursor without rounding. An invalid id sorts after every row. */
export function idOf(id: string): bigint {
  return isDeliveryId(id) ? BigInt(id) : 2n ** 63n - 1n;
}

// The ids are joined as a table, so a duplicate would return its row twice.
function unique(ids: readonly string[]): string[] {
  return [...new Set(ids.filter(isDeliveryId).map((id) => BigInt(id).toString()))];
}
