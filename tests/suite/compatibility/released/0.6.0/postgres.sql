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
INSERT INTO owed.consumers_seen VALUES ('billing', 'order.placed', 1, '2027-01-02 10:38:58.937947+00');
INSERT INTO owed.dead_messages OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, '2027-01-02 10:38:58.916522+00', '2027-01-02 10:38:58.916522+00', '\x7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}');
INSERT INTO owed.declarations VALUES ('app', 'fires', '67395c8d9c774c6c64b36c368f3a83a79de9c0aceb4f2c7774d5a742faf4b40b', '2027-01-02 10:38:58.699511+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.placed","order.shipped"],"receivers":[{"key":"blocked","events":["order.placed"]},{"key":"cancelled","events":["order.placed"]},{"key":"claimed","events":["order.placed"]},{"key":"dead","events":["order.placed"]},{"key":"failed","events":["order.placed"]},{"key":"orphaned","events":["order.placed"]},{"key":"pending","events":["order.placed"]},{"key":"publish.unused","events":["order.shipped"]},{"key":"scheduled","events":["order.placed"]},{"key":"succeeded","events":["order.placed"]}]}');
INSERT INTO owed.declarations VALUES ('app', 'ordered', 'blocked', '2027-01-02 10:38:58.699511+00', '{"onDead":"block"}');
INSERT INTO owed.declarations VALUES ('refunds', 'fires', '', '2027-01-02 10:38:58.950996+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('refunds', 'delivers', '', '2027-01-02 10:38:58.978694+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'fires', '', '2027-01-02 10:38:59.04444+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('offers', 'delivers', '', '2027-01-02 10:38:59.05251+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'fires', '', '2027-01-02 10:38:59.170923+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'delivers', '', '2027-01-02 10:38:59.176829+00', '{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed.declarations VALUES ('ledger', 'ordered', 'controlled.book', '2027-01-02 10:38:59.176829+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('tenants', 'fires', '', '2027-01-02 10:38:59.24207+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('tenants', 'delivers', '', '2027-01-02 10:38:59.260578+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'delivers', '', '2027-01-02 10:38:59.565498+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'fires', '', '2027-01-02 10:38:59.6412+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["account.opened"],"receivers":[{"key":"controlled.account","events":["account.opened"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('accounts', 'ordered', 'owed.fire', '2027-01-02 10:38:59.6412+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'delivers', '', '2027-01-02 10:38:59.726614+00', '{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["stock.changed"],"receivers":[{"key":"controlled.stock","events":["stock.changed"]},{"key":"owed.fire","events":[]}]}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'controlled.stock', '2027-01-02 10:38:59.726614+00', '{"onDead":"continue"}');
INSERT INTO owed.declarations VALUES ('warehouse', 'ordered', 'owed.fire', '2027-01-02 10:38:59.726614+00', '{"onDead":"continue"}');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (1, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.675506+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (3, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.787856+00', '2027-01-02 10:38:58.675506+00', NULL, '2027-01-02 10:38:58.764095+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#8e7e4401', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798886338786, "error": {"name": "Error", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:42:55)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)", "message": "gateway timed out"}, "worker": "old-relay#8e7e4401", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (2, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.852623+00', '2027-01-02 10:38:58.851623+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (9, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2100-01-01 00:00:00+00', '2027-01-02 10:38:58.675506+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (10, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.70889+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (17, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.70889+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'blocked', '', NULL, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (18, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2100-01-01 00:00:00+00', '2027-01-02 10:38:58.70889+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (7, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.675506+00', NULL, NULL, '2027-01-02 10:38:58.723447+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (16, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.70889+00', NULL, NULL, '2027-01-02 10:38:58.723447+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (8, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.675506+00', NULL, '2027-01-02 10:38:58.816622+00', '2027-01-02 10:38:58.820147+00', NULL, 1, 5, 0, 'dead', 'blocked', '', NULL, 'customer-7', 'old-relay#443a5959', 'PermanentFailure: card declined', 'customer-7', NULL, '[{"at": 1798886338820, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)", "message": "card declined"}, "worker": "old-relay#443a5959", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (11, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.852623+00', '2027-01-02 10:38:58.851623+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (5, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.675506+00', NULL, '2027-01-02 10:38:58.802164+00', '2027-01-02 10:38:58.807204+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#5dfa935a', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798886338807, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)", "message": "card declined"}, "worker": "old-relay#5dfa935a", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (12, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.827829+00', '2027-01-02 10:38:58.70889+00', NULL, '2027-01-02 10:38:58.823336+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#8fb56ea7', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798886338826, "error": {"name": "Error", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:42:55)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)", "message": "gateway timed out"}, "worker": "old-relay#8fb56ea7", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (14, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.70889+00', NULL, '2027-01-02 10:38:58.835294+00', '2027-01-02 10:38:58.838631+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#93893134', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798886338838, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)", "message": "card declined"}, "worker": "old-relay#93893134", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (6, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.675506+00', NULL, '2027-01-02 10:38:58.853697+00', '2027-01-02 10:38:58.855603+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (15, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.70889+00', NULL, '2027-01-02 10:38:58.853697+00', '2027-01-02 10:38:58.855603+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (19, '01a2d5fb-317c-7087-8f64-948ae0894994', '2027-01-02 10:38:58.942748+00', '2027-01-02 10:38:58.942748+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (20, '01a2d5fb-317c-7087-8f64-948ae0894994', '2027-01-02 10:38:58.942748+00', '2027-01-02 10:38:58.942748+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (22, '01a2d5fb-3181-7186-8517-c60c32fe1ca3', '2027-01-02 10:38:58.946038+00', '2027-01-02 10:38:58.946038+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (23, '01a2d5fb-3181-7186-8517-c60c32fe1ca3', '2027-01-02 10:38:58.946038+00', '2027-01-02 10:38:58.946038+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (24, '01a2d5fb-3181-7186-8517-c60c32fe1ca3', '2027-01-02 10:38:58.946038+00', '2027-01-02 10:38:58.946038+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.limited', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (28, '01a2d5fb-3259-77cd-a159-6479bf36da64', '2027-01-02 10:38:59.163156+00', '2027-01-02 10:38:59.163156+00', NULL, '2027-01-02 10:38:59.195404+00', '2027-01-02 10:38:59.217275+00', NULL, 1, 5, 0, 'cancelled', 'controlled.book', '', NULL, 'entry-1', 'old-relay#26cefeaa', 'PermanentFailure: card declined
Dismissed: Zoë''s "gift" \ 東京 🎁
second line', 'entry-1', '2027-01-02 10:38:59.217275+00', '[{"at": 1798886339200, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async deliver (/var/tmp/pin06/src/delivery/deliver_pending.ts:89:16)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/var/tmp/pin06/tests/suite/compatibility/record.ts:145:26)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:89:9)", "message": "card declined"}, "worker": "old-relay#26cefeaa", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (25, '01a2d5fb-31c3-71c4-a649-f1ec274f8eed', '2027-01-02 10:38:59.012885+00', '2027-01-02 10:38:59.012885+00', NULL, '2027-01-02 10:38:59.030698+00', '2027-01-02 10:38:59.034305+00', NULL, 1, 5, 0, 'cancelled', 'controlled.remind', '', NULL, NULL, 'old-relay#71c7318f', 'NoLongerNeeded: Zoë''s "gift" \ 東京 🎁
second line', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (27, '01a2d5fb-31f3-7395-ae1b-31313bd8eca6', '2027-01-02 10:38:59.060677+00', '2027-01-02 10:38:59.060677+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.audit', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (29, '01a2d5fb-325d-7475-8d7b-f7f6bde1b1e4', '2027-01-02 10:38:59.166169+00', '2027-01-02 10:38:59.166169+00', NULL, '2027-01-02 10:38:59.195404+00', '2027-01-02 10:38:59.200631+00', NULL, 1, 5, 0, 'dead', 'controlled.book', '', NULL, 'entry-2', 'old-relay#26cefeaa', 'PermanentFailure: card declined', 'entry-2', NULL, '[{"at": 1798886339200, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async deliver (/var/tmp/pin06/src/delivery/deliver_pending.ts:89:16)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/var/tmp/pin06/tests/suite/compatibility/record.ts:145:26)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:89:9)", "message": "card declined"}, "worker": "old-relay#26cefeaa", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (32, '01a2d5fb-32a1-73d7-a6cd-a1bcb48ea1d4', '2027-01-02 10:38:59.23626+00', '2027-01-02 10:38:59.23626+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (33, '01a2d5fb-32a7-7361-a653-cdc615e3190f', '2027-01-02 10:38:59.240234+00', '2027-01-02 10:38:59.240234+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (34, '01a2d5fb-32a7-7361-a653-cdc615e3190f', '2027-01-02 10:38:59.240234+00', '2027-01-02 10:38:59.240234+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (35, '01a2d5fb-32a7-7361-a653-cdc615e3190f', '2027-01-02 10:38:59.240234+00', '2027-01-02 10:38:59.240234+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (36, '01a2d5fb-3304-73a7-967a-cddf0ffecb6c', '2027-01-02 10:38:59.333305+00', '2027-01-02 10:38:59.333305+00', NULL, '2027-01-02 10:38:59.340891+00', '2027-01-02 10:38:59.347716+00', NULL, 1, 5, 0, 'cancelled', 'controlled.welcome', '', NULL, NULL, 'old-relay#91fba030', 'The event was erased', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (37, '01a2d5fb-3373-765f-8194-98865f5855b5', '2027-01-02 10:38:59.444448+00', '2027-01-02 10:38:59.444448+00', '2027-01-02 10:39:02.449442+00', '2027-01-02 10:38:59.449442+00', NULL, NULL, 0, 5, 0, 'pending', 'controlled.welcome', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (39, '01a2d5fb-33c6-7a10-a454-ec0dd7fe6e6b', '2027-01-02 10:38:59.625506+00', '2027-01-02 10:38:59.625506+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (40, '01a2d5fb-3443-76e9-ac90-c49dc7d53990', '2027-01-02 10:38:59.654415+00', '2027-01-02 10:38:59.654415+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (41, '01a2d5fb-3464-7560-bbf8-ef064a950218', '2027-01-02 10:38:59.684344+00', '2027-01-02 10:38:59.684344+00', NULL, '2027-01-02 10:38:59.747933+00', '2027-01-02 10:38:59.762038+00', NULL, 1, 5, 0, 'dead', 'owed.fire', '', NULL, '01a2d5fb-3464-7560-bbf8-ef064a950218', 'old-relay#8267c6c9', 'PermanentFailure: Cannot accept event "stock.counted": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery', '01a2d5fb-3464-7560-bbf8-ef064a950218', NULL, '[{"at": 1798886339762, "error": {"name": "PermanentFailure", "stack": "at declarationOf (/var/tmp/pin06/src/delivery/sql_intake.ts:169:13)\nat validate (/var/tmp/pin06/src/delivery/sql_intake.ts:126:22)\nat acceptBatch (/var/tmp/pin06/src/delivery/sql_intake.ts:109:30)\nat async #run (/var/tmp/pin06/src/delivery/executor/batch.ts:127:36)\nat processTicksAndRejections (native:7:39)", "message": "Cannot accept event \"stock.counted\": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery"}, "worker": "old-relay#8267c6c9", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 5}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (42, '01a2d5fb-34c9-7ae4-b318-95b4540a1eec', '2027-01-02 10:38:59.785697+00', '2027-01-02 10:38:59.785697+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (43, '01a2d5fb-34e0-7f44-abc7-de62d097dcd0', '2027-01-02 10:38:59.808977+00', '2027-01-02 10:38:59.808977+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2d5fb-3069-74cb-9b9e-9ab719c5e805', NULL, NULL, 'order-1', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2d5fb-307f-740f-968e-62fb86639696', NULL, NULL, 'order-2', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-317c-7087-8f64-948ae0894994', '2027-01-02 10:38:58.942748+00', '2027-01-02 10:38:58.942748+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-3181-7186-8517-c60c32fe1ca3', '2027-01-02 10:38:58.946038+00', '2027-01-02 10:38:58.946038+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-31c3-71c4-a649-f1ec274f8eed', '2027-01-02 10:38:59.012885+00', '2027-01-02 10:38:59.012885+00', 1, NULL, 'offer.made', 'offer-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-31f3-7395-ae1b-31313bd8eca6', '2027-01-02 10:38:59.060677+00', '2027-01-02 10:38:59.060677+00', 1, NULL, 'reminder.sent', NULL, NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, '01a2d5fb-31de-758e-9221-baf872e5b549', '01a2d5fb-31df-76b4-9580-3485ac5c4185', NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-31df-76b4-9580-3485ac5c4185', '2027-01-02 10:38:59.040264+00', '2027-01-02 10:38:59.040264+00', 1, -4000000000, 'offer.made (erased)', '[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964', NULL, 'null ', '[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-3259-77cd-a159-6479bf36da64', '2027-01-02 10:38:59.163156+00', '2027-01-02 10:38:59.163156+00', 1, NULL, 'entry.posted', 'entry-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-325d-7475-8d7b-f7f6bde1b1e4', '2027-01-02 10:38:59.166169+00', '2027-01-02 10:38:59.166169+00', 1, NULL, 'entry.posted', 'entry-2', NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-32a1-73d7-a6cd-a1bcb48ea1d4', '2027-01-02 10:38:59.23626+00', '2027-01-02 10:38:59.23626+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-32a7-7361-a653-cdc615e3190f', '2027-01-02 10:38:59.240234+00', '2027-01-02 10:38:59.240234+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-3304-73a7-967a-cddf0ffecb6c', '2027-01-02 10:38:59.333305+00', '2027-01-02 10:38:59.333305+00', 1, -1, 'user.registered (erased)', NULL, NULL, 'null ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-3373-765f-8194-98865f5855b5', '2027-01-02 10:38:59.444448+00', '2027-01-02 10:38:59.444448+00', 1, -5000000000, 'user.registered (erased)', 'user-2', NULL, 'null ', 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-33c6-7a10-a454-ec0dd7fe6e6b', '2027-01-02 10:38:59.526644+00', '2027-01-02 10:38:59.526644+00', 1, NULL, 'account.opened', 'account-1234567890123456789', NULL, '{"id": 1234567890123456789} ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-3443-76e9-ac90-c49dc7d53990', '2027-01-02 10:38:59.654415+00', '2027-01-02 10:38:59.654415+00', 1, NULL, 'account.opened', 'account-1152921504606847000', NULL, '{"id":1152921504606847000}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-3464-7560-bbf8-ef064a950218', '2027-01-02 10:38:59.684344+00', '2027-01-02 10:38:59.684344+00', 1, NULL, 'stock.counted', NULL, NULL, '{"id":0,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-34c9-7ae4-b318-95b4540a1eec', '2027-01-02 10:38:59.785697+00', '2027-01-02 10:38:59.785697+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-1', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2d5fb-34e0-7f44-abc7-de62d097dcd0', '2027-01-02 10:38:59.808977+00', '2027-01-02 10:38:59.808977+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-2', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.heartbeats VALUES ('old-consumer#7a4edb95', '2027-01-02 10:37:59.485+00', '{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.6.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[]}');
INSERT INTO owed.heartbeats VALUES ('old-relay#ccd93710', '2100-01-01 00:00:00+00', '{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.6.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"targetOutages":[],"heldTargets":[],"unhandled":[],"untakenTasks":[],"isPartial":false}');
INSERT INTO owed.history VALUES (4, '01a2d5fb-306d-71da-9111-38e6fb3c20c4', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.675506+00', '2027-01-02 10:38:58.791775+00', '2027-01-02 10:38:58.798355+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#08ebb46c', NULL, NULL);
INSERT INTO owed.history VALUES (13, '01a2d5fb-3090-73ac-a3e4-732a9789bb81', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.70889+00', '2027-01-02 10:38:58.829953+00', '2027-01-02 10:38:58.832894+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#b2b9d544', NULL, NULL);
INSERT INTO owed.history VALUES (21, '01a2d5fb-317c-7087-8f64-948ae0894994', '2027-01-02 10:38:58.942748+00', '2027-01-02 10:38:58.942748+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.limited', '', NULL, NULL, 'old-relay#a5405393', NULL, NULL);
INSERT INTO owed.history VALUES (26, '01a2d5fb-31df-76b4-9580-3485ac5c4185', '2027-01-02 10:38:59.040264+00', '2027-01-02 10:38:59.040264+00', '2027-01-02 10:38:59.0547+00', '2027-01-02 10:38:59.088977+00', NULL, 1, 5, 0, 'controlled.remind', '', NULL, NULL, 'old-relay#f0172dcc', NULL, NULL);
INSERT INTO owed.history VALUES (30, '01a2d5fb-32a1-73d7-a6cd-a1bcb48ea1d4', '2027-01-02 10:38:59.23626+00', '2027-01-02 10:38:59.23626+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'old-relay#25e510b8', NULL, NULL);
INSERT INTO owed.history VALUES (31, '01a2d5fb-32a1-73d7-a6cd-a1bcb48ea1d4', '2027-01-02 10:38:59.23626+00', '2027-01-02 10:38:59.23626+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'old-relay#25e510b8', NULL, NULL);
INSERT INTO owed.history VALUES (38, '01a2d5fb-33c6-7a10-a454-ec0dd7fe6e6b', '2027-01-02 10:38:59.526644+00', '2027-01-02 10:38:59.526644+00', '2027-01-02 10:38:59.59757+00', '2027-01-02 10:38:59.63651+00', NULL, 1, 5, 0, 'owed.fire', '', NULL, '01a2d5fb-33c6-7a10-a454-ec0dd7fe6e6b', 'old-relay#50ea4e90', NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'processed', '2027-01-02 10:38:58.896469+00', '2027-01-02 10:38:58.896469+00', NULL, NULL, '2027-01-02 10:38:58.896469+00', 1, 1, 0, 'processed', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (3, 'billing', 'parked', '2027-01-02 10:38:58.909556+00', '2027-01-02 10:38:58.909873+00', NULL, NULL, NULL, 1, 5, 0, 'parked', 'order.placed', 1, 'customer-7', NULL, 'Error: gateway timed out', '\x7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', '[{"at": 1798886338909, "error": {"name": "Error", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:42:55)\nat run (node:async_hooks:145:48)\nat <anonymous> (/var/tmp/pin06/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/pin06/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/pin06/src/consuming/execute.ts:180:26)\nat <anonymous> (/var/tmp/pin06/src/consuming/receive.ts:95:34)\nat async runScope (/var/tmp/pin06/src/firing/transaction.ts:220:26)\nat async <anonymous> (/var/tmp/pin06/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/var/tmp/pin06/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/var/tmp/pin06/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "gateway timed out"}, "worker": "consumer vm:9454#d94866e3", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 6}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (5, 'billing', 'dead', '2027-01-02 10:38:58.916522+00', '2027-01-02 10:38:58.916522+00', NULL, NULL, '2027-01-02 10:38:58.916522+00', 1, 5, 0, 'dead', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798886338916, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/var/tmp/pin06/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/pin06/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/pin06/src/consuming/execute.ts:180:26)\nat <anonymous> (/var/tmp/pin06/src/consuming/receive.ts:95:34)\nat async runScope (/var/tmp/pin06/src/firing/transaction.ts:220:26)\nat async <anonymous> (/var/tmp/pin06/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/var/tmp/pin06/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/var/tmp/pin06/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:9454#35282c10", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 3}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (8, 'billing', 'stale', '2027-01-02 10:38:58.925364+00', '2027-01-02 10:38:58.925364+00', NULL, NULL, '2027-01-02 10:38:58.928033+00', 1, 1, 0, 'stale', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (7, 'billing', 'discarded', '2027-01-02 10:38:58.923057+00', '2027-01-02 10:38:58.923057+00', NULL, NULL, '2027-01-02 10:38:58.932648+00', 1, 5, 0, 'discarded', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798886338923, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/var/tmp/pin06/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/pin06/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/pin06/src/consuming/execute.ts:180:26)\nat <anonymous> (/var/tmp/pin06/src/consuming/receive.ts:95:34)\nat async runScope (/var/tmp/pin06/src/firing/transaction.ts:220:26)\nat async <anonymous> (/var/tmp/pin06/src/firing/own_transaction.ts:68:28)\nat async <anonymous> (/var/tmp/pin06/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/var/tmp/pin06/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:33:18)\nat async runUnlessLost (/var/tmp/pin06/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:9454#95b13d4d", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 3}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (9, 'billing', 'claimed', '2027-01-02 10:38:58.935378+00', '2027-01-02 10:38:58.935378+00', '2027-01-02 10:38:58.936378+00', '2027-01-02 10:38:58.935378+00', NULL, 0, 5, 0, 'claimed', 'order.placed', 1, 'customer-7', 'old-consumer', NULL, '\x7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (11, 'billing', '01a2d5fb-3304-73a7-967a-cddf0ffecb6c', '2027-01-02 10:38:59.390202+00', '2027-01-02 10:38:59.390202+00', NULL, NULL, '2027-01-02 10:38:59.419758+00', 1, 5, 0, 'discarded', 'order.placed', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.migrations VALUES (1, 'tables', '3bf1262c1bc9dd075778e2f4b1a78990651db62757c4a3500fca959ecbcfd557', '2027-01-02 10:38:58.598701+00');
INSERT INTO owed.migrations VALUES (2, 'ordered', '1a3fa7fe7a0eec07581a32e4ea8849bec9df7f97f404c52e6fa4863e14e09d08', '2027-01-02 10:38:58.608236+00');
INSERT INTO owed.migrations_additive VALUES (3, 'replica_identity', '32e40aa357b4b82ce1bbd5d824b33881eea3dc89d75cfbf52a986ddebfacd167', '2027-01-02 10:38:58.610418+00');
INSERT INTO owed.migrations_additive VALUES (4, 'receiver_limits', '5ee03cedcf541c2b8caa92863cd4dccf0c6bf1bcea16229559a7d3b971f3169f', '2027-01-02 10:38:58.615699+00');
INSERT INTO owed.migrations_additive VALUES (5, 'attempt_history', '3eb716928f8764349a5ac243364e5b604f7893511f08b2fddd1e7cfc6a862a05', '2027-01-02 10:38:58.618894+00');
INSERT INTO owed.migrations_additive VALUES (6, 'pauses', 'bb6d86229c563753628ff9fa53fbe57a7ecb05da98cf55ee7fa3807312c9b0cf', '2027-01-02 10:38:58.624294+00');
INSERT INTO owed.migrations_additive VALUES (7, 'inbox_prune', '6cfb233b0da5317fda20734511e4a81af352361f34b58edb16e9c2fe3a61a0b2', '2027-01-02 10:38:58.628484+00');
INSERT INTO owed.migrations_additive VALUES (8, 'target_limits', '4b549190e7f53511351d44ecac018a7aa45d279a76d4e7618ae8b946faff4fdd', '2027-01-02 10:38:58.630207+00');
INSERT INTO owed.migrations_additive VALUES (9, 'target_indexes', 'da944277afbdad9c94e4f552e9446a426070626c26f25fc39a241e973b62b64a', '2027-01-02 10:38:58.637027+00');
INSERT INTO owed.migrations_additive VALUES (10, 'heartbeats', '0b7c236e55386a655a1f5fc0d26da1011dc69e30ce1f29f37a80218676003d04', '2027-01-02 10:38:58.64212+00');
INSERT INTO owed.migrations_additive VALUES (11, 'fire_function', '5d8e962055fbc03ee2f3e2aa79bbd00899955e42ef4c5c1bff22fd9952706ce0', '2027-01-02 10:38:58.649991+00');
INSERT INTO owed.migrations_additive VALUES (12, 'declarations', 'cdabde22d250f36bd7fb7566e2dffde11de8ddb236eaa037aa475576db189277', '2027-01-02 10:38:58.656131+00');
INSERT INTO owed.ordered_turns VALUES ('blocked', 1);
INSERT INTO owed.ordered_turns VALUES ('controlled.book', 1);
INSERT INTO owed.ordered_turns VALUES ('owed.fire', 2);
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.paused', 1, '{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1798886338948,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('lane', 'bulk', 1, '{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1798886338960,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1798886339243,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.ranks VALUES ('billing', 'customer-7', 5, 'processed', '2027-01-02 10:38:58.898856+00');
INSERT INTO owed.receiver_limits VALUES ('controlled.limited', 1, '["21"]', '[[4102444800000,1]]', NULL);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1798886339281344, '["30"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1798886339318385, '["31"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_successes VALUES ('', '2027-01-02 10:33:58.986029+00');
INSERT INTO owed.receiver_successes VALUES ('succeeded', '2027-01-02 10:38:58.832894+00');
INSERT INTO owed.receivers VALUES ('blocked', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('cancelled', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('claimed', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('dead', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('failed', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('orphaned', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('pending', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('publish.unused', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('scheduled', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('succeeded', 'app', '', '2027-01-02 10:38:58.691564+00');
INSERT INTO owed.receivers VALUES ('controlled.in-paused-lane', 'refunds', '', '2027-01-02 10:38:58.947175+00');
INSERT INTO owed.receivers VALUES ('controlled.limited', 'refunds', '', '2027-01-02 10:38:58.947175+00');
INSERT INTO owed.receivers VALUES ('controlled.paused', 'refunds', '', '2027-01-02 10:38:58.947175+00');
INSERT INTO owed.receivers VALUES ('controlled.audit', 'offers', '', '2027-01-02 10:38:59.043087+00');
INSERT INTO owed.receivers VALUES ('controlled.remind', 'offers', '', '2027-01-02 10:38:59.043087+00');
INSERT INTO owed.receivers VALUES ('controlled.book', 'ledger', '', '2027-01-02 10:38:59.166975+00');
INSERT INTO owed.receivers VALUES ('controlled.hooks', 'tenants', '', '2027-01-02 10:38:59.239689+00');
INSERT INTO owed.receivers VALUES ('controlled.welcome', 'tenants', '', '2027-01-02 10:38:59.239689+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'owed.fire', '01a2d5fb-33c6-7a10-a454-ec0dd7fe6e6b', '2200-01-01 00:00:00+00');
INSERT INTO owed.receivers VALUES ('controlled.account', 'accounts', '', '2027-01-02 10:38:59.563144+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'accounts', '', '2027-01-02 10:38:59.563144+00');
INSERT INTO owed.receivers VALUES ('controlled.stock', 'warehouse', '', '2027-01-02 10:38:59.723896+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'warehouse', '', '2027-01-02 10:38:59.723896+00');
SELECT pg_catalog.setval('owed.dead_messages_id_seq', 3, true);
SELECT pg_catalog.setval('owed.deliveries_id_seq', 43, true);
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
