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
INSERT INTO owed.consumers_seen VALUES ('billing', 'order.placed', 1, '2026-12-26 10:08:15.215163+00');
INSERT INTO owed.dead_messages OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, '2026-12-26 10:08:15.138838+00', '2026-12-26 10:08:15.138838+00', '\x7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (1, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.434666+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (3, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.792379+00', '2026-12-26 10:08:14.434666+00', NULL, '2026-12-26 10:08:14.695772+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#a23e85d8', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798279694791, "error": {"name": "Error", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:40:55)\nat run (node:async_hooks:144:29)\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\nat runInAsyncScope (node:async_hooks:207:23)\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)", "message": "gateway timed out"}, "worker": "old-relay#a23e85d8", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (2, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.979464+00', '2026-12-26 10:08:14.978464+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (9, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2100-01-01 00:00:00+00', '2026-12-26 10:08:14.434666+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (10, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.536237+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (17, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.536237+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'blocked', '', NULL, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (18, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2100-01-01 00:00:00+00', '2026-12-26 10:08:14.536237+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (7, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.434666+00', NULL, NULL, '2026-12-26 10:08:14.573397+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (16, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.536237+00', NULL, NULL, '2026-12-26 10:08:14.573397+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (11, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.979464+00', '2026-12-26 10:08:14.978464+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (12, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.896643+00', '2026-12-26 10:08:14.536237+00', NULL, '2026-12-26 10:08:14.881599+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#d2230f5b', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798279694896, "error": {"name": "Error", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:40:55)\nat run (node:async_hooks:144:29)\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\nat runInAsyncScope (node:async_hooks:207:23)\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)", "message": "gateway timed out"}, "worker": "old-relay#d2230f5b", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 4}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (5, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.434666+00', NULL, '2026-12-26 10:08:14.831356+00', '2026-12-26 10:08:14.842253+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#aa67777a', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798279694842, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\nat run (node:async_hooks:144:29)\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\nat runInAsyncScope (node:async_hooks:207:23)\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)", "message": "card declined"}, "worker": "old-relay#aa67777a", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 2}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (8, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.434666+00', NULL, '2026-12-26 10:08:14.8605+00', '2026-12-26 10:08:14.874483+00', NULL, 1, 5, 0, 'dead', 'blocked', '', NULL, 'customer-7', 'old-relay#d3c38f6a', 'PermanentFailure: card declined', 'customer-7', NULL, '[{"at": 1798279694874, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\nat run (node:async_hooks:144:29)\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\nat runInAsyncScope (node:async_hooks:207:23)\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)", "message": "card declined"}, "worker": "old-relay#d3c38f6a", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (14, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.536237+00', NULL, '2026-12-26 10:08:14.927032+00', '2026-12-26 10:08:14.938529+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#9d16374d', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798279694938, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\nat run (node:async_hooks:144:29)\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\nat runInAsyncScope (node:async_hooks:207:23)\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)", "message": "card declined"}, "worker": "old-relay#9d16374d", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (6, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.434666+00', NULL, '2026-12-26 10:08:14.985462+00', '2026-12-26 10:08:14.99205+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (15, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.536237+00', NULL, '2026-12-26 10:08:14.985462+00', '2026-12-26 10:08:14.99205+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (19, '01a2b1d2-8b78-7073-97f1-622e5cb4072a', '2026-12-26 10:08:15.234797+00', '2026-12-26 10:08:15.234797+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (20, '01a2b1d2-8b78-7073-97f1-622e5cb4072a', '2026-12-26 10:08:15.234797+00', '2026-12-26 10:08:15.234797+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (22, '01a2b1d2-8b90-7213-a3ee-509a7e6b033f', '2026-12-26 10:08:15.256706+00', '2026-12-26 10:08:15.256706+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (23, '01a2b1d2-8b90-7213-a3ee-509a7e6b033f', '2026-12-26 10:08:15.256706+00', '2026-12-26 10:08:15.256706+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (24, '01a2b1d2-8b90-7213-a3ee-509a7e6b033f', '2026-12-26 10:08:15.256706+00', '2026-12-26 10:08:15.256706+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.limited', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (31, '01a2b1d2-8df2-76b7-81eb-3e91ae4ab4e2', '2026-12-26 10:08:15.85983+00', '2026-12-26 10:08:15.85983+00', NULL, '2026-12-26 10:08:15.894931+00', '2026-12-26 10:08:15.901917+00', NULL, 1, 5, 0, 'cancelled', 'controlled.welcome', '', NULL, NULL, 'old-relay#ef5fb2d0', 'The event was erased', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (27, '01a2b1d2-8c6d-7048-8a1b-483972040b8e', '2026-12-26 10:08:15.474351+00', '2026-12-26 10:08:15.474351+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (28, '01a2b1d2-8c82-7406-a181-ebaa08d76a42', '2026-12-26 10:08:15.491968+00', '2026-12-26 10:08:15.491968+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (29, '01a2b1d2-8c82-7406-a181-ebaa08d76a42', '2026-12-26 10:08:15.491968+00', '2026-12-26 10:08:15.491968+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (30, '01a2b1d2-8c82-7406-a181-ebaa08d76a42', '2026-12-26 10:08:15.491968+00', '2026-12-26 10:08:15.491968+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.hooks', 'Zoë''s "東京"', '\xe9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (32, '01a2b1d2-8f21-734c-b6d5-ec56135c7e60', '2026-12-26 10:08:16.162206+00', '2026-12-26 10:08:16.162206+00', '2026-12-26 10:08:19.168755+00', '2026-12-26 10:08:16.168755+00', NULL, NULL, 0, 5, 0, 'pending', 'controlled.welcome', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2b1d2-8839-7230-982c-890bebeb0041', NULL, NULL, 'order-1', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2b1d2-8889-762c-90b4-68263aa56aa3', NULL, NULL, 'order-2', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-8b78-7073-97f1-622e5cb4072a', '2026-12-26 10:08:15.234797+00', '2026-12-26 10:08:15.234797+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-8b90-7213-a3ee-509a7e6b033f', '2026-12-26 10:08:15.256706+00', '2026-12-26 10:08:15.256706+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-8c6d-7048-8a1b-483972040b8e', '2026-12-26 10:08:15.474351+00', '2026-12-26 10:08:15.474351+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-8c82-7406-a181-ebaa08d76a42', '2026-12-26 10:08:15.491968+00', '2026-12-26 10:08:15.491968+00', 1, NULL, 'invoice.sent', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-8df2-76b7-81eb-3e91ae4ab4e2', '2026-12-26 10:08:15.85983+00', '2026-12-26 10:08:15.85983+00', 1, -1, 'user.registered (erased)', NULL, NULL, 'null ', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2b1d2-8f21-734c-b6d5-ec56135c7e60', '2026-12-26 10:08:16.162206+00', '2026-12-26 10:08:16.162206+00', 1, -5000000000, 'user.registered (erased)', 'user-2', NULL, 'null ', 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.heartbeats VALUES ('old-consumer#46182e46', '2026-12-26 10:07:16.279+00', '{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.3.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"]}');
INSERT INTO owed.heartbeats VALUES ('old-relay#50260616', '2100-01-01 00:00:00+00', '{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.3.0","slots":10,"busySlots":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"running":[],"isMonitoring":true,"waits":[],"suspended":[],"heldTargets":[],"isPartial":false}');
INSERT INTO owed.history VALUES (4, '01a2b1d2-884e-717d-a40c-52c98b225b0e', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.434666+00', '2026-12-26 10:08:14.809612+00', '2026-12-26 10:08:14.819931+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#e81e7f2c', NULL, NULL);
INSERT INTO owed.history VALUES (13, '01a2b1d2-88c1-77dc-84af-fec49d2ebe4b', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.536237+00', '2026-12-26 10:08:14.908541+00', '2026-12-26 10:08:14.915906+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#bf0ee96e', NULL, NULL);
INSERT INTO owed.history VALUES (21, '01a2b1d2-8b78-7073-97f1-622e5cb4072a', '2026-12-26 10:08:15.234797+00', '2026-12-26 10:08:15.234797+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.limited', '', NULL, NULL, 'old-relay#fec25868', NULL, NULL);
INSERT INTO owed.history VALUES (25, '01a2b1d2-8c6d-7048-8a1b-483972040b8e', '2026-12-26 10:08:15.474351+00', '2026-12-26 10:08:15.474351+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'acme', '\x822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'old-relay#c3830194', NULL, NULL);
INSERT INTO owed.history VALUES (26, '01a2b1d2-8c6d-7048-8a1b-483972040b8e', '2026-12-26 10:08:15.474351+00', '2026-12-26 10:08:15.474351+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.hooks', 'globex', '\x5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'old-relay#c3830194', NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'processed', '2026-12-26 10:08:15.053666+00', '2026-12-26 10:08:15.053666+00', NULL, NULL, '2026-12-26 10:08:15.053666+00', 1, 1, 0, 'processed', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (3, 'billing', 'parked', '2026-12-26 10:08:15.108023+00', '2026-12-26 10:08:15.108491+00', NULL, NULL, NULL, 1, 5, 0, 'parked', 'order.placed', 1, 'customer-7', NULL, 'Error: gateway timed out', '\x7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', '[{"at": 1798279695108, "error": {"name": "Error", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:40:55)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/wt/release/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/wt/release/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/wt/release/src/consuming/execute.ts:119:9)\nat <anonymous> (/var/tmp/wt/release/src/consuming/receive.ts:103:15)\nat async runScope (/var/tmp/wt/release/src/firing/transaction.ts:198:26)\nat async <anonymous> (/var/tmp/wt/release/src/firing/own_transaction.ts:39:28)\nat async <anonymous> (/var/tmp/wt/release/src/storage/postgres/run_transaction.ts:37:30)\nat async #begin (/var/tmp/wt/release/src/storage/postgres/connection/timed_transaction.ts:108:33)\nat async <anonymous> (/var/tmp/wt/release/src/storage/postgres/drivers/postgresjs.ts:334:30)\nat async keep (/var/tmp/wt/release/src/storage/postgres/drivers/connection_state.ts:74:21)\nat processTicksAndRejections (native:7:39)", "message": "gateway timed out"}, "worker": "consumer vm:23457#ce3ee21b", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 26}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (5, 'billing', 'dead', '2026-12-26 10:08:15.138838+00', '2026-12-26 10:08:15.138838+00', NULL, NULL, '2026-12-26 10:08:15.138838+00', 1, 5, 0, 'dead', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798279695138, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/wt/release/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/wt/release/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/wt/release/src/consuming/execute.ts:119:9)\nat <anonymous> (/var/tmp/wt/release/src/consuming/receive.ts:103:15)\nat async runScope (/var/tmp/wt/release/src/firing/transaction.ts:198:26)\nat async <anonymous> (/var/tmp/wt/release/src/firing/own_transaction.ts:39:28)\nat async <anonymous> (/var/tmp/wt/release/src/storage/postgres/run_transaction.ts:37:30)\nat async #begin (/var/tmp/wt/release/src/storage/postgres/connection/timed_transaction.ts:108:33)\nat async <anonymous> (/var/tmp/wt/release/src/storage/postgres/drivers/postgresjs.ts:334:30)\nat async keep (/var/tmp/wt/release/src/storage/postgres/drivers/connection_state.ts:74:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:23457#bc6d9846", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 12}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (8, 'billing', 'stale', '2026-12-26 10:08:15.167017+00', '2026-12-26 10:08:15.167017+00', NULL, NULL, '2026-12-26 10:08:15.17639+00', 1, 1, 0, 'stale', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (7, 'billing', 'discarded', '2026-12-26 10:08:15.161995+00', '2026-12-26 10:08:15.161995+00', NULL, NULL, '2026-12-26 10:08:15.199685+00', 1, 5, 0, 'discarded', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798279695161, "error": {"name": "PermanentFailure", "stack": "at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/wt/release/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/wt/release/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/wt/release/src/consuming/execute.ts:119:9)\nat <anonymous> (/var/tmp/wt/release/src/consuming/receive.ts:103:15)\nat async runScope (/var/tmp/wt/release/src/firing/transaction.ts:198:26)\nat async <anonymous> (/var/tmp/wt/release/src/firing/own_transaction.ts:39:28)\nat async <anonymous> (/var/tmp/wt/release/src/storage/postgres/run_transaction.ts:37:30)\nat async #begin (/var/tmp/wt/release/src/storage/postgres/connection/timed_transaction.ts:108:33)\nat async <anonymous> (/var/tmp/wt/release/src/storage/postgres/drivers/postgresjs.ts:334:30)\nat async keep (/var/tmp/wt/release/src/storage/postgres/drivers/connection_state.ts:74:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:23457#d3003dcf", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 11}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (9, 'billing', 'claimed', '2026-12-26 10:08:15.209199+00', '2026-12-26 10:08:15.209199+00', '2026-12-26 10:08:15.210199+00', '2026-12-26 10:08:15.209199+00', NULL, 0, 5, 0, 'claimed', 'order.placed', 1, 'customer-7', 'old-consumer', NULL, '\x7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (11, 'billing', '01a2b1d2-8df2-76b7-81eb-3e91ae4ab4e2', '2026-12-26 10:08:16.001984+00', '2026-12-26 10:08:16.001984+00', NULL, NULL, '2026-12-26 10:08:16.080894+00', 1, 5, 0, 'discarded', 'order.placed', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.migrations VALUES (1, 'tables', '3bf1262c1bc9dd075778e2f4b1a78990651db62757c4a3500fca959ecbcfd557', '2026-12-26 10:08:14.264525+00');
INSERT INTO owed.migrations VALUES (2, 'ordered', '1a3fa7fe7a0eec07581a32e4ea8849bec9df7f97f404c52e6fa4863e14e09d08', '2026-12-26 10:08:14.288909+00');
INSERT INTO owed.migrations_additive VALUES (3, 'replica_identity', '32e40aa357b4b82ce1bbd5d824b33881eea3dc89d75cfbf52a986ddebfacd167', '2026-12-26 10:08:14.291078+00');
INSERT INTO owed.migrations_additive VALUES (4, 'receiver_limits', '5ee03cedcf541c2b8caa92863cd4dccf0c6bf1bcea16229559a7d3b971f3169f', '2026-12-26 10:08:14.304035+00');
INSERT INTO owed.migrations_additive VALUES (5, 'attempt_history', '3eb716928f8764349a5ac243364e5b604f7893511f08b2fddd1e7cfc6a862a05', '2026-12-26 10:08:14.307154+00');
INSERT INTO owed.migrations_additive VALUES (6, 'pauses', 'bb6d86229c563753628ff9fa53fbe57a7ecb05da98cf55ee7fa3807312c9b0cf', '2026-12-26 10:08:14.327137+00');
INSERT INTO owed.migrations_additive VALUES (7, 'inbox_prune', '6cfb233b0da5317fda20734511e4a81af352361f34b58edb16e9c2fe3a61a0b2', '2026-12-26 10:08:14.333872+00');
INSERT INTO owed.migrations_additive VALUES (8, 'target_limits', '4b549190e7f53511351d44ecac018a7aa45d279a76d4e7618ae8b946faff4fdd', '2026-12-26 10:08:14.34435+00');
INSERT INTO owed.migrations_additive VALUES (9, 'target_indexes', 'da944277afbdad9c94e4f552e9446a426070626c26f25fc39a241e973b62b64a', '2026-12-26 10:08:14.357773+00');
INSERT INTO owed.migrations_additive VALUES (10, 'heartbeats', '0b7c236e55386a655a1f5fc0d26da1011dc69e30ce1f29f37a80218676003d04', '2026-12-26 10:08:14.365578+00');
INSERT INTO owed.ordered_turns VALUES ('blocked', 1);
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.paused', 1, '{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1798279695289,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('lane', 'bulk', 1, '{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1798279695309,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1798279695495,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.ranks VALUES ('billing', 'customer-7', 5, 'processed', '2026-12-26 10:08:15.060993+00');
INSERT INTO owed.receiver_limits VALUES ('controlled.limited', 1, '["21"]', '[[4102444800000,1]]', NULL);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1798279695720865, '["25"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_limits VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1798279695803067, '["26"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed.receiver_successes VALUES ('', '2026-12-26 10:03:15.396988+00');
INSERT INTO owed.receiver_successes VALUES ('succeeded', '2026-12-26 10:08:14.915906+00');
INSERT INTO owed.receivers VALUES ('blocked', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('cancelled', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('claimed', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('dead', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('failed', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('orphaned', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('pending', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('publish.unused', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('scheduled', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('succeeded', 'app', '', '2026-12-26 10:08:14.477781+00');
INSERT INTO owed.receivers VALUES ('controlled.in-paused-lane', 'refunds', '', '2026-12-26 10:08:15.252794+00');
INSERT INTO owed.receivers VALUES ('controlled.limited', 'refunds', '', '2026-12-26 10:08:15.252794+00');
INSERT INTO owed.receivers VALUES ('controlled.paused', 'refunds', '', '2026-12-26 10:08:15.252794+00');
INSERT INTO owed.receivers VALUES ('controlled.hooks', 'tenants', '', '2026-12-26 10:08:15.495271+00');
INSERT INTO owed.receivers VALUES ('controlled.welcome', 'tenants', '', '2026-12-26 10:08:15.495271+00');
SELECT pg_catalog.setval('owed.dead_messages_id_seq', 3, true);
SELECT pg_catalog.setval('owed.deliveries_id_seq', 32, true);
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
