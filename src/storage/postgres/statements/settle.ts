import type { Statement } from "../drivers/client.ts";
import { literal } from "../identifiers.ts";
import { encodeInstant } from "../rows.ts";
import {
  allHeld,
  clock,
  fence,
  isAbsent,
  LOW_ROW_ESTIMATE,
  probe,
  type Schema,
  stalled,
  timeouts,
} from "./fragments.ts";
import { appendFailure } from "./failures.ts";

/** Columns copied to `history`. */
export const HISTORY_COLUMNS =
  `id, event_id, available_at, owed_since, claimed_at, due_at, max_attempts, lapses, receiver_key, target,
    target_digest, order_key, claimed_by, last_error, failures`;

/** From this size, the planner prefers an index for the ten rows that it expects of a list of ids. */
const LARGE_TABLE_BYTES = 80 * 8192;

/**
 * Builds a schema's statements for outcomes and leases.
 *
 * @param largeFile The file node of `deliveries`, if it is known to be large; see `AcknowledgementPlans`.
 */
export function settleStatements({ owed, named, lookup }: Schema, largeFile: number | null = null) {
  const acknowledging = (name: string, text: string): Statement =>
    largeFile === null ? lookup(name, text) : named(name, `${text} /* file ${largeFile} */`);
  const table = literal(`${owed}.deliveries`);
  const file = `pg_relation_filenode(${table})`;
  // Measuring the file takes system calls; recognising it does not.
  const isLarge = largeFile === null ? `pg_relation_size(${table}) >= ${LARGE_TABLE_BYTES}` : `${file} = ${largeFile}`;
  const fileIfLarge = `case when ${isLarge} then ${file}::text end`;

  const session = `from pg_stat_activity where pid = $1::int and ${encodeInstant("xact_start")} = $2::text`;

  const settlements = `json_to_recordset($1::text::json)
    s(i bigint, w text, c timestamptz, st text, n int, ms float8, du timestamptz, err text, f boolean, x boolean,
      h jsonb)`;

  const claims = "json_to_recordset($1::text::json) g(w text, c timestamptz, i json)";

  /** Deleted rows move to `history`. */
  const kept = (stamp: string): string => `
kept as (
  insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
  select ${HISTORY_COLUMNS}, attempts + 1, ${stamp} from won returning id)`;

  const succeedOf = (isKept: boolean): string => `
with g as materialized (select * from ${claims}),
f as materialized (
  select x.at from g cross join lateral (
    select d.ctid as at from ${owed}.deliveries d
    where d.id = any(array(select v::bigint from json_array_elements_text(g.i) v)) and d.claimed_by = g.w
      and d.claimed_at = g.c and ${isAbsent("d.completed_at")} and d.leased_until is not null
    for no key update skip locked) x),
won as (
  delete from ${owed}.deliveries d where d.ctid = any(array(select at from f)) returning ${isKept ? "d.*" : "d.id"})${
    isKept ? `,${kept(clock(2))}` : ""
  }
select v from g cross join lateral json_array_elements_text(g.i) v
where v::bigint not in (select id from ${isKept ? "kept" : "won"})`;

  const succeedWithinOf = (isKept: boolean): string => `
with won as (
  delete from ${owed}.deliveries d where ${fence("$1::text::bigint", "$2::text", "$3::text::timestamptz")}
  returning ${isKept ? "d.*" : "d.id"})${isKept ? `,${kept("clock_timestamp()")}` : ""}
select 1 / count(*)::int from ${isKept ? "kept" : "won"}`;

  // The rows are already locked, so their ctids are stable. `offset 0` keeps one index scan per claim.
  const succeedBatchOf = (isKept: boolean): string => `
with won as (
  delete from ${owed}.deliveries d where d.ctid = any(array(
    select held.ctid from ${claims} cross join lateral (
      select d.ctid from ${owed}.deliveries d
      where ${fence("any(array(select json_array_elements_text(g.i)::bigint))", "g.w", "g.c")} offset 0) held))
  returning ${isKept ? "d.*" : "d.id"})${isKept ? `,${kept("clock_timestamp()")}` : ""}
select 1 / (count(*) = $2::int)::int from ${isKept ? "kept" : "won"}`;

  const limitedSession = (parameter: number): string =>
    `pg_backend_pid(), ${encodeInstant("now()")}, current_setting('role'), ${timeouts(parameter)}, ${fileIfLarge}`;

  const succeedAheadOf = (isKept: boolean): string => `
with won as (
  delete from ${owed}.deliveries d where ${fence("$1::text::bigint", "$2::text", "$3::text::timestamptz")}
    and d.leased_until > statement_timestamp() and d.lapses = 0
  returning ${isKept ? "d.*" : "d.id"})${isKept ? `,${kept("clock_timestamp()")}` : ""}
select ${allHeld("1")}, ${limitedSession(4)} from ${isKept ? "kept" : "won"}`;

  // $1 JSON [{i: id, w: claimed by, c: claimed at, st: status, n: attempts, ms: delay, du: due, err, f: ends it,
  // x: forgotten, h: history entry}], $2 now.
  const settleOf = (locked: string, stamp: string, answer = "i::text"): string => `
with s as materialized (select * from ${settlements} ${LOW_ROW_ESTIMATE}),
f as materialized (
  select s.* from s cross join lateral (
    select 1 from ${owed}.deliveries d where ${fence("s.i", "s.w", "s.c")} limit 1 for no key update${locked}) d
  ${LOW_ROW_ESTIMATE}),
won as (
  delete from ${owed}.deliveries d where d.id = any(array(select i from f where st = 'succeeded')) returning d.*),
kept as (
  insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
  select ${HISTORY_COLUMNS}, attempts + 1, ${stamp} from won where id <> all(array(select i from f where x))),
rest as (
  update ${owed}.deliveries d set
    status = coalesce(f.st, d.status), attempts = d.attempts + f.n, leased_until = null,
    available_at = coalesce(f.du, ${clock(2)} + f.ms * interval '1 millisecond', d.available_at),
    due_at = coalesce(f.du, d.due_at),
    completed_at = case when f.f then ${stamp} end, last_error = coalesce(f.err, d.last_error),
    failures = ${appendFailure("d.failures", "f.h", stamp)}
  from f where f.st is distinct from 'succeeded' and ${probe("f.i")} returning d.id)
select ${answer} from (select i from s except (select id from won union all select id from rest)) missed`;

  const lockedRow = `
  select 1 from ${owed}.deliveries d
  where ${fence("$1::text::bigint", "$2::text", "$3::text::timestamptz")} for no key update`;

  // Locks in id order, so that overlapping batches cannot deadlock.
  const lockedBatch = `
  select 1 from (
    select json_array_elements_text(g.i)::bigint as i, g.w, g.c from (select * from ${claims} ${LOW_ROW_ESTIMATE}) g
    order by 1 ${LOW_ROW_ESTIMATE}) s
  cross join lateral (
    select 1 from ${owed}.deliveries d where ${fence("s.i", "s.w", "s.c")} limit 1 for no key update) d`;

  return {
    // $1 JSON [{w: claimed by, c: claimed at, i: [ids]}], $2 now. The fast path for successes: rows of one claim share
    // a fence, so only ids are sent and one scan locks them. Deletes by ctid; a row that is locked or newer than the
    // snapshot is skipped and retried.
    succeed: named("succeed", succeedOf(true)),

    // $1 as above. Deletes successes without copying them to `history`.
    forgetSucceeded: named("forget_succeeded", succeedOf(false)),

    // Skips locked rows, which `classify` reports as busy. Moves successes to `history` to keep `deliveries` small.
    settle: named("settle", settleOf(" skip locked", clock(2))),

    // Explains unapplied settlements. Claim columns survive settling, which distinguishes a repeat from a lost claim.
    classify: lookup(
      "classify",
      `
select s.i::text, case
  when d.id is not null then case
    when d.claimed_by is distinct from s.w or d.claimed_at is distinct from s.c then 'lost'
    when d.completed_at is null and d.leased_until is not null then 'busy'
    else 'already' end
  when h.id is not null then case when h.claimed_by = s.w and h.claimed_at = s.c then 'already' else 'lost' end
  else 'gone' end
from ${settlements}
left join lateral (select * from ${owed}.deliveries d where d.id = s.i limit 1) d on true
left join lateral (select * from ${owed}.history h where h.id = s.i order by h.succeeded_at desc limit 1) h on true`,
    ),

    encoding: named("encoding", "select getdatabaseencoding()::text"),

    // $1 id, $2 claimed by, $3 claimed at, $4 timeout in ms. Writes the success before the receiver runs, in its
    // transaction. The delete also locks the row, saving a statement and a savepoint. A failure is recorded after the
    // rollback, protected only by the lease, so rows with an expired lease or earlier lapses are excluded.
    succeedAhead: acknowledging("succeed_ahead", succeedAheadOf(true)),
    forgetAhead: acknowledging("forget_ahead", succeedAheadOf(false)),

    // $1 id, $2 claimed by, $3 claimed at. Corrects the success time before COMMIT after slow work. Deletes and
    // reinserts, since the relay's role may lack UPDATE on `history`.
    stampSuccess: lookup(
      "stamp_success",
      `
with won as (
  delete from ${owed}.history h
  where h.id = $1::text::bigint and h.claimed_by = $2::text and h.claimed_at = $3::text::timestamptz returning h.*)
insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at) select ${HISTORY_COLUMNS}, attempts, clock_timestamp() from won`,
    ),

    // $1 id, $2 claimed by, $3 claimed at, $4 timeout in ms. The row lock acts as the lease: claims and renewals skip
    // the row even after expiry. The timeouts stop a hung session from holding it forever; a shorter user setting wins.
    // Returns the pid and transaction start, for terminating the session.
    openAcknowledgement: acknowledging(
      "open_acknowledgement",
      `select ${allHeld("1")}, ${limitedSession(4)} from (${lockedRow}) locked`,
    ),

    // $1 JSON as for `succeed`, $2 how many, $3 milliseconds. The same for a batch.
    openBatch: acknowledging(
      "open_batch",
      `select ${allHeld("$2::int")}, ${limitedSession(3)} from (${lockedBatch}) locked`,
    ),

    // The same locks in a caller's transaction, whose settings must not change.
    lockFence: acknowledging(
      "lock_fence",
      `select ${allHeld("1")}, ${fileIfLarge} from (${lockedRow}) locked`,
    ),

    lockBatch: acknowledging(
      "lock_batch",
      `select ${allHeld("$2::int")}, ${fileIfLarge} from (${lockedBatch}) locked`,
    ),

    // Pipelined with COMMIT. Raises division by zero (22012) unless it moved the row, which prevents the commit.
    succeedWithin: acknowledging("succeed_within", succeedWithinOf(true)),
    forgetWithin: acknowledging("forget_within", succeedWithinOf(false)),

    // $1 JSON as for `succeed`, $2 how many. The same for a batch in which every delivery succeeded.
    succeedBatch: acknowledging("succeed_batch", succeedBatchOf(true)),
    forgetBatch: acknowledging("forget_batch", succeedBatchOf(false)),

    // The same for a batch, of which some may have failed: it raises unless it recorded every one.
    settleBatch: acknowledging("settle_batch", settleOf("", "clock_timestamp()", "1 / (count(*) = 0)::int")),

    // For an open transaction: waits for the row lock, and uses the wall clock as the completion time.
    settleWithin: acknowledging("settle_within", settleOf("", "clock_timestamp()")),

    // $1 pid, $2 transaction start, which guards against the backend having moved on to another transaction.
    cancelBackend: named("cancel_backend", `select pg_cancel_backend(pid)::text ${session}`),
    terminateBackend: named("terminate_backend", `select pg_terminate_backend(pid)::text ${session}`),

    // $1 JSON {receiver: milliseconds}. A row's xmax identifies its lock holder. Unlisted receivers are left to the
    // relays that know their timeouts.
    endStalled: named(
      "end_stalled",
      `
with s as materialized (${stalled("interval '1 second'")})
select pg_terminate_backend(pid)::text from s where exists (
  select from ${owed}.deliveries d
  where d.completed_at is null and d.leased_until < clock_timestamp()
    and s.silent > ((select $1::text::jsonb) ->> d.receiver_key)::float8 * interval '1 millisecond'
    and d.xmax = any(array(select l.transactionid from pg_locks l where l.pid = s.pid and l.transactionid is not null)))`,
    ),

    // $1 JSON [{i, w, c, ms, p}], $2 now. Skips locked rows, which the lock protects. Never shortens a lease, which a
    // test clock may have set in the future. `available_at` changes only when parking, so other renewals are heap-only.
    renew: named(
      "renew",
      `
with r as materialized (
  select * from json_to_recordset($1::text::json) r(i bigint, w text, c timestamptz, ms float8, p boolean)
  ${LOW_ROW_ESTIMATE}),
l as materialized (
  select r.i, r.p, greatest(d.leased_until, ${clock(2)} + r.ms * interval '1 millisecond') as until
  from r cross join lateral (
    select d.leased_until from ${owed}.deliveries d where ${
        fence("r.i", "r.w", "r.c")
      } limit 1 for no key update skip locked) d ${LOW_ROW_ESTIMATE})
update ${owed}.deliveries d set leased_until = l.until, available_at = case when l.p then l.until else d.available_at end
from l where ${probe("l.i")} returning d.id::text`,
    ),

    // $1 worker, $2 JSON of the ids it holds. After a connection loss, releases claims whose result never arrived.
    // Excludes rows parked for a task queue. Clears `claimed_by`, so that a late settlement is classified as lost, not
    // as already applied.
    releaseUnknown: named(
      "release_unknown",
      `
with l as materialized (
  select d.id from ${owed}.deliveries d
  where d.completed_at is null and d.leased_until is not null and d.claimed_by = $1::text
    and d.available_at <= d.claimed_at
    and d.id <> all(array(select v::bigint from json_array_elements_text($2::text::json) v))
  for no key update skip locked)
update ${owed}.deliveries d set leased_until = null, claimed_by = null
where d.id = any(array(select id from l)) returning 1`,
    ),
  };
}
