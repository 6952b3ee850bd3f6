/** Limits a claim by the size of its events' payloads, which bounds the relay's memory. */
import { LOW_ROW_ESTIMATE } from "./planner.ts";

/**
 * Selects the first rows of a query, up to and including the one whose payload reaches `maxBytes` in total. The rows
 * need an `event_id`, and gain the columns `bytes` and `total_bytes`.
 *
 * Measuring a payload decompresses it, so the scan must stop at the limit. Postgres stops a window function early only
 * for a condition on a count without subqueries. So this counts the rows beyond the limit, and stops at the first.
 */
export function withinBytes(owed: string, rows: string, maxBytes: string): string {
  return `
    select *
    from (
      select *, count(*) filter (where total_bytes - bytes >= ${maxBytes}) over (rows unbounded preceding) as surplus_rows
      from (
        select *, sum(bytes) over (rows unbounded preceding) as total_bytes
        from (
          select *, coalesce(
            (select octet_length(event.payload::text) from ${owed}.events event where event.id = unmeasured.event_id), 0
          ) as bytes
          from (${rows}) unmeasured
          offset 0 -- Measures each payload once.
        ) measured
      ) summed
    ) counted
    where surplus_rows < 1`;
}

/**
 * An array of the `ctid`s of a CTE's rows that are `withinBytes`. Usually every payload is stored uncompressed and is
 * smaller than its share of the limit. Then all rows fit, and none has to be measured.
 */
export function ctidsWithinBytes(
  owed: string,
  cte: string,
  { maxBytes, limit }: { maxBytes: string; limit: string },
): string {
  const hasLargePayload = `(
    select bool_or(pg_column_compression(payload) is not null or pg_column_size(payload) > (select ${maxBytes} / ${limit}))
    from (
      select payload
      from ${owed}.events
      where id = any(array(select event_id from ${cte}))
      order by id -- With the limit, this keeps the planner on the primary key.
      ${LOW_ROW_ESTIMATE}
    ) event
  )`;
  return `case when ${hasLargePayload}
    then array(select ctid from (${withinBytes(owed, `table ${cte}`, maxBytes)}) fitting)
    else array(select ctid from ${cte})
  end`;
}
