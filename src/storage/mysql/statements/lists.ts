/**
 * Finds rows from lists of any length. A join probes an index once for each value, where a long `in` list would exceed
 * the optimizer's memory and scan the table.
 */
import { isDeliveryId } from "../../shared/keys.ts";
import type { List } from "../../sql/queries/query.ts";
import type { MysqlSession } from "../session.ts";
import { raw, sql, type SqlText, type SqlValue, valuesTable } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";

/** How many rows one statement writes. */
const ROWS_PER_WRITE = 1000;

// JSON paths. Plain literals would have the connection's character set, and MySQL rejects binary ones.
const EACH = raw("_utf8mb4'$[*]'");
const ITEM = raw("_utf8mb4'$'");

/** The distinct strings of a list, in order, as the table `v (item)`. */
export function textList(values: List): SqlText {
  return sql`json_table(${JSON.stringify([...new Set(values)])}, ${EACH}
    columns (item varchar(320) character set utf8mb4 collate utf8mb4_0900_bin path ${ITEM})) v`;
}

/** The events `e` with these ids. */
export function listedEvents({ events }: MysqlTables, ids: List): SqlText {
  return sql`${textList(ids)} straight_join ${events} e force index (primary) on e.id = v.item`;
}

/** The deliveries `d` with these ids. A malformed id matches none. */
export function listedDeliveries({ deliveries }: MysqlTables, ids: List): SqlText {
  const distinct = new Set(ids.filter(isDeliveryId).map(BigInt));
  return sql`json_table(${`[${[...distinct]}]`}, ${EACH} columns (item bigint path ${ITEM})) v
    straight_join ${deliveries} d force index (primary) on d.id = v.item`;
}

/** The deliveries `d` of these events. */
export function deliveriesOfEvents({ deliveries }: MysqlTables, eventIds: List): SqlText {
  return sql`${textList(eventIds)} straight_join ${deliveries} d force index (event) on d.event_id = v.item`;
}

/** Splits rows into statements of a bounded size. */
export function* batchesOf<T>(rows: readonly T[]): Generator<T[]> {
  for (let start = 0; start < rows.length; start += ROWS_PER_WRITE) yield rows.slice(start, start + ROWS_PER_WRITE);
}

/** Deletes rows by their primary key, whose columns are `key`. Locks no other row. */
export async function deleteRows(
  tx: MysqlSession,
  table: SqlText,
  key: string,
  rows: readonly (readonly SqlValue[])[],
): Promise<void> {
  for (const batch of batchesOf(rows)) {
    await tx.execute(sql`delete t from ${valuesTable(`v (${key})`, batch)}
      straight_join ${table} t force index (primary) using (${raw(key)})`);
  }
}
