import { IDLE_LIMIT_MS } from "../../shared/deadline.ts";
import { REQUIRE_FAILURES_COLUMN } from "../../shared/settle.ts";
import { literal } from "../identifiers.ts";
import { encodeInstant } from "../rows.ts";
import { allHeld, clock, fence, idleLimit, type Schema, stalled, timeouts } from "./fragments.ts";
import { appendFailure, firstFailure } from "./failures.ts";

/** Message parameters: $1 consumer, $2 id, $3 topic, $4 version, $5 key. */
const MESSAGE = "$1::text, $2::text, $3::text, $4::int, $5::text";
/** Columns copied to `dead_messages`. */
const DEAD_MESSAGE_COLUMNS = "consumer, message_id, topic, version, key";

/** Builds a schema's statements for an inbox. */
export function inboxStatements({ owed, named, lookup }: Schema) {
  const inbox = `${owed}.inbox`;
  const ms = (parameter: number): string => `$${parameter}::text::float8 * interval '1 millisecond'`;
  const body = (parameter: number): string => `decode($${parameter}::text, 'hex')`;
  const once = "on conflict on constraint inbox_message do nothing";
  const free = (now: string): string => `(d.leased_until is null or d.leased_until <= ${now})`;

  // The inserts that precede a handler name `failures` for the same reason as `REQUIRE_FAILURES_COLUMN`.
  return {
    // $1 milliseconds. An uncommitted message is invisible, so this matches the table lock: only consumers write here.
    endStalledMessages: named(
      "end_stalled_messages",
      `
with s as materialized (${stalled(ms(1))})
select pg_terminate_backend(pid)::text from s where exists (
  select from pg_locks l
  where l.pid = s.pid and l.relation = ${literal(inbox)}::regclass and l.mode = 'RowExclusiveLock' and l.granted)`,
    ),

    // $6 timeout in ms, $7 now. The unique constraint deduplicates, waiting for any concurrent insert of the message.
    // The row is invisible until commit, so it is written as processed, which saves an update.
    beginMessage: named(
      "begin_message",
      `
with i as (
  insert into ${inbox} (consumer, message_id, topic, version, key, received_at, available_at, completed_at, attempts,
    max_attempts, status, failures)
  values (${MESSAGE}, ${clock(7)}, ${clock(7)}, ${clock(7)}, 1, 1, 'processed', null) ${once} returning id)
select exists (select from i)::text as is_new, pg_backend_pid() as pid, ${timeouts(6)}`,
    ),

    // $6 body, $7 headers, $8 worker, $9 lease in ms, $10 max attempts, $11 now, $12 status. Committed before the
    // handler runs, so that a crash leaves evidence.
    holdMessage: named(
      "hold_message",
      `
insert into ${inbox} as d (consumer, message_id, topic, version, key, body, headers, received_at, available_at, claimed_by,
  claimed_at, leased_until, max_attempts, status, failures)
values (${MESSAGE}, ${body(6)}, $7::text::json, ${clock(11)}, ${clock(11)}, $8::text, ${clock(11)}, ${clock(11)} + ${
        ms(9)
      }, $10::int, $12::text, null) ${once}
returning d.id::text, ${encodeInstant("d.claimed_at")}, ${idleLimit(IDLE_LIMIT_MS)} as idle_limit`,
    ),

    // $1 consumer, $2 key, $3 rank, $4 message id, $5 now. The row lock serializes a key's messages, so each compares
    // against the last committed rank.
    rankMessage: named(
      "rank_message",
      `
insert into ${owed}.ranks as r (consumer, key, rank, message_id, updated_at)
values ($1::text, $2::text, $3::text::bigint, $4::text, ${clock(5)})
on conflict (consumer, key) do update set rank = excluded.rank, message_id = excluded.message_id,
  updated_at = excluded.updated_at
where r.rank <= excluded.rank returning 1`,
    ),

    // $1 consumer, $2 message id, $3 now.
    outrankMessage: lookup(
      "outrank_message",
      `
update ${inbox} d set status = 'stale', completed_at = ${clock(3)}, leased_until = null, body = null, headers = null
where d.consumer = $1::text and d.message_id = $2::text`,
    ),

    // $6 body, $7 headers, $8 attempts, $9 max attempts, $10 delay in ms or $11 due time, $12 error, $13 now,
    // $14 history entry.
    parkMessage: named(
      "park_message",
      `
insert into ${inbox} (consumer, message_id, topic, version, key, body, headers, received_at, available_at, attempts,
  max_attempts, last_error, status, failures)
values (${MESSAGE}, ${body(6)}, $7::text::json, ${clock(13)},
  coalesce($11::text::timestamptz, ${clock(13)} + ${ms(10)}), $8::int, $9::int, $12::text, 'parked',
  ${firstFailure("$14::text::jsonb", clock(13))})
${once} returning 1`,
    ),

    // $6 body, $7 headers, $8 attempts, $9 max attempts, $10 reason, $11 error, $12 now, $13 history entry. One
    // statement, so that a crash cannot leave a dead inbox row without its dead message.
    buryMessage: named(
      "bury_message",
      `
with i as (
  insert into ${inbox} (consumer, message_id, topic, version, key, received_at, available_at, completed_at, attempts,
    max_attempts, last_error, status, failures)
  values (${MESSAGE}, ${clock(12)}, ${clock(12)}, ${clock(12)}, $8::int, $9::int, $11::text, 'dead',
    ${firstFailure("$13::text::jsonb", clock(12))}) ${once} returning *)
insert into ${owed}.dead_messages (${DEAD_MESSAGE_COLUMNS}, reason, error, attempts, received_at, died_at, body, headers)
select ${DEAD_MESSAGE_COLUMNS}, $10::text, last_error, attempts, received_at, completed_at, ${
        body(6)
      }, $7::text::json from i
returning 1`,
    ),

    // $1 consumer, $2 worker, $3 limit, $4 lease in ms, $5 whether to set the status to claimed, $6 now, $7 JSON of
    // topics to skip. Scans `inbox_owed`, which also holds the few gaps. The planner may scan a small table for the
    // update, so EXISTS skips the update when no message is due.
    claimMessages: named(
      "claim_messages",
      `
with c as materialized (
  select d.id from ${inbox} d
  where d.consumer = $1::text and d.completed_at is null and d.status = 'parked' and d.available_at <= ${clock(6)}
    and ${free(clock(6))} and not jsonb_exists($7::text::jsonb, coalesce(d.topic, ''))
  order by d.available_at, d.id limit $3::int for no key update skip locked),
u as (
  update ${inbox} d set
    claimed_by = $2::text, claimed_at = greatest(${clock(6)}, d.claimed_at + interval '1 microsecond'),
    ${REQUIRE_FAILURES_COLUMN},
    leased_until = ${clock(6)} + ${ms(4)}, lapses = d.lapses + (d.leased_until is not null)::int,
    status = case when $5::text::boolean then 'claimed' else d.status end
  where exists (select from c) and d.id = any(array(select id from c)) returning d.*)
select u.id::text, ${encodeInstant("u.claimed_at")}, u.consumer, u.message_id, u.topic, u.version, u.key, u.attempts,
  u.max_attempts, u.lapses, (extract(epoch from ${clock(6)} - u.received_at) * 1000)::float8::text,
  encode(u.body, 'hex'), u.headers::text
from u order by u.available_at, u.id`,
    ),

    // $1 id, $2 claimed by, $3 claimed at, $4 timeout in ms. The row lock acts as the lease until the transaction ends.
    openMessage: lookup(
      "open_message",
      `
select ${allHeld("1")}, current_setting('role'), pg_backend_pid() as pid, ${timeouts(4)} from (
  select 1 from ${inbox} d where ${fence("$1::text::bigint", "$2::text", "$3::text::timestamptz")}
  for no key update) held`,
    ),

    // $1 id, $2 claimed by, $3 claimed at, $4 status, $5 attempts spent, $6 delay in ms or $7 due time, $8 error, $9
    // reason, $10 now, $11 history entry. A dead message's body and headers move to `dead_messages` atomically.
    settleMessage: lookup(
      "settle_message",
      `
with f as materialized (
  select d.* from ${inbox} d where ${fence("$1::text::bigint", "$2::text", "$3::text::timestamptz")}
  for no key update),
u as (
  update ${inbox} d set
    status = $4::text, attempts = d.attempts + $5::int, leased_until = null,
    available_at = coalesce($7::text::timestamptz, ${clock(10)} + ${ms(6)}, d.available_at),
    completed_at = case when $4::text <> 'parked' then ${clock(10)} end, last_error = coalesce($8::text, d.last_error),
    failures = ${appendFailure("d.failures", "$11::text::jsonb", clock(10))},
    body = case when $4::text = 'parked' then d.body end, headers = case when $4::text = 'parked' then d.headers end
  where d.id = (select id from f) returning d.id, d.attempts, d.completed_at),
b as (
  insert into ${owed}.dead_messages (${DEAD_MESSAGE_COLUMNS}, reason, error, attempts, received_at, died_at, body, headers)
  select ${DEAD_MESSAGE_COLUMNS}, $9::text, $8::text, u.attempts, f.received_at, u.completed_at, f.body, f.headers
  from f join u on u.id = f.id where $4::text = 'dead')
select 1 from u`,
    ),

    // $1 JSON [{i: id, w: claimed by, c: claimed at}], $2 lease in ms, $3 now. Returns the claims still held. OFFSET
    // forces a lookup per row instead of a join. A locked row is protected by its own transaction and needs no renewal.
    renewMessages: named(
      "renew_messages",
      `
with r as materialized (select * from json_to_recordset($1::text::json) r(i bigint, w text, c timestamptz)),
l as materialized (
  select x.id from r cross join lateral (
    select d.id from ${inbox} d where ${fence("r.i", "r.w", "r.c")} limit 1 for no key update skip locked) x),
u as (
  update ${inbox} d set leased_until = greatest(d.leased_until, ${clock(3)} + ${ms(2)})
  where d.id = any(array(select id from l)) returning 1)
select r.i::text from r where exists (select from ${inbox} d where ${fence("r.i", "r.w", "r.c")} offset 0)`,
    ),

    // $1 consumer, $2 now. Only leased rows that precede the first unleased one can be due sooner. Their limit keeps
    // the plan on `inbox_owed`; the regular poll finds a lapsed lease beyond it.
    nextMessage: named(
      "next_message",
      `
with parked as not materialized (
  select d.id, d.available_at, d.leased_until from ${inbox} d
  where d.consumer = $1::text and d.completed_at is null and d.status = 'parked'),
unleased as materialized (
  select available_at as due from parked where leased_until is null order by available_at, id limit 1),
leased as (
  select greatest(available_at, leased_until) as due from parked
  where available_at < coalesce((select due from unleased), 'infinity') order by available_at, id limit 1000)
select (extract(epoch from min(due) - ${clock(2)}) * 1000)::float8::text
from (select due from unleased union all select due from leased) candidates`,
    ),
  };
}
