SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA owed;
CREATE FUNCTION owed.fire(name text, payload anycompatible, key text DEFAULT NULL::text, version integer DEFAULT 1, dedupe_key text DEFAULT NULL::text, actor text DEFAULT NULL::text, on_duplicate text DEFAULT 'throw'::text) RETURNS uuid
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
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
    insert into "owed".events (id, recorded_at, occurred_at, name, version, key, payload, actor, dedupe_key,
      suppressed_reason)
    values (new_id, fired_at, fired_at, fire.name, fire.version, fire.key, document, left(nullif(fire.actor, ''), 255),
      fire.dedupe_key, 'Fired from SQL and not yet accepted')
    on conflict (name, dedupe_key) where dedupe_key is not null do nothing;
    exit when found;
    select e.id into existing_id from "owed".events e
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
  insert into "owed".deliveries (event_id, receiver_key, max_attempts, order_key, available_at, owed_since)
  values (new_id, 'owed.fire', 5, coalesce(fire.key, new_id::text), fired_at, fired_at);
  select bool_or(r.app = 'owed.fire'), bool_or(r.app <> 'owed.fire' and r.last_seen > fired_at - interval '1 day')
  into is_protected, is_listed from "owed".receivers r where r.receiver_key = 'owed.fire';
  if is_protected is not true then
    insert into "owed".receivers (receiver_key, app, release, last_seen)
    values ('owed.fire', 'owed.fire', new_id::text, '2200-01-01T00:00:00Z');
  end if;
  if is_listed is not true and current_setting('owed.warned_of_intake', true) is distinct from 'on' then
    perform set_config('owed.warned_of_intake', 'on', true);
    raise warning 'The event is stored, but no relay with sqlIntake() has run in the past day'
      using hint = 'Add sqlIntake() from @owed/outbox/sql-intake to the receivers, and start a relay.';
  end if;
  return new_id;
