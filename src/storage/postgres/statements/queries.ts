import { INTAKE_KEY } from "../../intake.ts";
import type { SomeQuerySql } from "../../sql/runner.ts";
import type { Statement } from "../drivers/client.ts";
import { clock, EVENT, type Schema } from "./fragments.ts";
import { equalsByIndex, LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** How long the receiver announcements of old releases are kept. */
const ANNOUNCEMENT_RETENTION_DAYS = 90;

/** Builds the queries of a schema. */
export function queryStatements({ owed, named, once }: Schema) {
  const hasListedId = "e.id = any(array(select v::uuid from json_array_elements_text($2::text::json) v))";

  return {
    /**
     * Fills in missing ordering keys, which must equal those of `orderKeyOf`. Skips locked rows. A leased row also gets
     * a `running_key`, so that claims see it as started.
     */
    giveOrder: statement({
      name: "give_order",
      parameters: { receivers: parameter.array("text"), limit: parameter.integer },
      sql: ({ receivers, limit }) => `
        with locked as materialized (
          select unordered.id, unordered.new_key
          from unnest(${receivers}) receiver(key)
          cross join lateral (
            select delivery.id,
              coalesce(
                (select event.key from ${owed}.events event where event.id = delivery.event_id),
                delivery.event_id::text
              ) || coalesce('#' || encode(delivery.target_digest, 'hex'), '') as new_key
            from ${owed}.deliveries delivery
            where delivery.receiver_key = receiver.key
              and delivery.completed_at is null
              and delivery.order_key is null
            order by delivery.receiver_key, delivery.available_at, delivery.id
            limit ${limit}
            for no key update skip locked
          ) unordered
          ${LOW_ROW_ESTIMATE}
        )
        update ${owed}.deliveries delivery
        set order_key = locked.new_key,
          running_key = case when delivery.leased_until is not null then locked.new_key end
        from locked
        where ${equalsByIndex("delivery.id", "locked.id")}
        returning 1`,
    }),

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
