import { REQUIRE_FAILURES_COLUMN } from "../../shared/settle.ts";
import { HISTORY_COLUMNS } from "./fragments/deliveries.ts";
import {
  claimed,
  clock,
  fence,
  isAbsent,
  isLapsed,
  isOfReceiver,
  LOW_ROW_ESTIMATE,
  ofQuota,
  QUOTAS,
  type Schema,
  tryLockKey,
  withinBytes,
} from "./fragments.ts";
import { equalsByIndex } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Every claim considers rows that became due this recently, regardless of its key cursor. */
const RECENTLY_DUE = "interval '10 seconds'";

type Fragment = "isFree" | "isOwedOf" | "begun" | "head" | "isBlocked" | "walk" | "candidate";

/** Builders of the SQL that finds order keys and their candidates. `k` is a receiver, and `o` an order key. */
export function orderFragments(owed: string): Record<Fragment, (...sql: string[]) => string> {
  const isFree = (d: string, at: string): string => `(${d}.leased_until is null or ${d}.leased_until <= ${at})`;
  // BETWEEN instead of equality: with a constant key the sort reduces to id, and the planner might scan the primary
  // key.
  const isOfKey = (d: string, k: string, o: string): string =>
    `${d}.receiver_key = ${k} and ${d}.order_key between ${o} and ${o}`;
  const isOwedOf = (d: string, k: string, o: string): string => `${isOfKey(d, k, o)} and ${d}.completed_at is null`;

  /** A key's started row, from the small index of owed rows that were ever claimed. */
  const begun = (k: string, o: string, filter = ""): string => `
    select d.id from ${owed}.deliveries d
    where d.receiver_key = ${k} and d.running_key = ${o} and d.completed_at is null and d.leased_until is not null
    ${filter} order by d.leased_until desc limit 1`;
  const head = (k: string, o: string, filter = ""): string => `
    select d.id from ${owed}.deliveries d where ${isOwedOf("d", k, o)} ${filter} order by d.order_key, d.id limit 1`;
  const isBlocked = (k: string, o: string, id: string): string =>
    `exists (
    select from ${owed}.deliveries z where ${isOfKey("z", k, o)} and z.id < ${id}
      and z.status = 'dead' and z.passed_at is null)`;

  /** The keys of the rows `d` that match `isOwed`, after the cursor, numbered; one index probe each. */
  const walk = (isOwed: string, after: string, window: string): string => `
    with recursive w (o, n) as (
      (select d.order_key, 1 from ${owed}.deliveries d
       where ${isOwed} and d.order_key is not null and d.order_key > ${after}
       order by d.order_key, d.id limit 1)
      union all
      select x.order_key, w.n + 1 from w cross join lateral (
        select d.order_key from ${owed}.deliveries d
        where ${isOwed} and d.order_key is not null and d.order_key > w.o
        order by d.order_key, d.id limit 1) x
      where w.n < ${window})
    select o, n from w`;

  /** A key's candidate `d`, if it meets the condition and no dead row blocks it. */
  const candidate = (k: string, o: string, blocks: string, condition: string): string => `
    select d.id, d.event_id, d.leased_until is not null as is_begun from ${owed}.deliveries d
    where d.id = coalesce((${begun(k, o)}), (${head(k, o)})) and ${condition}
      and not (${blocks} and d.leased_until is null and ${isBlocked(k, o, "d.id")}) limit 1`;

  return { isFree, isOwedOf, begun, head, isBlocked, walk, candidate };
}

