import { encodeInstant } from "../rows.ts";
import { clock, type Schema } from "./fragments.ts";

/** Builds the statements for order keys that a dead delivery blocks. */
export function blockedKeyStatements({ owed, named }: Schema) {
  const isOwedOf = (d: string, k: string, o: string): string =>
    `${d}.receiver_key = ${k} and ${d}.order_key between ${o} and ${o} and ${d}.completed_at is null`;
  /** The event's key, without the target digest suffix. */
  const keyOf = (d: string): string =>
    `case when ${d}.target_digest is null then ${d}.order_key
      else left(${d}.order_key, -1 - 2 * length(${d}.target_digest)) end`;

  return {
    // $1 JSON of receivers, $2 how many keys to name. One probe per key that has a dead row.
    blocked: named(
      "blocked",
      `
select k.k, x.keys::text, to_json(x.names[1:$2::int])::text
from unnest(array(select json_array_elements_text($1::text::json))) k(k) cross join lateral (
  select count(*) as keys, array_agg(distinct w.name) as names from (
    with recursive w (o, id, name) as (
      (select d.order_key, d.id, ${keyOf("d")} from ${owed}.deliveries d
       where d.receiver_key = k.k and d.order_key is not null and d.status = 'dead' and d.passed_at is null
       order by d.receiver_key, d.order_key, d.id limit 1)
      union all
      select x.order_key, x.id, x.name from w cross join lateral (
        select d.order_key, d.id, ${keyOf("d")} as name from ${owed}.deliveries d
        where d.receiver_key = k.k and d.order_key > w.o and d.status = 'dead' and d.passed_at is null
        order by d.receiver_key, d.order_key, d.id limit 1) x)
    select o, id, name from w) w
  where exists (select from ${owed}.deliveries d where ${isOwedOf("d", "k.k", "w.o")} and d.id > w.id)) x
where x.keys > 0 order by k.k`,
    ),

    // $1 receiver, $2 key. Includes the rows of all targets. Uses `deliveries_blocking`.
    blocking: named(
      "blocking",
      `
select d.id::text, ${encodeInstant("d.completed_at")} from ${owed}.deliveries d
where d.receiver_key = $1::text and d.status = 'dead' and d.passed_at is null and d.order_key is not null
  and d.order_key = $2::text || coalesce('#' || encode(d.target_digest, 'hex'), '')`,
    ),

    // $3 now, $4 JSON of ids, or null for all.
    unblock: named(
      "unblock",
      `
update ${owed}.deliveries d set passed_at = ${clock(3)}
where d.receiver_key = $1::text and d.status = 'dead' and d.passed_at is null and d.order_key is not null
  and d.order_key = $2::text || coalesce('#' || encode(d.target_digest, 'hex'), '')
  and ($4::text is null or d.id in (select v::bigint from json_array_elements_text($4::text::json) v))
returning 1`,
    ),
  };
}
