import type { SampleQueries } from "../../sql/queries.ts";
import { MESSAGE_EXAMPLES } from "../../sql/samples.ts";
import { clock, keysOf, type Provided, type Schema } from "./shared.ts";

/** Builds a schema's statements for `StorageSamples`. */
export function sampleStatements({ owed, named }: Schema): Provided<keyof SampleQueries> {
  const ms = (time: string): string => `floor(extract(epoch from ${time}) * 1000)`;
  const skipScans = `with recursive ${keysOf(owed, "owing", "d.completed_at is null")},
${keysOf(owed, "ending", "d.completed_at is not null")},
k as (select receiver_key from owing union select receiver_key from ending)`;
  const isSelected = (row: string): string => `($1::text is null or ${row}.receiver_key = $1::text)`;
  const ofReceiver = `${owed}.deliveries d where d.receiver_key = k.receiver_key`;
  const ended = (status: string): string => `${ofReceiver} and d.completed_at is not null and d.status = '${status}'`;
  const failures = `(
  select * from ${ofReceiver} and d.completed_at is null and d.status = 'failed'
  union all select * from ${ended("dead")} union all select * from ${ended("orphaned")}) d`;
  const failedMessages = `(
  select id, consumer, message_id, 'dead' as status, died_at as at, error from ${owed}.dead_messages
  union all
  select id, consumer, message_id, 'failed', available_at, last_error from ${owed}.inbox
  where completed_at is null and last_error is not null) m`;
  const at = "coalesce(d.completed_at, d.available_at)";
  const delivery = (status: string): string =>
    `json_build_object('id', d.id::text, 'eventId', d.event_id, 'receiverKey', d.receiver_key, 'status', ${status},
  'atMs', ${ms(at)}, 'error', d.last_error)::text`;
  const errorCounts = (owner: string): string =>
    `json_build_object('owner', ${owner}, 'status', status, 'errors',
    json_agg(json_build_array(error, target, n, ${ms("first")}, ${ms("last")}, example)))::text`;
  // Immutable, so that the planner computes them once. A cast from text would be parsed again for every row.
  const since = "to_timestamp($2::float8 / 1000)";
  const until = "to_timestamp(($2::float8 + $3::int * $4::int) / 1000)";
  const width = "$3::int * interval '1 millisecond'";
  const outcomes = (table: string, time: string, status = "status", latency = "interval '0'"): string =>
    `select receiver_key, ${time} as at, date_bin(${width}, ${time}, ${since}) as start,
      ${status} as status, ${latency} as latency
    from ${owed}.${table} d where ${isSelected("d")} and ${time} >= ${since} and ${time} < ${until}`;

  return {
    // $1 now.
    sampleClock: named("sample_clock", `select ${ms(clock(1))}::text`),

    // $1 receiver or null, $2 now.
    sampleQueues: named(
      "sample_queues",
      `
${skipScans}
select (
  with s as (
    select d.id, d.event_id, d.status, d.leased_until, d.available_at, greatest(d.owed_since, d.due_at) as since,
      coalesce(d.due_at > ${clock(2)}, false) as later
    from ${ofReceiver} and d.completed_at is null)
  select json_build_object('receiverKey', k.receiver_key, 'owed', count(*) filter (where not later),
    'running', count(*) filter (where leased_until > ${clock(2)}), 'failing', count(*) filter (where status = 'failed'),
    'scheduled', count(*) filter (where later), 'future', count(*) filter (where available_at > ${clock(2)}),
    'dead', (select count(*) from ${ended("dead")}), 'orphaned', (select count(*) from ${ended("orphaned")}),
    'oldest', (select json_build_object('sinceMs', ${ms("since")}, 'eventId', event_id, 'deliveryId', id::text)
      from (select * from s where not later order by since, id limit 1) o))::text
  from s)
from k where ${isSelected("k")}`,
    ),

    // $1 receiver or null. The collation makes a sort by long, similar texts cheap.
    sampleDeliveryErrors: named(
      "sample_delivery_errors",
      `
${skipScans}
select c.counts from k cross join lateral (
  select ${errorCounts("k.receiver_key")} as counts from (
    select d.status, d.last_error collate "C" as error, d.target collate "C" as target, count(*) as n,
      min(${at}) as first, max(${at}) as last, max(d.id)::text as example
    from ${failures} group by 1, 2, 3) g
  group by status) c
where ${isSelected("k")}`,
    ),

    sampleMessageErrors: named(
      "sample_message_errors",
      `
select ${errorCounts("consumer")} from (
  select consumer, status, error collate "C" as error, '' as target, count(*) as n, min(at) as first, max(at) as last,
    max(message_id collate "C") as example
  from ${failedMessages} group by 1, 2, 3, id % ${MESSAGE_EXAMPLES}) g
group by consumer, status`,
    ),

    // $1 receiver or null, $2 start and $3 bucket width in ms, $4 buckets. Grouping the whole union lets Postgres
    // aggregate in parallel: on history alone, it expects one group per row.
    sampleOutcomes: named(
      "sample_outcomes",
      `
select json_build_array(receiver_key, div(${ms(`start - ${since}`)}, $3::int), status, n,
  ${ms("total")}, ${ms("longest")}, ${ms("last")})::text
from (
  select receiver_key, start, status, count(*) as n, sum(latency) as total, max(latency) as longest,
    max(at) as last
  from (
    ${outcomes("history", "succeeded_at", "'succeeded'", "succeeded_at - greatest(owed_since, due_at)")}
    union all ${outcomes("deliveries", "completed_at")} and completed_at is not null
    union all ${outcomes("deliveries", "claimed_at")} and completed_at is null and status = 'failed') d
  group by 1, 2, 3
  union all
  select receiver_key, start, status, 0, latency, latency, at
  from (${outcomes("receiver_successes", "last_succeeded_at", "'succeeded'")} and receiver_key <> '') s) o`,
    ),

    // $1 receiver, $2 size, $3 now.
    sampleHead: named(
      "sample_head",
      `
select ${delivery(`case when d.leased_until > ${clock(3)} then 'claimed' else d.status end`)}
from ${owed}.deliveries d where d.receiver_key = $1::text and d.completed_at is null
order by d.available_at, d.id limit $2::int`,
    ),

    // $1 receiver, $2 size. Strips the target's digest from the order key.
    sampleBlockedKeys: named(
      "sample_blocked_keys",
      `
select distinct on (key) json_build_object('key', key, 'eventId', event_id, 'deliveryId', id::text)::text from (
  select d.id, d.event_id, case when d.target = '' then d.order_key else left(d.order_key, -65) end as key
  from ${owed}.deliveries d
  where d.receiver_key = $1::text and d.order_key is not null and d.status = 'dead' and d.passed_at is null) b
order by key, id limit $2::int`,
    ),

    // $1 size, $2 correlation id, $3 the same if it is a UUID.
    sampleChain: named(
      "sample_chain",
      `
select json_build_object('id', e.id, 'name', e.name, 'key', e.key, 'causationId', e.causation_id,
  'atMs', ${ms("e.recorded_at")}, 'deliveries', array(
    select json_build_array(d.receiver_key, d.stored_status, count(*)) from ${owed}.every_delivery d
    where d.event_id = e.id group by d.receiver_key, d.stored_status order by d.receiver_key, d.stored_status))::text
from ${owed}.events e
where e.id = any(array(select id from ${owed}.events where correlation_id = $2::text limit $1::int) || $3::text::uuid)`,
    ),

    // $1 receiver or null, $2 size.
    sampleFailures: named(
      "sample_failures",
      `
${skipScans}
select ${delivery("d.status")} from k cross join lateral (
  select *, row_number() over (partition by d.status order by d.id desc) as n from ${failures}) d
where ${isSelected("k")} and d.n <= $2::int`,
    ),

    // $1 size.
    sampleActivity: named(
      "sample_activity",
      `
select json_build_array(receiver_key, status, ${ms("owed_since")},
  ${ms("completed_at - greatest(owed_since, due_at)")})::text
from (
  (select id, receiver_key, status, owed_since, due_at, completed_at from ${owed}.deliveries order by id desc limit $1::int)
  union all
  (select id, receiver_key, 'succeeded', owed_since, due_at, succeeded_at from ${owed}.history order by id desc limit $1::int)
  order by id desc limit $1::int) d`,
    ),

    // $1 size.
    sampleMessages: named(
      "sample_messages",
      `
select json_build_object('consumer', consumer, 'messageId', message_id, 'status', status, 'atMs', ${ms("at")},
  'error', error)::text
from (select *, row_number() over (partition by status order by id desc) as n from ${failedMessages}) m
where n <= $1::int`,
    ),
  };
}