/**
 * The statements of ordered receivers over a schema.
 *
 * **One at a time, in order.** A key's *candidate* is its leased row (live or lapsed), or else its head: the owed row
 * with the smallest id. Rows of an ordered receiver start only by being claimed as due, free candidates. This holds
 * under concurrency:
 *
 * - Claims of a receiver are serialized by a turn counter. `seen` reads it from the snapshot; `held` locks it and reads
 *   the current value. If they differ, the snapshot has missed another claim, and this one takes nothing. A successful
 *   claim increments the counter. So each claim sees all earlier ones, and SKIP LOCKED means that none waits.
 * - A late commit or a reopen can put a row ahead of a running one. It becomes the head but not the candidate, because
 *   `running_key` finds the started row. If that row lapses it is claimed first, so that its old holder cannot renew it
 *   while another row runs.
 * - A candidate is rechecked under its lock, and skipped if it was renewed, settled or released. A released row is
 *   claimed only as the head. A lapsed row locked by its receiver's transaction stays the candidate, so the key waits.
 *   Cancelling, orphaning or completing a candidate just promotes the next one.
 * - Only one row per key is claimed, since a successor cannot start before its predecessor's outcome is recorded.
 *   Claiming several would save a statement per row of a hot key, but one failure would force releasing the rest.
 * - The SQL intake is the exception: it records a key's head and its _followers_ in one transaction. A follower is leased
 *   without a `running_key`, so after a release or a crash it becomes the candidate only as the head.
 * - A hand-over claims the successor in the commit that records a success. It needs no turn: every snapshot shows one of
 *   the two rows as started, so no other claim finds the key free.
 *
 * **Cost is independent of the backlog.** Each claim scans one window of keys in `deliveries_ordered` from its cursor,
 * with one probe per key. Rows that just became due (from `deliveries_owed`) and keys that the caller names come first,
 * so they need not wait for the cursor to wrap around. The read of newly due rows is skipped if the scan has listed
 * every key and they all fit in the claim. With few keys, each claim takes few rows and plan setup is much of its cost,
 * so the statement avoids joins and DISTINCT where it can.
 */
