import { isRunning, nowOr, type Tables } from "./fragments.ts";

/** Builds the statements that explain a backlog. */
export function backlogStatements(
  { deliveries, owedIndex, orderedIndex, runningIndex, blockingIndex }: Tables,
) {
  const firstOfKey = (index: string, condition: string, order = "p.id"): string =>
    `(
      select p.id from ${deliveries} p indexed by ${index}
      where p.receiver_key = d.receiver_key and p.order_key = d.order_key and ${condition} order by ${order} limit 1)`;
  const isOwed = "p.completed_at is null";
  const dead = firstOfKey(blockingIndex, "p.id < d.id and p.status = 'dead' and p.passed_at is null");
  const leased = firstOfKey(runningIndex, `p.leased_until is not null and ${isOwed}`, "p.leased_until desc");
  return {
    // ?1 JSON of receiver keys, ?2 now.
    countClaimed: `
    with counted (key, counts) as materialized (select k.value, (
      select json_array(count(*) filter (where ${isRunning(nowOr(2))}),
        count(*) filter (where leased_until <= ${nowOr(2)})) from (
      select * from (select id, leased_until from ${deliveries} indexed by ${owedIndex}
        where receiver_key = k.value and completed_at is null order by available_at, id limit 1000)
      union
      select id, leased_until from ${deliveries} indexed by ${runningIndex}
      where receiver_key = k.value and order_key is not null and leased_until is not null and completed_at is null))
    from json_each(?1) k)
    select json_array(key, counts ->> 0) as row, counts -> 1 as expired from counted`,

    // ?1 delivery. Returns the dead row ahead of it, and the key's candidate if that is another row.
    predecessor: `
    select json_array(cast(${dead} as text),
      cast(nullif(coalesce(${leased}, ${firstOfKey(orderedIndex, isOwed)}), d.id) as text)) as row
    from ${deliveries} d where d.id = cast(?1 as integer)`,
  };
}
