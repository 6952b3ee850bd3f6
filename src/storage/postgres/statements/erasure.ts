import {
  DELETED_REASON,
  ERASED_PAYLOAD,
  ERASED_REASON,
  ERASED_SUFFIX,
  ERASED_TEXT,
  ERASURE_MARKS,
} from "../../shared/erased.ts";
import { ERASURE_ROWS } from "../../sql/erasure.ts";
import { expiryOf } from "./fragments/retention.ts";
import { clock, type Schema } from "./fragments.ts";
import { rememberFrom } from "./successes.ts";

/** The columns of `history` that hold no personal data. */
const KEPT_COLUMNS = `id, event_id, available_at, owed_since, claimed_at, succeeded_at, due_at, attempts, max_attempts,
    lapses, receiver_key, claimed_by`;

/** Builds a schema's statements for `StorageErasure`. */
export function erasureStatements({ owed, named }: Schema) {
  const listed = (type: string, parameter = 1): string =>
    `any(array(select v::${type} from json_array_elements_text($${parameter}::text::json) v))`;
  const isErased = `(coalesce(e.retention_seconds, 0) < 0 and e.name like '%${ERASED_SUFFIX}')`;
  const { unfinished, finished } = ERASURE_MARKS;
  // COALESCE rules out a scan of `events_own_retention`.
  const precedes = (mark: string): string => `coalesce(e.retention_seconds, 0) between ${unfinished} and ${mark} - 1`;
  const hasEvent = (id: string, condition = "true"): string =>
    `exists (select from ${owed}.events e where e.id = ${id} and ${condition} offset 0)`;
  // Excludes an event that was committed after the events were marked.
  const marked = `any(array(
    select v::uuid from json_array_elements_text($1::text::json) v where not ${
    hasEvent("v::uuid", `not ${isErased}`)
  }))`;

  const isIdle = `(d.leased_until is null or d.leased_until <= ${clock(2)})`;
  const hasData = (d: string): string =>
    `${d}.failures is not null or ${d}.order_key is not null or ${d}.target not in ('', '${ERASED_TEXT}')`;
  const deliveryRemains = `(d.status <> 'cancelled' or d.last_error is distinct from '${ERASED_REASON}' or ${
    hasData("d")
  })`;
  const successRemains = `(h.last_error is not null or ${hasData("h")})`;
  // The digest must stay unique among an event's rows, and a hash would confirm a guessed target.
  const erasedTarget = (d: string): string =>
    `case when ${d}.target = '' then '' else '${ERASED_TEXT}' end, case when ${d}.target <> '' then int8send(${d}.id) end`;
  // Clears the claim of an owed row, so that a late settlement is classified as lost.
  const cancel = (reason: string): string =>
    `status = 'cancelled', last_error = '${reason}', completed_at = coalesce(d.completed_at, ${clock(2)}),
    claimed_by = case when d.completed_at is not null then d.claimed_by end, leased_until = null`;

  // Never waits: replays and settlements lock these two tables in opposite orders.
  const lockedMessages = (table: string, strength: string): string =>
    `any(array(
  select m.id from json_array_elements($1::text::json) r cross join lateral (
    select m.id from ${owed}.${table} m where m.consumer = r ->> 0 and m.message_id = r ->> 1
    for ${strength} skip locked) m))`;

  const orderedPage = (condition: string): string =>
    `(
    select d.receiver_key, d.order_key, d.id, d.event_id from ${owed}.deliveries d
    where ${condition} and d.order_key is not null
      and (d.receiver_key, d.order_key, d.id) > ($1::text, $2::text, $3::text::bigint)
    order by 1, 2, 3 limit ${ERASURE_ROWS})`;
  const eventPage = (table: string): string =>
    `(
    select event_id from ${owed}.${table} where event_id > $1::text::uuid and event_id < $2::text::uuid
    order by 1 limit ${ERASURE_ROWS})`;
  const isExpired = (column: string, retention: number): string =>
    `coalesce(${column}, 'infinity') < ${
      clock(retention + 1)
    } - $${retention}::text::float8 * interval '1 millisecond'`;

  return {
    // Reads a range of `events_own_retention`, from the entry that the previous event has or had.
    erasedEvents: named(
      "erased_events",
      `
select to_json(e.id)::text from ${owed}.events e where e.retention_seconds = $1::text::bigint
  and (${expiryOf("e")}, e.id) > (coalesce((
    select ${expiryOf("e")} from (
      select recorded_at, $1::text::bigint as retention_seconds from ${owed}.events where id = $2::text::uuid) e),
    $1::text::bigint * 1000000), $2::text::uuid)
  and ${expiryOf("e")} < (extract(epoch from ${clock(4)})::bigint + $1::text::bigint + 2) * 1000000
order by ${expiryOf("e")}, e.id limit $3::int`,
    ),

    effectsOfErased: named(
      "effects_of_erased",
      `select to_json(e.id)::text from ${owed}.events e where e.causation_id = ${listed("text")} and not ${isErased}`,
    ),

    countErasure: named(
      "count_erasure",
      `
with unfinished as materialized (
  select e.id from ${owed}.events e
  where e.id = ${listed("uuid")} and coalesce(e.retention_seconds, 0) <> ${finished}),
r as (
  select d.event_id, ${deliveryRemains} as remains, d.status <> 'cancelled' as is_open, ${isIdle} as is_idle
  from ${owed}.deliveries d where d.event_id = ${listed("uuid")}
  union all
  select h.event_id, ${successRemains}, false, true from ${owed}.history h where h.event_id = ${listed("uuid")})
select json_build_object('events', (select count(*) from unfinished),
  'deliveries', count(*) filter (where remains or event_id in (select id from unfinished)),
  'remaining', count(*) filter (where remains), 'cancellable', count(*) filter (where is_open and is_idle),
  'running', count(*) filter (where not is_idle))::text from r`,
    ),

    eraseEvents: [
      // Locks in id order, like replay and requeue. They either finish first, and the next statement sees their rows,
      // or find the mark. Events that are already marked are locked too, which keeps a prune away from their rows.
      // $2 is selected only because the server needs every parameter's type.
      named(
        "mark_erased",
        `
with l as materialized (select e.id, $2::text from ${owed}.events e where e.id = ${
          listed("uuid")
        } order by e.id for no key update)
update ${owed}.events e set name = case when ${isErased} then e.name else e.name || '${ERASED_SUFFIX}' end,
  retention_seconds = $3::text::bigint, delete_when = null,
  payload = '${ERASED_PAYLOAD}', actor_label = null, scope = null, trace = null, correlation_id = null,
  causation_id = null, dedupe_key = null,
  suppressed_reason = case when e.suppressed_reason is not null then '${ERASED_TEXT}' end
where e.id = any(array(select id from l)) and (not ${isErased} or ${precedes("$3::text::bigint")})`,
      ),
      // A leased row is not even locked: a renewal would skip it, and its worker would take the claim for lost.
      named(
        "erase_undelivered",
        `
with c as materialized (
  select d.id, d.status from ${owed}.deliveries d where d.event_id = ${marked} and ${deliveryRemains} and ${isIdle}
  limit ${ERASURE_ROWS} for no key update skip locked),
u as (
  update ${owed}.deliveries d set ${cancel(ERASED_REASON)},
    failures = null, order_key = null, running_key = null, (target, target_digest) = row(${erasedTarget("d")})
  where d.id = any(array(select id from c)))
select (status <> 'cancelled')::int::text from c`,
      ),
      // Deletes and reinserts, since the relay's role lacks UPDATE on `history`.
      named(
        "erase_successes",
        `
with gone as (
  delete from ${owed}.history h where h.ctid = any(array(
    select h.ctid from ${owed}.history h where h.event_id = ${marked} and ${successRemains} limit ${ERASURE_ROWS}))
  returning h.*)
insert into ${owed}.history (${KEPT_COLUMNS}, target, target_digest)
select ${KEPT_COLUMNS}, ${erasedTarget("gone")} from gone returning '0'`,
      ),
    ],

    // One snapshot covers both tables, so a success that moves between them is not missed.
    finishErasure: named(
      "finish_erasure",
      `
update ${owed}.events e set key = $3::text, actor = $4::text, retention_seconds = $2::text::bigint
where e.id = any(array(
  select e.id from ${owed}.events e where e.id = ${listed("uuid")} and ${precedes("$2::text::bigint")}
    and not exists (select from ${owed}.deliveries d where d.event_id = e.id and ${deliveryRemains} offset 0)
    and not exists (select from ${owed}.history h where h.event_id = e.id and ${successRemains} offset 0)
  order by e.id for no key update))`,
    ),

    eraseMessages: [
      // Ending the row breaks the fence, so a running attempt cannot store its error. The deduplication window of a
      // discarded message starts now.
      named(
        "erase_inbox",
        `
update ${owed}.inbox d set key = null, body = null, headers = null, last_error = null, failures = null, leased_until = null,
  status = case when d.completed_at is null or d.status = 'dead' then 'discarded' else d.status end,
  completed_at = case when d.completed_at is null or d.status = 'dead' then ${clock(2)} else d.completed_at end
where d.id = ${lockedMessages("inbox", "no key update")}`,
      ),
      named(
        "erase_dead_messages",
        `delete from ${owed}.dead_messages d where d.id = ${lockedMessages("dead_messages", "update")}`,
      ),
    ],

    // Overwrites the row, since the relay's role lacks DELETE on `ranks`.
    eraseRanks: named(
      "erase_ranks",
      `
update ${owed}.ranks r set key = '${ERASED_TEXT} ' || gen_random_uuid(), rank = 0, message_id = ''
where r.key = $1::text and r.consumer = any(array(
  select r.consumer from ${owed}.ranks r where r.key = $1::text and r.consumer = ${listed("text", 2)}
  for update skip locked))`,
    ),

    // Merges `deliveries_ordered` and `deliveries_blocking`.
    strandedInOrder: named(
      "stranded_in_order",
      `
with page as materialized (
  select *, row_number() over () = ${ERASURE_ROWS} as is_last, not ${hasEvent("p.event_id")} as is_stranded from (
    ${orderedPage("d.completed_at is null")} union all ${orderedPage("d.status = 'dead' and d.passed_at is null")}
    order by 1, 2, 3 limit ${ERASURE_ROWS}) p)
select json_build_array(json_build_array(receiver_key, order_key, id::text), is_stranded::int, is_last::int)::text
from page where is_stranded or is_last`,
    ),

    cancelStranded: named(
      "cancel_stranded",
      `
update ${owed}.deliveries d set ${cancel(DELETED_REASON)}
where d.id = any(array(
  select d.id from ${owed}.deliveries d
  where d.id = ${listed("bigint")} and d.status in ('pending', 'failed', 'dead') and ${isIdle}
  for no key update skip locked))
returning '1'`,
    ),

    strandedEvents: named(
      "stranded_events",
      `
with page as materialized (
  select p.event_id, row_number() over () as n from (
    ${eventPage("deliveries")} union all ${eventPage("history")} order by 1 limit ${ERASURE_ROWS}) p),
ids as materialized (
  select event_id, max(n) = ${ERASURE_ROWS} as is_last, not ${hasEvent("page.event_id")} as is_stranded
  from page group by event_id)
select json_build_array(event_id, case when is_stranded then
    (select count(*) from ${owed}.deliveries d where d.event_id = ids.event_id and ${isExpired("d.completed_at", 3)})
    + (select count(*) from ${owed}.history h where h.event_id = ids.event_id and ${isExpired("h.succeeded_at", 3)})
  else 0 end, is_last::int)::text
from ids where is_stranded or is_last`,
    ),

    pruneStranded: [
      named(
        "remember_stranded",
        `with past as (select * from ${owed}.history h where h.event_id = ${listed("uuid")})${
          rememberFrom(owed, "past")
        }`,
      ),
      named(
        "prune_stranded",
        `
with ended as (
  delete from ${owed}.deliveries d where d.id = any(array(
    select d.id from ${owed}.deliveries d where d.event_id = ${listed("uuid")} and ${isExpired("d.completed_at", 2)}
    limit ${ERASURE_ROWS} for update skip locked))
  returning '1'::text),
past as (
  delete from ${owed}.history h where h.ctid = any(array(
    select h.ctid from ${owed}.history h where h.event_id = ${listed("uuid")} and ${isExpired("h.succeeded_at", 2)}
    limit ${ERASURE_ROWS}))
  returning '1'::text)
table ended union all table past`,
      ),
    ],
  };
}
