import type { Statement } from "../drivers/client.ts";
import { digest, literal, quoted } from "../identifiers.ts";
import { replanned } from "../replanned.ts";
import { encodeInstant, packColumns } from "../rows.ts";

const EVENT_BUT_ID = `e.name, e.version, e.key, e.topic, e.payload::text, ${encodeInstant("e.occurred_at")}, e.actor,
    e.actor_label, e.scope::text, e.correlation_id, e.causation_id, e.trace::text`;

/** The columns that an `EventRecord` is read from, in the order of `eventAt`. */
export const EVENT = `e.id::text, ${EVENT_BUT_ID}`;

/**
 * Selects the leased rows `u` with their events. A row whose event was deleted manually is still returned, so that it
 * can be settled.
 *
 * @param ofMany returns each event only once, however many rows share it; not worth its cost with one receiver
 */
export function claimed(owed: string, now: string, ofMany = false): string {
  const instants = [now, "u.claimed_at", "u.available_at", "u.owed_since"];
  const numbers = ["u.attempts", "u.max_attempts", "u.lapses"];
  return `
select u.id::text, ${packColumns(instants, numbers)}, u.receiver_key, u.target, ${
    encodeInstant("u.due_at")
  }, u.event_id::text, ${EVENT_BUT_ID},
  ${encodeInstant("nullif(e.recorded_at, e.occurred_at)")}
from u left join lateral (
  select * from ${owed}.events e where e.id = u.event_id${
    ofMany ? " and u.id in (select min(o.id) from u o group by o.event_id)" : ""
  } limit 1) e on true`;
}

/**
 * The rows of query `rows` up to the one whose event's payload brings their `total` to the parameter's bytes. Measuring
 * a payload decompresses it, so the scan must stop there. Postgres stops a window early for a count without
 * subqueries, but not for a sum.
 */
export function withinBytes(owed: string, rows: string, parameter: number): string {
  return `
  select * from (
    select *, count(*) filter (where total - bytes >= $${parameter}::text::float8) over (rows unbounded preceding) as surplus
    from (
      select *, sum(bytes) over (rows unbounded preceding) as total from (
        select *, coalesce((select octet_length(e.payload::text) from ${owed}.events e where e.id = b.event_id), 0) as bytes
        from (${rows}) b offset 0) b) b) b
  where surplus < 1`;
}

/** A new delivery in JSON: event, receiver, target, max attempts, ordering key, due time, delay in ms. */
export const DELIVERY_FIELDS = "e uuid, k text, t text, m int, o text, d timestamptz, w float8";

/** A new delivery's due time; null means immediately. */
export function dueOf(delivery: string, now: string): string {
  return `coalesce(${delivery}.d, ${now} + ${delivery}.w * interval '1 millisecond')`;
}

/** The database's time, unless a test passes its own. Stable, so that index conditions can use it. */
export function clock(parameter: number): string {
  return `coalesce($${parameter}::text::timestamptz, statement_timestamp())`;
}

/**
 * Whether the statement still runs in the joined transaction with this mark; true for a null mark. An unawaited
 * statement can arrive late and autocommit or land in another transaction, storing an event for a rolled-back change.
 * It must then do nothing, and must not raise either, which would abort that other transaction.
 */
export function isMarked(parameter: number): string {
  // A transaction may be joined many times and stores its first token. A later transaction stores a greater one.
  const [token, stored] = [`$${parameter}::text`, `current_setting('owed.joined', true) collate "C"`];
  return `coalesce(${stored} between left(${token}, 36) and ${token}, ${token} is null)`;
}

/**
 * Assignments that make an ended row owed again. Keeps `claimed_at`: the next claim must exceed it, or a late
 * settlement of the previous claim could pass the fence.
 */
export function resetToPending(now: string, due = "null::timestamptz"): string {
  return `status = 'pending', attempts = 0, lapses = 0, last_error = null, due_at = ${due},
    available_at = greatest(${due}, ${now}), owed_since = ${now}, claimed_by = null, leased_until = null,
    passed_at = null, completed_at = null`;
}

/** Whether an event's deletion has not begun. */
export function isWhole(event: string): string {
  return `coalesce(${event}.retention_seconds, 0) >= 0`;
}

/**
 * Switches to the transaction's initial role. The handler may have set a role, for row-level security, that cannot
 * access our tables. Has no parameters, which saves a round trip when unprepared.
 */
export function switchRole(role: string): Statement {
  const text = `select set_config('owed.role', current_setting('role'), true), set_config('role', ${
    literal(role)
  }, true)`;
  return { name: "owed_take_role", text };
}

/** Restores the handler's role, so that deferred triggers do not run with extra privileges at COMMIT. */
export const RESTORE_ROLE: Statement = {
  name: "owed_give_role_back",
  text: "select set_config('role', current_setting('owed.role'), true)",
};

