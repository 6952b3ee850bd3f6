// Dollar quotes longer than any schema name, so that no name can end them.
const BLOCK = "$migration_block_that_creates_the_function_and_revokes_its_grants$";
const BODY = "$body_of_the_function_that_fires_an_event_from_sql_in_this_schema$";
const NAME = "$name_and_argument_types_of_the_function_that_fires_events_in_sql$";

/**
 * Migration 11: the function `fire`. It writes the event, suppressed, and one delivery to `sqlIntake()`, which does what
 * needs the declarations. The constants are those of `storage/contract/intake.ts`.
 *
 * - One polymorphic function: overloads for `json` and `jsonb` would make a literal ambiguous, and need a grant each.
 *   Other types are rejected, because a cast that the caller defined would run with the owner's privileges.
 * - `pg_temp` is named last, because an empty `search_path` would find the caller's temporary types first.
 * - Collations are explicit, because arguments bring theirs, which may rule out an index or a regular expression.
 * - Ids carry the fraction of their millisecond, so that they sort in firing order.
 * - Relays of every release orphan the deliveries of a receiver that no process announces, so the function announces
 *   the intake permanently. Each such row has its own `release`, so that concurrent callers never wait for each other.
 * - Repeating the migration keeps the grants that were made since.
 */
export const FIRE_FUNCTION = `
do ${BLOCK}
declare
  signature constant text := ${NAME}{schema}.fire(text, anycompatible, text, int, text, text, text)${NAME};
  grantee text;
begin
if to_regprocedure(signature) is not null then return; end if;

create function {schema}.fire(
  name text, payload anycompatible, key text default null, version int default 1, dedupe_key text default null,
  actor text default null, on_duplicate text default 'throw'
) returns uuid language plpgsql security definer set search_path = pg_catalog, pg_temp as ${BODY}
#variable_conflict use_column
declare
  fired_at constant timestamptz := clock_timestamp();
  micros constant bigint := extract(epoch from fired_at) * 1000000;
  new_id constant uuid := lpad(to_hex(micros / 1000), 12, '0') || to_hex(28672 + micros % 1000 * 4)
    || right(gen_random_uuid()::text, 18);
  not_a_name constant text := '^[[:space:]]*$|[' || chr(1) || '-' || chr(31) || chr(127) || ']';
  name_rule constant text := ' must have 1 to 255 characters, not all blank, and no control character';
  problem text;
  document json;
  existing_id uuid;
  is_protected boolean;
  is_listed boolean;
begin
  problem := case
    when name is null or name collate "C" ~ not_a_name or length(name) > 255 then 'name' || name_rule
    when key collate "C" ~ not_a_name or length(key) > 255 then 'key' || name_rule || '; pass null for none'
    when dedupe_key collate "C" ~ not_a_name or length(dedupe_key) > 255
      then 'dedupe_key' || name_rule || '; pass null for none'
    when version is null or version not between 1 and 32767 then 'version must be from 1 to 32767; leave it out for 1'
    when on_duplicate is null or on_duplicate not in ('throw', 'ignore')
      then 'on_duplicate must be ''throw'' or ''ignore'''
    when pg_typeof(payload) not in ('json'::regtype, 'jsonb'::regtype, 'text'::regtype, 'varchar'::regtype)
      then 'payload must be json, jsonb or JSON text, got ' || pg_typeof(payload) || '; wrap it in to_jsonb()'
    when payload is null then 'payload is null; pass ''{}'' for an event without data'
  end;
  if problem is null then
    begin
      document := btrim(payload::text)::json;
      if octet_length(document::text) > 67108864 then problem := 'payload exceeds 64 MiB; fire a reference to it'; end if;
    exception when data_exception then
      -- The parser's error would quote the payload.
      problem := 'payload is not valid JSON; build it with jsonb_build_object() or to_jsonb()';
    end;
  end if;
  if problem is null and getdatabaseencoding() <> 'UTF8' then
    -- Relays read UTF-8, so one such row would fail every claim.
    begin
      perform convert_to(concat_ws(' ', name, key, dedupe_key, left(actor, 255), document), 'UTF8');
    exception when data_exception then
      problem := 'an argument cannot be converted to UTF-8; set client_encoding to the encoding that you send';
    end;
  end if;
  if problem is not null then
    raise invalid_parameter_value using message = 'Cannot fire: ' || problem;
  end if;

  -- Repeats if the event that held the dedupe key is pruned between the two statements. Bounded, because row-level
  -- security may hide that event.
  for attempt in 1..3 loop
    insert into {schema}.events (id, recorded_at, occurred_at, name, version, key, payload, actor, dedupe_key,
      suppressed_reason)
    values (new_id, fired_at, fired_at, fire.name, fire.version, fire.key, document, left(nullif(fire.actor, ''), 255),
      fire.dedupe_key, 'Fired from SQL and not yet accepted')
    on conflict (name, dedupe_key) where dedupe_key is not null do nothing;
    exit when found;
    select e.id into existing_id from {schema}.events e
    where e.name = fire.name collate "default" and e.dedupe_key = fire.dedupe_key collate "default";
    continue when not found and attempt < 3;
    if not found then
      raise unique_violation using message = format('Cannot fire "%s": a hidden event has the same dedupe_key', name),
        hint = 'Dedupe keys are shared across row-level security policies; include the tenant in the key.';
    end if;
    if on_duplicate = 'ignore' then return existing_id; end if;
    raise unique_violation using
      message = format('Cannot fire "%s": event %s has the same dedupe_key', name, existing_id),
      hint = 'Pass on_duplicate => ''ignore'' to get that id instead.';
  end loop;
  insert into {schema}.deliveries (event_id, receiver_key, max_attempts, order_key, available_at, owed_since)
  values (new_id, 'owed.fire', 5, coalesce(fire.key, new_id::text), fired_at, fired_at);

  select bool_or(r.app = 'owed.fire'), bool_or(r.app <> 'owed.fire' and r.last_seen > fired_at - interval '1 day')
  into is_protected, is_listed from {schema}.receivers r where r.receiver_key = 'owed.fire';
  if is_protected is not true then
    insert into {schema}.receivers (receiver_key, app, release, last_seen)
    values ('owed.fire', 'owed.fire', new_id::text, '2200-01-01T00:00:00Z');
  end if;
  if is_listed is not true and current_setting('owed.warned_of_intake', true) is distinct from 'on' then
    perform set_config('owed.warned_of_intake', 'on', true);
    raise warning 'The event is stored, but no relay with sqlIntake() has run in the past day'
      using hint = 'Add sqlIntake() from @owed/outbox/sql-intake to the receivers, and start a relay.';
  end if;
  return new_id;
end
${BODY};

execute format('revoke all on function %s from public', signature);
-- ALTER DEFAULT PRIVILEGES may have granted it to other roles.
for grantee in
  select distinct a.grantee::regrole::text from pg_proc p, aclexplode(p.proacl) a
  where p.oid = to_regprocedure(signature) and a.grantee <> p.proowner
loop
  execute format('revoke all on function %s from %s', signature, grantee);
end loop;
end
${BLOCK};
`;
