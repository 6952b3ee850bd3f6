import type { Statement } from "../drivers/client.ts";
import { literal } from "../identifiers.ts";
import { encodeInstant } from "../rows.ts";
import { clock, EVENT, type Schema } from "./fragments.ts";

/** The tables with an identity column, each with the columns and values of a minimal row. */
const PROBE_ROWS = {
  deliveries:
    "(event_id, available_at, owed_since, max_attempts, receiver_key) values (gen_random_uuid(), now(), now(), 1, '')",
  inbox:
    "(consumer, message_id, received_at, available_at, max_attempts) values ('', gen_random_uuid(), now(), now(), 1)",
  dead_messages: "(consumer, message_id, reason, attempts, received_at, died_at) values ('', '', '', 0, now(), now())",
} as const;

export type IdentityTable = keyof typeof PROBE_ROWS;

/** An expression for the highest id that a table's sequence has produced. Deliveries keep their ids in `history`. */
export function highestId(owed: string, table: IdentityTable): string {
  const own = `(select max(id) from ${owed}.${table})`;
  return table === "deliveries" ? `greatest(${own}, (select max(id) from ${owed}.history))` : own;
}

/** Two columns: whether the id `next` is too low, and whether it would overtake an owed delivery of an ordered key. */
function lagOf(owed: string, table: IdentityTable, next: string): string {
  const overtakes = table === "deliveries"
    ? `exists (select from ${owed}.deliveries where id >= ${next} and completed_at is null and order_key is not null)`
    : "false";
  const isBehind = `${next} <= ${highestId(owed, table)}`;
  return `(${isBehind})::text, case when ${isBehind} then (${overtakes})::text end`;
}

function perIdentityTable(build: (table: IdentityTable) => Statement): Record<IdentityTable, Statement> {
  return { deliveries: build("deliveries"), inbox: build("inbox"), dead_messages: build("dead_messages") };
}

