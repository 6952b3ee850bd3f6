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
INSERT INTO owed.consumers_seen VALUES ('billing', 'order.placed', 1, '2027-01-03 18:15:37.394836+00');
INSERT INTO owed.dead_messages OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, '2027-01-03 18:15:37.383475+00', '2027-01-03 18:15:37.383475+00', '\x7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}');
INSERT INTO owed.declarations VALUES ('app', 'event fires 67395c8d9c774c6c', 'order.placed', '2027-01-03 18:15:37.271708+00', '{}');
INSERT INTO owed.declarations VALUES ('app', 'event fires 67395c8d9c774c6c', 'order.shipped', '2027-01-03 18:15:37.271708+00', '{}');
INSERT INTO owed.declarations VALUES ('app', 'fires', '67395c8d9c774c6c64b36c368f3a83a79de9c0aceb4f2c7774d5a742faf4b40b', '2027-01-03 18:15:37.271708+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.placed","order.shipped"],"receivers":[{"key":"blocked","events":["order.placed"]},{"key":"cancelled","events":["order.placed"]},{"key":"claimed","events":["order.placed"]},{"key":"dead","events":["order.placed"]},{"key":"failed","events":["order.placed"]},{"key":"orphaned","events":["order.placed"]},{"key":"pending","events":["order.placed"]},{"key":"publish.unused","events":["order.shipped"]},{"key":"scheduled","events":["order.placed"]},{"key":"succeeded","events":["order.placed"]}]}');
INSERT INTO owed.declarations VALUES ('app', 'ordered', 'blocked', '2027-01-03 18:15:37.271708+00', '{"onDead":"block"}');
INSERT INTO owed.declarations VALUES ('app', 'route', '1e0d37fe5384f948de6dcc98829080fe67a50317ee9c092e2352c78b03b00b8b', '2027-01-03 18:15:37.271708+00', '{"eventName":"order.shipped","receiverKeys":["publish.unused"]}');
INSERT INTO owed.declarations VALUES ('app', 'route', '7c4a3ff94e280e9e0cdbf4a0152b172b02dafaf72618dd2ce2810026a0c61874', '2027-01-03 18:15:37.271708+00', '{"eventName":"order.placed","receiverKeys":["blocked","cancelled","claimed","dead","failed","orphaned","pending","scheduled","succeeded"]}');
INSERT INTO owed.declarations VALUES ('refunds', 'event fires', 'order.refunded', '2027-01-03 18:15:37.40148+00', '{}');
INSERT INTO owed.declarations VALUES ('refunds', 'fires', '', '2027-01-03 18:15:37.40148+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'route', '0001fcb364080adc3dcc8ef20f0595cf6d94b90101b5fe6efa0892280f77f27d', '2027-01-03 18:15:37.40148+00', '{"eventName":"order.refunded","receiverKeys":["controlled.in-paused-lane","controlled.limited","controlled.paused"]}');
INSERT INTO owed.declarations VALUES ('refunds', 'delivers', '', '2027-01-03 18:15:37.418774+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'event delivers', 'order.refunded', '2027-01-03 18:15:37.418774+00', '{}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', '35a98cf26bd73e4ba4bfeda50c9eca3d30b3a279d0163d1cd159b21e871231e1', '2027-01-03 18:15:37.418774+00', '{"receiverKey":"controlled.in-paused-lane","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', '62734292ef12c475271221635210fd9f93744fee7100efd706d8a696cee00036', '2027-01-03 18:15:37.418774+00', '{"receiverKey":"controlled.paused","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'listing', 'caff49aa7008ba3174a388c162c661e8a1e1f341e1c1518154725219093c5a5b', '2027-01-03 18:15:37.418774+00', '{"receiverKey":"controlled.limited","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('refunds', 'missed events', '', '2027-01-03 18:15:37.442244+00', '{"searchedTo":"01a2dcc3-9ede-0000-0000-000000000000","rereadTo":"01a2dc8c-b05e-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('offers', 'listing', 'def0f61a36f54929cac988387d8154050872ddc2260f54de261053d57e9b8af7', '2027-01-03 18:15:37.455458+00', '{"receiverKey":"controlled.remind","eventName":"offer.made","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('offers', 'listing', 'f65884c964a421e6023a660baedcfb887e6b7a6dd3a90cee07768492d4bf8983', '2027-01-03 18:15:37.455458+00', '{"receiverKey":"controlled.audit","eventName":"reminder.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('offers', 'event fires', 'offer.made', '2027-01-03 18:15:37.487073+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event fires', 'reminder.sent', '2027-01-03 18:15:37.487073+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'fires', '', '2027-01-03 18:15:37.487073+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'route', 'd2e39a7b52f142cb002c2d478a7f05d5a76d62cc2866b0b1a65c836362444960', '2027-01-03 18:15:37.487073+00', '{"eventName":"reminder.sent","receiverKeys":["controlled.audit"]}');
INSERT INTO owed.declarations VALUES ('offers', 'route', 'e357f5369f790a1430c7a4279e514d55354768f9b15f81152b040fe32b8aa2ad', '2027-01-03 18:15:37.487073+00', '{"eventName":"offer.made","receiverKeys":["controlled.remind"]}');
INSERT INTO owed.declarations VALUES ('offers', 'delivers', '', '2027-01-03 18:15:37.489592+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'event delivers', 'offer.made', '2027-01-03 18:15:37.489592+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'event delivers', 'reminder.sent', '2027-01-03 18:15:37.489592+00', '{}');
INSERT INTO owed.declarations VALUES ('offers', 'missed events', '', '2027-01-03 18:15:37.524104+00', '{"searchedTo":"01a2dcc3-9f30-0000-0000-000000000000","rereadTo":"01a2dc8c-b0b0-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('ledger', 'event fires', 'entry.posted', '2027-01-03 18:15:37.57021+00', '{}');
INSERT INTO owed.declarations VALUES ('ledger', 'fires', '', '2027-01-03 18:15:37.57021+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'route', 'b05948aa1f1b558bd727eb6150fd189d05dbb1dc3b9bb7baa1daa152d6beca83', '2027-01-03 18:15:37.57021+00', '{"eventName":"entry.posted","receiverKeys":["controlled.book"]}');
INSERT INTO owed.declarations VALUES ('ledger', 'delivers', '', '2027-01-03 18:15:37.575173+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'event delivers', 'entry.posted', '2027-01-03 18:15:37.575173+00', '{}');
INSERT INTO owed.declarations VALUES ('ledger', 'listing', '3fbfe6917f9f936429ca3c6de3b7a80ef0b8da7c846770d135f0d88065fa6de9', '2027-01-03 18:15:37.575173+00', '{"receiverKey":"controlled.book","eventName":"entry.posted","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('ledger', 'ordered', 'controlled.book', '2027-01-03 18:15:37.575173+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('ledger', 'missed events', '', '2027-01-03 18:15:37.601703+00', '{"searchedTo":"01a2dcc3-9f7d-0000-0000-000000000000","rereadTo":"01a2dc8c-b0fd-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('insurer', 'event fires', 'parcel.lost', '2027-01-03 18:15:37.615337+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'event fires', 'parcel.returned', '2027-01-03 18:15:37.615337+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'fires', '', '2027-01-03 18:15:37.615337+00', '{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed.declarations VALUES ('insurer', 'route', '4d4abc6dd48921fae54b4623d4953faec2ba4f76952372d6916832bfed11e4cd', '2027-01-03 18:15:37.615337+00', '{"eventName":"parcel.lost","receiverKeys":["controlled.insure"]}');
INSERT INTO owed.declarations VALUES ('insurer', 'route', '9f0dc2c1429f35f3908b2627161ee86a89aab1fc16c8f4b757259dcfba813fb7', '2027-01-03 18:15:37.615337+00', '{"eventName":"parcel.returned","receiverKeys":["controlled.insure"]}');
INSERT INTO owed.declarations VALUES ('insurer', 'delivers', '', '2027-01-03 18:15:37.627253+00', '{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed.declarations VALUES ('insurer', 'event delivers', 'parcel.lost', '2027-01-03 18:15:37.627253+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'event delivers', 'parcel.returned', '2027-01-03 18:15:37.627253+00', '{}');
INSERT INTO owed.declarations VALUES ('insurer', 'listing', 'b149f3f6a2176167d1c3d1b7894a608ed25919b898624e9d25fd8cc65be109ce', '2027-01-03 18:15:37.627253+00', '{"receiverKey":"controlled.insure","eventName":"parcel.lost","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('insurer', 'missed events', '', '2027-01-03 18:15:37.636214+00', '{"searchedTo":"01a2dcc3-9fa0-0000-0000-000000000000","rereadTo":"01a2dc8c-b120-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('insurer', 'listing', 'f5815ce88ae33bae1828ad957eaf01c648c836882be2b40383d81712b1c0f4e1', '2027-01-03 18:15:37.627253+00', '{"receiverKey":"controlled.insure","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'event delivers', 'parcel.returned', '2027-01-03 18:15:37.644704+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'd591dda024ce96e83784794a6d1c7897baa35ef681088e1ad67d4eccf10e6ba2', '2027-01-03 18:15:37.644704+00', '{"receiverKey":"controlled.restock","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'event fires', 'parcel.lost', '2027-01-03 18:15:37.666441+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'route', 'b1b6fcd63595ea4963f54a6ac2269f3b1e72c9b59294bac115f83e596e08ed36', '2027-01-03 18:15:37.666441+00', '{"eventName":"parcel.lost","receiverKeys":["controlled.search"]}');
INSERT INTO owed.declarations VALUES ('depot', 'deletes successes', 'controlled.archive', '2027-01-03 18:15:37.697743+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', '4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a', '2027-01-03 18:15:37.697743+00', '{"receiverKey":"controlled.archive","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', '3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d', '2027-01-03 18:15:37.711196+00', '{"receiverKey":"controlled.track","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3', '2027-01-03 18:15:37.711196+00', '{"receiverKey":"controlled.notify","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8', '2027-01-03 18:15:37.711196+00', '{"receiverKey":"controlled.customs","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('depot', 'listing', 'cbd4f68bba89b81d91a71e6f2160cee28679744df6d639002eae975301c6676c', '2027-01-03 18:15:37.711196+00', '{"receiverKey":"controlled.label","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('depot', 'delivers', '', '2027-01-03 18:15:37.745606+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed.declarations VALUES ('depot', 'event delivers', 'parcel.sent', '2027-01-03 18:15:37.745606+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'fires', '', '2027-01-03 18:15:37.836709+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'event fires', 'invoice.sent', '2027-01-03 18:15:37.855516+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'event fires', 'user.registered', '2027-01-03 18:15:37.855516+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'fires', '', '2027-01-03 18:15:37.855516+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'route', 'cfafb8532d9dd963455525e5078f61b2177ef0afdff108c155897fdd7e1bfb5c', '2027-01-03 18:15:37.855516+00', '{"eventName":"user.registered","receiverKeys":["controlled.welcome"]}');
INSERT INTO owed.declarations VALUES ('tenants', 'route', 'f5f41d08c9bbe3362a83fbd0ad2aaf4615b3fe7ea0f9f4b4be01abef82833ae2', '2027-01-03 18:15:37.855516+00', '{"eventName":"invoice.sent","receiverKeys":["controlled.hooks"]}');
INSERT INTO owed.declarations VALUES ('tenants', 'missed events', '', '2027-01-03 18:15:37.913997+00', '{"searchedTo":"01a2dcc3-a0b2-0000-0000-000000000000","rereadTo":"01a2dc8c-b232-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('depot', 'route', '9a4efe37b7a29fa59ea2d27a24dea689f2bdee2771629777aa19b5169396c3bb', '2027-01-03 18:15:37.683424+00', '{"eventName":"parcel.sent","receiverKeys":["controlled.label"]}');
INSERT INTO owed.declarations VALUES ('depot', 'missed events', '', '2027-01-03 18:15:37.776804+00', '{"searchedTo":"01a2dcc3-a01b-0000-0000-000000000000","rereadTo":"01a2dc8c-b19b-0000-0000-000000000000","gaps":{"3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d 1799000137711196 certain":{"above":"01a2dcc3-a004-0000-0000-000000000000","below":"01a2dcc3-a005-0000-0000-000000000000","count":1,"isPartial":false},"4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a 1799000137697743 deleted successes":{"above":"01a2dcc3-a004-0000-0000-000000000000","below":"01a2dcc3-a005-0000-0000-000000000000","count":1,"isPartial":false},"b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3 1799000137711196 no targets":{"above":"01a2dcc3-a004-0000-0000-000000000000","below":"01a2dcc3-a005-0000-0000-000000000000","count":1,"isPartial":false},"c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8 1799000137711196 no targets":{"above":"01a2dcc3-a004-0000-0000-000000000000","below":"01a2dcc3-a005-0000-0000-000000000000","count":1,"isPartial":false}}}');
INSERT INTO owed.declarations VALUES ('depot', 'backfilled', 'c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8', '2027-01-03 18:15:37.806441+00', '{"upTo":"01a2dcc3-a004-7354-b937-ae2557cf9a53"}');
INSERT INTO owed.declarations VALUES ('depot', 'event fires', 'parcel.sent', '2027-01-03 18:15:37.836709+00', '{}');
INSERT INTO owed.declarations VALUES ('depot', 'route', '792763d2366fa6e7dd852da56e4e52fae7ee9d3d7d4320d54046d7fb5f36821c', '2027-01-03 18:15:37.836709+00', '{"eventName":"parcel.sent","receiverKeys":["controlled.archive","controlled.customs","controlled.label","controlled.notify","controlled.track"]}');
INSERT INTO owed.declarations VALUES ('tenants', 'delivers', '', '2027-01-03 18:15:37.867654+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'event delivers', 'invoice.sent', '2027-01-03 18:15:37.867654+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'event delivers', 'user.registered', '2027-01-03 18:15:37.867654+00', '{}');
INSERT INTO owed.declarations VALUES ('tenants', 'listing', '43f42c34ab3e178a290ec1ef5dfa668da2fd8efe3892477ee4f4d5124704c91a', '2027-01-03 18:15:37.867654+00', '{"receiverKey":"controlled.welcome","eventName":"user.registered","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('tenants', 'listing', 'a07295b0ac9a755c745f793d3e7a15de5624828182fe0c688a51ff991d1d4b2f', '2027-01-03 18:15:37.867654+00', '{"receiverKey":"controlled.hooks","eventName":"invoice.sent","hasTargets":true}');
INSERT INTO owed.declarations VALUES ('accounts', 'delivers', '', '2027-01-03 18:15:38.065947+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'event delivers', 'account.opened', '2027-01-03 18:15:38.065947+00', '{}');
INSERT INTO owed.declarations VALUES ('accounts', 'listing', '0f8bccb79809d73d0b2c59a1028f33d7fa842957ed964170e4dba485739bf37c', '2027-01-03 18:15:38.065947+00', '{"receiverKey":"controlled.account","eventName":"account.opened","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('accounts', 'event fires', 'account.opened', '2027-01-03 18:15:38.102635+00', '{}');
INSERT INTO owed.declarations VALUES ('accounts', 'fires', '', '2027-01-03 18:15:38.102635+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'ordered', 'owed.fire', '2027-01-03 18:15:38.102635+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('accounts', 'route', '115dc0e1142bde18e84eb4016a8f353368447c8fb01f9133af32a3c39c7f5597', '2027-01-03 18:15:38.102635+00', '{"eventName":"account.opened","receiverKeys":["controlled.account"]}');
INSERT INTO owed.declarations VALUES ('accounts', 'missed events', '', '2027-01-03 18:15:38.114987+00', '{"searchedTo":"01a2dcc3-a17e-0000-0000-000000000000","rereadTo":"01a2dc8c-b2fe-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.declarations VALUES ('warehouse', 'delivers', '', '2027-01-03 18:15:38.159834+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["stock.changed"],"receivers":[{"key":"controlled.stock","events":["stock.changed"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('warehouse', 'event delivers', 'stock.changed', '2027-01-03 18:15:38.159834+00', '{}');
INSERT INTO owed.declarations VALUES ('warehouse', 'listing', 'e07a899a2851001b10e3351263df9e6e81d9e1f7565671383429463ac938f640', '2027-01-03 18:15:38.159834+00', '{"receiverKey":"controlled.stock","eventName":"stock.changed","hasTargets":false}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'controlled.stock', '2027-01-03 18:15:38.159834+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'owed.fire', '2027-01-03 18:15:38.159834+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'missed events', '', '2027-01-03 18:15:38.192707+00', '{"searchedTo":"01a2dcc3-a1cd-0000-0000-000000000000","rereadTo":"01a2dc8c-b34d-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (1, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.25846+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (3, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.316986+00', '2027-01-03 18:15:37.25846+00', NULL, '2027-01-03 18:15:37.305671+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#9be52218', 'Error: gateway timed out', NULL, NULL, '[{"at": 1799000137316, "error": {"name": "Error", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:50:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)", "message": "gateway timed out"}, "worker": "old-relay#9be52218", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (2, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.362573+00', '2027-01-03 18:15:37.361573+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (9, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2100-01-01 00:00:00+00', '2027-01-03 18:15:37.25846+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (10, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.276129+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (17, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.276129+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'blocked', '', NULL, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (18, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2100-01-01 00:00:00+00', '2027-01-03 18:15:37.276129+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (7, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.25846+00', NULL, NULL, '2027-01-03 18:15:37.281796+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (16, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.276129+00', NULL, NULL, '2027-01-03 18:15:37.281796+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (11, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.362573+00', '2027-01-03 18:15:37.361573+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (12, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.349415+00', '2027-01-03 18:15:37.276129+00', NULL, '2027-01-03 18:15:37.345595+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#730e948d', 'Error: gateway timed out', NULL, NULL, '[{"at": 1799000137348, "error": {"name": "Error", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:50:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)", "message": "gateway timed out"}, "worker": "old-relay#730e948d", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (5, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.25846+00', NULL, '2027-01-03 18:15:37.324839+00', '2027-01-03 18:15:37.32681+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#2563fa9d', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799000137326, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)", "message": "card declined"}, "worker": "old-relay#2563fa9d", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (8, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.25846+00', NULL, '2027-01-03 18:15:37.341507+00', '2027-01-03 18:15:37.343862+00', NULL, 1, 5, 0, 'dead', 'blocked', '', NULL, 'customer-7', 'old-relay#97b1d12c', 'PermanentFailure: card declined', 'customer-7', NULL, '[{"at": 1799000137343, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)", "message": "card declined"}, "worker": "old-relay#97b1d12c", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (14, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.276129+00', NULL, '2027-01-03 18:15:37.35271+00', '2027-01-03 18:15:37.355031+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#73075db7', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799000137355, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)", "message": "card declined"}, "worker": "old-relay#73075db7", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (6, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.25846+00', NULL, '2027-01-03 18:15:37.362277+00', '2027-01-03 18:15:37.363065+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (15, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.276129+00', NULL, '2027-01-03 18:15:37.362277+00', '2027-01-03 18:15:37.363065+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (19, '01a2dcc3-9eb3-74b0-a660-35a5a5978236', '2027-01-03 18:15:37.397299+00', '2027-01-03 18:15:37.397299+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (20, '01a2dcc3-9eb3-74b0-a660-35a5a5978236', '2027-01-03 18:15:37.397299+00', '2027-01-03 18:15:37.397299+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (22, '01a2dcc3-9eb7-7014-85ad-17a3b79b6b65', '2027-01-03 18:15:37.399982+00', '2027-01-03 18:15:37.399982+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (23, '01a2dcc3-9eb7-7014-85ad-17a3b79b6b65', '2027-01-03 18:15:37.399982+00', '2027-01-03 18:15:37.399982+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (24, '01a2dcc3-9eb7-7014-85ad-17a3b79b6b65', '2027-01-03 18:15:37.399982+00', '2027-01-03 18:15:37.399982+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.limited', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (45, '01a2dcc3-a0bb-70bb-8546-9505ffce8522', '2027-01-03 18:15:37.915461+00', '2027-01-03 18:15:37.915461+00', NULL, '2027-01-03 18:15:37.921539+00', '2027-01-03 18:15:37.925663+00', NULL, 1, 5, 0, 'cancelled', 'controlled.welcome', '', NULL, NULL, 'old-relay#227a4a21', 'The event was erased', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (28, '01a2dcc3-9f5c-7314-9ee6-3f50de870d47', '2027-01-03 18:15:37.565569+00', '2027-01-03 18:15:37.565569+00', NULL, '2027-01-03 18:15:37.587331+00', '2027-01-03 18:15:37.605601+00', NULL, 1, 5, 0, 'cancelled', 'controlled.book', '', NULL, 'entry-1', 'old-relay#26e94de7', 'PermanentFailure: card declined
Dismissed: Zoë''s "gift" \ 東京 🎁
second line', 'entry-1', '2027-01-03 18:15:37.605601+00', '[{"at": 1799000137590, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async deliver (/tmp/pin/src/delivery/deliver_pending.ts:96:24)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/pin/tests/suite/compatibility/record.ts:155:26)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:97:9)", "message": "card declined"}, "worker": "old-relay#26e94de7", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (25, '01a2dcc3-9ee4-701e-9d99-cf6602ab37f7', '2027-01-03 18:15:37.444957+00', '2027-01-03 18:15:37.444957+00', NULL, '2027-01-03 18:15:37.457559+00', '2027-01-03 18:15:37.462222+00', NULL, 1, 5, 0, 'cancelled', 'controlled.remind', '', NULL, NULL, 'old-relay#ee10b807', 'NoLongerNeeded: Zoë''s "gift" \ 東京 🎁
second line', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (27, '01a2dcc3-9f15-756b-b002-2401c20e08f7', '2027-01-03 18:15:37.494921+00', '2027-01-03 18:15:37.494921+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.audit', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (29, '01a2dcc3-9f5f-7071-ba75-37c1db79edbc', '2027-01-03 18:15:37.568096+00', '2027-01-03 18:15:37.568096+00', NULL, '2027-01-03 18:15:37.587331+00', '2027-01-03 18:15:37.590364+00', NULL, 1, 5, 0, 'dead', 'controlled.book', '', NULL, 'entry-2', 'old-relay#26e94de7', 'PermanentFailure: card declined', 'entry-2', NULL, '[{"at": 1799000137590, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async deliver (/tmp/pin/src/delivery/deliver_pending.ts:96:24)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/pin/tests/suite/compatibility/record.ts:155:26)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:97:9)", "message": "card declined"}, "worker": "old-relay#26e94de7", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (31, '01a2dcc3-9fc0-75c2-a97d-2312967f4a3d', '2027-01-03 18:15:37.664365+00', '2027-01-03 18:15:37.664365+00', NULL, NULL, '2027-01-03 18:15:37.674221+00', NULL, 0, 5, 0, 'cancelled', 'controlled.search', '', NULL, NULL, NULL, 'parcel found', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (51, '01a2dcc3-a1dc-7750-a379-601c2f63bce2', '2027-01-03 18:15:38.204468+00', '2027-01-03 18:15:38.204468+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (52, '01a2dcc3-a1e8-788c-b97c-c02950134c65', '2027-01-03 18:15:38.216547+00', '2027-01-03 18:15:38.216547+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (41, '01a2dcc3-a079-7578-9ea3-9cd75e215d9b', '2027-01-03 18:15:37.850882+00', '2027-01-03 18:15:37.850882+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (42, '01a2dcc3-a07c-755f-9ab6-0f5a38884d60', '2027-01-03 18:15:37.852832+00', '2027-01-03 18:15:37.852832+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (43, '01a2dcc3-a07c-755f-9ab6-0f5a38884d60', '2027-01-03 18:15:37.852832+00', '2027-01-03 18:15:37.852832+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (44, '01a2dcc3-a07c-755f-9ab6-0f5a38884d60', '2027-01-03 18:15:37.852832+00', '2027-01-03 18:15:37.852832+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (46, '01a2dcc3-a0f4-751f-8770-5c54e6d0e6e9', '2027-01-03 18:15:37.973357+00', '2027-01-03 18:15:37.973357+00', '2027-01-03 18:15:40.981496+00', '2027-01-03 18:15:37.981496+00', NULL, NULL, 0, 5, 0, 'pending', 'controlled.welcome', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (48, '01a2dcc3-a130-7a14-bb71-ba2ce0110394', '2027-01-03 18:15:38.097074+00', '2027-01-03 18:15:38.097074+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (49, '01a2dcc3-a183-75cc-b07f-63c19c864f0b', '2027-01-03 18:15:38.116872+00', '2027-01-03 18:15:38.116872+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (50, '01a2dcc3-a198-75a8-9510-c38bc5a87f89', '2027-01-03 18:15:38.136362+00', '2027-01-03 18:15:38.136362+00', NULL, '2027-01-03 18:15:38.175298+00', '2027-01-03 18:15:38.182258+00', NULL, 1, 5, 0, 'dead', 'owed.fire', '', NULL, '01a2dcc3-a198-75a8-9510-c38bc5a87f89', 'old-relay#c8b64506', 'PermanentFailure: Cannot accept event "stock.counted": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery', '01a2dcc3-a198-75a8-9510-c38bc5a87f89', NULL, '[{"at": 1799000138182, "error": {"name": "PermanentFailure", "stack": "at declarationOf (/tmp/pin/src/delivery/sql_intake.ts:169:13)\nat validate (/tmp/pin/src/delivery/sql_intake.ts:126:22)\nat acceptBatch (/tmp/pin/src/delivery/sql_intake.ts:109:30)\nat async #run (/tmp/pin/src/delivery/executor/batch.ts:127:36)\nat processTicksAndRejections (native:7:39)", "message": "Cannot accept event \"stock.counted\": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery"}, "worker": "old-relay#c8b64506", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 3}]');
INSERT INTO owed.events VALUES ('01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2dcc3-9e25-7183-b137-b0b4d904492e', NULL, NULL, 'order-1', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2dcc3-9e2f-771a-984f-40a762fc0061', NULL, NULL, 'order-2', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9eb3-74b0-a660-35a5a5978236', '2027-01-03 18:15:37.397299+00', '2027-01-03 18:15:37.397299+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9eb7-7014-85ad-17a3b79b6b65', '2027-01-03 18:15:37.399982+00', '2027-01-03 18:15:37.399982+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9ee4-701e-9d99-cf6602ab37f7', '2027-01-03 18:15:37.444957+00', '2027-01-03 18:15:37.444957+00', 1, NULL, 'offer.made', 'offer-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9f15-756b-b002-2401c20e08f7', '2027-01-03 18:15:37.494921+00', '2027-01-03 18:15:37.494921+00', 1, NULL, 'reminder.sent', NULL, NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, '01a2dcc3-9f07-71e5-8353-d43a9d8c91dd', '01a2dcc3-9f08-7001-9b36-19f4eb37d914', NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9f08-7001-9b36-19f4eb37d914', '2027-01-03 18:15:37.480935+00', '2027-01-03 18:15:37.480935+00', 1, -4000000000, 'offer.made (erased)', '[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964', NULL, 'null ', '[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9f5c-7314-9ee6-3f50de870d47', '2027-01-03 18:15:37.565569+00', '2027-01-03 18:15:37.565569+00', 1, NULL, 'entry.posted', 'entry-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9f5f-7071-ba75-37c1db79edbc', '2027-01-03 18:15:37.568096+00', '2027-01-03 18:15:37.568096+00', 1, NULL, 'entry.posted', 'entry-2', NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9f8c-77a1-b693-59034a293f15', '2027-01-03 18:15:37.613253+00', '2027-01-03 18:15:37.613253+00', 1, NULL, 'parcel.returned', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9fc0-75c2-a97d-2312967f4a3d', '2027-01-03 18:15:37.664365+00', '2027-01-03 18:15:37.664365+00', 1, NULL, 'parcel.lost', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-9fd0-73df-b909-e34e0f80f7f8', '2027-01-03 18:15:37.681335+00', '2027-01-03 18:15:37.681335+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a004-7354-b937-ae2557cf9a53', '2027-01-03 18:15:37.733238+00', '2027-01-03 18:15:37.733238+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a058-7613-9e06-bc6d679489a6', '2027-01-03 18:15:37.817138+00', '2027-01-03 18:15:37.817138+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":3,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a067-75ac-b120-b7ac715a882c', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.832973+00', 1, NULL, 'parcel.sent', NULL, NULL, '{"id":4,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a079-7578-9ea3-9cd75e215d9b', '2027-01-03 18:15:37.850882+00', '2027-01-03 18:15:37.850882+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a07c-755f-9ab6-0f5a38884d60', '2027-01-03 18:15:37.852832+00', '2027-01-03 18:15:37.852832+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a0bb-70bb-8546-9505ffce8522', '2027-01-03 18:15:37.915461+00', '2027-01-03 18:15:37.915461+00', 1, -1, 'user.registered (erased)', NULL, NULL, 'null ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a0f4-751f-8770-5c54e6d0e6e9', '2027-01-03 18:15:37.973357+00', '2027-01-03 18:15:37.973357+00', 1, -5000000000, 'user.registered (erased)', 'user-2', NULL, 'null ', 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a130-7a14-bb71-ba2ce0110394', '2027-01-03 18:15:38.032645+00', '2027-01-03 18:15:38.032645+00', 1, NULL, 'account.opened', 'account-1234567890123456789', NULL, '{"id": 1234567890123456789} ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a183-75cc-b07f-63c19c864f0b', '2027-01-03 18:15:38.116872+00', '2027-01-03 18:15:38.116872+00', 1, NULL, 'account.opened', 'account-1152921504606847000', NULL, '{"id":1152921504606847000}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a198-75a8-9510-c38bc5a87f89', '2027-01-03 18:15:38.136362+00', '2027-01-03 18:15:38.136362+00', 1, NULL, 'stock.counted', NULL, NULL, '{"id":0,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a1dc-7750-a379-601c2f63bce2', '2027-01-03 18:15:38.204468+00', '2027-01-03 18:15:38.204468+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-1', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2dcc3-a1e8-788c-b97c-c02950134c65', '2027-01-03 18:15:38.216547+00', '2027-01-03 18:15:38.216547+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-2', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.heartbeats VALUES ('old-consumer#366834c1', '2027-01-03 18:14:37.999+00', '{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.7.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[],"staleStatements":[]}');
INSERT INTO owed.heartbeats VALUES ('old-relay#ff04e874', '2100-01-01 00:00:00+00', '{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.7.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"targetOutages":[],"heldTargets":[],"unhandled":[],"staleStatements":["controlled.welcome"],"untakenTasks":[],"isPartial":false}');
INSERT INTO owed.history VALUES (4, '01a2dcc3-9e27-72f9-a984-ef6399b80e48', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.25846+00', '2027-01-03 18:15:37.319388+00', '2027-01-03 18:15:37.322498+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#0fa910ca', NULL, NULL);
INSERT INTO owed.history VALUES (13, '01a2dcc3-9e39-77da-bf6e-7f238c0a2d38', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.276129+00', '2027-01-03 18:15:37.35008+00', '2027-01-03 18:15:37.351414+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#fff7d02a', NULL, NULL);
INSERT INTO owed.history VALUES (21, '01a2dcc3-9eb3-74b0-a660-35a5a5978236', '2027-01-03 18:15:37.397299+00', '2027-01-03 18:15:37.397299+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.limited', '', NULL, NULL, 'old-relay#7ca76136', NULL, NULL);
INSERT INTO owed.history VALUES (26, '01a2dcc3-9f08-7001-9b36-19f4eb37d914', '2027-01-03 18:15:37.480935+00', '2027-01-03 18:15:37.480935+00', '2027-01-03 18:15:37.491267+00', '2027-01-03 18:15:37.518587+00', NULL, 1, 5, 0, 'controlled.remind', '', NULL, NULL, 'old-relay#7f33e789', NULL, NULL);
INSERT INTO owed.history VALUES (30, '01a2dcc3-9f8c-77a1-b693-59034a293f15', '2027-01-03 18:15:37.613253+00', '2027-01-03 18:15:37.613253+00', '2027-01-03 18:15:37.628067+00', '2027-01-03 18:15:37.630652+00', NULL, 1, 5, 0, 'controlled.insure', '', NULL, NULL, 'old-relay#0a722dd6', NULL, NULL);
INSERT INTO owed.history VALUES (32, '01a2dcc3-9fd0-73df-b909-e34e0f80f7f8', '2027-01-03 18:15:37.681335+00', '2027-01-03 18:15:37.681335+00', '2027-01-03 18:15:37.710505+00', '2027-01-03 18:15:37.712584+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#725694ea', NULL, NULL);
INSERT INTO owed.history VALUES (33, '01a2dcc3-a004-7354-b937-ae2557cf9a53', '2027-01-03 18:15:37.733238+00', '2027-01-03 18:15:37.733238+00', '2027-01-03 18:15:37.744349+00', '2027-01-03 18:15:37.746796+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#55d8c7e1', NULL, NULL);
INSERT INTO owed.history VALUES (35, '01a2dcc3-a067-75ac-b120-b7ac715a882c', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.843495+00', '2027-01-03 18:15:37.845453+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#5e837f45', NULL, NULL);
INSERT INTO owed.history VALUES (36, '01a2dcc3-a067-75ac-b120-b7ac715a882c', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.843495+00', '2027-01-03 18:15:37.845453+00', NULL, 1, 5, 0, 'controlled.track', '', NULL, NULL, 'old-relay#5e837f45', NULL, NULL);
INSERT INTO owed.history VALUES (37, '01a2dcc3-a067-75ac-b120-b7ac715a882c', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.843495+00', '2027-01-03 18:15:37.845453+00', NULL, 1, 5, 0, 'controlled.archive', '', NULL, NULL, 'old-relay#5e837f45', NULL, NULL);
INSERT INTO owed.history VALUES (38, '01a2dcc3-a067-75ac-b120-b7ac715a882c', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.832973+00', '2027-01-03 18:15:37.843495+00', '2027-01-03 18:15:37.845453+00', NULL, 1, 5, 0, 'controlled.notify', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, 'old-relay#5e837f45', NULL, NULL);
INSERT INTO owed.history VALUES (34, '01a2dcc3-a058-7613-9e06-bc6d679489a6', '2027-01-03 18:15:37.817138+00', '2027-01-03 18:15:37.817138+00', '2027-01-03 18:15:37.843495+00', '2027-01-03 18:15:37.845453+00', NULL, 1, 5, 0, 'controlled.label', '', NULL, NULL, 'old-relay#5e837f45', NULL, NULL);
INSERT INTO owed.history VALUES (39, '01a2dcc3-a079-7578-9ea3-9cd75e215d9b', '2027-01-03 18:15:37.850882+00', '2027-01-03 18:15:37.850882+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'old-relay#9be009dc', NULL, NULL);
INSERT INTO owed.history VALUES (40, '01a2dcc3-a079-7578-9ea3-9cd75e215d9b', '2027-01-03 18:15:37.850882+00', '2027-01-03 18:15:37.850882+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'old-relay#9be009dc', NULL, NULL);
INSERT INTO owed.history VALUES (47, '01a2dcc3-a130-7a14-bb71-ba2ce0110394', '2027-01-03 18:15:38.032645+00', '2027-01-03 18:15:38.032645+00', '2027-01-03 18:15:38.083649+00', '2027-01-03 18:15:38.100464+00', NULL, 1, 5, 0, 'owed.fire', '', NULL, '01a2dcc3-a130-7a14-bb71-ba2ce0110394', 'old-relay#a7548b96', NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'processed', '2027-01-03 18:15:37.372827+00', '2027-01-03 18:15:37.372827+00', NULL, NULL, '2027-01-03 18:15:37.372827+00', 1, 1, 0, 'processed', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (3, 'billing', 'parked', '2027-01-03 18:15:37.379618+00', '2027-01-03 18:15:37.38004+00', NULL, NULL, NULL, 1, 5, 0, 'parked', 'order.placed', 1, 'customer-7', NULL, 'Error: gateway timed out', '\x7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', '[{"at": 1799000137379, "error": {"name": "Error", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:50:55)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/pin/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/pin/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/pin/src/consuming/execute.ts:180:26)\nat <anonymous> (/tmp/pin/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/pin/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/pin/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/pin/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/tmp/pin/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/pin/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/tmp/pin/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/pin/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "gateway timed out"}, "worker": "consumer vm:10289#f259e475", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 3}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (5, 'billing', 'dead', '2027-01-03 18:15:37.383475+00', '2027-01-03 18:15:37.383475+00', NULL, NULL, '2027-01-03 18:15:37.383475+00', 1, 5, 0, 'dead', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799000137383, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/pin/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/pin/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/pin/src/consuming/execute.ts:180:26)\nat <anonymous> (/tmp/pin/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/pin/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/pin/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/pin/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/tmp/pin/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/pin/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/tmp/pin/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/pin/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:10289#de7db9b9", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 2}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (8, 'billing', 'stale', '2027-01-03 18:15:37.388326+00', '2027-01-03 18:15:37.388326+00', NULL, NULL, '2027-01-03 18:15:37.390535+00', 1, 1, 0, 'stale', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (7, 'billing', 'discarded', '2027-01-03 18:15:37.386997+00', '2027-01-03 18:15:37.386997+00', NULL, NULL, '2027-01-03 18:15:37.392471+00', 1, 5, 0, 'discarded', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1799000137386, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/pin/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/pin/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/pin/src/consuming/execute.ts:180:26)\nat <anonymous> (/tmp/pin/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/pin/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/pin/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/tmp/pin/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/tmp/pin/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/tmp/pin/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/tmp/pin/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/tmp/pin/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:10289#4cccc25e", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 2}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (9, 'billing', 'claimed', '2027-01-03 18:15:37.393675+00', '2027-01-03 18:15:37.393675+00', '2027-01-03 18:15:37.394675+00', '2027-01-03 18:15:37.393675+00', NULL, 0, 5, 0, 'claimed', 'order.placed', 1, 'customer-7', 'old-consumer', NULL, '\x7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (11, 'billing', '01a2dcc3-a0bb-70bb-8546-9505ffce8522', '2027-01-03 18:15:37.937655+00', '2027-01-03 18:15:37.937655+00', NULL, NULL, '2027-01-03 18:15:37.947519+00', 1, 5, 0, 'discarded', 'order.placed', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.migrations VALUES (1, 'tables', '3bf1262c1bc9dd075778e2f4b1a78990651db62757c4a3500fca959ecbcfd557', '2027-01-03 18:15:37.202604+00');
INSERT INTO owed.migrations VALUES (2, 'ordered', '1a3fa7fe7a0eec07581a32e4ea8849bec9df7f97f404c52e6fa4863e14e09d08', '2027-01-03 18:15:37.208308+00');
INSERT INTO owed.migrations_additive VALUES (3, 'replica_identity', '32e40aa357b4b82ce1bbd5d824b33881eea3dc89d75cfbf52a986ddebfacd167', '2027-01-03 18:15:37.20984+00');
INSERT INTO owed.migrations_additive VALUES (4, 'receiver_limits', '5ee03cedcf541c2b8caa92863cd4dccf0c6bf1bcea16229559a7d3b971f3169f', '2027-01-03 18:15:37.212759+00');
INSERT INTO owed.migrations_additive VALUES (5, 'attempt_history', '3eb716928f8764349a5ac243364e5b604f7893511f08b2fddd1e7cfc6a862a05', '2027-01-03 18:15:37.21541+00');
INSERT INTO owed.migrations_additive VALUES (6, 'pauses', 'bb6d86229c563753628ff9fa53fbe57a7ecb05da98cf55ee7fa3807312c9b0cf', '2027-01-03 18:15:37.223765+00');
INSERT INTO owed.migrations_additive VALUES (7, 'inbox_prune', '6cfb233b0da5317fda20734511e4a81af352361f34b58edb16e9c2fe3a61a0b2', '2027-01-03 18:15:37.232291+00');
INSERT INTO owed.migrations_additive VALUES (8, 'target_limits', '4b549190e7f53511351d44ecac018a7aa45d279a76d4e7618ae8b946faff4fdd', '2027-01-03 18:15:37.233225+00');
INSERT INTO owed.migrations_additive VALUES (9, 'target_indexes', 'da944277afbdad9c94e4f552e9446a426070626c26f25fc39a241e973b62b64a', '2027-01-03 18:15:37.236964+00');
INSERT INTO owed.migrations_additive VALUES (10, 'heartbeats', '0b7c236e55386a655a1f5fc0d26da1011dc69e30ce1f29f37a80218676003d04', '2027-01-03 18:15:37.239784+00');
INSERT INTO owed.migrations_additive VALUES (11, 'fire_function', '5d8e962055fbc03ee2f3e2aa79bbd00899955e42ef4c5c1bff22fd9952706ce0', '2027-01-03 18:15:37.244734+00');
INSERT INTO owed.migrations_additive VALUES (12, 'declarations', 'cdabde22d250f36bd7fb7566e2dffde11de8ddb236eaa037aa475576db189277', '2027-01-03 18:15:37.248+00');
INSERT INTO owed.ordered_turns VALUES ('blocked', 1);
INSERT INTO owed.ordered_turns VALUES ('controlled.book', 1);
INSERT INTO owed.ordered_turns VALUES ('owed.fire', 2);
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.paused', 1, '{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1799000137401,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('lane', 'bulk', 1, '{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1799000137407,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1799000137854,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.ranks VALUES ('billing', 'customer-7', 5, 'processed', '2027-01-03 18:15:37.374313+00');
INSERT INTO owed.receiver_limits VALUES ('controlled.limited', 1, '["21"]', '[[4102444800000,1]]', NULL);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1799000137881565, '["39"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1799000137895321, '["40"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_successes VALUES ('', '2027-01-03 18:10:37.422943+00');
INSERT INTO owed.receiver_successes VALUES ('succeeded', '2027-01-03 18:15:37.351414+00');
INSERT INTO owed.receivers VALUES ('blocked', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('cancelled', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('claimed', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('dead', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('failed', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('orphaned', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('pending', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('publish.unused', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('scheduled', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('succeeded', 'app', '', '2027-01-03 18:15:37.264512+00');
INSERT INTO owed.receivers VALUES ('controlled.in-paused-lane', 'refunds', '', '2027-01-03 18:15:37.399761+00');
INSERT INTO owed.receivers VALUES ('controlled.limited', 'refunds', '', '2027-01-03 18:15:37.399761+00');
INSERT INTO owed.receivers VALUES ('controlled.paused', 'refunds', '', '2027-01-03 18:15:37.399761+00');
INSERT INTO owed.receivers VALUES ('controlled.audit', 'offers', '', '2027-01-03 18:15:37.483655+00');
INSERT INTO owed.receivers VALUES ('controlled.remind', 'offers', '', '2027-01-03 18:15:37.483655+00');
INSERT INTO owed.receivers VALUES ('controlled.book', 'ledger', '', '2027-01-03 18:15:37.56755+00');
INSERT INTO owed.receivers VALUES ('controlled.insure', 'insurer', '', '2027-01-03 18:15:37.614639+00');
INSERT INTO owed.receivers VALUES ('controlled.restock', 'depot', '', '2027-01-03 18:15:37.642803+00');
INSERT INTO owed.receivers VALUES ('controlled.search', 'depot', '', '2027-01-03 18:15:37.665569+00');
INSERT INTO owed.receivers VALUES ('controlled.archive', 'depot', '', '2027-01-03 18:15:37.834608+00');
INSERT INTO owed.receivers VALUES ('controlled.customs', 'depot', '', '2027-01-03 18:15:37.834608+00');
INSERT INTO owed.receivers VALUES ('controlled.label', 'depot', '', '2027-01-03 18:15:37.834608+00');
INSERT INTO owed.receivers VALUES ('controlled.notify', 'depot', '', '2027-01-03 18:15:37.834608+00');
INSERT INTO owed.receivers VALUES ('controlled.track', 'depot', '', '2027-01-03 18:15:37.834608+00');
INSERT INTO owed.receivers VALUES ('controlled.hooks', 'tenants', '', '2027-01-03 18:15:37.853498+00');
INSERT INTO owed.receivers VALUES ('controlled.welcome', 'tenants', '', '2027-01-03 18:15:37.853498+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'owed.fire', '01a2dcc3-a130-7a14-bb71-ba2ce0110394', '2200-01-01 00:00:00+00');
INSERT INTO owed.receivers VALUES ('controlled.account', 'accounts', '', '2027-01-03 18:15:38.06245+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'accounts', '', '2027-01-03 18:15:38.06245+00');
INSERT INTO owed.receivers VALUES ('controlled.stock', 'warehouse', '', '2027-01-03 18:15:38.158074+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'warehouse', '', '2027-01-03 18:15:38.158074+00');
SELECT pg_catalog.setval('owed.dead_messages_id_seq', 3, true);
SELECT pg_catalog.setval('owed.deliveries_id_seq', 52, true);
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
