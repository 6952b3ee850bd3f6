PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE IF NOT EXISTS "owed_migrations" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations VALUES(1,'tables','676fe7784fdf1bdbb186b55fcc2d438dd9a4368541ba2d477a7ffed2f06651c7',1798192728570000);
INSERT INTO owed_migrations VALUES(2,'ordered','3711ee381bc3f791cda232cf9c7487e7bc8589125888c8b5a263d044d8936386',1798192728571000);
CREATE TABLE IF NOT EXISTS "owed_migrations_additive" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations_additive VALUES(3,'receiver_limits','1482d11afa81ca84a211bba4f403a2c935a14d2bbae664360c881d7921554587',1798192728579000);
INSERT INTO owed_migrations_additive VALUES(4,'attempt_history','fad87218f9a3f20aca701796a7a8d8cff47b327707011246534f562432410ea7',1798192728582000);
INSERT INTO owed_migrations_additive VALUES(5,'pauses','9490da6bb5ac9d20a4d7e9036a649ffab5a011a2f4eb19d08728383031010505',1798192728582000);
INSERT INTO owed_migrations_additive VALUES(6,'inbox_prune','9fb3d5020465401cf6fbf471c773858b67fde543173d019563a8b16f443c6a55',1798192728582000);
CREATE TABLE IF NOT EXISTS "owed_events" (
  id text not null primary key,
  name text not null,
  version integer not null,
  key text,
  topic text,
  payload text not null,
  occurred_at integer not null,
  recorded_at integer not null,
  actor text,
  actor_label text,
  scope text,
  correlation_id text,
  causation_id text,
  trace text,
  dedupe_key text,
  suppressed_reason text,
  retention_seconds integer,
  delete_when text check (delete_when in ('succeeded', 'settled')),
  check (retention_seconds is null or delete_when is null)
) strict;
INSERT INTO owed_events VALUES('01a2aca3-8a3c-754f-9205-8cf8ac6c64ad','order.placed',1,'customer-7',NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798192728656000,'user:7',NULL,NULL,'01a2aca3-8a18-71dc-be55-9233bba50473',NULL,NULL,'order-1',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2aca3-8a67-75e7-8668-39b34c96d099','order.placed',1,'customer-7',NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798192728684000,'user:7',NULL,NULL,'01a2aca3-8a5c-72e1-a67c-e50183b8b5a9',NULL,NULL,'order-2',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2aca3-8b8b-775d-88b6-4f09a020e74b','order.refunded',1,NULL,NULL,'{"id":1,"note":""}',1798192728972000,1798192728972000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2aca3-8b94-71d3-ae73-c31329c35370','order.refunded',1,NULL,NULL,'{"id":2,"note":""}',1798192728980000,1798192728980000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE IF NOT EXISTS "owed_deliveries" (
  id integer primary key autoincrement,
  event_id text not null,
  available_at integer not null,
  owed_since integer not null,
  leased_until integer,
  claimed_at integer,
  completed_at integer,
  due_at integer,
  attempts integer not null default 0,
  max_attempts integer not null,
  lapses integer not null default 0,
  status text not null default 'pending'
    check (status = 'pending' or status = 'failed' or status = 'succeeded' or status = 'dead' or status = 'orphaned' or status = 'cancelled'),
  receiver_key text not null,
  target text not null default '',
  target_digest blob not null default x'',
  order_key text,
  claimed_by text,
  last_error text, passed_at integer, failures text,
  check ((completed_at is null) = (status in ('pending', 'failed')))
) strict;
INSERT INTO owed_deliveries VALUES(1,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728656000,1798192728656000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(2,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728656000,1798192728656000,1798192728888000,1798192728886000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(3,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728804900,1798192728656000,NULL,1798192728766000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#e10f617b','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":3,"worker":"old-relay#e10f617b","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:31:55)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)"},"sequence":1,"at":1798192728804}]');
INSERT INTO owed_deliveries VALUES(4,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728656000,1798192728656000,NULL,1798192728813000,1798192728822000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#251828d4',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(5,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728656000,1798192728656000,NULL,1798192728824000,1798192728829000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#5401980e','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#5401980e","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)"},"sequence":1,"at":1798192728829}]');
INSERT INTO owed_deliveries VALUES(6,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728656000,1798192728656000,NULL,1798192728891000,1798192728903000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(7,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728656000,1798192728656000,NULL,NULL,1798192728745000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(8,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',1798192728656000,1798192728656000,NULL,1798192728833000,1798192728837000,NULL,1,5,0,'dead','blocked','',X'','customer-7','old-relay#f230fc8e','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#f230fc8e","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)"},"sequence":1,"at":1798192728837}]');
INSERT INTO owed_deliveries VALUES(9,'01a2aca3-8a3c-754f-9205-8cf8ac6c64ad',4102444800000000,1798192728656000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(10,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728686000,1798192728686000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(11,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728686000,1798192728686000,1798192728888000,1798192728886000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(12,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728847496,1798192728686000,NULL,1798192728840000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#f773d7ea','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":0,"worker":"old-relay#f773d7ea","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:31:55)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)\nat #enqueue (/tmp/owed/src/delivery/scheduler/scheduler.ts:176:20)\nat schedule (/tmp/owed/src/delivery/scheduler/scheduler.ts:143:25)\nat deliver (/tmp/owed/src/delivery/pipeline.ts:72:16)\nat async populate (/tmp/owed/tests/compatibility/record.ts:49:13)"},"sequence":1,"at":1798192728847}]');
INSERT INTO owed_deliveries VALUES(13,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728686000,1798192728686000,NULL,1798192728857000,1798192728864000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#8c2a4f8a',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(14,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728686000,1798192728686000,NULL,1798192728866000,1798192728878000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#4d3add84','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":3,"worker":"old-relay#4d3add84","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat runHandler (/tmp/owed/src/delivery/executor/run_handler.ts:17:29)\nat tryFastPath (/tmp/owed/src/delivery/executor/executor.ts:78:5)\nat #execute (/tmp/owed/src/delivery/pipeline.ts:96:40)\nat #startNext (/tmp/owed/src/delivery/scheduler/scheduler.ts:257:18)\nat #dispatch (/tmp/owed/src/delivery/scheduler/scheduler.ts:207:19)"},"sequence":1,"at":1798192728878}]');
INSERT INTO owed_deliveries VALUES(15,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728686000,1798192728686000,NULL,1798192728891000,1798192728903000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(16,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728686000,1798192728686000,NULL,NULL,1798192728745000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(17,'01a2aca3-8a67-75e7-8668-39b34c96d099',1798192728686000,1798192728686000,NULL,NULL,NULL,NULL,0,5,0,'pending','blocked','',X'','customer-7',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(18,'01a2aca3-8a67-75e7-8668-39b34c96d099',4102444800000000,1798192728686000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(19,'01a2aca3-8b8b-775d-88b6-4f09a020e74b',1798192728972000,1798192728972000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(20,'01a2aca3-8b8b-775d-88b6-4f09a020e74b',1798192728972000,1798192728972000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(21,'01a2aca3-8b8b-775d-88b6-4f09a020e74b',1798192728972000,1798192728972000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.limited','',X'',NULL,'old-relay#0706a647',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(22,'01a2aca3-8b94-71d3-ae73-c31329c35370',1798192728980000,1798192728980000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(23,'01a2aca3-8b94-71d3-ae73-c31329c35370',1798192728980000,1798192728980000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(24,'01a2aca3-8b94-71d3-ae73-c31329c35370',1798192728980000,1798192728980000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.limited','',X'',NULL,NULL,NULL,NULL,NULL);
CREATE TABLE IF NOT EXISTS "owed_receiver_successes" (
  receiver_key text not null primary key,
  last_succeeded_at integer not null
) strict, without rowid;
CREATE TABLE IF NOT EXISTS "owed_receivers" (
  receiver_key text not null,
  app text not null,
  release text not null,
  last_seen integer not null,
  primary key (receiver_key, app, release)
) strict, without rowid;
INSERT INTO owed_receivers VALUES('blocked','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('cancelled','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('claimed','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('controlled.in-paused-lane','refunds','',1798192728976000);
INSERT INTO owed_receivers VALUES('controlled.limited','refunds','',1798192728976000);
INSERT INTO owed_receivers VALUES('controlled.paused','refunds','',1798192728976000);
INSERT INTO owed_receivers VALUES('dead','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('failed','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('orphaned','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('pending','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('publish.unused','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('scheduled','app','',1798192728672000);
INSERT INTO owed_receivers VALUES('succeeded','app','',1798192728672000);
CREATE TABLE IF NOT EXISTS "owed_inbox" (
  id integer primary key autoincrement,
  consumer text not null,
  message_id text not null,
  received_at integer not null,
  available_at integer not null,
  leased_until integer,
  claimed_at integer,
  completed_at integer,
  attempts integer not null default 0,
  max_attempts integer not null,
  lapses integer not null default 0,
  status text not null default 'pending'
    check (status = 'pending' or status = 'claimed' or status = 'parked' or status = 'processed' or status = 'stale' or status = 'ignored' or status = 'dead' or status = 'discarded'),
  topic text,
  version integer,
  key text,
  claimed_by text,
  last_error text,
  body blob,
  headers text, failures text,
  unique (consumer, message_id)
) strict;
INSERT INTO owed_inbox VALUES(1,'billing','processed',1798192728931000,1798192728931000,NULL,NULL,1798192728931000,1,1,0,'processed','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(2,'billing','parked',1798192728940000,1798192728940159,NULL,NULL,NULL,1,5,0,'parked','order.placed',1,'customer-7',NULL,'Error: gateway timed out',X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}','[{"attempt":1,"outcome":"failed","durationMs":3,"worker":"consumer vm:18697#020ef3b8","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:31:55)\nat run (node:async_hooks:144:29)\nat <anonymous> (/tmp/owed/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed/src/consuming/execute.ts:113:9)\nat <anonymous> (/tmp/owed/src/consuming/receive.ts:95:15)\nat async runScope (/tmp/owed/src/firing/transaction.ts:183:26)\nat async <anonymous> (/tmp/owed/src/firing/own_transaction.ts:18:28)\nat async holding (/tmp/owed/src/storage/sqlite/connection/write_queue.ts:64:33)\nat async transaction (/tmp/owed/src/storage/sqlite/storage.ts:96:32)\nat async ownTransaction (/tmp/owed/src/firing/own_transaction.ts:16:50)\nat async inTransaction (/tmp/owed/src/consuming/execute.ts:54:40)\nat async receiveInside (/tmp/owed/src/consuming/receive.ts:85:21)\nat async receive (/tmp/owed/src/consuming/receive.ts:68:13)\nat async receiveMessage (/tmp/owed/src/consuming/receive_message.ts:57:18)\nat async populate (/tmp/owed/tests/compatibility/record.ts:61:72)"},"sequence":1,"at":1798192728940}]');
INSERT INTO owed_inbox VALUES(3,'billing','dead',1798192728944000,1798192728944000,NULL,NULL,1798192728944000,1,5,0,'dead','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":2,"worker":"consumer vm:18697#716112c6","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/tmp/owed/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed/src/consuming/execute.ts:113:9)\nat <anonymous> (/tmp/owed/src/consuming/receive.ts:95:15)\nat async runScope (/tmp/owed/src/firing/transaction.ts:183:26)\nat async <anonymous> (/tmp/owed/src/firing/own_transaction.ts:18:28)\nat async holding (/tmp/owed/src/storage/sqlite/connection/write_queue.ts:64:33)\nat async transaction (/tmp/owed/src/storage/sqlite/storage.ts:96:32)\nat async ownTransaction (/tmp/owed/src/firing/own_transaction.ts:16:50)\nat async inTransaction (/tmp/owed/src/consuming/execute.ts:54:40)\nat async receiveInside (/tmp/owed/src/consuming/receive.ts:85:21)\nat async receive (/tmp/owed/src/consuming/receive.ts:68:13)\nat async receiveMessage (/tmp/owed/src/consuming/receive_message.ts:57:18)\nat async populate (/tmp/owed/tests/compatibility/record.ts:61:72)"},"sequence":1,"at":1798192728944}]');
INSERT INTO owed_inbox VALUES(4,'billing','discarded',1798192728948000,1798192728948000,NULL,NULL,1798192728959000,1,5,0,'discarded','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"consumer vm:18697#14824b0a","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/owed/tests/compatibility/record.ts:30:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/tmp/owed/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/owed/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/owed/src/consuming/execute.ts:113:9)\nat <anonymous> (/tmp/owed/src/consuming/receive.ts:95:15)\nat async runScope (/tmp/owed/src/firing/transaction.ts:183:26)\nat async <anonymous> (/tmp/owed/src/firing/own_transaction.ts:18:28)\nat async holding (/tmp/owed/src/storage/sqlite/connection/write_queue.ts:64:33)\nat async transaction (/tmp/owed/src/storage/sqlite/storage.ts:96:32)\nat async ownTransaction (/tmp/owed/src/firing/own_transaction.ts:16:50)\nat async inTransaction (/tmp/owed/src/consuming/execute.ts:54:40)\nat async receiveInside (/tmp/owed/src/consuming/receive.ts:85:21)\nat async receive (/tmp/owed/src/consuming/receive.ts:68:13)\nat async receiveMessage (/tmp/owed/src/consuming/receive_message.ts:57:18)\nat async populate (/tmp/owed/tests/compatibility/record.ts:61:72)"},"sequence":1,"at":1798192728948}]');
INSERT INTO owed_inbox VALUES(5,'billing','stale',1798192728951000,1798192728951000,NULL,NULL,1798192728952000,1,1,0,'stale','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(6,'billing','claimed',1798192728964000,1798192728964000,1798192728965000,1798192728964000,NULL,0,5,0,'claimed','order.placed',1,'customer-7','old-consumer',NULL,X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}',NULL);
CREATE TABLE IF NOT EXISTS "owed_ranks" (
  consumer text not null,
  key text not null,
  rank integer not null,
  message_id text not null,
  updated_at integer not null,
  primary key (consumer, key)
) strict, without rowid;
INSERT INTO owed_ranks VALUES('billing','customer-7',5,'processed',1798192728932000);
CREATE TABLE IF NOT EXISTS "owed_dead_messages" (
  id integer primary key autoincrement,
  consumer text not null,
  message_id text not null,
  topic text,
  version integer,
  key text,
  reason text not null,
  error text,
  attempts integer not null,
  received_at integer not null,
  died_at integer not null,
  body blob,
  headers text
) strict;
INSERT INTO owed_dead_messages VALUES(1,'billing','dead','order.placed',1,'customer-7','permanent','PermanentFailure: card declined',1,1798192728944000,1798192728944000,X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
CREATE TABLE IF NOT EXISTS "owed_consumers_seen" (
  consumer text not null,
  topic text not null,
  version integer not null,
  last_seen integer not null,
  primary key (consumer, topic, version)
) strict, without rowid;
INSERT INTO owed_consumers_seen VALUES('billing','order.placed',1,1798192728965000);
CREATE TABLE IF NOT EXISTS "owed_receiver_limits" (
  receiver_key text primary key,
  version integer not null,
  holders text not null,
  starts text not null
) strict;
INSERT INTO owed_receiver_limits VALUES('controlled.limited',1,'["21"]','[[4102444800000,1]]');
CREATE TABLE IF NOT EXISTS "owed_pauses" (
  scope text not null,
  name text not null,
  version integer not null,
  state text not null,
  primary key (scope, name)
) strict;
INSERT INTO owed_pauses VALUES('receiver','controlled.paused',1,'{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1798192728984,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('lane','bulk',1,'{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1798192728992,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('owed_deliveries',24);
INSERT INTO sqlite_sequence VALUES('owed_inbox',6);
INSERT INTO sqlite_sequence VALUES('owed_dead_messages',2);
CREATE UNIQUE INDEX "owed_events_dedupe" on "owed_events" (name, dedupe_key) where dedupe_key is not null;
CREATE INDEX "owed_events_correlation" on "owed_events" (correlation_id) where correlation_id is not null;
CREATE INDEX "owed_events_causation" on "owed_events" (causation_id) where causation_id is not null;
CREATE INDEX "owed_events_own_retention" on "owed_events" (recorded_at + retention_seconds * 1000000) where retention_seconds is not null;
CREATE INDEX "owed_events_ordinary" on "owed_events" (recorded_at) where retention_seconds is null;
CREATE INDEX "owed_events_policy" on "owed_events" (delete_when, recorded_at) where delete_when is not null;
CREATE UNIQUE INDEX "owed_deliveries_event" on "owed_deliveries" (event_id, receiver_key, target_digest);
CREATE INDEX "owed_deliveries_owed" on "owed_deliveries" (receiver_key, available_at, id) where completed_at is null;
CREATE INDEX "owed_deliveries_ordered" on "owed_deliveries" (receiver_key, order_key, id) where completed_at is null and order_key is not null;
CREATE INDEX "owed_deliveries_ended" on "owed_deliveries" (receiver_key, status, id) where status <> 'succeeded' and status <> 'pending' and status <> 'failed';
CREATE INDEX "owed_deliveries_succeeded" on "owed_deliveries" (receiver_key, completed_at) where status = 'succeeded';
CREATE INDEX "owed_inbox_owed" on "owed_inbox" (consumer, available_at, id) where completed_at is null;
CREATE INDEX "owed_dead_messages_consumer" on "owed_dead_messages" (consumer, reason, died_at);
CREATE INDEX "owed_dead_messages_message" on "owed_dead_messages" (consumer, message_id);
CREATE INDEX "owed_deliveries_running" on "owed_deliveries" (receiver_key, order_key) where order_key is not null and leased_until is not null and completed_at is null;
CREATE INDEX "owed_deliveries_blocking" on "owed_deliveries" (receiver_key, order_key, id) where status = 'dead' and order_key is not null and passed_at is null;
CREATE INDEX "owed_inbox_completed" on "owed_inbox" (consumer, completed_at)
  where completed_at is not null and status <> 'dead';
COMMIT;
