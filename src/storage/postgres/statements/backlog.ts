import { clock, isRunning, type Schema } from "./fragments.ts";

/** Builds a schema's statements that explain a backlog. */
export function backlogStatements({ owed, named }: Schema) {
  // BETWEEN keeps the planner off the primary key, as in `claim_ordered.ts`.
  const firstOfKey = (condition: string): string =>
    `(
  select p.id from ${owed}.deliveries p
  where p.receiver_key = d.receiver_key and p.order_key between d.order_key and d.order_key and ${condition}
  order by p.order_key, p.id limit 1)`;
  return {
    // $1 JSON of receiver keys, $2 now.
    countClaimed: named(
      "count_claimed",
      `
select k, (select count(*) from (
  (select d.id, ${isRunning(clock(2))} as running from ${owed}.deliveries d
   where d.receiver_key = k and d.completed_at is null order by d.available_at, d.id limit 1000)
  union
  select d.id, ${isRunning(clock(2))} from ${owed}.deliveries d
  where d.receiver_key = k and d.completed_at is null and d.running_key is not null) x
  where x.running)::text
from unnest(array(select json_array_elements_text($1::text::json))) k`,
    ),

    // $1 delivery. Returns the dead row ahead of it, and the key's candidate if that is another row.
    predecessor: named(
      "predecessor",
      `
select ${firstOfKey("p.id < d.id and p.status = 'dead' and p.passed_at is null")}::text, nullif(coalesce((
  select p.id from ${owed}.deliveries p
  where p.receiver_key = d.receiver_key and p.running_key = d.order_key and p.completed_at is null
    and p.leased_until is not null
  order by p.leased_until desc limit 1), ${firstOfKey("p.completed_at is null")}), d.id)::text
from ${owed}.deliveries d where d.id = $1::text::bigint`,
    ),
  };
}
