import { clock, isRunning, keysOf, type Schema } from "./fragments.ts";

/** Builds a schema's statements for `StorageSamples`. */
export function sampleStatements({ owed, named }: Schema) {
  const ms = (time: string): string => `floor(extract(epoch from ${time}) * 1000)`;
  const skipScans = `with recursive ${keysOf(owed, "owing", "d.completed_at is null")},
${keysOf(owed, "ending", "d.completed_at is not null")},
k as (select receiver_key from owing union select receiver_key from ending)`;
  const isSelected = (row: string): string => `($1::text is null or ${row}.receiver_key = $1::text)`;
  const ofReceiver = `${owed}.deliveries d where d.receiver_key = k.receiver_key`;
  const ended = (status: string): string => `${ofReceiver} and d.completed_at is not null and d.status = '${status}'`;
  // Immutable, so that the planner computes them once. A cast from text would be parsed again for every row.
  const since = "to_timestamp($2::float8 / 1000)";
  const until = "to_timestamp(($2::float8 + $3::int * $4::int) / 1000)";
  const width = "$3::int * interval '1 millisecond'";
  const outcomes = (table: string, time: string, status = "status", latency = "interval '0'"): string =>
    `select receiver_key, ${time} as at, date_bin(${width}, ${time}, ${since}) as start,
      ${status} as status, ${latency} as latency
    from ${owed}.${table} d where ${isSelected("d")} and ${time} >= ${since} and ${time} < ${until}`;

  return {
    // $1 receiver or null, $2 now.
    sampleQueues: named(
      "sample_queues",
      `
${skipScans}
select (
  with s as (
    select d.id, d.event_id, d.status, ${
        isRunning(clock(2))
      } as running, d.available_at, greatest(d.owed_since, d.due_at) as since,
      coalesce(d.due_at > ${clock(2)}, false) as later
    from ${ofReceiver} and d.completed_at is null)
  select json_build_object('receiverKey', k.receiver_key, 'owed', count(*) filter (where not later),
    'running', count(*) filter (where running), 'failing', count(*) filter (where status = 'failed'),
    'scheduled', count(*) filter (where later), 'future', count(*) filter (where available_at > ${clock(2)}),
    'dead', (select count(*) from ${ended("dead")}), 'orphaned', (select count(*) from ${ended("orphaned")}),
    'oldest', (select json_build_object('sinceMs', ${ms("since")}, 'eventId', event_id, 'deliveryId', id::text)
      from (select * from s where not later order by since, id limit 1) o))::text
  from s)
from k where ${isSelected("k")}`,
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
  };
}
