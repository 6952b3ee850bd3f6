import { nowOr, type Tables } from "./fragments.ts";

/** The statements of `lastSuccesses` and `rememberSuccess`. */
export function successStatements(
  { deliveries, successes, succeededIndex }: Tables,
) {
  return {
    // ?1 JSON of keys, ?2 now. One index probe per receiver, for the last entry at or before its key. With `=`,
    // statistics that show a single receiver would make the planner scan the index.
    lastSuccesses: `
    select json_array(null, cast(${nowOr(2)} as text)) as row
    union all
    select json_array(k.value, cast((
      select max(at) from (
        select case when receiver_key = k.value then completed_at end as at from (
          select receiver_key, completed_at from ${deliveries} indexed by ${succeededIndex}
          where status = 'succeeded' and receiver_key <= k.value order by receiver_key desc, completed_at desc limit 1)
        union all
        select last_succeeded_at from ${successes} where receiver_key = k.value)) as text))
    from json_each(?1) k`,
    rememberSuccess: `
    insert into ${successes} (receiver_key, last_succeeded_at) values (?1, ${nowOr(2)})
    on conflict (receiver_key) do update set last_succeeded_at = max(last_succeeded_at, excluded.last_succeeded_at)`,
  };
}
