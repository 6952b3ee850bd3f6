import type { OneEvent } from "../../shared/one_event.ts";
import { appendOne } from "./append_one.ts";
import { clock, DELIVERY_FIELDS, dueOf, isMarked, type Schema } from "./fragments.ts";

/** Builds a schema's statements for firing. */
export function fireStatements(schema: Schema) {
  const { owed, named, lookup } = schema;
  const insertDeliveries = (from: string, now: string): string => `
  insert into ${owed}.deliveries (event_id, receiver_key, target, target_digest, max_attempts, order_key, due_at,
    available_at, owed_since)
  select d.e, d.k, d.t, case when d.t <> '' then sha256(convert_to(d.t, 'UTF8')) end, d.m, d.o,
    ${dueOf("d", now)}, greatest(${dueOf("d", now)}, ${now}), ${now}
  from ${from}`;
  // Sorted explicitly: a join may reorder rows, and ids determine queue order.
  const deliveriesOf = (events: string, parameter: number): string => `
  rows from (json_to_recordset($${parameter}::text::json) as (${DELIVERY_FIELDS})) with ordinality d(e, k, t, m, o, d, w, place)
  where d.e in (select id from ${events}) order by d.place`;

  return {
    // Skips events whose dedupe key exists, and their deliveries. Returns the skipped events and whether the mark
    // matched; if it did not, all are skipped.
    append: named(
      "append",
      `
with e as materialized (
  select * from json_to_recordset($1::text::json) e(id uuid, name text, version int, key text, topic text, payload text,
    occurred_at timestamptz, actor text, actor_label text, scope text, correlation_id text, causation_id text,
    trace text, dedupe_key text, suppressed_reason text, retention_seconds bigint, delete_when text)),
i as (
  insert into ${owed}.events (id, name, version, key, topic, payload, occurred_at, recorded_at, actor, actor_label, scope,
    correlation_id, causation_id, trace, dedupe_key, suppressed_reason, retention_seconds, delete_when)
  select id, name, version, key, topic, payload::json, coalesce(occurred_at, ${clock(3)}), ${clock(3)}, actor,
    actor_label, scope::json, correlation_id, causation_id, trace::json, dedupe_key, suppressed_reason,
    retention_seconds, delete_when
  from e where ${isMarked(4)}
  on conflict (name, dedupe_key) where dedupe_key is not null do nothing returning id),
d as (${insertDeliveries(deliveriesOf("i", 2), clock(3))})
select e.id::text, e.name, e.dedupe_key, (${
        isMarked(4)
      })::text from e where not exists (select from i where i.id = e.id)`,
    ),

    appendOne: (shape: OneEvent) => appendOne(schema, shape),

    // Needs its own snapshot: the conflicting row may have been invisible to `append`.
    duplicates: lookup(
      "duplicates",
      `
select d.id, e.id::text as existing
from json_to_recordset($1::text::json) d(id text, name text, key text)
cross join lateral (select e.id from ${owed}.events e where e.name = d.name and e.dedupe_key = d.key limit 1) e`,
    ),

    // $1 JSON of keys, $2 the schema's lock namespace, $3 mark. Locks until the transaction ends, in hash order to
    // avoid deadlocks. Keys with equal hashes share a lock.
    serialize: named(
      "serialize",
      `
select pg_advisory_xact_lock(l.h)::text from (
  select distinct hashtextextended($2::text || ' ' || k, 0) as h from json_array_elements_text($1::text::json) k
  where ${isMarked(3)} order by h offset 0) l`,
    ),

    // $1 mark. It lasts as long as the transaction, or the savepoint that it was set in.
    // Returns the id of the top-level transaction, which a standby cannot assign.
    markJoined: named(
      "mark_joined",
      `
select case when not pg_is_in_recovery() then pg_current_xact_id()::text end as id,
  case when not ${isMarked(1)} then set_config('owed.joined', $1::text, true) end as mark`,
    ),

    // $1 JSON of transaction ids. Unlike pg_xact_status, this accepts an id that was lost in a failover.
    endedTransactions: named(
      "ended_transactions",
      `
select id from json_array_elements_text($1::text::json) id where pg_visible_in_snapshot(id::xid8, pg_current_snapshot())`,
    ),

    // The start time stands for the server, because its copies share everything that is stored.
    databaseId: named(
      "database_id",
      `select current_database()::text || ' ' || extract(epoch from pg_postmaster_start_time())::text
where not pg_is_in_recovery()`,
    ),

    // $1 mark. Returns a row while the transaction that has this mark is open.
    isJoined: named("is_joined", `select 1 where ${isMarked(1)}`),

    retract: lookup(
      "retract",
      `
with e as (
  delete from ${owed}.events
  where id = any(array(select v::uuid from json_array_elements_text($1::text::json) v)) returning id)
delete from ${owed}.deliveries
where event_id = any(array(select v::uuid from json_array_elements_text($1::text::json) v))`,
    ),
  };
}