/** The statements of `causedBy` and `inspect`. */
export function inspectStatements({ owed, named }: Schema) {
  return {
    // $1 event, $2 limit. Uses `events_causation`.
    causedBy: named(
      "caused_by",
      `
select ${EVENT} from ${owed}.events e where e.causation_id = $1::text order by e.recorded_at, e.id limit $2::int`,
    ),

    // $1 name, $2 limit. Ids are time-ordered, so this scans the primary key backwards. Names are not indexed, so a
    // rare name may scan the whole table.
    latestEvents: named(
      "latest_events",
      `
select ${EVENT} from ${owed}.events e where $1::text is null or e.name = $1::text order by e.id desc limit $2::int`,
    ),

    // $1 JSON of ids. LIMIT forces one index probe per id; the planner might otherwise scan the table.
    unknownEvents: named(
      "unknown_events",
      `
select x.id from json_array_elements_text($1::text::json) with ordinality x(id, place)
left join lateral (select true as here from ${owed}.events e where e.id = x.id::uuid limit 1) e on true
where e.here is null order by x.place`,
    ),

    // $1 JSON of ids. Like `unknownEvents`; successes are in `history`.
    unknownDeliveries: named(
      "unknown_deliveries",
      `
select x.id from json_array_elements_text($1::text::json) with ordinality x(id, place)
left join lateral (select true as here from ${owed}.deliveries d where d.id = x.id::bigint limit 1) d on true
left join lateral (select true as here from ${owed}.history h where h.id = x.id::bigint limit 1) h on d.here is null
where d.here is null and h.here is null order by x.place`,
    ),

    // $1 now.
    currentTime: named("current_time", `select ${encodeInstant(clock(1))}, pg_notification_queue_usage()::text`),

    // $1 schema. Every schema object, and whether it is usable.
    drawn: named(
      "drawn",
      `
select 'table ' || c.relname, 'true' from pg_class c join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $1::text and c.relkind in ('r', 'p')
union all
select 'column ' || c.relname || '.' || a.attname, 'true' from pg_class c join pg_namespace n on n.oid = c.relnamespace
join pg_attribute a on a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
where n.nspname = $1::text and c.relkind in ('r', 'p')
union all
select 'view ' || c.relname, 'true' from pg_class c join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $1::text and c.relkind = 'v'
union all
select 'index ' || c.relname, (i.indisvalid and i.indisready)::text from pg_index i join pg_class c on c.oid = i.indexrelid
join pg_namespace n on n.oid = c.relnamespace where n.nspname = $1::text`,
    ),

    // $1 schema. Tables without a replica identity, and whether their updates or deletes are published.
    withoutReplicaIdentity: named(
      "without_replica_identity",
      `
select c.relname, exists (
  select from pg_publication_tables t join pg_publication p on p.pubname = t.pubname
  where t.schemaname = n.nspname and t.tablename = c.relname and (p.pubupdate or p.pubdelete))::text
from pg_class c join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $1::text and c.relkind = 'r' and c.relreplident <> 'f' and not exists (
  select from pg_index i where i.indrelid = c.oid and i.indisvalid and i.indimmediate
    and (c.relreplident = 'd' and i.indisprimary or c.relreplident = 'i' and i.indisreplident))
order by c.relname`,
    ),

    // $1 now. What holds back vacuum: readers by their snapshot, writers by their transaction id. Ignores autovacuum
    // and other databases, but includes replication.
    heldSnapshots: named(
      "held_snapshots",
      `
select 'transaction', coalesce(nullif(a.application_name, ''), a.usename, '') || ' (process ' || a.pid || ')',
  (extract(epoch from ${clock(1)} - a.xact_start) * 1000)::float8::text,
  greatest(age(a.backend_xmin), age(a.backend_xid))::text
from pg_stat_activity a
where (a.backend_xmin is not null or a.backend_xid is not null) and a.pid <> pg_backend_pid()
  and a.backend_type <> 'autovacuum worker' and (a.datname = current_database() or a.backend_type = 'walsender')
union all
select 'prepared transaction', p.gid, (extract(epoch from ${clock(1)} - p.prepared) * 1000)::float8::text,
  age(p.transaction)::text
from pg_prepared_xacts p where p.database = current_database()
union all
select 'replication slot', s.slot_name, null, age(s.xmin)::text from pg_replication_slots s where s.xmin is not null`,
    ),

    // $1 schema.
    deadRows: named(
      "dead_rows",
      `
select s.relname, s.n_dead_tup::text, s.n_live_tup::text from pg_stat_user_tables s
where s.schemaname = $1::text and s.n_dead_tup > 0 order by s.relname`,
    ),

    mayHideEvents: named("may_hide_events", `select row_security_active(${literal(`${owed}.events`)})::text`),

    // $1 schema, $2 JSON [{t: table, p: privilege}]. Returns the quoted role and schema, then the missing privileges. A
    // column-level grant is assumed to be deliberate and sufficient.
    missingRights: named(
      "missing_rights",
      `
with needed as (
  select * from json_to_recordset($2::text::json) as (t text, p text)),
lacking as (
  select 'standby' as t, '' as p where pg_is_in_recovery()
  union all
  select 'read only', '' where not pg_is_in_recovery() and current_setting('transaction_read_only')::bool
  union all
  select 'schema', '' from pg_namespace n where n.nspname = $1::text and not has_schema_privilege(n.oid, 'usage')
  union all
  select w.t, w.p from needed w
  join pg_class c on c.relname = w.t and c.relkind in ('r', 'p')
  join pg_namespace n on n.oid = c.relnamespace and n.nspname = $1::text
  where not case when w.p = 'delete' then has_table_privilege(c.oid, w.p) else has_any_column_privilege(c.oid, w.p) end)
select quote_ident(current_user), quote_ident($1::text)
union all (select t, p from lacking)`,
    ),

    // $1 schema. The sequences that this role can test, and how. An id from a session's cache may be low for good
    // reason, and so may one of a sequence that interleaves with other servers' sequences.
    sequences: named(
      "sequences",
      `
select * from (
  select c.relname, format('%I.%I', n.nspname, s.relname), case
    when s.relname = c.relname || '_id_seq' and has_table_privilege(s.oid, 'select') then 'read'
    when q.seqcache = 1 and has_table_privilege(c.oid, 'insert') and not current_setting('transaction_read_only')::bool
      then 'probe' end as method
  from pg_namespace n join pg_class c on c.relnamespace = n.oid
  join pg_depend d on d.refclassid = c.tableoid and d.refobjid = c.oid and d.classid = c.tableoid and d.deptype = 'i'
  join pg_sequence q on q.seqrelid = d.objid and q.seqincrement = 1 join pg_class s on s.oid = q.seqrelid
  where n.nspname = $1::text and c.relname in ('deliveries', 'inbox', 'dead_messages')
    and has_table_privilege(c.oid, 'select')) x
where method is not null order by 1`,
    ),

    // Whether the next id is too low. Both statements take their snapshot before they reach the sequence, which ignores
    // snapshots, so a concurrent insert cannot make it look behind.
    readSequence: perIdentityTable((table) =>
      named(
        "read_sequence",
        `select ${lagOf(owed, table, "last_value + is_called::int")} from ${owed}.${table}_id_seq`,
      )
    ),
    probeSequence: perIdentityTable((table) =>
      named(
        "probe_sequence",
        `
with probe as (insert into ${owed}.${table} ${PROBE_ROWS[table]} on conflict (id) do nothing returning id)
select ${lagOf(owed, table, "coalesce((select id from probe), 0)")}`,
      )
    ),

    // $1 schema, $2 JSON [{t: table, p: command}]. One row per clause of each command that policies guard for this role.
    // `row_security_active` allows for owners, FORCE and BYPASSRLS. A policy without WITH CHECK applies USING instead.
    rowSecurity: named(
      "row_security",
      `
select json_build_object('role', current_user, 'table', w.t, 'command', w.p, 'conditions', array(
  select json_build_object('policy', quote_ident(p.polname), 'isPermissive', p.polpermissive, 'clause', k.clause,
    'sql', pg_get_expr(e.tree, c.oid), 'dependsOnRow', e.tree::text like '%{VAR %')
  from pg_policy p,
    lateral (select case k.clause when 'using' then p.polqual else coalesce(p.polwithcheck, p.polqual) end) e(tree)
  where p.polrelid = c.oid and p.polcmd::text in ('*', k.code) and e.tree is not null
    and exists (select from unnest(p.polroles) r where case when r = 0 then true else pg_has_role(r, 'usage') end)))::text
from json_to_recordset($2::text::json) as w(t text, p text)
join (values ('select', 'r', 'using'), ('insert', 'a', 'with check'), ('update', 'w', 'using'),
  ('update', 'w', 'with check'), ('delete', 'd', 'using')) k(command, code, clause) on k.command = w.p
join pg_class c on c.relname = w.t::name and c.relrowsecurity
join pg_namespace n on n.oid = c.relnamespace and n.nspname = $1::text
where row_security_active(c.oid)
  and case when w.p = 'delete' then has_table_privilege(c.oid, w.p) else has_any_column_privilege(c.oid, w.p) end
order by w.t, w.p`,
    ),
  };
}
