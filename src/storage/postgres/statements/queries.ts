import { INTAKE_KEY } from "../../intake.ts";
import type { SomeQuerySql } from "../../sql/runner.ts";
import type { Statement } from "../drivers/client.ts";
import { encodeInstant } from "../rows.ts";
import { clock, EVENT, receiversIn, type Schema } from "./fragments.ts";

/** How long the receiver announcements of old releases are kept. */
const ANNOUNCEMENT_RETENTION_DAYS = 90;

/** Builds the queries of a schema. */
export function queryStatements({ owed, named, once }: Schema) {
  const hasListedId = "e.id = any(array(select v::uuid from json_array_elements_text($2::text::json) v))";
  const head = `
     select d.id, d.available_at, d.leased_until from ${owed}.deliveries d
     where d.receiver_key = k.k and d.completed_at is null and (d.available_at, d.id) >= (k.at, k.id)
       and d.available_at < coalesce(unleased.at, 'infinity')
     order by d.available_at, d.id limit 256`;

  return {
    // $1 JSON [{k: receiver, at, id: position}], $2 now. The earliest of: the first unleased row, the next lease expiry
    // among the rows before it, and any unlocked lapsed row. A locked one is in its receiver's transaction and cannot
    // be claimed, so reporting it would cause a busy loop. FOR SHARE is the weakest lock that detects this.
    nextDue: named(
      "next_due",
      `
select ceil(extract(epoch from min(x.at) - ${clock(2)}) * 1000)::text
from ${receiversIn(1)}
left join lateral (
  select d.available_at as at from ${owed}.deliveries d
  where d.receiver_key = k.k and d.completed_at is null and d.leased_until is null
    and (d.available_at, d.id) >= (k.at, k.id)
  order by d.available_at, d.id limit 1) unleased on true
cross join lateral (
  select unleased.at
  union all
  (select min(greatest(d.available_at, d.leased_until)) from (${head}) d
   where greatest(d.available_at, d.leased_until) > ${clock(2)})
  union all
  (select x.at from (${head}) d cross join lateral (
     select ${clock(2)} as at from ${owed}.deliveries l
     where l.id = d.id and l.leased_until = d.leased_until and greatest(d.available_at, d.leased_until) <= ${clock(2)}
     for share skip locked) x
   limit 1)) x`,
    ),

    // $1 JSON [{k: receiver}], $2 now. Has to scan past all unvacuumed dead tuples. Takes no locks.
    firstDue: named(
      "first_due",
      `
select k.k, ${encodeInstant("x.available_at")}, x.id::text
from ${receiversIn(1)}
cross join lateral (
  select d.id, d.available_at from ${owed}.deliveries d
  where d.receiver_key = k.k and d.completed_at is null and d.available_at <= ${clock(2)}
    and (d.leased_until is null or d.leased_until <= ${clock(2)})
  order by d.available_at, d.id limit 1) x`,
    ),

    // $1 JSON of known keys, $2 grace in ms, $3 now. A skip scan: one index probe per distinct key.
    strangers: named(
      "strangers",
      `
with recursive k as (
  (select d.receiver_key, d.available_at from ${owed}.deliveries d where d.completed_at is null
   order by d.receiver_key, d.available_at, d.id limit 1)
  union all
  select n.* from k cross join lateral (
    select d.receiver_key, d.available_at from ${owed}.deliveries d
    where d.completed_at is null and d.receiver_key > k.receiver_key
    order by d.receiver_key, d.available_at, d.id limit 1) n)
select k.receiver_key from k
where k.receiver_key <> all(array(select json_array_elements_text($1::text::json)))
  and k.available_at <= ${clock(3)} - $2::float8 * interval '1 millisecond'
  and not exists (
    select from ${owed}.receivers r where r.receiver_key = k.receiver_key and r.app <> '${INTAKE_KEY}'
      and r.last_seen > ${clock(3)} - $2::float8 * interval '1 millisecond')
order by 1`,
    ),

    // $1 JSON of keys, $2 app, $3 release, $4 now. Inserts in key order to avoid deadlocks. Also deletes expired
    // announcements, skipping locked ones.
    announce: named(
      "announce",
      `
with forgotten as (
  delete from ${owed}.receivers r where (r.receiver_key, r.app, r.release) in (
    select f.receiver_key, f.app, f.release from ${owed}.receivers f
    where f.app = $2::text and f.release <> $3::text and f.last_seen < ${
        clock(4)
      } - interval '${ANNOUNCEMENT_RETENTION_DAYS} days'
    for update skip locked))
insert into ${owed}.receivers (receiver_key, app, release, last_seen)
select distinct k, $2::text, $3::text, ${clock(4)} from json_array_elements_text($1::text::json) k order by k
on conflict (receiver_key, app, release) do update set last_seen = greatest(${owed}.receivers.last_seen, excluded.last_seen)`,
    ),

    // $1 name, $2 JSON of ids. Indexed filters get their own text: a generic plan for `$2 is null or ...` reads the
    // whole table.
    findEvents: (_name, ids) =>
      once("find_events", [Number(ids != null)], () => `
select ${EVENT} from ${owed}.events e
where ($1::text is null or e.name = $1::text)
  and ${ids != null ? hasListedId : "$2::text is null"}
order by e.recorded_at, e.id`),
  } satisfies SomeQuerySql<Statement>;
}
