/**
 * Ways to write SQL that keep the planner on the intended index. Our tables swing between nearly empty and very large,
 * so their statistics are often wrong, and on a client that the application shares we cannot change planner settings.
 *
 * Statements also use four common idioms:
 *
 * - `cross join lateral (... limit 1)`, or `offset 0`, forces one index lookup for each outer row. A plain join could
 *   become a hash join, which reads the whole table.
 * - `id = any(array(select ...))` computes the ids first and then looks them up, for the same reason.
 * - `as materialized` runs a CTE once, and keeps the planner from merging it into the query that reads it.
 * - `ctid` is a row version's physical address. Finding a row again by it saves an index lookup.
 */
import { raw, type Sql, sql } from "../../../sql/template.ts";
import type { List } from "../../../sql/backend_queries/query.ts";

/**
 * A limit that is not meant to be reached. The planner cannot see its value, and so cuts its row estimate to a tenth. A
 * high estimate would cause table scans, or a slow JIT compilation on every run.
 */
export const LOW_ROW_ESTIMATE = "limit (select 1000000)";

/**
 * A join that changes no result. The planner takes its one row for 100, which makes a sort look costly. So it reads the
 * index that has the wanted order, even if it thinks that the table or another index is empty.
 */
export const AVOID_SORT = "cross join json_array_elements('[0]') one_row";

/**
 * `timestamp is null`, written so that it matches no partial index. Use it for rows that are found by id or event.
 * Scanning a partial index looks cheapest on a small table, and the cached plan would persist as the table grows.
 */
export function isNullWithoutIndex(timestamp: string): string {
  return `coalesce(${timestamp}, 'infinity') = 'infinity'`;
}

/** A text column, written so that no index on it can be chosen over the primary key. */
export function withoutIndex(column: string): string {
  return `${column} || ''`;
}

/** `column = value` for a join, written so that it is one index lookup for each value, never a hash or merge join. */
export function equalsByIndex(column: string, value: string): string {
  return `${column} = any(array[${value}])`;
}

/** Whether a value is in a list. That is sent as JSON text, which every driver passes on unchanged. */
export function isOneOf(expression: string | Sql, list: List, type: "text" | "bigint" | "uuid" = "text"): Sql {
  return sql`${raw(expression)} = any(array(
    select listed.item::${raw(type)} from json_array_elements_text(${JSON.stringify(list)}::json) listed(item)
  ))`;
}
