import type { Statement } from "../drivers/client.ts";
import { clock, isMarked, type Provided, type Schema } from "./shared.ts";

/** Statements that cancel owed deliveries. */
export interface CancelStatements extends Provided<"cancellable"> {
  readonly cancelOwed: Statement;
}

/** Builds a schema's statements for `cancellable` and `cancel`. */
export function cancelStatements({ owed, named }: Schema): CancelStatements {
  const isFree = (now: string) => `(d.leased_until is null or d.leased_until <= ${now})`;

  return {
    // $1 now, $2 last id of the previous page, $3 limit, $4 JSON of receivers, $5 JSON of events, $6 event name, $7
    // JSON of ids, $8 owed at, $9 target. Unprepared, so the planner drops null filters and picks an index for the rest.
    // The owed index is ruled out when events or ids are given, to avoid scanning all of it for a few rows.
    cancellable: named(
      "cancellable",
      `
select d.id::text from ${owed}.deliveries d
where d.status in ('pending', 'failed') and ${isFree(clock(1))}
  and (d.completed_at is null or $5::text is not null or $7::text is not null)
  and ($2::text is null or d.id > $2::text::bigint)
  and ($4::text is null or d.receiver_key = any(array(select json_array_elements_text($4::text::json))))
  and ($5::text is null or d.event_id = any(array(select v::uuid from json_array_elements_text($5::text::json) v)))
  and ($6::text is null or exists (select from ${owed}.events e where e.id = d.event_id and e.name = $6::text))
  and ($7::text is null or d.id = any(array(select v::bigint from json_array_elements_text($7::text::json) v)))
  and ($8::text is null or d.owed_since <= $8::text::timestamptz)
  and ($9::text is null or d.target = $9::text)
order by d.id limit $3::int`,
    ),

    // $1 JSON of ids, $2 now, $3 reason, $4 mark. Filters by status, since `completed_at is null` could scan the owed
    // index. Skips locked rows, which are running or being settled. Clears the claim so that a late settlement is
    // classified as lost, but keeps `claimed_at` for a later claim to exceed. A null id means the mark did not match.
    cancelOwed: named(
      "cancel_owed",
      `
with c as materialized (
  select d.id from ${owed}.deliveries d
  where d.id = any(array(select v::bigint from json_array_elements_text($1::text::json) v))
    and d.status in ('pending', 'failed') and ${isFree(clock(2))} and ${isMarked(4)}
  order by d.id for no key update skip locked),
done as (
  update ${owed}.deliveries d set status = 'cancelled', completed_at = ${clock(2)}, last_error = $3::text,
    claimed_by = null, leased_until = null
  where d.id = any(array(select id from c)) returning d.id)
select id::text from done union all select null where not ${isMarked(4)}`,
    ),
  };
}
