PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE IF NOT EXISTS "owed_migrations" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations VALUES(1,'tables','676fe7784fdf1bdbb186b55fcc2d438dd9a4368541ba2d477a7ffed2f06651c7',1798739206585000);
INSERT INTO owed_migrations VALUES(2,'ordered','3711ee381bc3f791cda232cf9c7487e7bc8589125888c8b5a263d044d8936386',1798739206589000);
CREATE TABLE IF NOT EXISTS "owed_migrations_additive" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations_additive VALUES(3,'receiver_limits','1482d11afa81ca84a211bba4f403a2c935a14d2bbae664360c881d7921554587',1798739206590000);
INSERT INTO owed_migrations_additive VALUES(4,'attempt_history','fad87218f9a3f20aca701796a7a8d8cff47b327707011246534f562432410ea7',1798739206592000);
INSERT INTO owed_migrations_additive VALUES(5,'pauses','9490da6bb5ac9d20a4d7e9036a649ffab5a011a2f4eb19d08728383031010505',1798739206594000);
INSERT INTO owed_migrations_additive VALUES(6,'inbox_prune','9fb3d5020465401cf6fbf471c773858b67fde543173d019563a8b16f443c6a55',1798739206595000);
INSERT INTO owed_migrations_additive VALUES(7,'targets','44d967b89797ff32e0ff25bf61e373c83462fec8d8304f1743d590659ebd1f69',1798739206597000);
INSERT INTO owed_migrations_additive VALUES(8,'heartbeats','b7cc9ce1cca242fca671b3fa2a149ac097e6070799c8f5c396ff0a4e88d24d06',1798739206597000);
INSERT INTO owed_migrations_additive VALUES(9,'latency_index','e80d8fa832c19df9162571c954dbce32dab2fc8a5d13c101cdb413e172c84f2c',1798739206598000);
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
INSERT INTO owed_events VALUES('01a2cd36-21dd-7555-8aca-fae7d0bbb81b','order.placed',1,'customer-7',NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798739206630000,'user:7',NULL,NULL,'01a2cd36-21d0-7282-b32d-d4415aa232fa',NULL,NULL,'order-1',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-21f1-7636-b5e2-269f08371ccd','order.placed',1,'customer-7',NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798739206644000,'user:7',NULL,NULL,'01a2cd36-21ed-71e2-af95-17a32788a45a',NULL,NULL,'order-2',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-22df-773e-9a90-c2100177b888','order.refunded',1,NULL,NULL,'{"id":1,"note":""}',1798739206882000,1798739206882000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-22e6-73a4-9b83-a34e81361ce9','order.refunded',1,NULL,NULL,'{"id":2,"note":""}',1798739206886000,1798739206886000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-2322-73bd-ace6-6ac36e6b20b3','offer.made',1,'offer-1',NULL,'{"id":1,"note":""}',1798739206947000,1798739206947000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-233c-75da-94be-65246c2c8fd8','offer.made (erased)',1,'[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964',NULL,'null ',1798739206973000,1798739206973000,'[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-4000000000,NULL);
INSERT INTO owed_events VALUES('01a2cd36-234a-7486-9c2d-3ed40bc00bbe','reminder.sent',1,NULL,NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1798739206988000,1798739206988000,NULL,NULL,NULL,'01a2cd36-233a-7281-8a17-0950c093b2a3','01a2cd36-233c-75da-94be-65246c2c8fd8',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-2393-72c1-ade6-7f107a23e137','invoice.sent',1,NULL,NULL,'{"id":1,"note":""}',1798739207060000,1798739207060000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-239c-775e-bf16-6719d7a5ee85','invoice.sent',1,NULL,NULL,'{"id":2,"note":""}',1798739207070000,1798739207070000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2cd36-23ee-717a-b5c3-71769abc116b','user.registered (erased)',1,NULL,NULL,'null ',1798739207150000,1798739207150000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,-1,NULL);
INSERT INTO owed_events VALUES('01a2cd36-2452-7620-bbdb-af8f94c05c3f','user.registered (erased)',1,'user-2',NULL,'null ',1798739207251000,1798739207251000,'user:2',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-5000000000,NULL);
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
INSERT INTO owed_deliveries VALUES(1,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206630000,1798739206630000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(2,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206630000,1798739206630000,1798739206800000,1798739206793000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(3,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206694049,1798739206630000,NULL,1798739206666000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#f574c7b7','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":5,"worker":"old-relay#f574c7b7","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)"},"sequence":1,"at":1798739206694}]');
INSERT INTO owed_deliveries VALUES(4,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206630000,1798739206630000,NULL,1798739206710000,1798739206717000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#def70364',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(5,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206630000,1798739206630000,NULL,1798739206721000,1798739206730000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#0d37e75e','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"old-relay#0d37e75e","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)"},"sequence":1,"at":1798739206730}]');
INSERT INTO owed_deliveries VALUES(6,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206630000,1798739206630000,NULL,1798739206803000,1798739206808000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(7,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206630000,1798739206630000,NULL,NULL,1798739206654000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(8,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',1798739206630000,1798739206630000,NULL,1798739206737000,1798739206743000,NULL,1,5,0,'dead','blocked','',X'','customer-7','old-relay#22ebef5c','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"old-relay#22ebef5c","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)"},"sequence":1,"at":1798739206743}]');
INSERT INTO owed_deliveries VALUES(9,'01a2cd36-21dd-7555-8aca-fae7d0bbb81b',4102444800000000,1798739206630000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(10,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206644000,1798739206644000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(11,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206644000,1798739206644000,1798739206800000,1798739206793000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(12,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206756905,1798739206644000,NULL,1798739206748000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#425c6b2a','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":1,"worker":"old-relay#425c6b2a","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)"},"sequence":1,"at":1798739206756}]');
INSERT INTO owed_deliveries VALUES(13,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206644000,1798739206644000,NULL,1798739206759000,1798739206765000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#8a91bb76',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(14,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206644000,1798739206644000,NULL,1798739206768000,1798739206782000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#0ec50b30','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"old-relay#0ec50b30","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\nat runInAsyncScope (node:async_hooks:207:23)\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)"},"sequence":1,"at":1798739206782}]');
INSERT INTO owed_deliveries VALUES(15,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206644000,1798739206644000,NULL,1798739206803000,1798739206808000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(16,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206644000,1798739206644000,NULL,NULL,1798739206654000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(17,'01a2cd36-21f1-7636-b5e2-269f08371ccd',1798739206644000,1798739206644000,NULL,NULL,NULL,NULL,0,5,0,'pending','blocked','',X'','customer-7',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(18,'01a2cd36-21f1-7636-b5e2-269f08371ccd',4102444800000000,1798739206644000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(19,'01a2cd36-22df-773e-9a90-c2100177b888',1798739206882000,1798739206882000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(20,'01a2cd36-22df-773e-9a90-c2100177b888',1798739206882000,1798739206882000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(21,'01a2cd36-22df-773e-9a90-c2100177b888',1798739206882000,1798739206882000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.limited','',X'',NULL,'old-relay#50d2daf2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(22,'01a2cd36-22e6-73a4-9b83-a34e81361ce9',1798739206887000,1798739206887000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(23,'01a2cd36-22e6-73a4-9b83-a34e81361ce9',1798739206887000,1798739206887000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(24,'01a2cd36-22e6-73a4-9b83-a34e81361ce9',1798739206887000,1798739206887000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.limited','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(25,'01a2cd36-2322-73bd-ace6-6ac36e6b20b3',1798739206947000,1798739206947000,NULL,1798739206954000,1798739206963000,NULL,1,5,0,'cancelled','controlled.remind','',X'',NULL,'old-relay#152cf6f6',replace('NoLongerNeeded: Zoë''s "gift" \ 東京 🎁\nsecond line','\n',char(10)),NULL,NULL);
INSERT INTO owed_deliveries VALUES(26,'01a2cd36-233c-75da-94be-65246c2c8fd8',1798739206973000,1798739206973000,NULL,1798739206981000,1798739207014000,NULL,1,5,0,'succeeded','controlled.remind','',X'',NULL,'old-relay#55578b4a',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(27,'01a2cd36-234a-7486-9c2d-3ed40bc00bbe',1798739206988000,1798739206988000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.audit','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(28,'01a2cd36-2393-72c1-ade6-7f107a23e137',1798739207060000,1798739207060000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,'old-relay#59311785',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(29,'01a2cd36-2393-72c1-ade6-7f107a23e137',1798739207060000,1798739207060000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,'old-relay#59311785',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(30,'01a2cd36-2393-72c1-ade6-7f107a23e137',1798739207060000,1798739207060000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(31,'01a2cd36-239c-775e-bf16-6719d7a5ee85',1798739207070000,1798739207070000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(32,'01a2cd36-239c-775e-bf16-6719d7a5ee85',1798739207070000,1798739207070000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(33,'01a2cd36-239c-775e-bf16-6719d7a5ee85',1798739207070000,1798739207070000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(34,'01a2cd36-23ee-717a-b5c3-71769abc116b',1798739207151000,1798739207151000,NULL,1798739207160000,1798739207180000,NULL,1,5,0,'cancelled','controlled.welcome','',X'',NULL,'old-relay#12f07432','The event was erased',NULL,NULL);
INSERT INTO owed_deliveries VALUES(35,'01a2cd36-2452-7620-bbdb-af8f94c05c3f',1798739207252000,1798739207252000,1798739210256000,1798739207254000,NULL,NULL,0,5,0,'pending','controlled.welcome','',X'',NULL,'old-relay',NULL,NULL,NULL);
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
INSERT INTO owed_receivers VALUES('blocked','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('cancelled','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('claimed','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('controlled.audit','offers','',1798739206976000);
INSERT INTO owed_receivers VALUES('controlled.hooks','tenants','',1798739207066000);
INSERT INTO owed_receivers VALUES('controlled.in-paused-lane','refunds','',1798739206884000);
INSERT INTO owed_receivers VALUES('controlled.limited','refunds','',1798739206884000);
INSERT INTO owed_receivers VALUES('controlled.paused','refunds','',1798739206884000);
INSERT INTO owed_receivers VALUES('controlled.remind','offers','',1798739206976000);
INSERT INTO owed_receivers VALUES('controlled.welcome','tenants','',1798739207066000);
INSERT INTO owed_receivers VALUES('dead','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('failed','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('orphaned','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('pending','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('publish.unused','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('scheduled','app','',1798739206638000);
INSERT INTO owed_receivers VALUES('succeeded','app','',1798739206638000);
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
INSERT INTO owed_inbox VALUES(1,'billing','processed',1798739206818000,1798739206818000,NULL,NULL,1798739206818000,1,1,0,'processed','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(2,'billing','parked',1798739206838000,1798739206838515,NULL,NULL,NULL,1,5,0,'parked','order.placed',1,'customer-7',NULL,'Error: gateway timed out',X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}','[{"attempt":1,"outcome":"failed","durationMs":9,"worker":"consumer vm:9888#13c4615b","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\nat async holding (/var/tmp/release-rec/src/storage/sqlite/connection/write_queue.ts:80:33)\nat async transaction (/var/tmp/release-rec/src/storage/sqlite/storage.ts:78:32)\nat async commit (/var/tmp/release-rec/src/firing/own_transaction.ts:44:31)\nat async ownTransaction (/var/tmp/release-rec/src/firing/own_transaction.ts:19:35)\nat async inHandlerTransaction (/var/tmp/release-rec/src/consuming/execute.ts:112:76)\nat async receiveInside (/var/tmp/release-rec/src/consuming/receive.ts:84:21)\nat async processIncoming (/var/tmp/release-rec/src/consuming/receive.ts:71:78)\nat async receiveMessage (/var/tmp/release-rec/src/consuming/receive_message.ts:62:18)"},"sequence":1,"at":1798739206838}]');
INSERT INTO owed_inbox VALUES(3,'billing','dead',1798739206846000,1798739206846000,NULL,NULL,1798739206846000,1,5,0,'dead','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":2,"worker":"consumer vm:9888#ab03d5d3","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\nat async holding (/var/tmp/release-rec/src/storage/sqlite/connection/write_queue.ts:80:33)\nat async transaction (/var/tmp/release-rec/src/storage/sqlite/storage.ts:78:32)\nat async commit (/var/tmp/release-rec/src/firing/own_transaction.ts:44:31)\nat async ownTransaction (/var/tmp/release-rec/src/firing/own_transaction.ts:19:35)\nat async inHandlerTransaction (/var/tmp/release-rec/src/consuming/execute.ts:112:76)\nat async receiveInside (/var/tmp/release-rec/src/consuming/receive.ts:84:21)\nat async processIncoming (/var/tmp/release-rec/src/consuming/receive.ts:71:78)\nat async receiveMessage (/var/tmp/release-rec/src/consuming/receive_message.ts:62:18)"},"sequence":1,"at":1798739206846}]');
INSERT INTO owed_inbox VALUES(4,'billing','discarded',1798739206853000,1798739206853000,NULL,NULL,1798739206871000,1,5,0,'discarded','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":2,"worker":"consumer vm:9888#18cfc534","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\nat run (node:async_hooks:144:29)\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\nat async holding (/var/tmp/release-rec/src/storage/sqlite/connection/write_queue.ts:80:33)\nat async transaction (/var/tmp/release-rec/src/storage/sqlite/storage.ts:78:32)\nat async commit (/var/tmp/release-rec/src/firing/own_transaction.ts:44:31)\nat async ownTransaction (/var/tmp/release-rec/src/firing/own_transaction.ts:19:35)\nat async inHandlerTransaction (/var/tmp/release-rec/src/consuming/execute.ts:112:76)\nat async receiveInside (/var/tmp/release-rec/src/consuming/receive.ts:84:21)\nat async processIncoming (/var/tmp/release-rec/src/consuming/receive.ts:71:78)\nat async receiveMessage (/var/tmp/release-rec/src/consuming/receive_message.ts:62:18)"},"sequence":1,"at":1798739206853}]');
INSERT INTO owed_inbox VALUES(5,'billing','stale',1798739206858000,1798739206858000,NULL,NULL,1798739206862000,1,1,0,'stale','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(6,'billing','claimed',1798739206874000,1798739206874000,1798739206875000,1798739206874000,NULL,0,5,0,'claimed','order.placed',1,'customer-7','old-consumer',NULL,X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}',NULL);
INSERT INTO owed_inbox VALUES(7,'billing','01a2cd36-23ee-717a-b5c3-71769abc116b',1798739207218000,1798739207218000,NULL,NULL,1798739207242000,1,5,0,'discarded','order.placed',1,NULL,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE IF NOT EXISTS "owed_ranks" (
  consumer text not null,
  key text not null,
  rank integer not null,
  message_id text not null,
  updated_at integer not null,
  primary key (consumer, key)
) strict, without rowid;
INSERT INTO owed_ranks VALUES('billing','customer-7',5,'processed',1798739206820000);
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
INSERT INTO owed_dead_messages VALUES(1,'billing','dead','order.placed',1,'customer-7','permanent','PermanentFailure: card declined',1,1798739206846000,1798739206846000,X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
CREATE TABLE IF NOT EXISTS "owed_consumers_seen" (
  consumer text not null,
  topic text not null,
  version integer not null,
  last_seen integer not null,
  primary key (consumer, topic, version)
) strict, without rowid;
INSERT INTO owed_consumers_seen VALUES('billing','order.placed',1,1798739206876000);
CREATE TABLE IF NOT EXISTS "owed_receiver_limits" (
  receiver_key text primary key,
  version integer not null,
  holders text not null,
  starts text not null
, expires_at_ms integer) strict;
INSERT INTO owed_receiver_limits VALUES('controlled.limited',1,'["21"]','[[4102444800000,1]]',NULL);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',1690639341479738,'["28"]','[[4102444800000,1]]',4102448400000);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',226534559277415,'["29"]','[[4102444800000,1]]',4102448400000);
CREATE TABLE IF NOT EXISTS "owed_pauses" (
  scope text not null,
  name text not null,
  version integer not null,
  state text not null,
  primary key (scope, name)
) strict;
INSERT INTO owed_pauses VALUES('receiver','controlled.paused',1,'{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1798739206890,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('lane','bulk',1,'{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1798739206903,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('receiver','controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',1,'{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1798739207073,"untilMs":null,"isResumed":false,"earlier":[]}');
CREATE TABLE IF NOT EXISTS "owed_heartbeats" (
  worker text primary key,
  seen_at integer not null,
  report text not null
) strict;
INSERT INTO owed_heartbeats VALUES('old-consumer#3189de15',1798739147267000,'{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.5.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[]}');
INSERT INTO owed_heartbeats VALUES('old-relay#e3cd1361',4102444800000000,'{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.5.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"heldTargets":[],"isPartial":false}');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('owed_deliveries',35);
INSERT INTO sqlite_sequence VALUES('owed_inbox',7);
INSERT INTO sqlite_sequence VALUES('owed_dead_messages',3);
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
CREATE INDEX "owed_inbox_owed" on "owed_inbox" (consumer, available_at, id) where completed_at is null;
CREATE INDEX "owed_dead_messages_consumer" on "owed_dead_messages" (consumer, reason, died_at);
CREATE INDEX "owed_dead_messages_message" on "owed_dead_messages" (consumer, message_id);
CREATE INDEX "owed_deliveries_running" on "owed_deliveries" (receiver_key, order_key) where order_key is not null and leased_until is not null and completed_at is null;
CREATE INDEX "owed_deliveries_blocking" on "owed_deliveries" (receiver_key, order_key, id) where status = 'dead' and order_key is not null and passed_at is null;
CREATE INDEX "owed_inbox_completed" on "owed_inbox" (consumer, completed_at)
  where completed_at is not null and status <> 'dead';
CREATE INDEX "owed_deliveries_target" on "owed_deliveries" (receiver_key, target_digest, available_at, id)
  where completed_at is null and target_digest <> x'';
CREATE INDEX "owed_deliveries_target_ordered" on "owed_deliveries" (receiver_key, target_digest, order_key)
  where completed_at is null and target_digest <> x'' and order_key is not null;
CREATE INDEX "owed_deliveries_succeeded" on "owed_deliveries"
  (receiver_key, completed_at, owed_since, due_at) where status = 'succeeded';
COMMIT;