/**
 * Whether a claim takes row `d` from a dead or hung worker. A row parked for a task queue (due when its lease ends)
 * does not count: it never started, and the queue may just be slow.
 */
export const isLapsed = "(d.leased_until is not null and d.leased_until <> d.available_at)";

const NEXT_ID = "pg_snapshot_xmax(pg_current_snapshot())";
const XMAX_WITH_EPOCH = `greatest(${NEXT_ID}::text::bigint + age(${NEXT_ID}::xid) - age(d.xmax), 0)::text::xid8`;

/**
 * Whether a transaction holds row `d`. Holding it sets `xmax`, so comparing that with the snapshot needs no lock or
 * privilege. The snapshot omits savepoints, whose status is looked up instead.
 */
export const IS_HELD = `case when age(d.xmax) <= age(${NEXT_ID}::xid) then true
    when d.xmax = any(array(select pg_snapshot_xip(pg_current_snapshot())::xid)) then true
    else pg_xact_status(${XMAX_WITH_EPOCH}) is not distinct from 'in progress' end`;

/** Whether owed row `d` is running: its lease is live, or it is held, which prevents renewals and claims alike. */
export function isRunning(now: string): string {
  return `case when d.leased_until is null then false when d.leased_until > ${now} then true else ${IS_HELD} end`;
}

/**
 * `is null` for rows found by id or event, written so that it matches no partial index. Scanning such an index looks
 * cheapest on a small table, and the cached plan would persist as the table grows.
 */
export function isAbsent(timestamp: string): string {
  return `coalesce(${timestamp}, 'infinity') = 'infinity'`;
}

/**
 * Joins row `d` by one index lookup per id. Plain equality allows a hash or merge join, which reads the whole table and
 * looks cheapest while that is small.
 */
export function probe(id: string): string {
  return `d.id = any(array[${id}])`;
}

/** Matches the receiver of row `d`. For a row found by id it matches no index, which could displace the primary key. */
export function isOfReceiver(key: string, foundBy: string): string {
  return `d.receiver_key${foundBy === "id" ? " || ''" : ""} = ${key}`;
}

/** Matches owed rows `d` by a comparison of their target's digest. The collation matches only the target indexes. */
export function isOwedToTarget(receiver: string, digestIs: string): string {
  return `d.receiver_key collate "C" = ${receiver} and d.completed_at is null and d.target_digest is not null
      and d.target_digest ${digestIs}`;
}

/** Matches the row only under this claim, and only once, since settling clears the lease. */
export function fence(id: string, by: string, at: string): string {
  return `d.id = ${id} and d.claimed_by = ${by} and d.claimed_at = ${at} and ${isAbsent("d.completed_at")}
      and d.leased_until is not null`;
}

/** Extracts a receiver's key and cursor from JSON {k: receiver, at, id: position}. */
function receiverOf(json: string): readonly [key: string, at: string, id: string] {
  return [
    `(${json}->>'k')`,
    `coalesce((${json}->>'at')::timestamptz, '-infinity')`,
    `coalesce((${json}->>'id')::bigint, 0)`,
  ];
}

/** The key and cursor of the only receiver in a JSON list. */
export function receiverIn(parameter: number): readonly [key: string, at: string, id: string] {
  return receiverOf(`$${parameter}::text::json->0`);
}

/** The keys and cursors in a JSON list, as arrays. */
export function arraysIn(parameter: number): readonly (readonly [name: "k" | "at" | "id", values: string])[] {
  const one = receiverOf("v");
  const all = `json_array_elements($${parameter}::text::json) v`;
  return (["k", "at", "id"] as const).map((name, index) => [name, `array(select ${one[index]} from ${all})`]);
}

/** The keys and cursors in a JSON list, as rows of `k`. */
export function receiversIn(parameter: number): string {
  return `unnest(${arraysIn(parameter).map(([, values]) => values).join(", ")}) k(k, at, id)`;
}

/**
 * The first column of a statement that locks claimed rows: whether it found the expected number of rows. Read it
 * with `ifHeld`.
 *
 * The aggregate gives the statement exactly one row, so that any {@linkcode timeouts} among its columns are set even if
 * a claim is lost. The transaction may hold locks then too: on the rest of a batch, or on a row that changed while the
 * statement waited for it. Without the timeouts, a client that vanished before its rollback would keep those locks.
 */
export function allHeld(expectedCount: string): string {
  return `(count(*) = ${expectedCount})::text as all_held`;
}

/**
 * Limits this transaction's idle time and statements to a parameter's milliseconds. Selects three columns, of which the
 * first two are the timeouts that end the session.
 */
export function timeouts(parameter: number): string {
  const ms = `$${parameter}::text`;
  return `${limited("idle_in_transaction_session_timeout", ms)}, current_setting('transaction_timeout', true),
  ${limited("statement_timeout", ms)}`;
}