export function orderedStatements({ owed, named }: Schema) {
  const now = clock(4);
  const { isFree, isOwedOf, begun, head, isBlocked, walk, candidate } = orderFragments(owed);
  const isOwedToReceiver = "d.receiver_key = r.k and d.completed_at is null";

  /** Leases the rows `d` that match, as the CTE `u`. */
  const leased = (which: string, runningKey: string): string => `
u as (
  update ${owed}.deliveries d set
    claimed_by = $2::text, claimed_at = greatest(${now}, d.claimed_at + interval '1 microsecond'),
    ${REQUIRE_FAILURES_COLUMN},
    leased_until = ${now} + ((select $5::text::jsonb) ->> d.receiver_key)::float8 * interval '1 millisecond',
    lapses = d.lapses + ${isLapsed}::int, running_key = ${runningKey}
  where ${which}
  returning d.*)`;

  /** Leases the candidates `d` that match, and selects them. */
  const lease = (which: string): string => leased(which, "d.order_key") + claimed(owed, now);

  /** Claims the rows of `chosen` (k, id, is_begun), and reports whether each receiver in `r` had its turn. */
  const inTurn = (due: string, next: string): string => `
seen as materialized (
  select t.receiver_key, t.turn from ${owed}.ordered_turns t
  where t.receiver_key = any(array(select k from chosen))),
held as materialized (
  select t.receiver_key, t.turn from ${owed}.ordered_turns t
  where t.receiver_key = any(array(select k from chosen)) order by t.receiver_key
  for no key update skip locked),
turns as materialized (select s.receiver_key as k from seen s join held h using (receiver_key, turn)),
c as materialized (
  select x.at, chosen.k from chosen join turns on turns.k = chosen.k cross join lateral (
    select d.id as at from ${owed}.deliveries d
    where d.id = chosen.id and ${isAbsent("d.completed_at")} and ${due} and ${isFree("d", now)}
      and (d.leased_until is not null or not chosen.is_begun)
    limit 1 for no key update skip locked) x),
counted as (
  update ${owed}.ordered_turns t set turn = t.turn + 1
  where t.receiver_key = any(array(select k from c)) returning 1),${lease("d.id = any(array(select at from c))")}
union all
select null, case
    when r.k = any(array(select k from turns)) or not r.k = any(array(select k from chosen)) then 'had'
    when r.k = any(array(select receiver_key from seen)) then 'missed' else 'none' end,
  r.k, ${next}, null, null, null, null::int, null, null, null, null, null, null, null, null, null, null, null
from r`;

  const receivers = `r as materialized (
  select * from json_to_recordset($1::text::json) r(k text, i int, f text, b boolean, h json) ${LOW_ROW_ESTIMATE})`;
  const isDue = (d: string): string => `${d}.available_at <= ${now}`;
  const isUntried = `${isDue("d")} and d.leased_until is null and d.attempts = 0 and d.lapses = 0`;
  const isDueOrFailed = (d: string): string =>
    `(${
      isDue(d)
    } or ($7::text::boolean and ${d}.status = 'failed' and (${d}.due_at is null or ${d}.due_at <= ${now})))`;

  /** Claims the named rows that are candidates. A row without an ordering key always qualifies. */
  const claimNamed = (by: "id" | "event_id", due: string): string => `
with ${receivers},
chosen as materialized (
  select r.k, n.id, n.leased_until is not null as is_begun
  from r cross join lateral (
    select * from ${owed}.deliveries d
    where d.${by} = any(array(select v::${
    by === "id" ? "bigint" : "uuid"
  } from json_array_elements_text($3::text::json) v))
      and ${isOfReceiver("r.k", by)} and ${isAbsent("d.completed_at")} and ${due} and ${isFree("d", now)}) n
  where n.order_key is null
    or n.id = coalesce((${begun("r.k", "n.order_key")}), (${head("r.k", "n.order_key")}))
      and (n.leased_until is not null or not (r.b and ${isBlocked("r.k", "n.order_key", "n.id")}))),
${inTurn(due, "null")}`;

  return {
    // $1 JSON [{k: receiver, i: its index, f: key cursor, b: blocks on dead, h: [keys]}], $2 worker, $3 limit, $4 now,
    // $5 JSON {receiver: lease in ms}, $6 window, $7 ignore backoff, $8 byte limit. Checks keys until a limit is reached.
    // Ties go to the earlier receiver, since callers list the one served longest ago first. Rows with a null id carry
    // each receiver's next cursor and turn status. If h is null, only the scan supplies keys.
    claimOrdered: named(
      "claim_ordered",
      `
with ${receivers},
walked as materialized (
  select r.k, r.i, r.b, x.o, x.n from r
    cross join lateral (${walk(isOwedToReceiver, "coalesce(r.f, '')", "$6::int")}) x
  where $6::int > 0),
near as (
  select r.k, r.i, r.b, x.o from r cross join lateral (
    select json_array_elements_text(r.h) collate "C" as o
    union all
    (select d.order_key from ${owed}.deliveries d
     where d.receiver_key = r.k and d.completed_at is null and d.order_key is not null
       and d.available_at <= ${now} and d.available_at > ${now} - ${RECENTLY_DUE}
       and (r.f is not null or (select count(*) from walked) >= least($3::int, $6::int))
     order by d.receiver_key desc, d.available_at desc, d.id desc limit $6::int)) x
  where r.h is not null),
keys as materialized (
  select k, i, b, o, min(n) as n from (select k, i, b, o, 0 as n from near union all table walked) x
  group by k, i, b, o order by n, i),
candidates as (
  select keys.k, keys.n, keys.i, d.id, d.event_id, begun.id is not null as is_begun
  from keys
    left join lateral (${begun("keys.k", "keys.o")}) begun on true
    left join lateral (${head("keys.k", "keys.o")}) head on begun.id is null
    cross join lateral (
      select d.id, d.event_id from ${owed}.deliveries d
      where d.id = coalesce(begun.id, head.id) and ${isDueOrFailed("d")} and ${isFree("d", now)} limit 1) d
  where not (keys.b and begun.id is null and ${isBlocked("keys.k", "keys.o", "d.id")})
  limit $3::int),
chosen as materialized (${withinBytes(owed, "table candidates", 8)}),
${
        inTurn(
          isDueOrFailed("d"),
          `case when (select count(*) >= $3::int or max(total) >= $8::text::float8 from chosen)
    then coalesce((select w.o from walked w
      where w.k = r.k and array[w.n, w.i] <= (select max(array[n, i]) from chosen)
      order by w.n desc limit 1), r.f, '')
    else (select w.o from walked w where w.k = r.k and w.n = $6::int) end`,
        )
      }`,
    ),

    // As above, but $1 is JSON [{k, b, q: quotas}]. Each target's scan stops at its quota. The status row lists the keys
    // that had a due head or ended a window.
    claimTargetsInOrder: named(
      "claim_targets_in_order",
      `
with ${receivers},
found as (
  select r.k, q.i, x.* from (table r limit 1) r cross join ${QUOTAS} cross join lateral (
    select keys.*, d.* from (
      select unnest(q.h) collate "C" as o, 0 as n
      union all${ofQuota("r.k", (isOwed) => walk(isOwed, "q.f", "$6::int"))}) keys
    left join lateral (${candidate("r.k", "keys.o", "r.b", `${isDueOrFailed("d")} and ${isFree("d", now)}`)}) d
      on keys.n = 0 or keys.o <> all(q.h)
    where d.id is not null or keys.n = $6::int limit q.n) x
  limit $3::int),
scanned as materialized (${withinBytes(owed, "table found", 8)}),
chosen as (select * from scanned where id is not null),
${
        inTurn(
          isDueOrFailed("d"),
          `(
    select json_build_array(json_agg(json_build_array(i, o, n)), max(total) >= $8::text::float8)::text from scanned)`,
        )
      }`,
    ),

    // $1 JSON of the ids of claimed heads, $2 worker, $3 limit, $4 now, $5 JSON {receiver: lease in ms}, $6 byte limit.
    // The keys share the limit. Each stops at its first row that is not due, is leased or has been tried.
    claimFollowers: named(
      "claim_followers",
      `
with heads as materialized (
  select d.id, d.receiver_key, d.order_key from ${owed}.deliveries d
  where d.id = any(array(select v::bigint from json_array_elements_text($1::text::json) v))),
followers as materialized (
  select later.* from heads cross join lateral (
    select d.id, lag(d.id, 1, heads.id) over in_order as predecessor_id, row_number() over in_order as place,
      bool_and(${isUntried}) over in_order as is_ready
    from (
      select * from ${owed}.deliveries d
      where ${isOwedOf("d", "heads.receiver_key", "heads.order_key")} and d.id > heads.id
      order by d.order_key, d.id limit $3::int) d
    window in_order as (order by d.id)) later
  where later.is_ready order by later.place, later.id limit $3::int),
locked as (
  select free.* from followers cross join lateral (
    select d.id, d.event_id from ${owed}.deliveries d
    where d.id = followers.id and ${isAbsent("d.completed_at")} and ${isUntried}
    limit 1 for no key update skip locked) free),
chosen as materialized (${withinBytes(owed, "table locked", 6)}),
${leased("d.id = any(array(select id from chosen))", "null")}
select delivery.*, followers.predecessor_id::text as predecessor_id
from (${claimed(owed, now)}) delivery(delivery_id) join followers on followers.id::text = delivery.delivery_id`,
    ),

    // $3 JSON of delivery ids. A pending one may be taken before it is due.
    claimDeliveriesInOrder: named(
      "claim_deliveries_in_order",
      claimNamed("id", `(d.status = 'pending' or d.available_at <= ${now})`),
    ),

    // $3 JSON of event ids.
    claimEventsInOrder: named("claim_events_in_order", claimNamed("event_id", `d.available_at <= ${now}`)),

    // $1 JSON [{n: index, i: id, c: claimed at, x: forgotten}], $2 worker, $3 JSON of the receivers that block on dead
    // rows, $4 now, $5 JSON {receiver: lease in ms}, $6 byte limit. The snapshot still shows the recorded rows, so the
    // lookups skip them. A row with a null id has the index of a success that was not recorded.
    handOver: named(
      "hand_over",
      `
with s as materialized (
  select * from json_to_recordset($1::text::json) s(n text, i bigint, c timestamptz, x boolean) ${LOW_ROW_ESTIMATE}),
won as (
  delete from ${owed}.deliveries d where d.ctid = any(array(
    select held.at from s cross join lateral (
      select d.ctid as at from ${owed}.deliveries d where ${fence("s.i", "$2::text", "s.c")}
      limit 1 for no key update skip locked) held))
  returning d.*),
kept as (
  insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
  select ${HISTORY_COLUMNS}, attempts + 1, ${now} from won where id <> all(array(select i from s where x))),
successors as (
  select x.* from won cross join lateral (
    select d.ctid as at, d.event_id from ${owed}.deliveries d
    where d.id = (${head("won.receiver_key", "won.running_key", "and d.id <> won.id")})
      and ${isAbsent("d.completed_at")} and ${isDue("d")} and d.leased_until is null
      and (${begun("won.receiver_key", "won.running_key", "and d.id <> won.id")}) is null
      and not (jsonb_exists((select $3::text::jsonb), won.receiver_key)
        and ${isBlocked("won.receiver_key", "won.running_key", "d.id")})
    limit 1 for no key update skip locked) x),
c as materialized (${withinBytes(owed, "table successors", 6)}),${lease("d.ctid = any(array(select at from c))")}
union all
select null, n, null, null, null, null, null, null::int, null, null, null, null, null, null, null, null, null, null, null
from s where (i, c) not in (select id, claimed_at from won)`,
    ),

    // $1 JSON of receivers. The advisory locks skip a key that another session is inserting, which would block.
    // Releases up to 0.4.0, which may run during a deployment, take only the second lock, in exclusive mode. Its key
    // has no schema, so we take it in shared mode, which does not exclude the outboxes of other schemas.
    giveTurns: named(
      "give_turns",
      `
insert into ${owed}.ordered_turns (receiver_key, turn)
select k, 0 from json_array_elements_text($1::text::json) k
where ${tryLockKey(`${owed}.ordered_turns`, "k")}
  and pg_try_advisory_xact_lock_shared(hashtextextended(k, 7301))
on conflict do nothing`,
    ),

    // $1 JSON [{k, b}], $2 key limit, $3 row limit, $4 now. Considers the candidates of the first keys, and the heads
    // that become due next. Due rows of later keys are left to polling. A lapsed but locked row is running; see
    // `nextDue`.
    nextDueInOrder: named(
      "next_due_in_order",
      `
with r as materialized (select k, b from json_to_recordset($1::text::json) r(k text, b boolean) ${LOW_ROW_ESTIMATE})
select ceil(extract(epoch from min(y.at) - ${now}) * 1000)::text
from r cross join lateral (
  (select min(greatest(d.available_at, d.leased_until)) as at
   from (${walk(isOwedToReceiver, "''", "$2::int")}) keys
     left join lateral (${begun("r.k", "keys.o")}) begun on true
     left join lateral (${head("r.k", "keys.o")}) head on begun.id is null
     cross join lateral (select * from ${owed}.deliveries d where d.id = coalesce(begun.id, head.id) limit 1) d
   where not (r.b and begun.id is null and ${isBlocked("r.k", "keys.o", "d.id")})
     and (d.leased_until is null or greatest(d.available_at, d.leased_until) > ${now}))
  union all
  (select ${now} from (${walk(isOwedToReceiver, "''", "$2::int")}) keys
     cross join lateral (${begun("r.k", "keys.o")}) begun
     cross join lateral (
       select 1 from ${owed}.deliveries d
       where d.id = begun.id and greatest(d.available_at, d.leased_until) <= ${now} limit 1 for share skip locked) x
   limit 1)
  union all
  (select x.available_at from (
     select d.id, d.order_key, d.available_at from ${owed}.deliveries d
     where d.receiver_key = r.k and d.completed_at is null and d.order_key is not null and d.available_at > ${now}
     order by d.receiver_key, d.available_at, d.id limit $3::int) x
   where x.id = (${head("r.k", "x.order_key")}) and not (r.b and ${isBlocked("r.k", "x.order_key", "x.id")})
   limit 1)) y`,
    ),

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
  };
}
