import { nowOr, type Tables } from "./fragments.ts";

/** Builds the statements for order keys that a dead delivery blocks. */
export function blockedKeyStatements({ deliveries, orderedIndex, blockingIndex }: Tables) {
  const isOfKey = `receiver_key = ?1 and status = 'dead' and order_key is not null and passed_at is null
      and order_key = ?2 || iif(target = '', '', '#' || lower(hex(target_digest)))`;
  return {
    // ?1 JSON of receivers, ?2 maximum keys to list. One index probe per key that has a dead row. The
    // concatenation turns the list into text.
    blocked: `
    with recursive dead (k, o) as (
      select k.value, (select order_key from ${deliveries} indexed by ${blockingIndex} where receiver_key = k.value
        and status = 'dead' and order_key is not null and passed_at is null order by order_key limit 1)
      from json_each(?1) k
      union all
      select k, (select order_key from ${deliveries} indexed by ${blockingIndex} where receiver_key = dead.k
        and status = 'dead' and order_key is not null and passed_at is null and order_key > dead.o
        order by order_key limit 1)
      from dead where o is not null),
    blocked (k, n, id) as (
    select k, row_number() over (partition by k order by o), (
      select id from ${deliveries} indexed by ${blockingIndex} where receiver_key = dead.k and order_key = dead.o
        and status = 'dead' and passed_at is null order by id limit 1)
    from dead where o is not null and exists (
        select 1 from ${deliveries} d indexed by ${orderedIndex}
        where d.receiver_key = dead.k and d.order_key = dead.o and d.completed_at is null and d.id > (
        select id from ${deliveries} indexed by ${blockingIndex} where receiver_key = dead.k and order_key = dead.o
          and status = 'dead' and passed_at is null order by id limit 1)))
    select json_array(b.k, count(*), '' || json_group_array(distinct
      -- The event's key: without the digest that stands for a target.
      iif(d.target = '', d.order_key, substr(d.order_key, 1, length(d.order_key) - 65))) filter (where b.n <= ?2)) as row
    from blocked b cross join ${deliveries} d on d.id = b.id group by b.k order by b.k`,

    // ?1 receiver, ?2 key. Includes the rows of all fan-out targets.
    blocking: `
    select json_array(cast(id as text), cast(completed_at as text)) as row
    from ${deliveries} indexed by ${blockingIndex} where ${isOfKey}`,
    // ?3 now, ?4 JSON of ids, or null for all.
    unblock: `
    update ${deliveries} indexed by ${blockingIndex} set passed_at = ${nowOr(3)} where ${isOfKey}
      and (?4 is null or id in (select value from json_each(?4)))
    returning 1 as row`,
  };
}
