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
INSERT INTO owed.consumers_seen VALUES ('billing', 'order.placed', 1, '2027-01-04 20:29:17.161334+00');
INSERT INTO owed.dead_messages OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, '2027-01-04 20:29:17.154141+00', '2027-01-04 20:29:17.154141+00', '\x7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}');
INSERT INTO owed.declarations VALUES ('app', 'event fires 67395c8d9c774c6c', 'order.placed', '2027-01-04 20:29:17.077485+00', '{}');
INSERT INTO owed.declarations VALUES ('app', 'event fires 67395c8d9c774c6c', 'order.shipped', '2027-01-04 20:29:17.077485+00', '{}');
INSERT INTO owed.declarations VALUES ('app', 'fires', '67395c8d9c774c6c64b36c368f3a83a79de9c0aceb4f2c7774d5a742faf4b40b', '2027-01-04 20:29:17.077485+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.placed","order.shipped"],"receivers":[{"key":"blocked","events":["order.placed"]},{"key":"cancelled","events":["order.placed"]},{"key":"claimed","events":["order.placed"]},{"key":"dead","events":["order.placed"]},{"key":"failed","events":["order.placed"]},{"key":"orphaned","events":["order.placed"]},{"key":"pending","events":["order.placed"]},{"key":"publish.unused","events":["order.shipped"]},{"key":"scheduled","events":["order.placed"]},{"key":"succeeded","events":["order.placed"]}]}');
INSERT INTO owed.declarations VALUES ('app', 'ordered', 'blocked', '2027-01-04 20:29:17.077485+00', '{"onDead":"block"}');
INSERT INTO owed.declarations VALUES ('app', 'route', '1e0d37fe5384f948de6dcc98829080fe67a50317ee9c092e2352c78b03b00b8b', '2027-01-04 20:29:17.077485+00', '{"eventName":"order.shipped","receiverKeys":["publish.unused"]}');
INSERT INTO owed.declarations VALUES ('app', 'route', '689e9bd36c6f0d559ef09674676135894139d84785f105a5c3821eac1436af6c', '2027-01-04 20:29:17.077485+00', '{"eventName":"order.placed","receiverKeys":["blocked","cancelled","claimed","dead","failed","orphaned","pending","scheduled","succeeded"],"variants":[{"key":"scheduled","mode":"targets"}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'event fires', 'order.refunded', '2027-01-04 20:29:17.16932+00', '{}');
INSERT INTO owed.declarations VALUES ('refunds', 'fires', '', '2027-01-04 20:29:17.16932+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'route', '0001fcb364080adc3dcc8ef20f0595cf6d94b90101b5fe6efa0892280f77f27d', '2027-01-04 20:29:17.16932+00', '{"eventName":"order.refunded","receiverKeys":["controlled.in-paused-lane","controlled.limited","controlled.paused"]}');
INSERT INTO owed.declarations VALUES ('refunds', 'delivers', '', '2027-01-04 20:29:17.181351+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'event delivers', 'order.refunded', '2027-01-04 20:29:17.181351+00', '{}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', '35a98cf26bd73e4ba4bfeda50c9eca3d30b3a279d0163d1cd159b21e871231e1', '2027-01-04 20:29:17.181351+00', '{"receiverKey":"controlled.in-paused-lane","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', '62734292ef12c475271221635210fd9f93744fee7100efd706d8a696cee00036', '2027-01-04 20:29:17.181351+00', '{"receiverKey":"controlled.paused","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', 'caff49aa7008ba3174a388c162c661e8a1e1f341e1c1518154725219093c5a5b', '2027-01-04 20:29:17.181351+00', '{"receiverKey":"controlled.limited","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'missed events', '', '2027-01-04 20:29:17.195435+00', '{"searchedTo":"01a2e264-5a06-0000-0000-000000000000","rereadTo":"01a2e22d-6b86-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('offers', 'event fires', 'offer.made', '2027-01-04 20:29:17.199242+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event fires', 'reminder.sent', '2027-01-04 20:29:17.199242+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event delivers', 'offer.made', '2027-01-04 20:29:17.204271+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event delivers', 'reminder.sent', '2027-01-04 20:29:17.204271+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'listing', 'def0f61a36f54929cac988387d8154050872ddc2260f54de261053d57e9b8af7', '2027-01-04 20:29:17.204271+00', '{"receiverKey":"controlled.remind","eventName":"offer.made","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('offers', 'listing', 'f65884c964a421e6023a660baedcfb887e6b7a6dd3a90cee07768492d4bf8983', '2027-01-04 20:29:17.204271+00', '{"receiverKey":"controlled.audit","eventName":"reminder.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('offers', 'fires', '', '2027-01-04 20:29:17.216557+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'route', 'd2e39a7b52f142cb002c2d478a7f05d5a76d62cc2866b0b1a65c836362444960', '2027-01-04 20:29:17.216557+00', '{"eventName":"reminder.sent","receiverKeys":["controlled.audit"]}');
INSERT INTO owed.declarations VALUES ('offers', 'route', 'e357f5369f790a1430c7a4279e514d55354768f9b15f81152b040fe32b8aa2ad', '2027-01-04 20:29:17.216557+00', '{"eventName":"offer.made","receiverKeys":["controlled.remind"]}');
INSERT INTO owed.declarations VALUES ('offers', 'delivers', '', '2027-01-04 20:29:17.220301+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'missed events', '', '2027-01-04 20:29:17.239128+00', '{"searchedTo":"01a2e264-5a34-0000-0000-000000000000","rereadTo":"01a2e22d-6bb4-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('ledger', 'event fires', 'entry.posted', '2027-01-04 20:29:17.278165+00', '{}');
INSERT INTO owed.declarations VALUES ('ledger', 'fires', '', '2027-01-04 20:29:17.278165+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'route', 'b05948aa1f1b558bd727eb6150fd189d05dbb1dc3b9bb7baa1daa152d6beca83', '2027-01-04 20:29:17.278165+00', '{"eventName":"entry.posted","receiverKeys":["controlled.book"]}');
INSERT INTO owed.declarations VALUES ('ledger', 'delivers', '', '2027-01-04 20:29:17.282172+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'event delivers', 'entry.posted', '2027-01-04 20:29:17.282172+00', '{}');
INSERT INTO owed.declarations VALUES ('ledger', 'listing', '3fbfe6917f9f936429ca3c6de3b7a80ef0b8da7c846770d135f0d88065fa6de9', '2027-01-04 20:29:17.282172+00', '{"receiverKey":"controlled.book","eventName":"entry.posted","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('ledger', 'ordered', 'controlled.book', '2027-01-04 20:29:17.282172+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('ledger', 'missed events', '', '2027-01-04 20:29:17.311725+00', '{"searchedTo":"01a2e264-5a7c-0000-0000-000000000000","rereadTo":"01a2e22d-6bfc-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('insurer', 'event fires', 'parcel.lost', '2027-01-04 20:29:17.325285+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'event fires', 'parcel.returned', '2027-01-04 20:29:17.325285+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'fires', '', '2027-01-04 20:29:17.325285+00', '{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed.declarations VALUES ('insurer', 'route', '4d4abc6dd48921fae54b4623d4953faec2ba4f76952372d6916832bfed11e4cd', '2027-01-04 20:29:17.325285+00', '{"eventName":"parcel.lost","receiverKeys":["controlled.insure"]}');
INSERT INTO owed.declarations VALUES ('insurer', 'route', '9f0dc2c1429f35f3908b2627161ee86a89aab1fc16c8f4b757259dcfba813fb7', '2027-01-04 20:29:17.325285+00', '{"eventName":"parcel.returned","receiverKeys":["controlled.insure"]}');
INSERT INTO owed.declarations VALUES ('insurer', 'delivers', '', '2027-01-04 20:29:17.334784+00', '{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed.declarations VALUES ('insurer', 'event delivers', 'parcel.lost', '2027-01-04 20:29:17.334784+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'event delivers', 'parcel.returned', '2027-01-04 20:29:17.334784+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'listing', 'b149f3f6a2176167d1c3d1b7894a608ed25919b898624e9d25fd8cc65be109ce', '2027-01-04 20:29:17.334784+00', '{"receiverKey":"controlled.insure","eventName":"parcel.lost","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('insurer', 'missed events', '', '2027-01-04 20:29:17.342085+00', '{"searchedTo":"01a2e264-5a9b-0000-0000-000000000000","rereadTo":"01a2e22d-6c1b-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('insurer', 'listing', 'f5815ce88ae33bae1828ad957eaf01c648c836882be2b40383d81712b1c0f4e1', '2027-01-04 20:29:17.334784+00', '{"receiverKey":"controlled.insure","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'event delivers', 'parcel.returned', '2027-01-04 20:29:17.346764+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'd591dda024ce96e83784794a6d1c7897baa35ef681088e1ad67d4eccf10e6ba2', '2027-01-04 20:29:17.346764+00', '{"receiverKey":"controlled.restock","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'event fires', 'parcel.lost', '2027-01-04 20:29:17.363306+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'route', 'b1b6fcd63595ea4963f54a6ac2269f3b1e72c9b59294bac115f83e596e08ed36', '2027-01-04 20:29:17.363306+00', '{"eventName":"parcel.lost","receiverKeys":["controlled.search"]}');
INSERT INTO owed.declarations VALUES ('depot', 'deletes successes', 'controlled.archive', '2027-01-04 20:29:17.391737+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'event delivers', 'parcel.sent', '2027-01-04 20:29:17.391737+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', '4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a', '2027-01-04 20:29:17.391737+00', '{"receiverKey":"controlled.archive","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', '3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d', '2027-01-04 20:29:17.398305+00', '{"receiverKey":"controlled.track","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3', '2027-01-04 20:29:17.398305+00', '{"receiverKey":"controlled.notify","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8', '2027-01-04 20:29:17.398305+00', '{"receiverKey":"controlled.customs","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'cbd4f68bba89b81d91a71e6f2160cee28679744df6d639002eae975301c6676c', '2027-01-04 20:29:17.398305+00', '{"receiverKey":"controlled.label","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'delivers', '', '2027-01-04 20:29:17.439241+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed.declarations VALUES ('depot', 'backfilled', 'c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8', '2027-01-04 20:29:17.501977+00', '{"upTo":"01a2e264-5aea-75fc-9c6a-3e94659e5f78"}');
INSERT INTO owed.declarations VALUES ('depot', 'fires', '', '2027-01-04 20:29:17.522713+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed.declarations VALUES ('depot', 'route', '837a46970ef984085a1da55b10fb0639c5ba8bad08827fb946e6abfcf4c7b200', '2027-01-04 20:29:17.522713+00', '{"eventName":"parcel.sent","receiverKeys":["controlled.archive","controlled.customs","controlled.label","controlled.notify","controlled.track"],"variants":[{"key":"controlled.customs","mode":"targets"},{"key":"controlled.notify","mode":"targets"}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'missed events', '', '2027-01-04 20:29:17.629931+00', '{"searchedTo":"01a2e264-5bba-0000-0000-000000000000","rereadTo":"01a2e22d-6d3a-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('depot', 'event fires', 'parcel.sent', '2027-01-04 20:29:17.379954+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'route', '9a4efe37b7a29fa59ea2d27a24dea689f2bdee2771629777aa19b5169396c3bb', '2027-01-04 20:29:17.379954+00', '{"eventName":"parcel.sent","receiverKeys":["controlled.label"]}');
INSERT INTO owed.declarations VALUES ('depot', 'missed events', '', '2027-01-04 20:29:17.482706+00', '{"searchedTo":"01a2e264-5b04-0000-0000-000000000000","rereadTo":"01a2e22d-6c84-0000-0000-000000000000","gaps":{"3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d 1799094557398305 certain":{"above":"01a2e264-5aea-0000-0000-000000000000","below":"01a2e264-5aeb-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a 1799094557391737 deleted successes":{"above":"01a2e264-5aea-0000-0000-000000000000","below":"01a2e264-5aeb-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3 1799094557398305 no targets":{"above":"01a2e264-5aea-0000-0000-000000000000","below":"01a2e264-5aeb-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8 1799094557398305 no targets":{"above":"01a2e264-5aea-0000-0000-000000000000","below":"01a2e264-5aeb-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]}}}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'event delivers', 'ticket.opened', '2027-01-04 20:29:17.54087+00', '{}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'listing', 'a6d1290352859d629e94e2c20e8fe8c089e4cef908044468e82b2e9908fd1554', '2027-01-04 20:29:17.54087+00', '{"receiverKey":"controlled.assign","eventName":"ticket.opened","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'listing', 'dff88bcfd71ebfe4bd582a741eb0fd68cdc2469d6e159d2a88cec3be9187c379', '2027-01-04 20:29:17.54087+00', '{"receiverKey":"controlled.acknowledge","eventName":"ticket.opened","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'event fires', 'ticket.opened', '2027-01-04 20:29:17.553013+00', '{}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'fires', '', '2027-01-04 20:29:17.553013+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["ticket.opened"],"receivers":[{"key":"controlled.assign","events":["ticket.opened"]}]}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'route', 'e5e4b5016c2dd69eb476b38fb6c894cca2ea24e53c0796aaf93f98a196427422', '2027-01-04 20:29:17.553013+00', '{"eventName":"ticket.opened","receiverKeys":["controlled.assign"],"variants":[{"key":"controlled.acknowledge","mode":"on-commit"}]}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'delivers', '', '2027-01-04 20:29:17.578041+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["ticket.opened"],"receivers":[{"key":"controlled.acknowledge","events":["ticket.opened"]},{"key":"controlled.assign","events":["ticket.opened"]}]}');
INSERT INTO owed.declarations VALUES ('helpdesk', 'missed events', '', '2027-01-04 20:29:17.590266+00', '{"searchedTo":"01a2e264-5b8c-0000-0000-000000000000","rereadTo":"01a2e22d-6d0c-0000-0000-000000000000","gaps":{"dff88bcfd71ebfe4bd582a741eb0fd68cdc2469d6e159d2a88cec3be9187c379 1799094557540870 certain":{"above":"01a2e264-5b6e-0000-0000-000000000000","below":"01a2e264-5b6f-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.assign","hasTargets":false}]}}}');
INSERT INTO owed.declarations VALUES ('tenants', 'event fires', 'invoice.sent', '2027-01-04 20:29:17.5949+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'event fires', 'user.registered', '2027-01-04 20:29:17.5949+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'fires', '', '2027-01-04 20:29:17.5949+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'route', '12b7367edc291f4edbbd0d651258c2a9299f7bf71042443fd9822ffd4792260d', '2027-01-04 20:29:17.5949+00', '{"eventName":"invoice.sent","receiverKeys":["controlled.hooks"],"variants":[{"key":"controlled.hooks","mode":"targets"}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'route', 'cfafb8532d9dd963455525e5078f61b2177ef0afdff108c155897fdd7e1bfb5c', '2027-01-04 20:29:17.5949+00', '{"eventName":"user.registered","receiverKeys":["controlled.welcome"]}');
INSERT INTO owed.declarations VALUES ('tenants', 'delivers', '', '2027-01-04 20:29:17.604005+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'event delivers', 'invoice.sent', '2027-01-04 20:29:17.604005+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'event delivers', 'user.registered', '2027-01-04 20:29:17.604005+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'listing', '43f42c34ab3e178a290ec1ef5dfa668da2fd8efe3892477ee4f4d5124704c91a', '2027-01-04 20:29:17.604005+00', '{"receiverKey":"controlled.welcome","eventName":"user.registered","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('tenants', 'listing', 'a07295b0ac9a755c745f793d3e7a15de5624828182fe0c688a51ff991d1d4b2f', '2027-01-04 20:29:17.604005+00', '{"receiverKey":"controlled.hooks","eventName":"invoice.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('accounts', 'delivers', '', '2027-01-04 20:29:17.725018+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'event delivers', 'account.opened', '2027-01-04 20:29:17.725018+00', '{}');
INSERT INTO owed.declarations VALUES ('accounts', 'listing', '0f8bccb79809d73d0b2c59a1028f33d7fa842957ed964170e4dba485739bf37c', '2027-01-04 20:29:17.725018+00', '{"receiverKey":"controlled.account","eventName":"account.opened","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('accounts', 'event fires', 'account.opened', '2027-01-04 20:29:17.760758+00', '{}');
INSERT INTO owed.declarations VALUES ('accounts', 'fires', '', '2027-01-04 20:29:17.760758+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'ordered', 'owed.fire', '2027-01-04 20:29:17.760758+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('accounts', 'route', '115dc0e1142bde18e84eb4016a8f353368447c8fb01f9133af32a3c39c7f5597', '2027-01-04 20:29:17.760758+00', '{"eventName":"account.opened","receiverKeys":["controlled.account"]}');
INSERT INTO owed.declarations VALUES ('accounts', 'missed events', '', '2027-01-04 20:29:17.771242+00', '{"searchedTo":"01a2e264-5c46-0000-0000-000000000000","rereadTo":"01a2e22d-6dc6-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('warehouse', 'delivers', '', '2027-01-04 20:29:17.804009+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["stock.changed"],"receivers":[{"key":"controlled.stock","events":["stock.changed"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('warehouse', 'event delivers', 'stock.changed', '2027-01-04 20:29:17.804009+00', '{}');
INSERT INTO owed.declarations VALUES ('warehouse', 'listing', 'e07a899a2851001b10e3351263df9e6e81d9e1f7565671383429463ac938f640', '2027-01-04 20:29:17.804009+00', '{"receiverKey":"controlled.stock","eventName":"stock.changed","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'controlled.stock', '2027-01-04 20:29:17.804009+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'owed.fire', '2027-01-04 20:29:17.804009+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'missed events', '', '2027-01-04 20:29:17.82795+00', '{"searchedTo":"01a2e264-5c80-0000-0000-000000000000","rereadTo":"01a2e22d-6e00-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (1, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.070559+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (3, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.119504+00', '2027-01-04 20:29:17.070559+00', NULL, '2027-01-04 20:29:17.108512+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#dabb5992', 'Error: gateway timed out', NULL, NULL, '[{"at": 1799094557118, "error": {"name": "Error", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:52:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/owed-080/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/owed-080/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/owed-080/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/owed-080/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/owed-080/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/owed-080/tests/suite/compatibility/record.ts:70:13)", "message": "gateway timed out"}, "worker": "old-relay#dabb5992", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (2, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.139301+00', '2027-01-04 20:29:17.138301+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (9, '01a2e264-598c-7039-ba2c-5859280eec7a', '2100-01-01 00:00:00+00', '2027-01-04 20:29:17.070559+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (10, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.089067+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (17, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.089067+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'blocked', '', NULL, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (18, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2100-01-01 00:00:00+00', '2027-01-04 20:29:17.089067+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (7, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.070559+00', NULL, NULL, '2027-01-04 20:29:17.094922+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (16, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.089067+00', NULL, NULL, '2027-01-04 20:29:17.094922+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (8, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.070559+00', NULL, '2027-01-04 20:29:17.128155+00', '2027-01-04 20:29:17.129177+00', NULL, 1, 5, 0, 'dead', 'blocked', '', NULL, 'customer-7', 'old-relay#1131732a', 'PermanentFailure: card declined', 'customer-7', NULL, '[{"at": 1799094557129, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:51:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/owed-080/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/owed-080/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/owed-080/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/owed-080/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/owed-080/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/owed-080/tests/suite/compatibility/record.ts:70:13)", "message": "card declined"}, "worker": "old-relay#1131732a", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (11, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.139301+00', '2027-01-04 20:29:17.138301+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (5, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.070559+00', NULL, '2027-01-04 20:29:17.124245+00', '2027-01-04 20:29:17.125599+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#23e617c3', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799094557125, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:51:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/owed-080/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/owed-080/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/owed-080/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/owed-080/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/owed-080/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/owed-080/tests/suite/compatibility/record.ts:70:13)", "message": "card declined"}, "worker": "old-relay#23e617c3", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (12, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.132375+00', '2027-01-04 20:29:17.089067+00', NULL, '2027-01-04 20:29:17.130294+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#9f920028', 'Error: gateway timed out', NULL, NULL, '[{"at": 1799094557131, "error": {"name": "Error", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:52:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/owed-080/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/owed-080/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/owed-080/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/owed-080/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/owed-080/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/owed-080/tests/suite/compatibility/record.ts:70:13)", "message": "gateway timed out"}, "worker": "old-relay#9f920028", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (14, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.089067+00', NULL, '2027-01-04 20:29:17.133944+00', '2027-01-04 20:29:17.134875+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#35aec136', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799094557134, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:51:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/owed-080/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/owed-080/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/owed-080/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/owed-080/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/owed-080/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/owed-080/tests/suite/compatibility/record.ts:70:13)", "message": "card declined"}, "worker": "old-relay#35aec136", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (6, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.070559+00', NULL, '2027-01-04 20:29:17.138792+00', '2027-01-04 20:29:17.139168+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (15, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.089067+00', NULL, '2027-01-04 20:29:17.138792+00', '2027-01-04 20:29:17.139168+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (19, '01a2e264-59ea-73b1-9688-c7c76276edba', '2027-01-04 20:29:17.163156+00', '2027-01-04 20:29:17.163156+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (20, '01a2e264-59ea-73b1-9688-c7c76276edba', '2027-01-04 20:29:17.163156+00', '2027-01-04 20:29:17.163156+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (22, '01a2e264-59ec-7333-9d01-2d39e0f1bf6d', '2027-01-04 20:29:17.164505+00', '2027-01-04 20:29:17.164505+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (23, '01a2e264-59ec-7333-9d01-2d39e0f1bf6d', '2027-01-04 20:29:17.164505+00', '2027-01-04 20:29:17.164505+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (24, '01a2e264-59ec-7333-9d01-2d39e0f1bf6d', '2027-01-04 20:29:17.164505+00', '2027-01-04 20:29:17.164505+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.limited', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (25, '01a2e264-5a0c-7199-bb27-99e4abbcde13', '2027-01-04 20:29:17.197145+00', '2027-01-04 20:29:17.197145+00', NULL, '2027-01-04 20:29:17.20605+00', '2027-01-04 20:29:17.207991+00', NULL, 1, 5, 0, 'cancelled', 'controlled.remind', '', NULL, NULL, 'old-relay#43d6cfd0', 'NoLongerNeeded: Zoë''s "gift" \ 東京 🎁
second line', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (31, '01a2e264-5ab1-751c-b571-f9c63dc867e4', '2027-01-04 20:29:17.361638+00', '2027-01-04 20:29:17.361638+00', NULL, NULL, '2027-01-04 20:29:17.370877+00', NULL, 0, 5, 0, 'cancelled', 'controlled.search', '', NULL, NULL, NULL, 'parcel found', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (28, '01a2e264-5a5a-716d-9df2-79dc81ef8a4f', '2027-01-04 20:29:17.275063+00', '2027-01-04 20:29:17.275063+00', NULL, '2027-01-04 20:29:17.296807+00', '2027-01-04 20:29:17.315741+00', NULL, 1, 5, 0, 'cancelled', 'controlled.book', '', NULL, 'entry-1', 'old-relay#9f705301', 'PermanentFailure: card declined
Dismissed: Zoë''s "gift" \ 東京 🎁
second line', 'entry-1', '2027-01-04 20:29:17.315741+00', '[{"at": 1799094557302, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:51:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/owed-080/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/owed-080/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/owed-080/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/owed-080/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliver (/tmp/owed-080/src/delivery/deliver_pending.ts:96:24)\nat async withHousekeeping (/tmp/owed-080/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/owed-080/tests/suite/compatibility/record.ts:158:26)\nat async populate (/tmp/owed-080/tests/suite/compatibility/record.ts:99:9)", "message": "card declined"}, "worker": "old-relay#9f705301", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (27, '01a2e264-5a28-712a-b91b-b7912904e446', '2027-01-04 20:29:17.225087+00', '2027-01-04 20:29:17.225087+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.audit', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (29, '01a2e264-5a5b-70ad-8f02-c5a979e088d0', '2027-01-04 20:29:17.27626+00', '2027-01-04 20:29:17.27626+00', NULL, '2027-01-04 20:29:17.296807+00', '2027-01-04 20:29:17.302257+00', NULL, 1, 5, 0, 'dead', 'controlled.book', '', NULL, 'entry-2', 'old-relay#9f705301', 'PermanentFailure: card declined', 'entry-2', NULL, '[{"at": 1799094557302, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:51:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/owed-080/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/owed-080/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/owed-080/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/owed-080/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/owed-080/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliver (/tmp/owed-080/src/delivery/deliver_pending.ts:96:24)\nat async withHousekeeping (/tmp/owed-080/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/owed-080/tests/suite/compatibility/record.ts:158:26)\nat async populate (/tmp/owed-080/tests/suite/compatibility/record.ts:99:9)", "message": "card declined"}, "worker": "old-relay#9f705301", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (46, '01a2e264-5bbe-76a9-9e4a-5bbf8e27bb6c', '2027-01-04 20:29:17.631285+00', '2027-01-04 20:29:17.631285+00', NULL, '2027-01-04 20:29:17.633796+00', '2027-01-04 20:29:17.63652+00', NULL, 1, 5, 0, 'cancelled', 'controlled.welcome', '', NULL, NULL, 'old-relay#7c426e58', 'The event was erased', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (42, '01a2e264-5b97-70b6-9cca-3a5842da411e', '2027-01-04 20:29:17.592168+00', '2027-01-04 20:29:17.592168+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (43, '01a2e264-5b99-7720-83d0-cddab2fafd2a', '2027-01-04 20:29:17.594085+00', '2027-01-04 20:29:17.594085+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (44, '01a2e264-5b99-7720-83d0-cddab2fafd2a', '2027-01-04 20:29:17.594085+00', '2027-01-04 20:29:17.594085+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (45, '01a2e264-5b99-7720-83d0-cddab2fafd2a', '2027-01-04 20:29:17.594085+00', '2027-01-04 20:29:17.594085+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (47, '01a2e264-5be1-704a-b667-030730b69917', '2027-01-04 20:29:17.66628+00', '2027-01-04 20:29:17.66628+00', '2027-01-04 20:29:20.668167+00', '2027-01-04 20:29:17.668167+00', NULL, NULL, 0, 5, 0, 'pending', 'controlled.welcome', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (49, '01a2e264-5c09-7314-94de-566ec249ce39', '2027-01-04 20:29:17.756261+00', '2027-01-04 20:29:17.756261+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (50, '01a2e264-5c4b-7710-9711-2d41e13ad4e5', '2027-01-04 20:29:17.772527+00', '2027-01-04 20:29:17.772527+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (51, '01a2e264-5c5b-7514-a408-a8a0f89ea242', '2027-01-04 20:29:17.787325+00', '2027-01-04 20:29:17.787325+00', NULL, '2027-01-04 20:29:17.814158+00', '2027-01-04 20:29:17.819761+00', NULL, 1, 5, 0, 'dead', 'owed.fire', '', NULL, '01a2e264-5c5b-7514-a408-a8a0f89ea242', 'old-relay#a4fb6d94', 'PermanentFailure: Cannot accept event "stock.counted": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery', '01a2e264-5c5b-7514-a408-a8a0f89ea242', NULL, '[{"at": 1799094557819, "error": {"name": "PermanentFailure", "stack": "at declarationOf (/tmp/owed-080/src/delivery/sql_intake.ts:171:13)\nat validate (/tmp/owed-080/src/delivery/sql_intake.ts:128:22)\nat acceptBatch (/tmp/owed-080/src/delivery/sql_intake.ts:111:30)\nat async #run (/tmp/owed-080/src/delivery/executor/batch.ts:127:36)\nat processTicksAndRejections (native:7:39)", "message": "Cannot accept event \"stock.counted\": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery"}, "worker": "old-relay#a4fb6d94", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 2}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (52, '01a2e264-5c8a-7380-86d8-a87329b2321a', '2027-01-04 20:29:17.834224+00', '2027-01-04 20:29:17.834224+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (53, '01a2e264-5c95-776c-affa-6a0157ee3b78', '2027-01-04 20:29:17.845475+00', '2027-01-04 20:29:17.845475+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2e264-598a-7622-b202-8117437f711e', NULL, NULL, 'order-1', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2e264-5992-7043-bb20-c4eb0838484a', NULL, NULL, 'order-2', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-59ea-73b1-9688-c7c76276edba', '2027-01-04 20:29:17.163156+00', '2027-01-04 20:29:17.163156+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-59ec-7333-9d01-2d39e0f1bf6d', '2027-01-04 20:29:17.164505+00', '2027-01-04 20:29:17.164505+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5a0c-7199-bb27-99e4abbcde13', '2027-01-04 20:29:17.197145+00', '2027-01-04 20:29:17.197145+00', 1, NULL, 'offer.made', 'offer-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5a28-712a-b91b-b7912904e446', '2027-01-04 20:29:17.225087+00', '2027-01-04 20:29:17.225087+00', 1, NULL, 'reminder.sent', NULL, NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, '01a2e264-5a1d-77c8-a344-330d9e7c8ce7', '01a2e264-5a1d-77c9-8227-586608883177', NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5a1d-77c9-8227-586608883177', '2027-01-04 20:29:17.214185+00', '2027-01-04 20:29:17.214185+00', 1, -4000000000, 'offer.made (erased)', '[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964', NULL, 'null ', '[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5a5a-716d-9df2-79dc81ef8a4f', '2027-01-04 20:29:17.275063+00', '2027-01-04 20:29:17.275063+00', 1, NULL, 'entry.posted', 'entry-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5a5b-70ad-8f02-c5a979e088d0', '2027-01-04 20:29:17.27626+00', '2027-01-04 20:29:17.27626+00', 1, NULL, 'entry.posted', 'entry-2', NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5a8b-759b-a489-4ebb5a33aedf', '2027-01-04 20:29:17.323815+00', '2027-01-04 20:29:17.323815+00', 1, NULL, 'parcel.returned', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5ab1-751c-b571-f9c63dc867e4', '2027-01-04 20:29:17.361638+00', '2027-01-04 20:29:17.361638+00', 1, NULL, 'parcel.lost', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5ac1-746f-8490-6c3534701533', '2027-01-04 20:29:17.378189+00', '2027-01-04 20:29:17.378189+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5aea-75fc-9c6a-3e94659e5f78', '2027-01-04 20:29:17.418505+00', '2027-01-04 20:29:17.418505+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5b43-7327-a713-6afadeca056a', '2027-01-04 20:29:17.507881+00', '2027-01-04 20:29:17.507881+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":3,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5b4f-72cf-b0fc-f48487b1b158', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.520814+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":4,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5b6e-700f-acea-556fca5fc2dc', '2027-01-04 20:29:17.551018+00', '2027-01-04 20:29:17.551018+00', 1, NULL, 'ticket.opened', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5b97-70b6-9cca-3a5842da411e', '2027-01-04 20:29:17.592168+00', '2027-01-04 20:29:17.592168+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5b99-7720-83d0-cddab2fafd2a', '2027-01-04 20:29:17.594085+00', '2027-01-04 20:29:17.594085+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5bbe-76a9-9e4a-5bbf8e27bb6c', '2027-01-04 20:29:17.631285+00', '2027-01-04 20:29:17.631285+00', 1, -1, 'user.registered (erased)', NULL, NULL, 'null ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5be1-704a-b667-030730b69917', '2027-01-04 20:29:17.66628+00', '2027-01-04 20:29:17.66628+00', 1, -5000000000, 'user.registered (erased)', 'user-2', NULL, 'null ', 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5c09-7314-94de-566ec249ce39', '2027-01-04 20:29:17.705197+00', '2027-01-04 20:29:17.705197+00', 1, NULL, 'account.opened', 'account-1234567890123456789', NULL, '{"id": 1234567890123456789} ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5c4b-7710-9711-2d41e13ad4e5', '2027-01-04 20:29:17.772527+00', '2027-01-04 20:29:17.772527+00', 1, NULL, 'account.opened', 'account-1152921504606847000', NULL, '{"id":1152921504606847000}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2e264-5c5b-7514-a408-a8a0f89ea242', '2027-01-04 20:29:17.787325+00', '2027-01-04 20:29:17.787325+00', 1, NULL, 'stock.counted', NULL, NULL, '{"id":0,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2e264-5c8a-7380-86d8-a87329b2321a', '2027-01-04 20:29:17.834224+00', '2027-01-04 20:29:17.834224+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-1', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2e264-5c95-776c-affa-6a0157ee3b78', '2027-01-04 20:29:17.845475+00', '2027-01-04 20:29:17.845475+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-2', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.heartbeats VALUES ('old-consumer#a4f6b3ad', '2027-01-04 20:28:17.681+00', '{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.8.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[],"staleStatements":[]}');
INSERT INTO owed.heartbeats VALUES ('old-relay#3af7a171', '2100-01-01 00:00:00+00', '{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.8.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"targetOutages":[],"heldTargets":[],"unhandled":[],"staleStatements":["controlled.welcome"],"untakenTasks":[],"isPartial":false}');
INSERT INTO owed.history VALUES (4, '01a2e264-598c-7039-ba2c-5859280eec7a', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.070559+00', '2027-01-04 20:29:17.120893+00', '2027-01-04 20:29:17.122969+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#1ddf7d6d', NULL, NULL);
INSERT INTO owed.history VALUES (13, '01a2e264-599f-70d7-8ef6-12b8de926db9', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.089067+00', '2027-01-04 20:29:17.132323+00', '2027-01-04 20:29:17.133177+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#92ff7bb4', NULL, NULL);
INSERT INTO owed.history VALUES (21, '01a2e264-59ea-73b1-9688-c7c76276edba', '2027-01-04 20:29:17.163156+00', '2027-01-04 20:29:17.163156+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.limited', '', NULL, NULL, 'old-relay#d68a2f27', NULL, NULL);
INSERT INTO owed.history VALUES (26, '01a2e264-5a1d-77c9-8227-586608883177', '2027-01-04 20:29:17.214185+00', '2027-01-04 20:29:17.214185+00', '2027-01-04 20:29:17.22343+00', '2027-01-04 20:29:17.235851+00', NULL, 1, 5, 0, 'controlled.remind', '', NULL, NULL, 'old-relay#30308c3e', NULL, NULL);
INSERT INTO owed.history VALUES (30, '01a2e264-5a8b-759b-a489-4ebb5a33aedf', '2027-01-04 20:29:17.323815+00', '2027-01-04 20:29:17.323815+00', '2027-01-04 20:29:17.335732+00', '2027-01-04 20:29:17.337268+00', NULL, 1, 5, 0, 'controlled.insure', '', NULL, NULL, 'old-relay#e92ad5d3', NULL, NULL);
INSERT INTO owed.history VALUES (32, '01a2e264-5ac1-746f-8490-6c3534701533', '2027-01-04 20:29:17.378189+00', '2027-01-04 20:29:17.378189+00', '2027-01-04 20:29:17.400993+00', '2027-01-04 20:29:17.402116+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#9397757c', NULL, NULL);
INSERT INTO owed.history VALUES (33, '01a2e264-5aea-75fc-9c6a-3e94659e5f78', '2027-01-04 20:29:17.418505+00', '2027-01-04 20:29:17.418505+00', '2027-01-04 20:29:17.434893+00', '2027-01-04 20:29:17.43863+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#5b1fa7fa', NULL, NULL);
INSERT INTO owed.history VALUES (35, '01a2e264-5b4f-72cf-b0fc-f48487b1b158', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.530549+00', '2027-01-04 20:29:17.532719+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#29834967', NULL, NULL);
INSERT INTO owed.history VALUES (36, '01a2e264-5b4f-72cf-b0fc-f48487b1b158', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.530549+00', '2027-01-04 20:29:17.532719+00', NULL, 1, 5, 0, 'controlled.track', '', NULL, NULL, 'old-relay#29834967', NULL, NULL);
INSERT INTO owed.history VALUES (37, '01a2e264-5b4f-72cf-b0fc-f48487b1b158', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.530549+00', '2027-01-04 20:29:17.532719+00', NULL, 1, 5, 0, 'controlled.archive', '', NULL, NULL, 'old-relay#29834967', NULL, NULL);
INSERT INTO owed.history VALUES (38, '01a2e264-5b4f-72cf-b0fc-f48487b1b158', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.520814+00', '2027-01-04 20:29:17.530549+00', '2027-01-04 20:29:17.532719+00', NULL, 1, 5, 0, 'controlled.notify', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, 'old-relay#29834967', NULL, NULL);
INSERT INTO owed.history VALUES (34, '01a2e264-5b43-7327-a713-6afadeca056a', '2027-01-04 20:29:17.507881+00', '2027-01-04 20:29:17.507881+00', '2027-01-04 20:29:17.530549+00', '2027-01-04 20:29:17.532719+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#29834967', NULL, NULL);
INSERT INTO owed.history VALUES (39, '01a2e264-5b6e-700f-acea-556fca5fc2dc', '2027-01-04 20:29:17.551018+00', '2027-01-04 20:29:17.551018+00', '2027-01-04 20:29:17.564338+00', '2027-01-04 20:29:17.5656+00', NULL, 1, 5, 0, 'controlled.assign', '', NULL, NULL, 'old-relay#6c9b7800', NULL, NULL);
INSERT INTO owed.history VALUES (40, '01a2e264-5b97-70b6-9cca-3a5842da411e', '2027-01-04 20:29:17.592168+00', '2027-01-04 20:29:17.592168+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'old-relay#538bb2ab', NULL, NULL);
INSERT INTO owed.history VALUES (41, '01a2e264-5b97-70b6-9cca-3a5842da411e', '2027-01-04 20:29:17.592168+00', '2027-01-04 20:29:17.592168+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'old-relay#538bb2ab', NULL, NULL);
INSERT INTO owed.history VALUES (48, '01a2e264-5c09-7314-94de-566ec249ce39', '2027-01-04 20:29:17.705197+00', '2027-01-04 20:29:17.705197+00', '2027-01-04 20:29:17.745408+00', '2027-01-04 20:29:17.758834+00', NULL, 1, 5, 0, 'owed.fire', '', NULL, '01a2e264-5c09-7314-94de-566ec249ce39', 'old-relay#0422af5d', NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'processed', '2027-01-04 20:29:17.146333+00', '2027-01-04 20:29:17.146333+00', NULL, NULL, '2027-01-04 20:29:17.146333+00', 1, 1, 0, 'processed', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (3, 'billing', 'parked', '2027-01-04 20:29:17.151621+00', '2027-01-04 20:29:17.151687+00', NULL, NULL, NULL, 1, 5, 0, 'parked', 'order.placed', 1, 'customer-7', NULL, 'Error: gateway timed out', '\x7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', '[{"at": 1799094557151, "error": {"name": "Error", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:52:55)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/owed-080/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed-080/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed-080/src/consuming/execute.ts:181:26)\nat <anonymous> (/tmp/owed-080/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/owed-080/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/owed-080/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/owed-080/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/tmp/owed-080/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "gateway timed out"}, "worker": "consumer vm:9879#5225cb7d", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 3}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (5, 'billing', 'dead', '2027-01-04 20:29:17.154141+00', '2027-01-04 20:29:17.154141+00', NULL, NULL, '2027-01-04 20:29:17.154141+00', 1, 5, 0, 'dead', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799094557154, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:51:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/owed-080/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed-080/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed-080/src/consuming/execute.ts:181:26)\nat <anonymous> (/tmp/owed-080/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/owed-080/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/owed-080/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/owed-080/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/tmp/owed-080/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:9879#d77113ce", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (8, 'billing', 'stale', '2027-01-04 20:29:17.156967+00', '2027-01-04 20:29:17.156967+00', NULL, NULL, '2027-01-04 20:29:17.157854+00', 1, 1, 0, 'stale', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (7, 'billing', 'discarded', '2027-01-04 20:29:17.155977+00', '2027-01-04 20:29:17.155977+00', NULL, NULL, '2027-01-04 20:29:17.159537+00', 1, 5, 0, 'discarded', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799094557155, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed-080/tests/suite/compatibility/record.ts:51:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/owed-080/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed-080/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed-080/src/consuming/execute.ts:181:26)\nat <anonymous> (/tmp/owed-080/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/owed-080/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/owed-080/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/owed-080/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/tmp/owed-080/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/owed-080/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:9879#915bf547", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (9, 'billing', 'claimed', '2027-01-04 20:29:17.160249+00', '2027-01-04 20:29:17.160249+00', '2027-01-04 20:29:17.161249+00', '2027-01-04 20:29:17.160249+00', NULL, 0, 5, 0, 'claimed', 'order.placed', 1, 'customer-7', 'old-consumer', NULL, '\x7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (11, 'billing', '01a2e264-5bbe-76a9-9e4a-5bbf8e27bb6c', '2027-01-04 20:29:17.647283+00', '2027-01-04 20:29:17.647283+00', NULL, NULL, '2027-01-04 20:29:17.657889+00', 1, 5, 0, 'discarded', 'order.placed', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.migrations VALUES (1, 'tables', '3bf1262c1bc9dd075778e2f4b1a78990651db62757c4a3500fca959ecbcfd557', '2027-01-04 20:29:17.045466+00');
INSERT INTO owed.migrations VALUES (2, 'ordered', '1a3fa7fe7a0eec07581a32e4ea8849bec9df7f97f404c52e6fa4863e14e09d08', '2027-01-04 20:29:17.048083+00');
INSERT INTO owed.migrations_additive VALUES (3, 'replica_identity', '32e40aa357b4b82ce1bbd5d824b33881eea3dc89d75cfbf52a986ddebfacd167', '2027-01-04 20:29:17.048664+00');
INSERT INTO owed.migrations_additive VALUES (4, 'receiver_limits', '5ee03cedcf541c2b8caa92863cd4dccf0c6bf1bcea16229559a7d3b971f3169f', '2027-01-04 20:29:17.050045+00');
INSERT INTO owed.migrations_additive VALUES (5, 'attempt_history', '3eb716928f8764349a5ac243364e5b604f7893511f08b2fddd1e7cfc6a862a05', '2027-01-04 20:29:17.051459+00');
INSERT INTO owed.migrations_additive VALUES (6, 'pauses', 'bb6d86229c563753628ff9fa53fbe57a7ecb05da98cf55ee7fa3807312c9b0cf', '2027-01-04 20:29:17.052683+00');
INSERT INTO owed.migrations_additive VALUES (7, 'inbox_prune', '6cfb233b0da5317fda20734511e4a81af352361f34b58edb16e9c2fe3a61a0b2', '2027-01-04 20:29:17.053566+00');
INSERT INTO owed.migrations_additive VALUES (8, 'target_limits', '4b549190e7f53511351d44ecac018a7aa45d279a76d4e7618ae8b946faff4fdd', '2027-01-04 20:29:17.054058+00');
INSERT INTO owed.migrations_additive VALUES (9, 'target_indexes', 'da944277afbdad9c94e4f552e9446a426070626c26f25fc39a241e973b62b64a', '2027-01-04 20:29:17.055696+00');
INSERT INTO owed.migrations_additive VALUES (10, 'heartbeats', '0b7c236e55386a655a1f5fc0d26da1011dc69e30ce1f29f37a80218676003d04', '2027-01-04 20:29:17.057034+00');
INSERT INTO owed.migrations_additive VALUES (11, 'fire_function', '5d8e962055fbc03ee2f3e2aa79bbd00899955e42ef4c5c1bff22fd9952706ce0', '2027-01-04 20:29:17.060644+00');
INSERT INTO owed.migrations_additive VALUES (12, 'declarations', 'cdabde22d250f36bd7fb7566e2dffde11de8ddb236eaa037aa475576db189277', '2027-01-04 20:29:17.062448+00');
INSERT INTO owed.ordered_turns VALUES ('blocked', 1);
INSERT INTO owed.ordered_turns VALUES ('controlled.book', 1);
INSERT INTO owed.ordered_turns VALUES ('owed.fire', 2);
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.paused', 1, '{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1799094557165,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('lane', 'bulk', 1, '{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1799094557171,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1799094557596,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.ranks VALUES ('billing', 'customer-7', 5, 'processed', '2027-01-04 20:29:17.147272+00');
INSERT INTO owed.receiver_limits VALUES ('controlled.limited', 1, '["21"]', '[[4102444800000,1]]', NULL);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1799094557612304, '["40"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1799094557620736, '["41"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_successes VALUES ('', '2027-01-04 20:24:17.1849+00');
INSERT INTO owed.receiver_successes VALUES ('succeeded', '2027-01-04 20:29:17.133177+00');
INSERT INTO owed.receivers VALUES ('blocked', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('cancelled', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('claimed', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('dead', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('failed', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('orphaned', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('pending', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('publish.unused', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('scheduled', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('succeeded', 'app', '', '2027-01-04 20:29:17.075069+00');
INSERT INTO owed.receivers VALUES ('controlled.in-paused-lane', 'refunds', '', '2027-01-04 20:29:17.165902+00');
INSERT INTO owed.receivers VALUES ('controlled.limited', 'refunds', '', '2027-01-04 20:29:17.165902+00');
INSERT INTO owed.receivers VALUES ('controlled.paused', 'refunds', '', '2027-01-04 20:29:17.165902+00');
INSERT INTO owed.receivers VALUES ('controlled.audit', 'offers', '', '2027-01-04 20:29:17.216163+00');
INSERT INTO owed.receivers VALUES ('controlled.remind', 'offers', '', '2027-01-04 20:29:17.216163+00');
INSERT INTO owed.receivers VALUES ('controlled.book', 'ledger', '', '2027-01-04 20:29:17.276564+00');
INSERT INTO owed.receivers VALUES ('controlled.insure', 'insurer', '', '2027-01-04 20:29:17.324646+00');
INSERT INTO owed.receivers VALUES ('controlled.restock', 'depot', '', '2027-01-04 20:29:17.345532+00');
INSERT INTO owed.receivers VALUES ('controlled.search', 'depot', '', '2027-01-04 20:29:17.362774+00');
INSERT INTO owed.receivers VALUES ('controlled.archive', 'depot', '', '2027-01-04 20:29:17.522073+00');
INSERT INTO owed.receivers VALUES ('controlled.customs', 'depot', '', '2027-01-04 20:29:17.522073+00');
INSERT INTO owed.receivers VALUES ('controlled.label', 'depot', '', '2027-01-04 20:29:17.522073+00');
INSERT INTO owed.receivers VALUES ('controlled.notify', 'depot', '', '2027-01-04 20:29:17.522073+00');
INSERT INTO owed.receivers VALUES ('controlled.track', 'depot', '', '2027-01-04 20:29:17.522073+00');
INSERT INTO owed.receivers VALUES ('controlled.acknowledge', 'helpdesk', '', '2027-01-04 20:29:17.564915+00');
INSERT INTO owed.receivers VALUES ('controlled.assign', 'helpdesk', '', '2027-01-04 20:29:17.564915+00');
INSERT INTO owed.receivers VALUES ('controlled.hooks', 'tenants', '', '2027-01-04 20:29:17.594227+00');
INSERT INTO owed.receivers VALUES ('controlled.welcome', 'tenants', '', '2027-01-04 20:29:17.594227+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'owed.fire', '01a2e264-5c09-7314-94de-566ec249ce39', '2200-01-01 00:00:00+00');
INSERT INTO owed.receivers VALUES ('controlled.account', 'accounts', '', '2027-01-04 20:29:17.723838+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'accounts', '', '2027-01-04 20:29:17.723838+00');
INSERT INTO owed.receivers VALUES ('controlled.stock', 'warehouse', '', '2027-01-04 20:29:17.802802+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'warehouse', '', '2027-01-04 20:29:17.802802+00');
SELECT pg_catalog.setval('owed.dead_messages_id_seq', 3, true);
SELECT pg_catalog.setval('owed.deliveries_id_seq', 53, true);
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
