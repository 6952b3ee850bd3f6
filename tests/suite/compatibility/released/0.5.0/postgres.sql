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
INSERT INTO owed.consumers_seen VALUES ('billing', 'order.placed', 1, '2026-12-31 17:46:48.313728+00');
INSERT INTO owed.dead_messages OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, '2026-12-31 17:46:48.274947+00', '2026-12-31 17:46:48.274947+00', '\x7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (1, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:47.938325+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (3, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:48.109518+00', '2026-12-31 17:46:47.938325+00', NULL, '2026-12-31 17:46:48.079107+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#3be34af0', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798739208108, "error": {"name": "Error", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)", "message": "gateway timed out"}, "worker": "old-relay#3be34af0", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (2, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:48.22001+00', '2026-12-31 17:46:48.21901+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (9, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2100-01-01 00:00:00+00', '2026-12-31 17:46:47.938325+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (10, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:47.99499+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (17, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:47.99499+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'blocked', '', NULL, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (18, '01a2cd36-2735-77e7-a624-5bfda978a282', '2100-01-01 00:00:00+00', '2026-12-31 17:46:47.99499+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (7, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:47.938325+00', NULL, NULL, '2026-12-31 17:46:48.008416+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (16, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:47.99499+00', NULL, NULL, '2026-12-31 17:46:48.008416+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (8, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:47.938325+00', NULL, '2026-12-31 17:46:48.147784+00', '2026-12-31 17:46:48.151766+00', NULL, 1, 5, 0, 'dead', 'blocked', '', NULL, 'customer-7', 'old-relay#c91ea37a', 'PermanentFailure: card declined', 'customer-7', NULL, '[{"at": 1798739208151, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)", "message": "card declined"}, "worker": "old-relay#c91ea37a", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (11, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:48.22001+00', '2026-12-31 17:46:48.21901+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (5, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:47.938325+00', NULL, '2026-12-31 17:46:48.131447+00', '2026-12-31 17:46:48.135797+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#ebc8e75c', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798739208135, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)", "message": "card declined"}, "worker": "old-relay#ebc8e75c", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (12, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:48.167506+00', '2026-12-31 17:46:47.99499+00', NULL, '2026-12-31 17:46:48.158314+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#a47d772b', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798739208167, "error": {"name": "Error", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)", "message": "gateway timed out"}, "worker": "old-relay#a47d772b", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (14, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:47.99499+00', NULL, '2026-12-31 17:46:48.198841+00', '2026-12-31 17:46:48.203182+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#f25e1464', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798739208203, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)", "message": "card declined"}, "worker": "old-relay#f25e1464", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (6, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:47.938325+00', NULL, '2026-12-31 17:46:48.22068+00', '2026-12-31 17:46:48.222128+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (15, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:47.99499+00', NULL, '2026-12-31 17:46:48.22068+00', '2026-12-31 17:46:48.222128+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (19, '01a2cd36-287d-75a7-80d8-75f10c903712', '2026-12-31 17:46:48.320501+00', '2026-12-31 17:46:48.320501+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (20, '01a2cd36-287d-75a7-80d8-75f10c903712', '2026-12-31 17:46:48.320501+00', '2026-12-31 17:46:48.320501+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (22, '01a2cd36-2883-71d4-9b5b-b6cc0a2537d8', '2026-12-31 17:46:48.32494+00', '2026-12-31 17:46:48.32494+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (23, '01a2cd36-2883-71d4-9b5b-b6cc0a2537d8', '2026-12-31 17:46:48.32494+00', '2026-12-31 17:46:48.32494+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (24, '01a2cd36-2883-71d4-9b5b-b6cc0a2537d8', '2026-12-31 17:46:48.32494+00', '2026-12-31 17:46:48.32494+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.limited', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (25, '01a2cd36-28f9-7566-ac3d-174aad8eb438', '2026-12-31 17:46:48.443471+00', '2026-12-31 17:46:48.443471+00', NULL, '2026-12-31 17:46:48.487423+00', '2026-12-31 17:46:48.497506+00', NULL, 1, 5, 0, 'cancelled', 'controlled.remind', '', NULL, NULL, 'old-relay#9226bda1', 'NoLongerNeeded: Zoë''s "gift" \ 東京 🎁
second line', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (27, '01a2cd36-297e-7649-bc0b-c0e013e8d157', '2026-12-31 17:46:48.576769+00', '2026-12-31 17:46:48.576769+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.audit', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (30, '01a2cd36-2a5b-7309-bcf6-5aee0014312d', '2026-12-31 17:46:48.797769+00', '2026-12-31 17:46:48.797769+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (31, '01a2cd36-2a60-734a-8225-009d6cd9c9fa', '2026-12-31 17:46:48.801921+00', '2026-12-31 17:46:48.801921+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (32, '01a2cd36-2a60-734a-8225-009d6cd9c9fa', '2026-12-31 17:46:48.801921+00', '2026-12-31 17:46:48.801921+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (33, '01a2cd36-2a60-734a-8225-009d6cd9c9fa', '2026-12-31 17:46:48.801921+00', '2026-12-31 17:46:48.801921+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (35, '01a2cd36-2b42-7109-91da-d2cbed46ff88', '2026-12-31 17:46:49.027439+00', '2026-12-31 17:46:49.027439+00', '2026-12-31 17:46:52.03331+00', '2026-12-31 17:46:49.03331+00', NULL, NULL, 0, 5, 0, 'pending', 'controlled.welcome', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (40, '01a2cd36-2d1a-7994-b351-abca70a64a2a', '2026-12-31 17:46:49.498613+00', '2026-12-31 17:46:49.498613+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (41, '01a2cd36-2d47-72f8-a4a2-5a5ed6d9a4d6', '2026-12-31 17:46:49.54319+00', '2026-12-31 17:46:49.54319+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'owed.fire', '', NULL, 'sku-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (34, '01a2cd36-2ad6-72b7-b5cc-7bb09943372e', '2026-12-31 17:46:48.919282+00', '2026-12-31 17:46:48.919282+00', NULL, '2026-12-31 17:46:48.92574+00', '2026-12-31 17:46:48.932779+00', NULL, 1, 5, 0, 'cancelled', 'controlled.welcome', '', NULL, NULL, 'old-relay#f9a1d098', 'The event was erased', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (37, '01a2cd36-2b9d-7518-85ca-496d1d2de03a', '2026-12-31 17:46:49.233364+00', '2026-12-31 17:46:49.233364+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (38, '01a2cd36-2c24-739f-80d6-41f1a8f00cfd', '2026-12-31 17:46:49.253921+00', '2026-12-31 17:46:49.253921+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.account', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (39, '01a2cd36-2c55-7230-9429-f130da4905da', '2026-12-31 17:46:49.30114+00', '2026-12-31 17:46:49.30114+00', NULL, '2026-12-31 17:46:49.416454+00', '2026-12-31 17:46:49.435878+00', NULL, 1, 5, 0, 'dead', 'owed.fire', '', NULL, '01a2cd36-2c55-7230-9429-f130da4905da', 'old-relay#46db05b3', 'PermanentFailure: Cannot accept event "stock.counted": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery', '01a2cd36-2c55-7230-9429-f130da4905da', NULL, '[{"at": 1798739209435, "error": {"name": "PermanentFailure", "stack": "at declarationOf (/var/tmp/release-rec/src/delivery/sql_intake.ts:169:13)\nat validate (/var/tmp/release-rec/src/delivery/sql_intake.ts:126:22)\nat acceptBatch (/var/tmp/release-rec/src/delivery/sql_intake.ts:109:30)\nat async #run (/var/tmp/release-rec/src/delivery/executor/batch.ts:125:19)\nat processTicksAndRejections (native:7:39)", "message": "Cannot accept event \"stock.counted\": this outbox does not declare it; correct the name in SQL, or list the event and requeue this delivery"}, "worker": "old-relay#46db05b3", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 7}]');
INSERT INTO owed.events VALUES ('01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2cd36-26f5-775b-a3d2-2cd0a4f01bea', NULL, NULL, 'order-1', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2cd36-271a-7022-8f55-7f684899863c', NULL, NULL, 'order-2', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-287d-75a7-80d8-75f10c903712', '2026-12-31 17:46:48.320501+00', '2026-12-31 17:46:48.320501+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2883-71d4-9b5b-b6cc0a2537d8', '2026-12-31 17:46:48.32494+00', '2026-12-31 17:46:48.32494+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-28f9-7566-ac3d-174aad8eb438', '2026-12-31 17:46:48.443471+00', '2026-12-31 17:46:48.443471+00', 1, NULL, 'offer.made', 'offer-1', NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-297e-7649-bc0b-c0e013e8d157', '2026-12-31 17:46:48.576769+00', '2026-12-31 17:46:48.576769+00', 1, NULL, 'reminder.sent', NULL, NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, '01a2cd36-2942-76ca-b8a1-640485446d44', '01a2cd36-2944-707e-81b1-f27e884f4003', NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2944-707e-81b1-f27e884f4003', '2026-12-31 17:46:48.518581+00', '2026-12-31 17:46:48.518581+00', 1, -4000000000, 'offer.made (erased)', '[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964', NULL, 'null ', '[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2a5b-7309-bcf6-5aee0014312d', '2026-12-31 17:46:48.797769+00', '2026-12-31 17:46:48.797769+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2a60-734a-8225-009d6cd9c9fa', '2026-12-31 17:46:48.801921+00', '2026-12-31 17:46:48.801921+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2ad6-72b7-b5cc-7bb09943372e', '2026-12-31 17:46:48.919282+00', '2026-12-31 17:46:48.919282+00', 1, -1, 'user.registered (erased)', NULL, NULL, 'null ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2b42-7109-91da-d2cbed46ff88', '2026-12-31 17:46:49.027439+00', '2026-12-31 17:46:49.027439+00', 1, -5000000000, 'user.registered (erased)', 'user-2', NULL, 'null ', 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2b9d-7518-85ca-496d1d2de03a', '2026-12-31 17:46:49.117326+00', '2026-12-31 17:46:49.117326+00', 1, NULL, 'account.opened', 'account-1234567890123456789', NULL, '{"id": 1234567890123456789} ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2c24-739f-80d6-41f1a8f00cfd', '2026-12-31 17:46:49.253921+00', '2026-12-31 17:46:49.253921+00', 1, NULL, 'account.opened', 'account-1152921504606847000', NULL, '{"id":1152921504606847000}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2c55-7230-9429-f130da4905da', '2026-12-31 17:46:49.30114+00', '2026-12-31 17:46:49.30114+00', 1, NULL, 'stock.counted', NULL, NULL, '{"id":0,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2d1a-7994-b351-abca70a64a2a', '2026-12-31 17:46:49.498613+00', '2026-12-31 17:46:49.498613+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-1', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.events VALUES ('01a2cd36-2d47-72f8-a4a2-5a5ed6d9a4d6', '2026-12-31 17:46:49.54319+00', '2026-12-31 17:46:49.54319+00', 1, NULL, 'stock.changed', 'sku-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:8', NULL, NULL, NULL, NULL, NULL, 'stock-2', 'Fired from SQL and not yet accepted', NULL);
INSERT INTO owed.heartbeats VALUES ('old-consumer#3189de15', '2026-12-31 17:45:49.068+00', '{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.5.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[]}');
INSERT INTO owed.heartbeats VALUES ('old-relay#e3cd1361', '2100-01-01 00:00:00+00', '{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.5.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"heldTargets":[],"isPartial":false}');
INSERT INTO owed.history VALUES (4, '01a2cd36-26fa-7087-b275-f43fc84a3eb4', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:47.938325+00', '2026-12-31 17:46:48.11469+00', '2026-12-31 17:46:48.124144+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#0b6b5a96', NULL, NULL);
INSERT INTO owed.history VALUES (13, '01a2cd36-2735-77e7-a624-5bfda978a282', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:47.99499+00', '2026-12-31 17:46:48.177008+00', '2026-12-31 17:46:48.194766+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#1630ff36', NULL, NULL);
INSERT INTO owed.history VALUES (21, '01a2cd36-287d-75a7-80d8-75f10c903712', '2026-12-31 17:46:48.320501+00', '2026-12-31 17:46:48.320501+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.limited', '', NULL, NULL, 'old-relay#2b175187', NULL, NULL);
INSERT INTO owed.history VALUES (26, '01a2cd36-2944-707e-81b1-f27e884f4003', '2026-12-31 17:46:48.518581+00', '2026-12-31 17:46:48.518581+00', '2026-12-31 17:46:48.568353+00', '2026-12-31 17:46:48.638735+00', NULL, 1, 5, 0, 'controlled.remind', '', NULL, NULL, 'old-relay#63b55e72', NULL, NULL);
INSERT INTO owed.history VALUES (28, '01a2cd36-2a5b-7309-bcf6-5aee0014312d', '2026-12-31 17:46:48.797769+00', '2026-12-31 17:46:48.797769+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'old-relay#2fc93be6', NULL, NULL);
INSERT INTO owed.history VALUES (29, '01a2cd36-2a5b-7309-bcf6-5aee0014312d', '2026-12-31 17:46:48.797769+00', '2026-12-31 17:46:48.797769+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'old-relay#2fc93be6', NULL, NULL);
INSERT INTO owed.history VALUES (36, '01a2cd36-2b9d-7518-85ca-496d1d2de03a', '2026-12-31 17:46:49.117326+00', '2026-12-31 17:46:49.117326+00', '2026-12-31 17:46:49.208705+00', '2026-12-31 17:46:49.240898+00', NULL, 1, 5, 0, 'owed.fire', '', NULL, '01a2cd36-2b9d-7518-85ca-496d1d2de03a', 'old-relay#85ec04ab', NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'processed', '2026-12-31 17:46:48.248798+00', '2026-12-31 17:46:48.248798+00', NULL, NULL, '2026-12-31 17:46:48.248798+00', 1, 1, 0, 'processed', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (3, 'billing', 'parked', '2026-12-31 17:46:48.267237+00', '2026-12-31 17:46:48.267402+00', NULL, NULL, NULL, 1, 5, 0, 'parked', 'order.placed', 1, 'customer-7', NULL, 'Error: gateway timed out', '\x7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', '[{"at": 1798739208267, "error": {"name": "Error", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\nat async <anonymous> (/var/tmp/release-rec/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/var/tmp/release-rec/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:32:18)\nat async runUnlessLost (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "gateway timed out"}, "worker": "consumer vm:9888#1c75a998", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 8}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (5, 'billing', 'dead', '2026-12-31 17:46:48.274947+00', '2026-12-31 17:46:48.274947+00', NULL, NULL, '2026-12-31 17:46:48.274947+00', 1, 5, 0, 'dead', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798739208274, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\nat async <anonymous> (/var/tmp/release-rec/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/var/tmp/release-rec/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:32:18)\nat async runUnlessLost (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:9888#f94076b2", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 3}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (8, 'billing', 'stale', '2026-12-31 17:46:48.286498+00', '2026-12-31 17:46:48.286498+00', NULL, NULL, '2026-12-31 17:46:48.289306+00', 1, 1, 0, 'stale', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (7, 'billing', 'discarded', '2026-12-31 17:46:48.28314+00', '2026-12-31 17:46:48.28314+00', NULL, NULL, '2026-12-31 17:46:48.295087+00', 1, 5, 0, 'discarded', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798739208283, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\nat async <anonymous> (/var/tmp/release-rec/src/storage/postgres/run_transaction.ts:54:30)\nat async #runWork (/var/tmp/release-rec/src/storage/postgres/connection/timed_transaction.ts:120:33)\nat async <anonymous> (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/transaction.ts:28:34)\nat async settleAfterCloses (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts:32:18)\nat async runUnlessLost (/var/tmp/release-rec/src/storage/postgres/drivers/postgresjs/connection_state.ts:52:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:9888#5cd08871", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 4}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (9, 'billing', 'claimed', '2026-12-31 17:46:48.307432+00', '2026-12-31 17:46:48.307432+00', '2026-12-31 17:46:48.308432+00', '2026-12-31 17:46:48.307432+00', NULL, 0, 5, 0, 'claimed', 'order.placed', 1, 'customer-7', 'old-consumer', NULL, '\x7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (11, 'billing', '01a2cd36-2ad6-72b7-b5cc-7bb09943372e', '2026-12-31 17:46:48.963439+00', '2026-12-31 17:46:48.963439+00', NULL, NULL, '2026-12-31 17:46:48.992609+00', 1, 5, 0, 'discarded', 'order.placed', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.migrations VALUES (1, 'tables', '3bf1262c1bc9dd075778e2f4b1a78990651db62757c4a3500fca959ecbcfd557', '2026-12-31 17:46:47.820703+00');
INSERT INTO owed.migrations VALUES (2, 'ordered', '1a3fa7fe7a0eec07581a32e4ea8849bec9df7f97f404c52e6fa4863e14e09d08', '2026-12-31 17:46:47.846541+00');
INSERT INTO owed.migrations_additive VALUES (3, 'replica_identity', '32e40aa357b4b82ce1bbd5d824b33881eea3dc89d75cfbf52a986ddebfacd167', '2026-12-31 17:46:47.851955+00');
INSERT INTO owed.migrations_additive VALUES (4, 'receiver_limits', '5ee03cedcf541c2b8caa92863cd4dccf0c6bf1bcea16229559a7d3b971f3169f', '2026-12-31 17:46:47.862668+00');
INSERT INTO owed.migrations_additive VALUES (5, 'attempt_history', '3eb716928f8764349a5ac243364e5b604f7893511f08b2fddd1e7cfc6a862a05', '2026-12-31 17:46:47.868095+00');
INSERT INTO owed.migrations_additive VALUES (6, 'pauses', 'bb6d86229c563753628ff9fa53fbe57a7ecb05da98cf55ee7fa3807312c9b0cf', '2026-12-31 17:46:47.874693+00');
INSERT INTO owed.migrations_additive VALUES (7, 'inbox_prune', '6cfb233b0da5317fda20734511e4a81af352361f34b58edb16e9c2fe3a61a0b2', '2026-12-31 17:46:47.880043+00');
INSERT INTO owed.migrations_additive VALUES (8, 'target_limits', '4b549190e7f53511351d44ecac018a7aa45d279a76d4e7618ae8b946faff4fdd', '2026-12-31 17:46:47.883563+00');
INSERT INTO owed.migrations_additive VALUES (9, 'target_indexes', 'da944277afbdad9c94e4f552e9446a426070626c26f25fc39a241e973b62b64a', '2026-12-31 17:46:47.893981+00');
INSERT INTO owed.migrations_additive VALUES (10, 'heartbeats', '0b7c236e55386a655a1f5fc0d26da1011dc69e30ce1f29f37a80218676003d04', '2026-12-31 17:46:47.901617+00');
INSERT INTO owed.migrations_additive VALUES (11, 'fire_function', '5d8e962055fbc03ee2f3e2aa79bbd00899955e42ef4c5c1bff22fd9952706ce0', '2026-12-31 17:46:47.912125+00');
INSERT INTO owed.ordered_turns VALUES ('blocked', 1);
INSERT INTO owed.ordered_turns VALUES ('owed.fire', 2);
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.paused', 1, '{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1798739208327,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('lane', 'bulk', 1, '{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1798739208345,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1798739208805,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.ranks VALUES ('billing', 'customer-7', 5, 'processed', '2026-12-31 17:46:48.253861+00');
INSERT INTO owed.receiver_limits VALUES ('controlled.limited', 1, '["21"]', '[[4102444800000,1]]', NULL);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1798739208870009, '["28"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1798739208899058, '["29"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_successes VALUES ('', '2026-12-31 17:41:48.391153+00');
INSERT INTO owed.receiver_successes VALUES ('succeeded', '2026-12-31 17:46:48.194766+00');
INSERT INTO owed.receivers VALUES ('blocked', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('cancelled', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('claimed', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('dead', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('failed', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('orphaned', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('pending', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('publish.unused', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('scheduled', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('succeeded', 'app', '', '2026-12-31 17:46:47.977015+00');
INSERT INTO owed.receivers VALUES ('controlled.in-paused-lane', 'refunds', '', '2026-12-31 17:46:48.327132+00');
INSERT INTO owed.receivers VALUES ('controlled.limited', 'refunds', '', '2026-12-31 17:46:48.327132+00');
INSERT INTO owed.receivers VALUES ('controlled.paused', 'refunds', '', '2026-12-31 17:46:48.327132+00');
INSERT INTO owed.receivers VALUES ('controlled.audit', 'offers', '', '2026-12-31 17:46:48.530515+00');
INSERT INTO owed.receivers VALUES ('controlled.remind', 'offers', '', '2026-12-31 17:46:48.530515+00');
INSERT INTO owed.receivers VALUES ('controlled.hooks', 'tenants', '', '2026-12-31 17:46:48.803544+00');
INSERT INTO owed.receivers VALUES ('controlled.welcome', 'tenants', '', '2026-12-31 17:46:48.803544+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'owed.fire', '01a2cd36-2b9d-7518-85ca-496d1d2de03a', '2200-01-01 00:00:00+00');
INSERT INTO owed.receivers VALUES ('controlled.account', 'accounts', '', '2026-12-31 17:46:49.170452+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'accounts', '', '2026-12-31 17:46:49.170452+00');
INSERT INTO owed.receivers VALUES ('controlled.stock', 'warehouse', '', '2026-12-31 17:46:49.379084+00');
INSERT INTO owed.receivers VALUES ('owed.fire', 'warehouse', '', '2026-12-31 17:46:49.379084+00');
SELECT pg_catalog.setval('owed.dead_messages_id_seq', 3, true);
SELECT pg_catalog.setval('owed.deliveries_id_seq', 41, true);
SELECT pg_catalog.setval('owed.inbox_id_seq', 11, true);
ALTER TABLE ONLY owed.consumers_seen
    ADD CONSTRAINT consumers_seen_pkey PRIMARY KEY (consumer, topic, version);
ALTER TABLE ONLY owed.dead_messages
    ADD CONSTRAINT dead_messages_pkey PRIMARY KEY (id);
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
