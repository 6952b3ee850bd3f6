import { REQUIRE_FAILURES_COLUMN } from "../../shared/settle.ts";
import {
  arraysIn,
  claimed,
  clock,
  fence,
  isAbsent,
  isLapsed,
  isOfReceiver,
  LOW_ROW_ESTIMATE,
  ofQuota,
  QUOTAS,
  receiverIn,
  receiversIn,
  type Schema,
  withinBytes,
} from "./fragments.ts";

/** How much deeper a claim for many receivers scans when concurrent claims have locked its first candidates. */
const CONTENDED_DEPTH_FACTOR = 8;

/** Builds a schema's statements for claims. */
export function claimStatements({ owed, named, once }: Schema) {
  // One condition covers new, released and lapsed rows.
  const free = (now: string): string => `(d.leased_until is null or d.leased_until <= ${now})`;

  const leaseEnd = (now: string, receiver: string): string =>
    `${now} + ((select $5::text::jsonb) ->> ${receiver})::float8 * interval '1 millisecond'`;

  /**
   * Leases the rows of CTE `c`. Writes only lease columns, so the update is heap-only. Updating by ctid saves an index
   * lookup per row; a row changed since this statement's snapshot is skipped and found by the next claim.
   */
  const lease = (now: string, by: "id" | "ctid", ofMany: boolean, rows = "array(select at from c)"): string => `
u as (
  update ${owed}.deliveries d set
    claimed_by = $2::text, claimed_at = greatest(${now}, d.claimed_at + interval '1 microsecond'),
    ${REQUIRE_FAILURES_COLUMN},
    leased_until = ${ofMany ? leaseEnd(now, "d.receiver_key") : `(select ${leaseEnd(now, ofOne[0])})`},
    lapses = d.lapses + ${isLapsed}::int
  where d.${by} = any(${rows})
  returning d.*)${claimed(owed, now, ofMany)}`;

  // $1 JSON [{k: receiver, at, id: position}], $2 worker, $3 limit, $4 now, $5 JSON {receiver: lease in ms},
  // $6 due for, in ms, $7 byte limit.
  const ofReceivers = arraysIn(1);
  const receivers = receiversIn(1);
  const ofOne = receiverIn(1);

  /** One receiver's claimable rows from its cursor on, in index order. */
  const claimable = (due: string, key: string, at: string, id: string, depth: number | string): string => `
    select d.id, d.event_id, d.available_at, d.ctid as at from ${owed}.deliveries d
    where d.receiver_key = ${key} and d.completed_at is null and ${due} and ${free(clock(4))}
      and (d.available_at, d.id) >= (${at}, ${id})
    order by d.available_at, d.id limit ${depth}`;

  /**
   * The rows of CTE `c` that fit the byte limit. Skips the running total when all payloads are stored small. ORDER BY
   * and LIMIT keep the planner on the index.
   */
  const fitting = `case when (
    select bool_or(
      pg_column_compression(e.payload) is not null or pg_column_size(e.payload) > (select $7::text::float8 / $3::int))
    from (
      select payload from ${owed}.events where id = any(array(select event_id from c)) order by id ${LOW_ROW_ESTIMATE}) e)
  then array(select at from (${withinBytes(owed, "table c", 7)}) x) else array(select at from c) end`;

  /** Locks the rows of `heads` in order, and rechecks them against concurrent claims. */
  const locked = (heads: string, due: string): string => `
c as materialized (
  select x.at, heads.event_id from ${heads} heads
  cross join lateral (
    select d.ctid as at from ${owed}.deliveries d
    where d.ctid = heads.at and d.completed_at is null and ${due} and ${free(clock(4))}
    limit 1 for no key update skip locked) x
  limit $3::int),${lease(clock(4), "ctid", true, fitting)}`;

  const claimOf = (due: string) => (count: number, depth: number): string => {
    const at = (name: string, index: number): string => `(select ${name}[${index + 1}] from k)`;
    const arms = Array.from(
      { length: count },
      (_, i) => `(${claimable(due, at("k", i), at("at", i), at("id", i), depth)})`,
    );
    return `
with k as materialized (select ${ofReceivers.map(([name, of]) => `${of} ${name}`).join(", ")}),
${locked(`(select * from (${arms.join(" union all ")}) arms order by available_at, id)`, due)}`;
  };

  const dueBy = `(select ${clock(4)} - $6::float8 * interval '1 millisecond')`;
  const due = `d.available_at <= ${dueBy}`;
  // Includes failed rows still in backoff, but never rows scheduled for later.
  const dueOrFailed = `(${due} or (d.status = 'failed' and (d.due_at is null or d.due_at <= ${clock(4)})))`;

  /**
   * The `count` oldest claimable rows, at most `depth` per receiver, given each receiver's first row in CTE `firsts`.
   * No row after the `count`-th of any sample can qualify, so each pass bounds the index ranges of the next. The first
   * reads equally from each receiver, which suffices when they alternate. The second reads most from the oldest, which
   * gives a close bound when they have runs. The third reads the rest.
   */
  const oldest = (count: number, depth: number): string => {
    /** Adds up to `quota` rows for each row of CTE `sample` with a `rest`: the number its receiver may still add. */
    const extended = (sample: string, quota: string): string => {
      const lastAt = `coalesce((select available_at from ${sample} offset ${count - 1}), ${dueBy})`;
      const lastId = `(select id from ${sample} offset ${count - 1})`;
      const next = (rows: number): string =>
        claimable(`d.available_at <= ${lastAt}`, "r.k", "r.available_at", "r.id + 1", rows);
      // The id bound is checked on the next row only. In the index condition it would not end the scan, which would
      // pass every row that is due at the same instant. The constant limit keeps estimates from growing with the table.
      return `
  select id, event_id, available_at, at, k, 0 as rest from ${sample}
  union all
  select x.* from (select *, least(rest, ${quota}) as quota from ${sample} where rest > 0 ${LOW_ROW_ESTIMATE}) r
  cross join lateral (
    select *, r.k, case when row_number() over () = r.quota then r.rest - r.quota else 0 end
    from (select * from (${next(depth)}) n limit r.quota) n
    where ${lastId} is null or (select (p.available_at, p.id) <= (${lastAt}, ${lastId}) from (${next(1)}) p)) x
  order by available_at, id limit ${count}`;
    };
    return `
  with ranked as materialized (select *, ${depth - 1} as rest from firsts limit ${count}),
  even as materialized (${extended("ranked", `${count} / count(*) over ()`)}),
  skewed as materialized (${extended("even", `${count} / row_number() over ()`)})
  ${extended("skewed", "rest")}`;
  };

  const claimNamed = (by: string, due: string): string => {
    const now = clock(4);
    return `
with c as materialized (
  select x.at
  from ${receivers}
  cross join lateral (
    select d.id as at from ${owed}.deliveries d
    where d.${by} = any(array(select v::${
      by === "id" ? "bigint" : "uuid"
    } from json_array_elements_text($3::text::json) v))
      and ${isOfReceiver("k.k", by)} and ${isAbsent("d.completed_at")} and ${due} and ${free(now)}
    order by d.available_at, d.id for no key update skip locked) x),${lease(now, "id", true)}`;
  };

  return {
    // Claims in order across receivers: one index scan each, merged lazily, then locked up to the limit. Locking before
    // the merge would lock unclaimed rows. Rows locked by another relay are skipped. Each scan's LIMIT keeps the
    // planner on the index. It is `depth`, as a literal so that the planner can use it.
    claim: (count: number, depth: number) => once("claim", [count, depth], () => claimOf(due)(count, depth)),

    claimIgnoringBackoff: (count: number, depth: number) =>
      once("claim_ignoring_backoff", [count, depth], () => claimOf(dueOrFailed)(count, depth)),

    // With one receiver the scan itself locks. This is on an idle relay's latency path, so it parses its parameters in
    // the cheapest way.
    claimOfOne: (depth: number) =>
      once("claim_of_one", [depth], () => `
with c as materialized (
  select x.at, x.event_id from (${claimable(due, ...ofOne, depth)} for no key update skip locked) x
  limit $3::int),${lease(clock(4), "ctid", false, fitting)}`),

    // With many receivers, sorting candidates is cheaper than planning a branch for each. The deeper scan runs only
    // if the first was full and still did not fill the claim.
    claimOfMany: (depth: number) =>
      once("claim_of_many", [depth], () => `
with firsts as materialized (
  select x.*, k.k
  from (select * from json_to_recordset($1::text::json) k(k text, at timestamptz, id bigint) ${LOW_ROW_ESTIMATE}) k
  cross join lateral (${claimable(due, "k.k", "coalesce(k.at, '-infinity')", "coalesce(k.id, 0)", 1)}) x
  order by x.available_at, x.id),
shallow as materialized (${oldest(depth, depth)}),
heads as materialized (
  table shallow
  union all
  (select * from (${oldest(depth * CONTENDED_DEPTH_FACTOR, depth)}) deep
   where (select count(*) from shallow) = ${depth} offset ${depth})),
${locked("heads", due)}`),

    // $1 JSON [{k: receiver, q: quotas}], $3 the sum of the quotas. Rows are locked as they are read, up to each quota.
    claimTargets: (depth: number, ignoreBackoff: boolean) =>
      once("claim_targets", [depth, Number(ignoreBackoff)], () => `
with c as materialized (
  select x.* from ${QUOTAS} cross join lateral (${
        ofQuota(`(select ${ofOne[0]})`, (isOwed) => `
      select d.ctid as at, d.event_id from ${owed}.deliveries d
      where ${isOwed} and d.available_at >= q.at and ${ignoreBackoff ? dueOrFailed : due} and ${free(clock(4))}
      order by d.available_at, d.id limit ${depth} for no key update skip locked`)
      }
    limit q.n) x),${lease(clock(4), "ctid", true, fitting)}`),

    // $3 JSON of delivery ids. A pending one may be taken before it is due.
    claimDeliveries: named(
      "claim_deliveries",
      claimNamed("id", `(d.status = 'pending' or d.available_at <= ${clock(4)})`),
    ),

    // $3 JSON of event ids.
    claimEvents: named("claim_events", claimNamed("event_id", `d.available_at <= ${clock(4)}`)),

    // $1 id, $2 claimed by, $3 claimed at, $4 worker, $5 lease in ms, $6 now. Waits for a renewal or a duplicate task
    // message that holds the row, then rechecks the fence, so only one taker wins. Unparks the row, so that it counts
    // as lapsed if this worker dies.
    take: named(
      "take",
      `
with u as (
  update ${owed}.deliveries d set
    claimed_by = $4::text, claimed_at = greatest(${clock(6)}, d.claimed_at + interval '1 microsecond'),
    ${REQUIRE_FAILURES_COLUMN},
    leased_until = ${clock(6)} + $5::float8 * interval '1 millisecond',
    available_at = case when d.available_at = d.leased_until then ${clock(6)} else d.available_at end
  where ${fence("$1::text::bigint", "$2::text", "$3::text::timestamptz")}
  returning d.*)${claimed(owed, clock(6))}`,
    ),
  };
}
