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
    starts json NOT NULL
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
INSERT INTO owed.consumers_seen VALUES ('billing', 'order.placed', 1, '2026-12-25 09:58:49.911354+00');
INSERT INTO owed.dead_messages OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, '2026-12-25 09:58:49.884551+00', '2026-12-25 09:58:49.884551+00', '\x7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (1, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.594233+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (3, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.753667+00', '2026-12-25 09:58:49.594233+00', NULL, '2026-12-25 09:58:49.728069+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#643f7279', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798192729753, "error": {"name": "Error", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:31:55)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)", "message": "gateway timed out"}, "worker": "old-relay#643f7279", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 1}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (2, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.859647+00', '2026-12-25 09:58:49.858647+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (9, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2100-01-01 00:00:00+00', '2026-12-25 09:58:49.594233+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (10, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.674199+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'pending', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (17, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.674199+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'blocked', '', NULL, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (18, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2100-01-01 00:00:00+00', '2026-12-25 09:58:49.674199+00', NULL, NULL, NULL, '2100-01-01 00:00:00+00', 0, 5, 0, 'pending', 'scheduled', 'eu', '\x4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (7, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.594233+00', NULL, NULL, '2026-12-25 09:58:49.693246+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (16, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.674199+00', NULL, NULL, '2026-12-25 09:58:49.693246+00', NULL, 0, 5, 0, 'cancelled', 'cancelled', '', NULL, NULL, NULL, 'order withdrawn', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (14, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.674199+00', NULL, '2026-12-25 09:58:49.845002+00', '2026-12-25 09:58:49.848792+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#ae8b8f71', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798192729848, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)", "message": "card declined"}, "worker": "old-relay#ae8b8f71", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (12, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.835658+00', '2026-12-25 09:58:49.674199+00', NULL, '2026-12-25 09:58:49.831115+00', NULL, NULL, 1, 5, 0, 'failed', 'failed', '', NULL, NULL, 'old-relay#100a40d9', 'Error: gateway timed out', NULL, NULL, '[{"at": 1798192729835, "error": {"name": "Error", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:31:55)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)", "message": "gateway timed out"}, "worker": "old-relay#100a40d9", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (5, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.594233+00', NULL, '2026-12-25 09:58:49.798322+00', '2026-12-25 09:58:49.803369+00', NULL, 1, 5, 0, 'dead', 'dead', '', NULL, NULL, 'old-relay#5a6aa72e', 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798192729803, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)", "message": "card declined"}, "worker": "old-relay#5a6aa72e", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (8, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.594233+00', NULL, '2026-12-25 09:58:49.821503+00', '2026-12-25 09:58:49.826719+00', NULL, 1, 5, 0, 'dead', 'blocked', '', NULL, 'customer-7', 'old-relay#ca5de769', 'PermanentFailure: card declined', 'customer-7', NULL, '[{"at": 1798192729826, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)", "message": "card declined"}, "worker": "old-relay#ca5de769", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 0}]');
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (11, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.859647+00', '2026-12-25 09:58:49.858647+00', NULL, NULL, 0, 5, 0, 'pending', 'claimed', '', NULL, NULL, 'old-relay', NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (6, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.594233+00', NULL, '2026-12-25 09:58:49.860692+00', '2026-12-25 09:58:49.861737+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (15, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.674199+00', NULL, '2026-12-25 09:58:49.860692+00', '2026-12-25 09:58:49.861737+00', NULL, 0, 5, 0, 'orphaned', 'orphaned', '', NULL, NULL, 'old-relay', 'receiver removed', NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (19, '01a2aca3-8f3a-75cc-9db7-c80d201afba9', '2026-12-25 09:58:49.917458+00', '2026-12-25 09:58:49.917458+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (20, '01a2aca3-8f3a-75cc-9db7-c80d201afba9', '2026-12-25 09:58:49.917458+00', '2026-12-25 09:58:49.917458+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (22, '01a2aca3-8f40-7560-9a5d-16b50927e1b5', '2026-12-25 09:58:49.921698+00', '2026-12-25 09:58:49.921698+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.paused', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (23, '01a2aca3-8f40-7560-9a5d-16b50927e1b5', '2026-12-25 09:58:49.921698+00', '2026-12-25 09:58:49.921698+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.in-paused-lane', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.deliveries OVERRIDING SYSTEM VALUE VALUES (24, '01a2aca3-8f40-7560-9a5d-16b50927e1b5', '2026-12-25 09:58:49.921698+00', '2026-12-25 09:58:49.921698+00', NULL, NULL, NULL, NULL, 0, 5, 0, 'pending', 'controlled.limited', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2aca3-8de7-760c-abbe-28f22ac1b17f', NULL, NULL, 'order-1', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2020-02-03 04:05:06.789+00', 1, NULL, 'order.placed', 'customer-7', NULL, '{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}', 'user:7', NULL, NULL, '01a2aca3-8e04-710c-9ff6-fa118226050c', NULL, NULL, 'order-2', NULL, NULL);
INSERT INTO owed.events VALUES ('01a2aca3-8f3a-75cc-9db7-c80d201afba9', '2026-12-25 09:58:49.917458+00', '2026-12-25 09:58:49.917458+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":1,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.events VALUES ('01a2aca3-8f40-7560-9a5d-16b50927e1b5', '2026-12-25 09:58:49.921698+00', '2026-12-25 09:58:49.921698+00', 1, NULL, 'order.refunded', NULL, NULL, '{"id":2,"note":""}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.history VALUES (4, '01a2aca3-8df0-7065-911f-1fddebe78e4b', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.594233+00', '2026-12-25 09:58:49.781736+00', '2026-12-25 09:58:49.791356+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#655f6948', NULL, NULL);
INSERT INTO owed.history VALUES (13, '01a2aca3-8e3f-767d-8079-0a9b35dfc189', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.674199+00', '2026-12-25 09:58:49.838198+00', '2026-12-25 09:58:49.841411+00', NULL, 1, 5, 0, 'succeeded', '', NULL, NULL, 'old-relay#3cee76fc', NULL, NULL);
INSERT INTO owed.history VALUES (21, '01a2aca3-8f3a-75cc-9db7-c80d201afba9', '2026-12-25 09:58:49.917458+00', '2026-12-25 09:58:49.917458+00', '2100-01-01 00:00:00+00', '2100-01-01 00:00:00+00', NULL, 1, 5, 0, 'controlled.limited', '', NULL, NULL, 'old-relay#6d9ac93b', NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (1, 'billing', 'processed', '2026-12-25 09:58:49.867442+00', '2026-12-25 09:58:49.867442+00', NULL, NULL, '2026-12-25 09:58:49.867442+00', 1, 1, 0, 'processed', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (3, 'billing', 'parked', '2026-12-25 09:58:49.879128+00', '2026-12-25 09:58:49.88011+00', NULL, NULL, NULL, 1, 5, 0, 'parked', 'order.placed', 1, 'customer-7', NULL, 'Error: gateway timed out', '\x7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', '[{"at": 1798192729879, "error": {"name": "Error", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:31:55)\nat run (node:async_hooks:144:29)\nat <anonymous> (/tmp/owed/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed/src/consuming/execute.ts:113:9)\nat <anonymous> (/tmp/owed/src/consuming/receive.ts:95:15)\nat async runScope (/tmp/owed/src/firing/transaction.ts:183:26)\nat async <anonymous> (/tmp/owed/src/firing/own_transaction.ts:18:28)\nat async <anonymous> (/tmp/owed/src/storage/postgres/run_transaction.ts:37:30)\nat async #begin (/tmp/owed/src/storage/postgres/connection/timed_transaction.ts:108:33)\nat async <anonymous> (/tmp/owed/src/storage/postgres/drivers/postgresjs.ts:300:30)\nat async keep (/tmp/owed/src/storage/postgres/drivers/connection_state.ts:74:21)\nat processTicksAndRejections (native:7:39)", "message": "gateway timed out"}, "worker": "consumer vm:18697#014e009d", "attempt": 1, "outcome": "failed", "sequence": 1, "durationMs": 6}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (5, 'billing', 'dead', '2026-12-25 09:58:49.884551+00', '2026-12-25 09:58:49.884551+00', NULL, NULL, '2026-12-25 09:58:49.884551+00', 1, 5, 0, 'dead', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798192729884, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/tmp/owed/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed/src/consuming/execute.ts:113:9)\nat <anonymous> (/tmp/owed/src/consuming/receive.ts:95:15)\nat async runScope (/tmp/owed/src/firing/transaction.ts:183:26)\nat async <anonymous> (/tmp/owed/src/firing/own_transaction.ts:18:28)\nat async <anonymous> (/tmp/owed/src/storage/postgres/run_transaction.ts:37:30)\nat async #begin (/tmp/owed/src/storage/postgres/connection/timed_transaction.ts:108:33)\nat async <anonymous> (/tmp/owed/src/storage/postgres/drivers/postgresjs.ts:300:30)\nat async keep (/tmp/owed/src/storage/postgres/drivers/connection_state.ts:74:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:18697#f58f7b79", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 2}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (8, 'billing', 'stale', '2026-12-25 09:58:49.894429+00', '2026-12-25 09:58:49.894429+00', NULL, NULL, '2026-12-25 09:58:49.896144+00', 1, 1, 0, 'stale', 'order.placed', 1, 'customer-7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (7, 'billing', 'discarded', '2026-12-25 09:58:49.891701+00', '2026-12-25 09:58:49.891701+00', NULL, NULL, '2026-12-25 09:58:49.904744+00', 1, 5, 0, 'discarded', 'order.placed', 1, 'customer-7', NULL, 'PermanentFailure: card declined', NULL, NULL, '[{"at": 1798192729891, "error": {"name": "PermanentFailure", "stack": "at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/tmp/owed/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed/src/consuming/execute.ts:113:9)\nat <anonymous> (/tmp/owed/src/consuming/receive.ts:95:15)\nat async runScope (/tmp/owed/src/firing/transaction.ts:183:26)\nat async <anonymous> (/tmp/owed/src/firing/own_transaction.ts:18:28)\nat async <anonymous> (/tmp/owed/src/storage/postgres/run_transaction.ts:37:30)\nat async #begin (/tmp/owed/src/storage/postgres/connection/timed_transaction.ts:108:33)\nat async <anonymous> (/tmp/owed/src/storage/postgres/drivers/postgresjs.ts:300:30)\nat async keep (/tmp/owed/src/storage/postgres/drivers/connection_state.ts:74:21)\nat processTicksAndRejections (native:7:39)", "message": "card declined"}, "worker": "consumer vm:18697#5ab9982d", "attempt": 1, "outcome": "dead", "sequence": 1, "durationMs": 5}]');
INSERT INTO owed.inbox OVERRIDING SYSTEM VALUE VALUES (9, 'billing', 'claimed', '2026-12-25 09:58:49.907372+00', '2026-12-25 09:58:49.907372+00', '2026-12-25 09:58:49.908372+00', '2026-12-25 09:58:49.907372+00', NULL, 0, 5, 0, 'claimed', 'order.placed', 1, 'customer-7', 'old-consumer', NULL, '\x7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{"tenant":"acme"}', NULL);
INSERT INTO owed.migrations VALUES (1, 'tables', '3bf1262c1bc9dd075778e2f4b1a78990651db62757c4a3500fca959ecbcfd557', '2026-12-25 09:58:49.492246+00');
INSERT INTO owed.migrations VALUES (2, 'ordered', '1a3fa7fe7a0eec07581a32e4ea8849bec9df7f97f404c52e6fa4863e14e09d08', '2026-12-25 09:58:49.508091+00');
INSERT INTO owed.migrations_additive VALUES (3, 'replica_identity', '32e40aa357b4b82ce1bbd5d824b33881eea3dc89d75cfbf52a986ddebfacd167', '2026-12-25 09:58:49.510831+00');
INSERT INTO owed.migrations_additive VALUES (4, 'receiver_limits', '5ee03cedcf541c2b8caa92863cd4dccf0c6bf1bcea16229559a7d3b971f3169f', '2026-12-25 09:58:49.539849+00');
INSERT INTO owed.migrations_additive VALUES (5, 'attempt_history', '3eb716928f8764349a5ac243364e5b604f7893511f08b2fddd1e7cfc6a862a05', '2026-12-25 09:58:49.544161+00');
INSERT INTO owed.migrations_additive VALUES (6, 'pauses', 'bb6d86229c563753628ff9fa53fbe57a7ecb05da98cf55ee7fa3807312c9b0cf', '2026-12-25 09:58:49.558153+00');
INSERT INTO owed.migrations_additive VALUES (7, 'inbox_prune', '6cfb233b0da5317fda20734511e4a81af352361f34b58edb16e9c2fe3a61a0b2', '2026-12-25 09:58:49.568604+00');
INSERT INTO owed.ordered_turns VALUES ('blocked', 1);
INSERT INTO owed.pauses VALUES ('receiver', 'controlled.paused', 1, '{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1798192729923,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed.pauses VALUES ('lane', 'bulk', 1, '{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1798192729932,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed.ranks VALUES ('billing', 'customer-7', 5, 'processed', '2026-12-25 09:58:49.869074+00');
INSERT INTO owed.receiver_limits VALUES ('controlled.limited', 1, '["21"]', '[[4102444800000,1]]');
INSERT INTO owed.receiver_successes VALUES ('', '2026-12-25 09:53:49.946247+00');
INSERT INTO owed.receiver_successes VALUES ('succeeded', '2026-12-25 09:58:49.841411+00');
INSERT INTO owed.receivers VALUES ('blocked', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('cancelled', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('claimed', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('dead', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('failed', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('orphaned', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('pending', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('publish.unused', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('scheduled', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('succeeded', 'app', '', '2026-12-25 09:58:49.611083+00');
INSERT INTO owed.receivers VALUES ('controlled.in-paused-lane', 'refunds', '', '2026-12-25 09:58:49.922572+00');
INSERT INTO owed.receivers VALUES ('controlled.limited', 'refunds', '', '2026-12-25 09:58:49.922572+00');
INSERT INTO owed.receivers VALUES ('controlled.paused', 'refunds', '', '2026-12-25 09:58:49.922572+00');
SELECT pg_catalog.setval('owed.dead_messages_id_seq', 2, true);
SELECT pg_catalog.setval('owed.deliveries_id_seq', 24, true);
SELECT pg_catalog.setval('owed.inbox_id_seq', 9, true);
ALTER TABLE ONLY owed.consumers_seen
    ADD CONSTRAINT consumers_seen_pkey PRIMARY KEY (consumer, topic, version);
ALTER TABLE ONLY owed.dead_messages
    ADD CONSTRAINT dead_messages_pkey PRIMARY KEY (id);
ALTER TABLE ONLY owed.deliveries
    ADD CONSTRAINT deliveries_pkey PRIMARY KEY (id);
ALTER TABLE ONLY owed.events
    ADD CONSTRAINT events_pkey PRIMARY KEY (id) INCLUDE (recorded_at, retention_seconds);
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