end
$_$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE owed.consumers_seen (
    consumer text NOT NULL,
    topic text NOT NULL,
    version integer NOT NULL,
    last_seen timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE owed.dead_messages (
    id bigint NOT NULL,
    consumer text NOT NULL,
    message_id text NOT NULL,
    topic text,
    version integer,
    key text COLLATE pg_catalog."C",
    reason text NOT NULL,
    error text,
    attempts integer NOT NULL,
    received_at timestamp with time zone NOT NULL,
    died_at timestamp with time zone NOT NULL,
    body bytea,
    headers json
);
ALTER TABLE owed.dead_messages ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME owed.dead_messages_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE owed.declarations (
    app text NOT NULL,
    kind text NOT NULL,
    name text NOT NULL,
    last_seen timestamp with time zone NOT NULL,
    definition text NOT NULL
);
CREATE TABLE owed.deliveries (
    id bigint NOT NULL,
    event_id uuid NOT NULL,
    available_at timestamp with time zone NOT NULL,
    owed_since timestamp with time zone NOT NULL,
    leased_until timestamp with time zone,
    claimed_at timestamp with time zone,
    completed_at timestamp with time zone,
    due_at timestamp with time zone,
    attempts integer DEFAULT 0 NOT NULL,
    max_attempts integer NOT NULL,
    lapses integer DEFAULT 0 NOT NULL,
    status text DEFAULT 'pending'::text NOT NULL,
    receiver_key text NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    target_digest bytea,
    order_key text COLLATE pg_catalog."C",
    claimed_by text,
    last_error text,
    running_key text COLLATE pg_catalog."C",
    passed_at timestamp with time zone,
    failures jsonb
)
WITH (fillfactor='45', vacuum_truncate=off, autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0');
ALTER TABLE owed.deliveries ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME owed.deliveries_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE owed.events (
    id uuid NOT NULL,
    recorded_at timestamp with time zone NOT NULL,
    occurred_at timestamp with time zone NOT NULL,
    version integer NOT NULL,
    retention_seconds bigint,
    name text NOT NULL,
    key text,
    topic text,
    payload json NOT NULL,
    actor text,
    actor_label text,
    scope json,
    correlation_id text,
    causation_id text,
    trace json,
    dedupe_key text,
    suppressed_reason text,
    delete_when text
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='100000');
CREATE TABLE owed.history (
    id bigint NOT NULL,
    event_id uuid NOT NULL,
    available_at timestamp with time zone NOT NULL,
    owed_since timestamp with time zone NOT NULL,
    claimed_at timestamp with time zone,
    succeeded_at timestamp with time zone NOT NULL,
    due_at timestamp with time zone,
    attempts integer NOT NULL,
    max_attempts integer NOT NULL,
    lapses integer NOT NULL,
    receiver_key text NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    target_digest bytea,
    order_key text COLLATE pg_catalog."C",
    claimed_by text,
    last_error text,
    failures jsonb
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='100000');
ALTER TABLE ONLY owed.history REPLICA IDENTITY FULL;
CREATE VIEW owed.every_delivery AS
 SELECT deliveries.id,
    deliveries.event_id,
    deliveries.receiver_key,
    deliveries.target,
        CASE
            WHEN ((deliveries.completed_at IS NULL) AND (deliveries.leased_until > statement_timestamp())) THEN 'claimed'::text
            ELSE deliveries.status
        END AS status,
    deliveries.status AS stored_status,
    deliveries.attempts,
    deliveries.max_attempts,
    deliveries.lapses,
    deliveries.available_at,
    deliveries.due_at,
    deliveries.owed_since,
    deliveries.claimed_by,
    deliveries.claimed_at,
    deliveries.leased_until,
    deliveries.completed_at,
    deliveries.last_error
   FROM owed.deliveries
UNION ALL
 SELECT history.id,
    history.event_id,
    history.receiver_key,
    history.target,
    'succeeded'::text AS status,
    'succeeded'::text AS stored_status,
    history.attempts,
    history.max_attempts,
    history.lapses,
    history.available_at,
    history.due_at,
    history.owed_since,
    history.claimed_by,
    history.claimed_at,
    NULL::timestamp with time zone AS leased_until,
    history.succeeded_at AS completed_at,
    history.last_error
   FROM owed.history;
CREATE TABLE owed.heartbeats (
    worker text NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    report text NOT NULL
);
CREATE TABLE owed.inbox (
    id bigint NOT NULL,
    consumer text NOT NULL,
    message_id text NOT NULL,
    received_at timestamp with time zone NOT NULL,
    available_at timestamp with time zone NOT NULL,
    leased_until timestamp with time zone,
    claimed_at timestamp with time zone,
    completed_at timestamp with time zone,
    attempts integer DEFAULT 0 NOT NULL,
    max_attempts integer NOT NULL,
    lapses integer DEFAULT 0 NOT NULL,
    status text DEFAULT 'pending'::text NOT NULL,
    topic text,
    version integer,
    key text COLLATE pg_catalog."C",
    claimed_by text,
    last_error text,
    body bytea,
    headers json,
    failures jsonb
)
WITH (fillfactor='70', vacuum_truncate=off, autovacuum_vacuum_cost_delay='0');
ALTER TABLE owed.inbox ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME owed.inbox_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE owed.migrations (
    version integer NOT NULL,
    name text NOT NULL,
    checksum text NOT NULL,
    applied_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL
);
CREATE TABLE owed.migrations_additive (
    version integer NOT NULL,
    name text NOT NULL,
    checksum text NOT NULL,
    applied_at timestamp with time zone DEFAULT statement_timestamp() NOT NULL
);
CREATE TABLE owed.ordered_turns (
    receiver_key text NOT NULL,
    turn bigint NOT NULL
)
WITH (fillfactor='20');
CREATE TABLE owed.pauses (
    scope text NOT NULL,
    name text NOT NULL,
    version bigint NOT NULL,
    state json NOT NULL
);
CREATE TABLE owed.ranks (
    consumer text NOT NULL,
    key text NOT NULL COLLATE pg_catalog."C",
    rank bigint NOT NULL,
    message_id text NOT NULL,
    updated_at timestamp with time zone NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE owed.receiver_limits (
    receiver_key text NOT NULL,
    version bigint NOT NULL,
    holders json NOT NULL,
    starts json NOT NULL,
    expires_at_ms bigint
)
WITH (fillfactor='20');
CREATE TABLE owed.receiver_successes (
    receiver_key text NOT NULL,
    last_succeeded_at timestamp with time zone NOT NULL
);
CREATE TABLE owed.receivers (
    receiver_key text NOT NULL,
    app text NOT NULL,
    release text NOT NULL,
    last_seen timestamp with time zone NOT NULL
)
WITH (fillfactor='50');
INSERT INTO owed.consumers_seen VALUES ('billing', 'order.placed', 1, '2027-01-08 00:20:34.370799+00');
INSERT INTO owed.dead_messages OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, '2027-01-08 00:20:34.345698+00', '2027-01-08 00:20:34.345698+00', '\x7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}');
INSERT INTO owed.declarations VALUES ('app', 'event fires 67395c8d9c774c6c', 'order.placed', '2027-01-08 00:20:34.178062+00', '{}');
INSERT INTO owed.declarations VALUES ('app', 'event fires 67395c8d9c774c6c', 'order.shipped', '2027-01-08 00:20:34.178062+00', '{}');
INSERT INTO owed.declarations VALUES ('app', 'fires', '67395c8d9c774c6c64b36c368f3a83a79de9c0aceb4f2c7774d5a742faf4b40b', '2027-01-08 00:20:34.178062+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.placed","order.shipped"],"receivers":[{"key":"blocked","events":["order.placed"]},{"key":"cancelled","events":["order.placed"]},{"key":"claimed","events":["order.placed"]},{"key":"dead","events":["order.placed"]},{"key":"failed","events":["order.placed"]},{"key":"orphaned","events":["order.placed"]},{"key":"pending","events":["order.placed"]},{"key":"publish.unused","events":["order.shipped"]},{"key":"scheduled","events":["order.placed"]},{"key":"succeeded","events":["order.placed"]}]}');
INSERT INTO owed.declarations VALUES ('app', 'ordered', 'blocked', '2027-01-08 00:20:34.178062+00', '{"onDead":"block"}');
INSERT INTO owed.declarations VALUES ('app', 'route', '1e0d37fe5384f948de6dcc98829080fe67a50317ee9c092e2352c78b03b00b8b', '2027-01-08 00:20:34.178062+00', '{"eventName":"order.shipped","receiverKeys":["publish.unused"]}');
INSERT INTO owed.declarations VALUES ('app', 'route', '689e9bd36c6f0d559ef09674676135894139d84785f105a5c3821eac1436af6c', '2027-01-08 00:20:34.178062+00', '{"eventName":"order.placed","receiverKeys":["blocked","cancelled","claimed","dead","failed","orphaned","pending","scheduled","succeeded"],"variants":[{"key":"scheduled","mode":"targets"}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'event fires', 'order.refunded', '2027-01-08 00:20:34.396127+00', '{}');
INSERT INTO owed.declarations VALUES ('refunds', 'fires', '', '2027-01-08 00:20:34.396127+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'route', '0001fcb364080adc3dcc8ef20f0595cf6d94b90101b5fe6efa0892280f77f27d', '2027-01-08 00:20:34.396127+00', '{"eventName":"order.refunded","receiverKeys":["controlled.in-paused-lane","controlled.limited","controlled.paused"]}');
INSERT INTO owed.declarations VALUES ('refunds', 'delivers', '', '2027-01-08 00:20:34.440527+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'event delivers', 'order.refunded', '2027-01-08 00:20:34.440527+00', '{}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', '35a98cf26bd73e4ba4bfeda50c9eca3d30b3a279d0163d1cd159b21e871231e1', '2027-01-08 00:20:34.440527+00', '{"receiverKey":"controlled.in-paused-lane","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', '62734292ef12c475271221635210fd9f93744fee7100efd706d8a696cee00036', '2027-01-08 00:20:34.440527+00', '{"receiverKey":"controlled.paused","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', 'caff49aa7008ba3174a388c162c661e8a1e1f341e1c1518154725219093c5a5b', '2027-01-08 00:20:34.440527+00', '{"receiverKey":"controlled.limited","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'missed events', '', '2027-01-08 00:20:34.474647+00', '{"searchedTo":"01a2f2ab-2e24-0000-0000-000000000000","rereadTo":"01a2f274-3fa4-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('offers', 'event fires', 'offer.made', '2027-01-08 00:20:34.485806+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event fires', 'reminder.sent', '2027-01-08 00:20:34.485806+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event delivers', 'offer.made', '2027-01-08 00:20:34.488329+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event delivers', 'reminder.sent', '2027-01-08 00:20:34.488329+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'listing', 'def0f61a36f54929cac988387d8154050872ddc2260f54de261053d57e9b8af7', '2027-01-08 00:20:34.488329+00', '{"receiverKey":"controlled.remind","eventName":"offer.made","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('offers', 'listing', 'f65884c964a421e6023a660baedcfb887e6b7a6dd3a90cee07768492d4bf8983', '2027-01-08 00:20:34.488329+00', '{"receiverKey":"controlled.audit","eventName":"reminder.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('offers', 'fires', '', '2027-01-08 00:20:34.526454+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'route', 'd2e39a7b52f142cb002c2d478a7f05d5a76d62cc2866b0b1a65c836362444960', '2027-01-08 00:20:34.526454+00', '{"eventName":"reminder.sent","receiverKeys":["controlled.audit"]}');
INSERT INTO owed.declarations VALUES ('offers', 'route', 'e357f5369f790a1430c7a4279e514d55354768f9b15f81152b040fe32b8aa2ad', '2027-01-08 00:20:34.526454+00', '{"eventName":"offer.made","receiverKeys":["controlled.remind"]}');
INSERT INTO owed.declarations VALUES ('offers', 'delivers', '', '2027-01-08 00:20:34.528538+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'missed events', '', '2027-01-08 00:20:34.567792+00', '{"searchedTo":"01a2f2ab-2e83-0000-0000-000000000000","rereadTo":"01a2f274-4003-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('ledger', 'event fires', 'entry.posted', '2027-01-08 00:20:34.637015+00', '{}');
INSERT INTO owed.declarations VALUES ('ledger', 'fires', '', '2027-01-08 00:20:34.637015+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'route', 'b05948aa1f1b558bd727eb6150fd189d05dbb1dc3b9bb7baa1daa152d6beca83', '2027-01-08 00:20:34.637015+00', '{"eventName":"entry.posted","receiverKeys":["controlled.book"]}');
INSERT INTO owed.declarations VALUES ('ledger', 'delivers', '', '2027-01-08 00:20:34.641633+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'event delivers', 'entry.posted', '2027-01-08 00:20:34.641633+00', '{}');
INSERT INTO owed.declarations VALUES ('ledger', 'listing', '3fbfe6917f9f936429ca3c6de3b7a80ef0b8da7c846770d135f0d88065fa6de9', '2027-01-08 00:20:34.641633+00', '{"receiverKey":"controlled.book","eventName":"entry.posted","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('ledger', 'ordered', 'controlled.book', '2027-01-08 00:20:34.641633+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('ledger', 'missed events', '', '2027-01-08 00:20:34.697808+00', '{"searchedTo":"01a2f2ab-2ef3-0000-0000-000000000000","rereadTo":"01a2f274-4073-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('insurer', 'event fires', 'parcel.lost', '2027-01-08 00:20:34.718159+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'event fires', 'parcel.returned', '2027-01-08 00:20:34.718159+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'fires', '', '2027-01-08 00:20:34.718159+00', '{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed.declarations VALUES ('insurer', 'route', '4d4abc6dd48921fae54b4623d4953faec2ba4f76952372d6916832bfed11e4cd', '2027-01-08 00:20:34.718159+00', '{"eventName":"parcel.lost","receiverKeys":["controlled.insure"]}');
INSERT INTO owed.declarations VALUES ('insurer', 'route', '9f0dc2c1429f35f3908b2627161ee86a89aab1fc16c8f4b757259dcfba813fb7', '2027-01-08 00:20:34.718159+00', '{"eventName":"parcel.returned","receiverKeys":["controlled.insure"]}');
INSERT INTO owed.declarations VALUES ('insurer', 'delivers', '', '2027-01-08 00:20:34.73254+00', '{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed.declarations VALUES ('insurer', 'event delivers', 'parcel.lost', '2027-01-08 00:20:34.73254+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'event delivers', 'parcel.returned', '2027-01-08 00:20:34.73254+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'listing', 'b149f3f6a2176167d1c3d1b7894a608ed25919b898624e9d25fd8cc65be109ce', '2027-01-08 00:20:34.73254+00', '{"receiverKey":"controlled.insure","eventName":"parcel.lost","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('insurer', 'missed events', '', '2027-01-08 00:20:34.743899+00', '{"searchedTo":"01a2f2ab-2f34-0000-0000-000000000000","rereadTo":"01a2f274-40b4-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('insurer', 'listing', 'f5815ce88ae33bae1828ad957eaf01c648c836882be2b40383d81712b1c0f4e1', '2027-01-08 00:20:34.73254+00', '{"receiverKey":"controlled.insure","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'event delivers', 'parcel.returned', '2027-01-08 00:20:34.753417+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'd591dda024ce96e83784794a6d1c7897baa35ef681088e1ad67d4eccf10e6ba2', '2027-01-08 00:20:34.753417+00', '{"receiverKey":"controlled.restock","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'event fires', 'parcel.lost', '2027-01-08 00:20:34.772578+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'route', 'b1b6fcd63595ea4963f54a6ac2269f3b1e72c9b59294bac115f83e596e08ed36', '2027-01-08 00:20:34.772578+00', '{"eventName":"parcel.lost","receiverKeys":["controlled.search"]}');
INSERT INTO owed.declarations VALUES ('depot', 'deletes successes', 'controlled.archive', '2027-01-08 00:20:34.813374+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'event delivers', 'parcel.sent', '2027-01-08 00:20:34.813374+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', '4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a', '2027-01-08 00:20:34.813374+00', '{"receiverKey":"controlled.archive","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', '3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d', '2027-01-08 00:20:34.829876+00', '{"receiverKey":"controlled.track","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3', '2027-01-08 00:20:34.829876+00', '{"receiverKey":"controlled.notify","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8', '2027-01-08 00:20:34.829876+00', '{"receiverKey":"controlled.customs","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'cbd4f68bba89b81d91a71e6f2160cee28679744df6d639002eae975301c6676c', '2027-01-08 00:20:34.829876+00', '{"receiverKey":"controlled.label","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'delivers', '', '2027-01-08 00:20:34.873448+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed.declarations VALUES ('depot', 'fires', '', '2027-01-08 00:20:34.974033+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'event delivers', 'ticket.opened', '2027-01-08 00:20:35.000616+00', '{}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'listing', 'a6d1290352859d629e94e2c20e8fe8c089e4cef908044468e82b2e9908fd1554', '2027-01-08 00:20:35.000616+00', '{"receiverKey":"controlled.assign","eventName":"ticket.opened","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'listing', 'dff88bcfd71ebfe4bd582a741eb0fd68cdc2469d6e159d2a88cec3be9187c379', '2027-01-08 00:20:35.000616+00', '{"receiverKey":"controlled.acknowledge","eventName":"ticket.opened","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'event fires', 'ticket.opened', '2027-01-08 00:20:35.014681+00', '{}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'fires', '', '2027-01-08 00:20:35.014681+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["ticket.opened"],"receivers":[{"key":"controlled.assign","events":["ticket.opened"]}]}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'route', 'e5e4b5016c2dd69eb476b38fb6c894cca2ea24e53c0796aaf93f98a196427422', '2027-01-08 00:20:35.014681+00', '{"eventName":"ticket.opened","receiverKeys":["controlled.assign"],"variants":[{"key":"controlled.acknowledge","mode":"on-commit"}]}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'delivers', '', '2027-01-08 00:20:35.031907+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["ticket.opened"],"receivers":[{"key":"controlled.acknowledge","events":["ticket.opened"]},{"key":"controlled.assign","events":["ticket.opened"]}]}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'missed events', '', '2027-01-08 00:20:35.04556+00', '{"searchedTo":"01a2f2ab-305b-0000-0000-000000000000","rereadTo":"01a2f274-41db-0000-0000-000000000000","gaps":{"dff88bcfd71ebfe4bd582a741eb0fd68cdc2469d6e159d2a88cec3be9187c379 1799367635000616 certain":{"above":"01a2f2ab-3042-0000-0000-000000000000","below":"01a2f2ab-3043-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.assign","hasTargets":false}]}}}');
INSERT INTO owed.declarations VALUES ('crm', 'missed events', '', '2027-01-08 00:20:35.086761+00', '{"searchedTo":"01a2f2ab-308a-0000-0000-000000000000","rereadTo":"01a2f274-420a-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('tenants', 'delivers', '', '2027-01-08 00:20:35.105923+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'event delivers', 'invoice.sent', '2027-01-08 00:20:35.105923+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'event delivers', 'user.registered', '2027-01-08 00:20:35.105923+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'listing', '43f42c34ab3e178a290ec1ef5dfa668da2fd8efe3892477ee4f4d5124704c91a', '2027-01-08 00:20:35.105923+00', '{"receiverKey":"controlled.welcome","eventName":"user.registered","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('tenants', 'listing', 'a07295b0ac9a755c745f793d3e7a15de5624828182fe0c688a51ff991d1d4b2f', '2027-01-08 00:20:35.105923+00', '{"receiverKey":"controlled.hooks","eventName":"invoice.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('depot', 'event fires', 'parcel.sent', '2027-01-08 00:20:34.791553+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'route', '9a4efe37b7a29fa59ea2d27a24dea689f2bdee2771629777aa19b5169396c3bb', '2027-01-08 00:20:34.791553+00', '{"eventName":"parcel.sent","receiverKeys":["controlled.label"]}');
INSERT INTO owed.declarations VALUES ('depot', 'missed events', '', '2027-01-08 00:20:34.909883+00', '{"searchedTo":"01a2f2ab-2fbd-0000-0000-000000000000","rereadTo":"01a2f274-413d-0000-0000-000000000000","gaps":{"3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d 1799367634829876 certain":{"above":"01a2f2ab-2fa8-0000-0000-000000000000","below":"01a2f2ab-2fa9-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a 1799367634813374 deleted successes":{"above":"01a2f2ab-2fa8-0000-0000-000000000000","below":"01a2f2ab-2fa9-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3 1799367634829876 no targets":{"above":"01a2f2ab-2fa8-0000-0000-000000000000","below":"01a2f2ab-2fa9-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8 1799367634829876 no targets":{"above":"01a2f2ab-2fa8-0000-0000-000000000000","below":"01a2f2ab-2fa9-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]}}}');
INSERT INTO owed.declarations VALUES ('depot', 'backfilled', 'c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8', '2027-01-08 00:20:34.949788+00', '{"upTo":"01a2f2ab-2fa8-70e8-b9b0-92ee4a839f80"}');
INSERT INTO owed.declarations VALUES ('depot', 'route', '837a46970ef984085a1da55b10fb0639c5ba8bad08827fb946e6abfcf4c7b200', '2027-01-08 00:20:34.974033+00', '{"eventName":"parcel.sent","receiverKeys":["controlled.archive","controlled.customs","controlled.label","controlled.notify","controlled.track"],"variants":[{"key":"controlled.customs","mode":"targets"},{"key":"controlled.notify","mode":"targets"}]}');
INSERT INTO owed.declarations VALUES ('crm', 'event fires', 'contact.changed', '2027-01-08 00:20:35.062599+00', '{}');
INSERT INTO owed.declarations VALUES ('crm', 'fires', '', '2027-01-08 00:20:35.062599+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["contact.changed"],"receivers":[{"key":"controlled.sync","events":["contact.changed"]}]}');
INSERT INTO owed.declarations VALUES ('crm', 'route', 'e828e223c31b9d9d61a4136ec352fbb81d8eb55e5b353539d73123108128b873', '2027-01-08 00:20:35.062599+00', '{"eventName":"contact.changed","receiverKeys":["controlled.sync"]}');
INSERT INTO owed.declarations VALUES ('crm', 'delivers', '', '2027-01-08 00:20:35.076425+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["contact.changed"],"receivers":[{"key":"controlled.sync","events":["contact.changed"]}]}');
INSERT INTO owed.declarations VALUES ('crm', 'event delivers', 'contact.changed', '2027-01-08 00:20:35.076425+00', '{}');
INSERT INTO owed.declarations VALUES ('crm', 'listing', 'ca11afa6a5701f7f0774691160fbbd8bfa7277f5952a354a24dcb971a181d786', '2027-01-08 00:20:35.076425+00', '{"receiverKey":"controlled.sync","eventName":"contact.changed","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('tenants', 'event fires', 'invoice.sent', '2027-01-08 00:20:35.095029+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'event fires', 'user.registered', '2027-01-08 00:20:35.095029+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'fires', '', '2027-01-08 00:20:35.095029+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'route', '12b7367edc291f4edbbd0d651258c2a9299f7bf71042443fd9822ffd4792260d', '2027-01-08 00:20:35.095029+00', '{"eventName":"invoice.sent","receiverKeys":["controlled.hooks"],"variants":[{"key":"controlled.hooks","mode":"targets"}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'route', 'cfafb8532d9dd963455525e5078f61b2177ef0afdff108c155897fdd7e1bfb5c', '2027-01-08 00:20:35.095029+00', '{"eventName":"user.registered","receiverKeys":["controlled.welcome"]}');
INSERT INTO owed.declarations VALUES ('tenants', 'missed events', '', '2027-01-08 00:20:35.140655+00', '{"searchedTo":"01a2f2ab-30bf-0000-0000-000000000000","rereadTo":"01a2f274-423f-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('accounts', 'delivers', '', '2027-01-08 00:20:35.266564+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'event delivers', 'account.opened', '2027-01-08 00:20:35.266564+00', '{}');
INSERT INTO owed.declarations VALUES ('accounts', 'listing', '0f8bccb79809d73d0b2c59a1028f33d7fa842957ed964170e4dba485739bf37c', '2027-01-08 00:20:35.266564+00', '{"receiverKey":"controlled.account","eventName":"account.opened","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('accounts', 'event fires', 'account.opened', '2027-01-08 00:20:35.310117+00', '{}');
INSERT INTO owed.declarations VALUES ('accounts', 'fires', '', '2027-01-08 00:20:35.310117+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'ordered', 'owed.fire', '2027-01-08 00:20:35.310117+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('accounts', 'route', '115dc0e1142bde18e84eb4016a8f353368447c8fb01f9133af32a3c39c7f5597', '2027-01-08 00:20:35.310117+00', '{"eventName":"account.opened","receiverKeys":["controlled.account"]}');
INSERT INTO owed.declarations VALUES ('accounts', 'missed events', '', '2027-01-08 00:20:35.327002+00', '{"searchedTo":"01a2f2ab-3177-0000-0000-000000000000","rereadTo":"01a2f274-42f7-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('warehouse', 'delivers', '', '2027-01-08 00:20:35.385669+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["stock.changed"],"receivers":[{"key":"controlled.stock","events":["stock.changed"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('warehouse', 'event delivers', 'stock.changed', '2027-01-08 00:20:35.385669+00', '{}');
INSERT INTO owed.declarations VALUES ('warehouse', 'listing', 'e07a899a2851001b10e3351263df9e6e81d9e1f7565671383429463ac938f640', '2027-01-08 00:20:35.385669+00', '{"receiverKey":"controlled.stock","eventName":"stock.changed","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'controlled.stock', '2027-01-08 00:20:35.385669+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'owed.fire', '2027-01-08 00:20:35.385669+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'missed events', '', '2027-01-08 00:20:35.430557+00', '{"searchedTo":"01a2f2ab-31e1-0000-0000-000000000000","rereadTo":"01a2f274-4361-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (1, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.163745+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (3, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.248099+00', '2027-01-08 00:20:34.163745+00', NULL, '2027-01-08 00:20:34.229209+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#5e47ff6c', 'Error: gateway timed out', NULL, NULL, '[{"at": 1799367634247, "error": {"name": "Error", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:49:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)", "message": "gateway timed out"}, "worker": "old-relay#5e47ff6c", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (2, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.304925+00', '2027-01-08 00:20:34.303925+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (9, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2100-01-01 00:00:00+00', '2027-01-08 00:20:34.163745+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (10, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.187753+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (17, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.187753+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'blocked', '', NULL, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (18, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2100-01-01 00:00:00+00', '2027-01-08 00:20:34.187753+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (7, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.163745+00', NULL, NULL, '2027-01-08 00:20:34.198421+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (16, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.187753+00', NULL, NULL, '2027-01-08 00:20:34.198421+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (8, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.163745+00', NULL, '2027-01-08 00:20:34.272205+00', '2027-01-08 00:20:34.274974+00', NULL, 1, 5, 0, 'dead', 'blocked', '', NULL, 'customer-7', 'old-relay#d53a4075', 'PermanentFailure: card declined', 'customer-7', NULL, '[{"at": 1799367634274, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)", "message": "card declined"}, "worker": "old-relay#d53a4075", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (11, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.304925+00', '2027-01-08 00:20:34.303925+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (5, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.163745+00', NULL, '2027-01-08 00:20:34.261672+00', '2027-01-08 00:20:34.265278+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#647d0839', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799367634265, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)", "message": "card declined"}, "worker": "old-relay#647d0839", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (12, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.282944+00', '2027-01-08 00:20:34.187753+00', NULL, '2027-01-08 00:20:34.27866+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#5afc3784', 'Error: gateway timed out', NULL, NULL, '[{"at": 1799367634282, "error": {"name": "Error", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:49:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)", "message": "gateway timed out"}, "worker": "old-relay#5afc3784", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (14, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.187753+00', NULL, '2027-01-08 00:20:34.289729+00', '2027-01-08 00:20:34.29311+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#ca9c763a', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799367634293, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)", "message": "card declined"}, "worker": "old-relay#ca9c763a", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (6, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.163745+00', NULL, '2027-01-08 00:20:34.305966+00', '2027-01-08 00:20:34.308109+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (15, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.187753+00', NULL, '2027-01-08 00:20:34.305966+00', '2027-01-08 00:20:34.308109+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (19, '01a2f2ab-2dc7-777e-a73c-8835c13cc193', '2027-01-08 00:20:34.379361+00', '2027-01-08 00:20:34.379361+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (20, '01a2f2ab-2dc7-777e-a73c-8835c13cc193', '2027-01-08 00:20:34.379361+00', '2027-01-08 00:20:34.379361+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (22, '01a2f2ab-2dd4-72a0-9183-9b403f3ac1a7', '2027-01-08 00:20:34.389555+00', '2027-01-08 00:20:34.389555+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (23, '01a2f2ab-2dd4-72a0-9183-9b403f3ac1a7', '2027-01-08 00:20:34.389555+00', '2027-01-08 00:20:34.389555+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (24, '01a2f2ab-2dd4-72a0-9183-9b403f3ac1a7', '2027-01-08 00:20:34.389555+00', '2027-01-08 00:20:34.389555+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.limited', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (25, '01a2f2ab-2e2c-7439-a0a6-8ea1fdbe3fac', '2027-01-08 00:20:34.477318+00', '2027-01-08 00:20:34.477318+00', NULL, '2027-01-08 00:20:34.491223+00', '2027-01-08 00:20:34.494659+00', NULL, 1, 5, 0, 'cancelled', 'controlled.remind', '', NULL, NULL, 'old-relay#fe620083', 'NoLongerNeeded: Zoë''s "gift" \ 東京 🎁
second line', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (43, '01a2f2ab-3090-71be-b962-0362f3f1b4d5', '2027-01-08 00:20:35.08915+00', '2027-01-08 00:20:35.08915+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (44, '01a2f2ab-3092-70ac-a37f-249e79b78ec3', '2027-01-08 00:20:35.091388+00', '2027-01-08 00:20:35.091388+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (45, '01a2f2ab-3092-70ac-a37f-249e79b78ec3', '2027-01-08 00:20:35.091388+00', '2027-01-08 00:20:35.091388+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (46, '01a2f2ab-3092-70ac-a37f-249e79b78ec3', '2027-01-08 00:20:35.091388+00', '2027-01-08 00:20:35.091388+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (48, '01a2f2ab-30f4-7670-9ac5-8fbc8c448479', '2027-01-08 00:20:35.188841+00', '2027-01-08 00:20:35.188841+00', '2027-01-08 00:20:38.191952+00', '2027-01-08 00:20:35.191952+00', NULL, NULL, 0, 5, 0, 'pending', 'controlled.welcome', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (40, '01a2f2ab-3073-74dc-acbd-f87ba6a1c664', '2027-01-08 02:14:50.643141+00', '2027-01-08 00:20:35.059705+00', NULL, '2027-01-08 00:20:35.076359+00', NULL, NULL, 0, 5, 0, 'failed', 'controlled.sync', '', NULL, NULL, 'old-relay#9817a1aa', 'RetryAfter: asked to be retried after 3600 seconds', NULL, NULL, '[{"at": 1799367635078, "error": {"name": "RetryAfter", "stack": "at <anonymous> (/tmp/rel090/tests/suite/compatibility/record.ts:220:15)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliverDue (/tmp/rel090/src/delivery/deliver_pending.ts:102:60)\nat async deliver (/tmp/rel090/src/delivery/deliver_pending.ts:90:24)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async runPass (/tmp/rel090/tests/suite/compatibility/record.ts:171:9)\nat async populateDeferral (/tmp/rel090/tests/suite/compatibility/record.ts:223:9)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:100:9)", "message": "asked to be retried after 3600 seconds"}, "worker": "old-relay#9817a1aa", "attempt": 1, "outcome": "deferred", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (27, '01a2f2ab-2e68-73b8-b812-97bc38aa0940', '2027-01-08 00:20:34.537548+00', '2027-01-08 00:20:34.537548+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.audit', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (29, '01a2f2ab-2eca-71fc-8900-953c39b71f7e', '2027-01-08 00:20:34.634587+00', '2027-01-08 00:20:34.634587+00', NULL, '2027-01-08 00:20:34.655677+00', '2027-01-08 00:20:34.661261+00', NULL, 1, 5, 0, 'dead', 'controlled.book', '', NULL, 'entry-2', 'old-relay#58e1a3b5', 'PermanentFailure: card declined', 'entry-2', NULL, '[{"at": 1799367634661, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliverDue (/tmp/rel090/src/delivery/deliver_pending.ts:102:60)\nat async deliver (/tmp/rel090/src/delivery/deliver_pending.ts:90:24)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/rel090/tests/suite/compatibility/record.ts:156:26)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:96:9)", "message": "card declined"}, "worker": "old-relay#58e1a3b5", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (28, '01a2f2ab-2ec6-74d0-b95b-fd740150c173', '2027-01-08 00:20:34.631836+00', '2027-01-08 00:20:34.631836+00', NULL, '2027-01-08 00:20:34.655677+00', '2027-01-08 00:20:34.703982+00', NULL, 1, 5, 0, 'cancelled', 'controlled.book', '', NULL, 'entry-1', 'old-relay#58e1a3b5', 'PermanentFailure: card declined
Dismissed: Zoë''s "gift" \ 東京 🎁
second line', 'entry-1', '2027-01-08 00:20:34.703982+00', '[{"at": 1799367634661, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliverDue (/tmp/rel090/src/delivery/deliver_pending.ts:102:60)\nat async deliver (/tmp/rel090/src/delivery/deliver_pending.ts:90:24)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/rel090/tests/suite/compatibility/record.ts:156:26)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:96:9)", "message": "card declined"}, "worker": "old-relay#58e1a3b5", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (31, '01a2f2ab-2f50-76bd-bdab-769ab7b1539f', '2027-01-08 00:20:34.769426+00', '2027-01-08 00:20:34.769426+00', NULL, NULL, '2027-01-08 00:20:34.780604+00', NULL, 0, 5, 0, 'cancelled', 'controlled.search', '', NULL, NULL, NULL, 'parcel found', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (53, '01a2f2ab-31f1-7d98-9f00-b680553f079d', '2027-01-08 00:20:35.44187+00', '2027-01-08 00:20:35.44187+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (54, '01a2f2ab-3206-7cc8-9cf4-9984d7357d65', '2027-01-08 00:20:35.462818+00', '2027-01-08 00:20:35.462818+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (47, '01a2f2ab-30c5-766e-abc7-f3b826da1e1c', '2027-01-08 00:20:35.142501+00', '2027-01-08 00:20:35.142501+00', NULL, '2027-01-08 00:20:35.146208+00', '2027-01-08 00:20:35.149376+00', NULL, 1, 5, 0, 'cancelled', 'controlled.welcome', '', NULL, NULL, 'old-relay#52621a20', 'The event was erased', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (50, '01a2f2ab-3126-7ca8-b498-4cda8270b130', '2027-01-08 00:20:35.302561+00', '2027-01-08 00:20:35.302561+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (51, '01a2f2ab-3180-72d2-8073-cde4cc8093a9', '2027-01-08 00:20:35.329593+00', '2027-01-08 00:20:35.329593+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (52, '01a2f2ab-3195-74ac-ad3c-41673cd08b3b', '2027-01-08 00:20:35.349299+00', '2027-01-08 00:20:35.349299+00', NULL, '2027-01-08 00:20:35.399451+00', '2027-01-08 00:20:35.415171+00', NULL, 1, 5, 0, 'dead', 'owed.fire', '', NULL, '01a2f2ab-3195-74ac-ad3c-41673cd08b3b', 'old-relay#4f064e5f', 'PermanentFailure: Cannot accept event "stock.counted": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery', '01a2f2ab-3195-74ac-ad3c-41673cd08b3b', NULL, '[{"at": 1799367635415, "error": {"name": "PermanentFailure", "stack": "at declarationOf (/tmp/rel090/src/delivery/sql_intake.ts:171:13)\nat validate (/tmp/rel090/src/delivery/sql_intake.ts:128:22)\nat acceptBatch (/tmp/rel090/src/delivery/sql_intake.ts:111:30)\nat async #run (/tmp/rel090/src/delivery/executor/batch.ts:127:36)\nat processTicksAndRejections (native:7:39)", "message": "Cannot accept event \"stock.counted\": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery"}, "worker": "old-relay#4f064e5f", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 6}]');
INSERT INTO owed.events VALUES ('01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2f2ab-2cec-742e-a17a-039516293092', NULL, NULL, 'order-1', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2f2ab-2cfb-75d9-9d7b-e0149e4554ea', NULL, NULL, 'order-2', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2dc7-777e-a73c-8835c13cc193', '2027-01-08 00:20:34.379361+00', '2027-01-08 00:20:34.379361+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2dd4-72a0-9183-9b403f3ac1a7', '2027-01-08 00:20:34.389555+00', '2027-01-08 00:20:34.389555+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2e2c-7439-a0a6-8ea1fdbe3fac', '2027-01-08 00:20:34.477318+00', '2027-01-08 00:20:34.477318+00', 1, NULL, 'offer.made', 'offer-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2e68-73b8-b812-97bc38aa0940', '2027-01-08 00:20:34.537548+00', '2027-01-08 00:20:34.537548+00', 1, NULL, 'reminder.sent', NULL, NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, '01a2f2ab-2e50-739d-a656-e55423781457', '01a2f2ab-2e51-77bd-aa73-a245056d5a1d', NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2e51-77bd-aa73-a245056d5a1d', '2027-01-08 00:20:34.514339+00', '2027-01-08 00:20:34.514339+00', 1, -4000000000, 'offer.made (erased)', '[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964', NULL, 'null ', '[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2ec6-74d0-b95b-fd740150c173', '2027-01-08 00:20:34.631836+00', '2027-01-08 00:20:34.631836+00', 1, NULL, 'entry.posted', 'entry-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2eca-71fc-8900-953c39b71f7e', '2027-01-08 00:20:34.634587+00', '2027-01-08 00:20:34.634587+00', 1, NULL, 'entry.posted', 'entry-2', NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2f19-72cd-b9ba-8aaa8fa09f8d', '2027-01-08 00:20:34.714513+00', '2027-01-08 00:20:34.714513+00', 1, NULL, 'parcel.returned', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2f50-76bd-bdab-769ab7b1539f', '2027-01-08 00:20:34.769426+00', '2027-01-08 00:20:34.769426+00', 1, NULL, 'parcel.lost', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2f63-7084-a434-1087d00da527', '2027-01-08 00:20:34.788709+00', '2027-01-08 00:20:34.788709+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-2fa8-70e8-b9b0-92ee4a839f80', '2027-01-08 00:20:34.856852+00', '2027-01-08 00:20:34.856852+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-300c-7118-abc7-93b6aaa6a820', '2027-01-08 00:20:34.956733+00', '2027-01-08 00:20:34.956733+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":3,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3019-77cc-b297-8f23e835ee76', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.97047+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":4,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3042-7665-96be-68cfd6697b7d', '2027-01-08 00:20:35.011278+00', '2027-01-08 00:20:35.011278+00', 1, NULL, 'ticket.opened', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3073-74dc-acbd-f87ba6a1c664', '2027-01-08 00:20:35.059705+00', '2027-01-08 00:20:35.059705+00', 1, NULL, 'contact.changed', NULL, NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3090-71be-b962-0362f3f1b4d5', '2027-01-08 00:20:35.08915+00', '2027-01-08 00:20:35.08915+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3092-70ac-a37f-249e79b78ec3', '2027-01-08 00:20:35.091388+00', '2027-01-08 00:20:35.091388+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-30c5-766e-abc7-f3b826da1e1c', '2027-01-08 00:20:35.142501+00', '2027-01-08 00:20:35.142501+00', 1, -1, 'user.registered (erased)', NULL, NULL, 'null ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-30f4-7670-9ac5-8fbc8c448479', '2027-01-08 00:20:35.188841+00', '2027-01-08 00:20:35.188841+00', 1, -5000000000, 'user.registered (erased)', 'user-2', NULL, 'null ', 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3126-7ca8-b498-4cda8270b130', '2027-01-08 00:20:35.23881+00', '2027-01-08 00:20:35.23881+00', 1, NULL, 'account.opened', 'account-1234567890123456789', NULL, '{"id": 1234567890123456789} ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3180-72d2-8073-cde4cc8093a9', '2027-01-08 00:20:35.329593+00', '2027-01-08 00:20:35.329593+00', 1, NULL, 'account.opened', 'account-1152921504606847000', NULL, '{"id":1152921504606847000}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3195-74ac-ad3c-41673cd08b3b', '2027-01-08 00:20:35.349299+00', '2027-01-08 00:20:35.349299+00', 1, NULL, 'stock.counted', NULL, NULL, '{"id":0,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-31f1-7d98-9f00-b680553f079d', '2027-01-08 00:20:35.44187+00', '2027-01-08 00:20:35.44187+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-1', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2f2ab-3206-7cc8-9cf4-9984d7357d65', '2027-01-08 00:20:35.462818+00', '2027-01-08 00:20:35.462818+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-2', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.heartbeats VALUES ('old-consumer#66b1eabb', '2027-01-08 00:19:35.208+00', '{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.9.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[],"staleStatements":[]}');
INSERT INTO owed.heartbeats VALUES ('old-relay#7e3f9971', '2100-01-01 00:00:00+00', '{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.9.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"targetOutages":[],"heldTargets":[],"unhandled":[],"staleStatements":["controlled.welcome"],"untakenTasks":[],"isPartial":false}');
INSERT INTO owed.history VALUES (4, '01a2f2ab-2cef-74d1-a602-1270c0112318', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.163745+00', '2027-01-08 00:20:34.252724+00', '2027-01-08 00:20:34.258506+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#bb4cfef2', NULL, NULL);
INSERT INTO owed.history VALUES (13, '01a2f2ab-2d08-754c-906d-833e35f0d922', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.187753+00', '2027-01-08 00:20:34.284635+00', '2027-01-08 00:20:34.287213+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#3ab7a00f', NULL, NULL);
INSERT INTO owed.history VALUES (21, '01a2f2ab-2dc7-777e-a73c-8835c13cc193', '2027-01-08 00:20:34.379361+00', '2027-01-08 00:20:34.379361+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.limited', '', NULL, NULL, 'old-relay#c8d771f4', NULL, NULL);
INSERT INTO owed.history VALUES (26, '01a2f2ab-2e51-77bd-aa73-a245056d5a1d', '2027-01-08 00:20:34.514339+00', '2027-01-08 00:20:34.514339+00', '2027-01-08 00:20:34.532156+00', '2027-01-08 00:20:34.560582+00', NULL, 1, 5, 0, 'controlled.remind', '', NULL, NULL, 'old-relay#7017b995', NULL, NULL);
INSERT INTO owed.history VALUES (30, '01a2f2ab-2f19-72cd-b9ba-8aaa8fa09f8d', '2027-01-08 00:20:34.714513+00', '2027-01-08 00:20:34.714513+00', '2027-01-08 00:20:34.734104+00', '2027-01-08 00:20:34.736616+00', NULL, 1, 5, 0, 'controlled.insure', '', NULL, NULL, 'old-relay#0c54c2c2', NULL, NULL);
INSERT INTO owed.history VALUES (32, '01a2f2ab-2f63-7084-a434-1087d00da527', '2027-01-08 00:20:34.788709+00', '2027-01-08 00:20:34.788709+00', '2027-01-08 00:20:34.830373+00', '2027-01-08 00:20:34.832235+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#785bfd44', NULL, NULL);
INSERT INTO owed.history VALUES (33, '01a2f2ab-2fa8-70e8-b9b0-92ee4a839f80', '2027-01-08 00:20:34.856852+00', '2027-01-08 00:20:34.856852+00', '2027-01-08 00:20:34.871038+00', '2027-01-08 00:20:34.8729+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#2291729c', NULL, NULL);
INSERT INTO owed.history VALUES (35, '01a2f2ab-3019-77cc-b297-8f23e835ee76', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.982229+00', '2027-01-08 00:20:34.984545+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#b9de2155', NULL, NULL);
INSERT INTO owed.history VALUES (36, '01a2f2ab-3019-77cc-b297-8f23e835ee76', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.982229+00', '2027-01-08 00:20:34.984545+00', NULL, 1, 5, 0, 'controlled.track', '', NULL, NULL, 'old-relay#b9de2155', NULL, NULL);
INSERT INTO owed.history VALUES (37, '01a2f2ab-3019-77cc-b297-8f23e835ee76', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.982229+00', '2027-01-08 00:20:34.984545+00', NULL, 1, 5, 0, 'controlled.archive', '', NULL, NULL, 'old-relay#b9de2155', NULL, NULL);
INSERT INTO owed.history VALUES (38, '01a2f2ab-3019-77cc-b297-8f23e835ee76', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.97047+00', '2027-01-08 00:20:34.982229+00', '2027-01-08 00:20:34.984545+00', NULL, 1, 5, 0, 'controlled.notify', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, 'old-relay#b9de2155', NULL, NULL);
INSERT INTO owed.history VALUES (34, '01a2f2ab-300c-7118-abc7-93b6aaa6a820', '2027-01-08 00:20:34.956733+00', '2027-01-08 00:20:34.956733+00', '2027-01-08 00:20:34.982229+00', '2027-01-08 00:20:34.984545+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#b9de2155', NULL, NULL);
INSERT INTO owed.history VALUES (39, '01a2f2ab-3042-7665-96be-68cfd6697b7d', '2027-01-08 00:20:35.011278+00', '2027-01-08 00:20:35.011278+00', '2027-01-08 00:20:35.028855+00', '2027-01-08 00:20:35.030317+00', NULL, 1, 5, 0, 'controlled.assign', '', NULL, NULL, 'old-relay#1d0dc138', NULL, NULL);
INSERT INTO owed.history VALUES (41, '01a2f2ab-3090-71be-b962-0362f3f1b4d5', '2027-01-08 00:20:35.08915+00', '2027-01-08 00:20:35.08915+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'old-relay#4f12461e', NULL, NULL);
INSERT INTO owed.history VALUES (42, '01a2f2ab-3090-71be-b962-0362f3f1b4d5', '2027-01-08 00:20:35.08915+00', '2027-01-08 00:20:35.08915+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'old-relay#4f12461e', NULL, NULL);
INSERT INTO owed.history VALUES (49, '01a2f2ab-3126-7ca8-b498-4cda8270b130', '2027-01-08 00:20:35.23881+00', '2027-01-08 00:20:35.23881+00', '2027-01-08 00:20:35.286516+00', '2027-01-08 00:20:35.307598+00', NULL, 1, 5, 0, 'owed.fire', '', NULL, '01a2f2ab-3126-7ca8-b498-4cda8270b130', 'old-relay#a7b38044', NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'processed', '2027-01-08 00:20:34.323691+00', '2027-01-08 00:20:34.323691+00', NULL, NULL, '2027-01-08 00:20:34.323691+00', 1, 1, 0, 'processed', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (3, 'billing', 'parked', '2027-01-08 00:20:34.336863+00', '2027-01-08 00:20:34.337737+00', NULL, NULL, NULL, 1, 5, 0, 'parked', 'order.placed', 1, 'customer-7', NULL, 'Error: gateway timed out', '\x7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', '[{"at": 1799367634336, "error": {"name": "Error", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:49:55)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/rel090/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/rel090/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/rel090/src/consuming/execute.ts:182:26)\nat <anonymous> (/tmp/rel090/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/rel090/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/rel090/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/rel090/src/storage/postgres/run_transaction.ts:56:30)\nat async #runWork (/tmp/rel090/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/rel090/src/storage/postgres/drivers/postgresjs/transaction.ts:30:34)\nat async settleAfterCloses (/tmp/rel090/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/rel090/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "gateway timed out"}, "worker": "consumer vm:12913#bb5e4dd6", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 6}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (5, 'billing', 'dead', '2027-01-08 00:20:34.345698+00', '2027-01-08 00:20:34.345698+00', NULL, NULL, '2027-01-08 00:20:34.345698+00', 1, 5, 0, 'dead', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799367634345, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/rel090/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/rel090/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/rel090/src/consuming/execute.ts:182:26)\nat <anonymous> (/tmp/rel090/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/rel090/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/rel090/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/rel090/src/storage/postgres/run_transaction.ts:56:30)\nat async #runWork (/tmp/rel090/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/rel090/src/storage/postgres/drivers/postgresjs/transaction.ts:30:34)\nat async settleAfterCloses (/tmp/rel090/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/rel090/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:12913#a9742554", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 4}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (8, 'billing', 'stale', '2027-01-08 00:20:34.354845+00', '2027-01-08 00:20:34.354845+00', NULL, NULL, '2027-01-08 00:20:34.357135+00', 1, 1, 0, 'stale', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (7, 'billing', 'discarded', '2027-01-08 00:20:34.352148+00', '2027-01-08 00:20:34.352148+00', NULL, NULL, '2027-01-08 00:20:34.363164+00', 1, 5, 0, 'discarded', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799367634352, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/rel090/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/rel090/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/rel090/src/consuming/execute.ts:182:26)\nat <anonymous> (/tmp/rel090/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/rel090/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/rel090/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/rel090/src/storage/postgres/run_transaction.ts:56:30)\nat async #runWork (/tmp/rel090/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/rel090/src/storage/postgres/drivers/postgresjs/transaction.ts:30:34)\nat async settleAfterCloses (/tmp/rel090/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/rel090/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:12913#c9e22b5f", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 3}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (9, 'billing', 'claimed', '2027-01-08 00:20:34.366969+00', '2027-01-08 00:20:34.366969+00', '2027-01-08 00:20:34.367969+00', '2027-01-08 00:20:34.366969+00', NULL, 0, 5, 0, 'claimed', 'order.placed', 1, 'customer-7', 'old-consumer', NULL, '\x7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (11, 'billing', '01a2f2ab-30c5-766e-abc7-f3b826da1e1c', '2027-01-08 00:20:35.163078+00', '2027-01-08 00:20:35.163078+00', NULL, NULL, '2027-01-08 00:20:35.17528+00', 1, 5, 0, 'discarded', 'order.placed', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.migrations VALUES (1, 'tables', '3bf1262c1bc9dd075778e2f4b1a78990651db62757c4a3500fca959ecbcfd557', '2027-01-08 00:20:34.094698+00');
INSERT INTO owed.migrations VALUES (2, 'ordered', '1a3fa7fe7a0eec07581a32e4ea8849bec9df7f97f404c52e6fa4863e14e09d08', '2027-01-08 00:20:34.101972+00');
INSERT INTO owed.migrations_additive VALUES (3, 'replica_identity', '32e40aa357b4b82ce1bbd5d824b33881eea3dc89d75cfbf52a986ddebfacd167', '2027-01-08 00:20:34.103309+00');
INSERT INTO owed.migrations_additive VALUES (4, 'receiver_limits', '5ee03cedcf541c2b8caa92863cd4dccf0c6bf1bcea16229559a7d3b971f3169f', '2027-01-08 00:20:34.107074+00');
INSERT INTO owed.migrations_additive VALUES (5, 'attempt_history', '3eb716928f8764349a5ac243364e5b604f7893511f08b2fddd1e7cfc6a862a05', '2027-01-08 00:20:34.108975+00');
INSERT INTO owed.migrations_additive VALUES (6, 'pauses', 'bb6d86229c563753628ff9fa53fbe57a7ecb05da98cf55ee7fa3807312c9b0cf', '2027-01-08 00:20:34.112856+00');
INSERT INTO owed.migrations_additive VALUES (7, 'inbox_prune', '6cfb233b0da5317fda20734511e4a81af352361f34b58edb16e9c2fe3a61a0b2', '2027-01-08 00:20:34.115072+00');
INSERT INTO owed.migrations_additive VALUES (8, 'target_limits', '4b549190e7f53511351d44ecac018a7aa45d279a76d4e7618ae8b946faff4fdd', '2027-01-08 00:20:34.115995+00');
INSERT INTO owed.migrations_additive VALUES (9, 'target_indexes', 'da944277afbdad9c94e4f552e9446a426070626c26f25fc39a241e973b62b64a', '2027-01-08 00:20:34.120962+00');
INSERT INTO owed.migrations_additive VALUES (10, 'heartbeats', '0b7c236e55386a655a1f5fc0d26da1011dc69e30ce1f29f37a80218676003d04', '2027-01-08 00:20:34.124829+00');
INSERT INTO owed.migrations_additive VALUES (11, 'fire_function', '5d8e962055fbc03ee2f3e2aa79bbd00899955e42ef4c5c1bff22fd9952706ce0', '2027-01-08 00:20:34.144366+00');
INSERT INTO owed.migrations_additive VALUES (12, 'declarations', 'cdabde22d250f36bd7fb7566e2dffde11de8ddb236eaa037aa475576db189277', '2027-01-08 00:20:34.149645+00');
INSERT INTO owed.ordered_turns VALUES ('blocked', 1);
INSERT INTO owed.ordered_turns VALUES ('controlled.book', 1);
INSERT INTO owed.ordered_turns VALUES ('owed.fire', 2);
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.paused', 1, '{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1799367634393,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('lane', 'bulk', 1, '{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1799367634411,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1799367635094,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.ranks VALUES ('billing', 'customer-7', 5, 'processed', '2027-01-08 00:20:34.325847+00');
INSERT INTO owed.receiver_limits VALUES ('controlled.limited', 1, '["21"]', '[[4102444800000,1]]', NULL);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1799367635117418, '["41"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1799367635128664, '["42"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_successes VALUES ('', '2027-01-08 00:15:34.452705+00');
INSERT INTO owed.receiver_successes VALUES ('succeeded', '2027-01-08 00:20:34.287213+00');
INSERT INTO owed.receivers VALUES ('blocked', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('cancelled', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('claimed', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('dead', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('failed', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('orphaned', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('pending', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('publish.unused', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('scheduled', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('succeeded', 'app', '', '2027-01-08 00:20:34.174922+00');
INSERT INTO owed.receivers VALUES ('controlled.in-paused-lane', 'refunds', '', '2027-01-08 00:20:34.3903+00');
INSERT INTO owed.receivers VALUES ('controlled.limited', 'refunds', '', '2027-01-08 00:20:34.3903+00');
INSERT INTO owed.receivers VALUES ('controlled.paused', 'refunds', '', '2027-01-08 00:20:34.3903+00');
INSERT INTO owed.receivers VALUES ('controlled.audit', 'offers', '', '2027-01-08 00:20:34.518321+00');
INSERT INTO owed.receivers VALUES ('controlled.remind', 'offers', '', '2027-01-08 00:20:34.518321+00');
INSERT INTO owed.receivers VALUES ('controlled.book', 'ledger', '', '2027-01-08 00:20:34.634853+00');
INSERT INTO owed.receivers VALUES ('controlled.insure', 'insurer', '', '2027-01-08 00:20:34.71692+00');
INSERT INTO owed.receivers VALUES ('controlled.restock', 'depot', '', '2027-01-08 00:20:34.751362+00');
INSERT INTO owed.receivers VALUES ('controlled.search', 'depot', '', '2027-01-08 00:20:34.771582+00');
INSERT INTO owed.receivers VALUES ('controlled.archive', 'depot', '', '2027-01-08 00:20:34.972787+00');
INSERT INTO owed.receivers VALUES ('controlled.customs', 'depot', '', '2027-01-08 00:20:34.972787+00');
INSERT INTO owed.receivers VALUES ('controlled.label', 'depot', '', '2027-01-08 00:20:34.972787+00');
INSERT INTO owed.receivers VALUES ('controlled.notify', 'depot', '', '2027-01-08 00:20:34.972787+00');
INSERT INTO owed.receivers VALUES ('controlled.track', 'depot', '', '2027-01-08 00:20:34.972787+00');
INSERT INTO owed.receivers VALUES ('controlled.acknowledge', 'helpdesk', '', '2027-01-08 00:20:35.029031+00');
INSERT INTO owed.receivers VALUES ('controlled.assign', 'helpdesk', '', '2027-01-08 00:20:35.029031+00');
INSERT INTO owed.receivers VALUES ('controlled.sync', 'crm', '', '2027-01-08 00:20:35.061616+00');
INSERT INTO owed.receivers VALUES ('controlled.hooks', 'tenants', '', '2027-01-08 00:20:35.091556+00');
INSERT INTO owed.receivers VALUES ('controlled.welcome', 'tenants', '', '2027-01-08 00:20:35.091556+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'owed.fire', '01a2f2ab-3126-7ca8-b498-4cda8270b130', '2200-01-01 00:00:00+00');
INSERT INTO owed.receivers VALUES ('controlled.account', 'accounts', '', '2027-01-08 00:20:35.264671+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'accounts', '', '2027-01-08 00:20:35.264671+00');
INSERT INTO owed.receivers VALUES ('controlled.stock', 'warehouse', '', '2027-01-08 00:20:35.382345+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'warehouse', '', '2027-01-08 00:20:35.382345+00');
SELECT pg_catalog.setval('owed.dead_messages_id_seq', 3, true);
SELECT pg_catalog.setval('owed.deliveries_id_seq', 54, true);
SELECT pg_catalog.setval('owed.inbox_id_seq', 11, true);
ALTER TABLE ONLY owed.consumers_seen
    ADD CONSTRAINT consumers_seen_pkey PRIMARY KEY (consumer, topic, version);
ALTER TABLE ONLY owed.dead_messages
    ADD CONSTRAINT dead_messages_pkey PRIMARY KEY (id);
ALTER TABLE ONLY owed.declarations
    ADD CONSTRAINT declarations_pkey PRIMARY KEY (app, kind, name);
ALTER TABLE ONLY owed.deliveries
    ADD CONSTRAINT deliveries_pkey PRIMARY KEY (id);
ALTER TABLE ONLY owed.events
    ADD CONSTRAINT events_pkey PRIMARY KEY (id) INCLUDE (recorded_at, retention_seconds);
ALTER TABLE ONLY owed.heartbeats
    ADD CONSTRAINT heartbeats_pkey PRIMARY KEY (worker);
ALTER TABLE ONLY owed.inbox
    ADD CONSTRAINT inbox_message UNIQUE (consumer, message_id);
ALTER TABLE ONLY owed.inbox
    ADD CONSTRAINT inbox_pkey PRIMARY KEY (id);
ALTER TABLE ONLY owed.migrations_additive
    ADD CONSTRAINT migrations_additive_pkey PRIMARY KEY (version);
ALTER TABLE ONLY owed.migrations
    ADD CONSTRAINT migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY owed.ordered_turns
    ADD CONSTRAINT ordered_turns_pkey PRIMARY KEY (receiver_key);
ALTER TABLE ONLY owed.pauses
    ADD CONSTRAINT pauses_pkey PRIMARY KEY (scope, name);
ALTER TABLE ONLY owed.ranks
    ADD CONSTRAINT ranks_pkey PRIMARY KEY (consumer, key);
ALTER TABLE ONLY owed.receiver_limits
    ADD CONSTRAINT receiver_limits_pkey PRIMARY KEY (receiver_key);
ALTER TABLE ONLY owed.receiver_successes
    ADD CONSTRAINT receiver_successes_pkey PRIMARY KEY (receiver_key);
ALTER TABLE ONLY owed.receivers
    ADD CONSTRAINT receivers_pkey PRIMARY KEY (receiver_key, app, release);
CREATE INDEX dead_messages_consumer ON owed.dead_messages USING btree (consumer, reason, died_at);
CREATE INDEX dead_messages_message ON owed.dead_messages USING btree (consumer, message_id);
CREATE INDEX deliveries_blocking ON owed.deliveries USING btree (receiver_key, order_key, id) WHERE ((status = 'dead'::text) AND (order_key IS NOT NULL) AND (passed_at IS NULL));
CREATE INDEX deliveries_ended ON owed.deliveries USING btree (receiver_key, status, id) WHERE (completed_at IS NOT NULL);
CREATE UNIQUE INDEX deliveries_event ON owed.deliveries USING btree (event_id, receiver_key, target_digest) NULLS NOT DISTINCT;
CREATE INDEX deliveries_ordered ON owed.deliveries USING btree (receiver_key, order_key, id) WHERE ((completed_at IS NULL) AND (order_key IS NOT NULL));
CREATE INDEX deliveries_owed ON owed.deliveries USING btree (receiver_key, available_at, id) WHERE (completed_at IS NULL);
CREATE INDEX deliveries_running ON owed.deliveries USING btree (receiver_key, running_key) WHERE ((completed_at IS NULL) AND (running_key IS NOT NULL));
CREATE INDEX deliveries_target ON owed.deliveries USING btree (receiver_key COLLATE "C", target_digest, available_at, id) WHERE ((completed_at IS NULL) AND (target_digest IS NOT NULL));
CREATE INDEX deliveries_target_ordered ON owed.deliveries USING btree (receiver_key COLLATE "C", target_digest, order_key, id) WHERE ((completed_at IS NULL) AND (target_digest IS NOT NULL) AND (order_key IS NOT NULL));
CREATE INDEX events_causation ON owed.events USING btree (causation_id) WHERE (causation_id IS NOT NULL);
CREATE INDEX events_correlation ON owed.events USING btree (correlation_id) WHERE (correlation_id IS NOT NULL);
CREATE UNIQUE INDEX events_dedupe ON owed.events USING btree (name, dedupe_key) WHERE (dedupe_key IS NOT NULL);
CREATE INDEX events_own_retention ON owed.events USING btree (((((EXTRACT(epoch FROM (recorded_at AT TIME ZONE 'UTC'::text)) * (1000000)::numeric))::bigint + (retention_seconds * 1000000))), id) WHERE (retention_seconds IS NOT NULL);
CREATE INDEX events_policy ON owed.events USING btree (delete_when, id) WHERE (delete_when IS NOT NULL);
CREATE INDEX history_event ON owed.history USING btree (event_id);
CREATE INDEX history_id ON owed.history USING btree (id);
CREATE INDEX history_succeeded ON owed.history USING brin (succeeded_at) WITH (autosummarize='on');
CREATE INDEX inbox_completed ON owed.inbox USING btree (consumer, completed_at) WHERE ((completed_at IS NOT NULL) AND (status <> 'dead'::text));
CREATE INDEX inbox_owed ON owed.inbox USING btree (consumer, available_at, id) WHERE (completed_at IS NULL);
