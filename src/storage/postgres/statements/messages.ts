import { clock, isAbsent, type Schema } from "./fragments.ts";

/** Builds the inbox administration statements of a schema. */
export function messageStatements({ owed, named }: Schema) {
  const inbox = `${owed}.inbox`;
  const dead = `${owed}.dead_messages`;
  const ids = `array(select v::bigint from json_array_elements_text($1::text::json) v)`;

  return {
    // $1 JSON of ids, $2 now. A concurrent replay waits for the locks and finds nothing. Dead inbox rows are never
    // pruned, so the insert applies only after a manual delete. Keeps `claimed_at` for the next claim to exceed.
    replayMessages: named(
      "replay_messages",
      `
with m as materialized (
  select distinct on (d.consumer, d.message_id) d.* from (
    select * from ${dead} where id = any(${ids}) order by id for update) d),
i as (
  insert into ${inbox} as d (consumer, message_id, topic, version, key, body, headers, received_at, available_at,
    max_attempts, status)
  select consumer, message_id, topic, version, key, body, headers, ${clock(2)}, ${clock(2)}, 5, 'parked' from m
  on conflict on constraint inbox_message do update set
    status = 'parked', received_at = excluded.received_at, available_at = excluded.available_at, completed_at = null,
    attempts = 0, lapses = 0, claimed_by = null, leased_until = null, last_error = null, body = excluded.body,
    headers = excluded.headers
  where d.status = 'dead' returning d.consumer, d.message_id)
delete from ${dead} d using i where d.consumer = i.consumer and d.message_id = i.message_id returning 1`,
    ),

    // $1 JSON of ids, $2 now. The deduplication window starts now.
    discardMessages: named(
      "discard_messages",
      `
with m as (delete from ${dead} d where d.id = any(${ids}) returning d.consumer, d.message_id),
i as (
  update ${inbox} d set status = 'discarded', completed_at = ${clock(2)} from m
  where d.consumer = m.consumer and d.message_id = m.message_id and d.status = 'dead')
select 1 from m`,
    ),

    // $1 JSON of ids, $2 now. Rechecked under the row lock, since a slow worker may just have settled it.
    reconcileMessages: named(
      "reconcile_messages",
      `
update ${inbox} d set status = 'parked', available_at = ${clock(2)}, claimed_by = null, leased_until = null
where d.id = any(${ids}) and ${isAbsent("d.completed_at")} and d.status = 'claimed'
  and coalesce(d.leased_until, '-infinity') <= ${clock(2)} returning 1`,
    ),

    // $1 consumer, $2 window in ms, $3 limit, $4 now. Keeps dead rows, or a redelivery would duplicate the dead
    // message. The planner may scan a small table for the delete, so EXISTS skips the delete when no row has expired.
    pruneMessages: named(
      "prune_messages",
      `
with expired as materialized (
  select d.id from ${inbox} d
  where d.completed_at < ${clock(4)} - $2::text::float8 * interval '1 millisecond' and d.consumer = $1::text
    and d.status <> 'dead'
  order by d.completed_at limit $3::int for update skip locked)
delete from ${inbox} d
where exists (select from expired) and d.id = any(array(select id from expired)) returning 1`,
    ),

    // $1 consumer, $2 JSON [{t: topic, v: version}], $3 now.
    announceConsumer: named(
      "announce_consumer",
      `
insert into ${owed}.consumers_seen (consumer, topic, version, last_seen)
select $1::text, r.t, r.v, ${clock(3)} from json_to_recordset($2::text::json) r(t text, v int) order by r.t, r.v
on conflict (consumer, topic, version) do update set last_seen = excluded.last_seen`,
    ),
  };
}
