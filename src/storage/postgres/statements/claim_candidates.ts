/** The reads with which `claim.ts` finds its candidates among several receivers. They lock nothing. */
import type { CursorSql } from "./fragments/cursors.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { LOW_ROW_ESTIMATE } from "./fragments/planner.ts";

/** Which deliveries count as due. `available_at` is the time of the next attempt; `due_at` only that of a schedule. */
export interface Due {
  /** The SQL of the latest `available_at`. */
  readonly by: string;
  readonly now: string;
  /** With "ignored", a failed delivery is due before its retry time. One that is scheduled for later still is not. */
  readonly backoff: "respected" | "ignored";
}

/** The latest `available_at` of a delivery that has been due for an interval. The subquery computes it once. */
export function dueBy(now: string, dueFor: string): string {
  return `(select ${now} - ${dueFor})`;
}

/** Whether the delivery with this alias is due. */
export function isDue(delivery: string, { by, now, backoff }: Due): string {
  const isAvailable = `${delivery}.available_at <= ${by}`;
  if (backoff === "respected") return isAvailable;
  return `(${isAvailable}
    or (${delivery}.status = 'failed' and (${delivery}.due_at is null or ${delivery}.due_at <= ${now})))`;
}

/** Selects one receiver's oldest due deliveries without a live lease, from its cursor on. */
export function claimable(
  owed: string,
  { cursor, due, limit }: { cursor: CursorSql; due: Due; limit: number },
): string {
  return `
    select delivery.id, delivery.event_id, delivery.available_at, delivery.ctid
    from ${owed}.deliveries delivery
    where delivery.receiver_key = ${cursor.key}
      and delivery.completed_at is null
      and ${isDue("delivery", due)}
      and ${hasNoLiveLease("delivery", due.now)}
      and (delivery.available_at, delivery.id) >= (${cursor.availableAt}, ${cursor.id})
    order by delivery.available_at, delivery.id
    limit ${limit}`;
}

/**
 * Selects the first `initialRows` claimable deliveries of each receiver in `cursors`, oldest first. They are the first
 * sample of `oldestClaimable`; see `improveSample` for `rows_left`.
 *
 * An index scan checks a whole page before it returns a row, so reading a few rows costs little more than reading one.
 */
export function firstRowsOfEach(
  owed: string,
  { cursors, initialRows, perReceiver, due }: { cursors: string; initialRows: number; perReceiver: number; due: Due },
): string {
  const cursor = {
    key: "receiver.key",
    availableAt: "coalesce(receiver.available_at, '-infinity')",
    id: "coalesce(receiver.id, 0)",
  };
  return `
    select first_row.*
    from (
      select *
      from json_to_recordset(${cursors}) as receiver(key text, available_at timestamptz, id bigint)
      ${LOW_ROW_ESTIMATE}
    ) receiver
    cross join lateral (
      select *, receiver.key as receiver_key,
        case when row_number() over () = ${initialRows} then ${perReceiver - initialRows} else 0 end as rows_left
      from (${claimable(owed, { cursor, due, limit: initialRows })}) initial_rows
    ) first_row
    order by first_row.available_at, first_row.id`;
}

/** A search for the oldest claimable deliveries of many receivers. */
interface Search {
  /** A CTE with the result of `firstRowsOfEach`. */
  readonly firstRows: string;
  /** How many deliveries to find. */
  readonly count: number;
  /** The most that may belong to one receiver. */
  readonly perReceiver: number;
  readonly due: Due;
}

/**
 * Selects the oldest claimable deliveries of many receivers, oldest first.
 *
 * Reading 128 rows for each of 300 receivers, to keep 128 in all, would be wasteful. But once any 128 rows are known,
 * nothing newer than the last of them can be in the result. So the search keeps a sample of the oldest rows that it has
 * seen, and improves it in three passes. Each pass reads only rows that are older than the sample's last.
 *
 * 1. Read equally from the receivers that have more. This finds the result if their deliveries alternate.
 * 2. Read most from the receivers with the oldest rows. This comes close if their deliveries come in runs.
 * 3. Read whatever could still qualify, which makes the result exact.
 */
export function oldestClaimable(owed: string, search: Search): string {
  const { firstRows, count, perReceiver } = search;
  return `
    with first_sample as materialized (select * from ${firstRows} limit ${count}),
    even_sample as materialized (${improveSample(owed, search, "first_sample", `${count} / count(*) over ()`)}),
    skewed_sample as materialized (${improveSample(owed, search, "even_sample", `${count} / row_number() over ()`)})
    ${improveSample(owed, search, "skewed_sample", String(perReceiver))}`;
}

/**
 * One pass of `oldestClaimable`. In a sample, the last row read from a receiver has `rows_left`, the number of rows
 * that the receiver may still add. It is 0 in the other rows, and if the receiver has no more rows that could qualify.
 *
 * @param sample the CTE of the previous pass
 * @param rowsToRead how many more rows to read from each unfinished receiver
 */
function improveSample(owed: string, { count, perReceiver, due }: Search, sample: string, rowsToRead: string): string {
  // The sample's last row. While the sample is not full there is none, and every due row qualifies.
  const lastTime = `coalesce((select available_at from ${sample} offset ${count - 1}), ${due.by})`;
  const lastId = `(select id from ${sample} offset ${count - 1})`;
  const cursor = { key: "unfinished.receiver_key", availableAt: "unfinished.available_at", id: "unfinished.id + 1" };
  const nextRows = (limit: number): string => claimable(owed, { cursor, due: { ...due, by: lastTime }, limit });
  return `
    select id, event_id, available_at, ctid, receiver_key, 0 as rows_left
    from ${sample}
    union all
    select added.*
    from (
      select *, least(rows_left, ${rowsToRead}) as quota
      from ${sample}
      where rows_left > 0
      ${LOW_ROW_ESTIMATE}
    ) unfinished
    cross join lateral (
      select *, unfinished.receiver_key,
        case when row_number() over () = unfinished.quota then unfinished.rows_left - unfinished.quota else 0 end
      -- The inner, constant limit keeps the planner's estimate from growing with the table.
      from (select * from (${nextRows(perReceiver)}) next_rows limit unfinished.quota) within_quota
      -- The id is compared for the next row only. As an index condition it would not end the scan, which would then
      -- read every row that is due at the same instant.
      where ${lastId} is null or (
        select (next_row.available_at, next_row.id) <= (${lastTime}, ${lastId})
        from (${nextRows(1)}) next_row
      )
    ) added
    order by available_at, id
    limit ${count}`;
}