/** A column that limits this transaction's idle time, after which the server ends the session and frees its locks. */
export function idleLimit(ms: number): string {
  return limited("idle_in_transaction_session_timeout", `'${ms}'`);
}

/** A column that limits each later statement of this transaction. */
export function statementLimit(ms: number): string {
  return limited("statement_timeout", `'${ms}'`);
}

/** Sets a timeout for this transaction, unless a shorter one is set (0 means none). `ms` is a text expression. */
function limited(name: string, ms: string): string {
  const set = `current_setting('${name}')`;
  return `set_config('${name}', case when ${set}::interval > interval '0'
    and ${set}::interval < ${ms}::float8 * interval '1 millisecond' then ${set} else ${ms} end, true)`;
}

/**
 * Sessions (pid, silent) whose client stopped in the middle of a statement. Between Describe and Bind neither the idle
 * nor the statement timeout applies, so a frozen process would hold its locks forever. Excludes COPY, which waits for
 * data in the same state.
 */
export function stalled(longerThan: string): string {
  return `
  select a.pid, clock_timestamp() - a.query_start as silent from pg_stat_activity a
  where a.datname = current_database() and a.state = 'active' and a.wait_event = 'ClientRead'
    and clock_timestamp() - a.query_start > ${longerThan}
    and not exists (select from pg_stat_progress_copy c where c.pid = a.pid)`;
}

/**
 * A condition that locks one key of a table until the transaction ends, and is false if another transaction has that
 * lock. An INSERT has no SKIP LOCKED, so without this it would wait for an uncommitted row with the same key.
 *
 * @param table the table's name with its schema, because all schemas of a database share its advisory locks
 * @param key a text expression
 */
export function tryLockKey(table: string, key: string): string {
  return `pg_try_advisory_xact_lock(hashtextextended(${literal(`${table} `)} || ${key}, 0))`;
}

/**
 * An opaque LIMIT, which cuts the planner's row estimate to a tenth. A high estimate triggers table scans, or slow JIT
 * compilation on every run, and we can disable neither on a shared client.
 */
export const LOW_ROW_ESTIMATE = "limit (select 1000000)";

/** The quotas in the first receiver of parameter 1, as rows `q`: index, digest (null for no target), limit and cursors. */
export const QUOTAS = `(
    select i, decode(nullif(t, ''), 'hex') as g, n, coalesce(at, '-infinity') as at, f, h
    from json_to_recordset($1::text::json->0->'q') q(i int, t text, n int, at timestamptz, f text, h text[])
    ${LOW_ROW_ESTIMATE}) q`;

/** Runs `query` with the condition for the owed rows of quota `q`. Rows without a target need another index. */
export function ofQuota(receiver: string, query: (isOwed: string) => string): string {
  return `
    select * from (${query(isOwedToTarget(receiver, "= q.g"))}) x where q.g is not null
    union all
    select * from (${query(`d.receiver_key = ${receiver} and d.completed_at is null and d.target = ''`)}) x
    where q.g is null`;
}

/**
 * A recursive CTE of the receivers with deliveries matching `condition`, which must be a partial index's predicate. A
 * skip scan: one probe per receiver, regardless of the row count.
 */
export function keysOf(owed: string, name: string, condition: string): string {
  return `${name} as (
  (select d.receiver_key from ${owed}.deliveries d where ${condition} order by d.receiver_key limit 1)
  union all
  select n.receiver_key from ${name} cross join lateral (
    select d.receiver_key from ${owed}.deliveries d
    where ${condition} and d.receiver_key > ${name}.receiver_key order by d.receiver_key limit 1) n)`;
}

/** A schema's name in SQL, and the names of its statements. */
export interface Schema {
  /** The quoted schema name. */
  readonly owed: string;
  /** Names a statement by its text's digest: `pg` rejects one name for two texts. */
  named(name: string, text: string): Statement;
  /** Like `named`, for a statement that finds rows in the application's session, where it must not cache its plan. */
  lookup(name: string, text: string): Statement;
  /** Like `named`, memoized by `sizes`. */
  once(name: string, sizes: readonly number[], text: () => string): Statement;
}

/** Takes a validated schema name. */
export function schemaOf(schema: string): Schema {
  const tag = digest(schema).slice(0, 8);
  const made = new Map<string, Statement>();
  function named(name: string, text: string): Statement {
    return { name: `owed_${name}_${tag}_${digest(text).slice(0, 8)}`, text };
  }
  return {
    owed: quoted(schema),
    named,
    lookup: (name, text) => named(name, replanned(text)),
    once(name, sizes, text) {
      const key = `${name} ${sizes}`;
      let statement = made.get(key);
      if (statement === undefined) made.set(key, statement = named(name, text()));
      return statement;
    },
  };
}
