PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE IF NOT EXISTS "owed_migrations" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations VALUES(1,'tables','676fe7784fdf1bdbb186b55fcc2d438dd9a4368541ba2d477a7ffed2f06651c7',1799000136635000);
INSERT INTO owed_migrations VALUES(2,'ordered','3711ee381bc3f791cda232cf9c7487e7bc8589125888c8b5a263d044d8936386',1799000136635000);
CREATE TABLE IF NOT EXISTS "owed_migrations_additive" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations_additive VALUES(3,'receiver_limits','1482d11afa81ca84a211bba4f403a2c935a14d2bbae664360c881d7921554587',1799000136636000);
INSERT INTO owed_migrations_additive VALUES(4,'attempt_history','fad87218f9a3f20aca701796a7a8d8cff47b327707011246534f562432410ea7',1799000136636000);
INSERT INTO owed_migrations_additive VALUES(5,'pauses','9490da6bb5ac9d20a4d7e9036a649ffab5a011a2f4eb19d08728383031010505',1799000136637000);
INSERT INTO owed_migrations_additive VALUES(6,'inbox_prune','9fb3d5020465401cf6fbf471c773858b67fde543173d019563a8b16f443c6a55',1799000136637000);
INSERT INTO owed_migrations_additive VALUES(7,'targets','44d967b89797ff32e0ff25bf61e373c83462fec8d8304f1743d590659ebd1f69',1799000136638000);
INSERT INTO owed_migrations_additive VALUES(8,'heartbeats','b7cc9ce1cca242fca671b3fa2a149ac097e6070799c8f5c396ff0a4e88d24d06',1799000136638000);
INSERT INTO owed_migrations_additive VALUES(9,'latency_index','e80d8fa832c19df9162571c954dbce32dab2fc8a5d13c101cdb413e172c84f2c',1799000136638000);
INSERT INTO owed_migrations_additive VALUES(10,'declarations','828672cea60283d66eb719feac08e59000900e9e3a56d9d45a2c8074cbae2238',1799000136638000);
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
INSERT INTO owed_events VALUES('01a2dcc3-9bc2-709b-809c-3be2f6f294fb','order.placed',1,'customer-7',NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1799000136644000,'user:7',NULL,NULL,'01a2dcc3-9bc1-7241-9443-4447fe22720b',NULL,NULL,'order-1',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9bc7-73f5-869f-885aee1e50ab','order.placed',1,'customer-7',NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1799000136647000,'user:7',NULL,NULL,'01a2dcc3-9bc6-7246-9126-92c1ad4589a5',NULL,NULL,'order-2',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c0b-7221-856e-f68a727dbdea','order.refunded',1,NULL,NULL,'{"id":1,"note":""}',1799000136716000,1799000136716000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c0d-711b-996e-4804b58442a9','order.refunded',1,NULL,NULL,'{"id":2,"note":""}',1799000136717000,1799000136717000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c26-77bb-a46c-00a44b132afd','offer.made',1,'offer-1',NULL,'{"id":1,"note":""}',1799000136743000,1799000136743000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c31-7054-b297-8e75b21f639c','offer.made (erased)',1,'[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964',NULL,'null ',1799000136754000,1799000136754000,'[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-4000000000,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c38-765a-bf07-64b275e6488f','reminder.sent',1,NULL,NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1799000136761000,1799000136761000,NULL,NULL,NULL,'01a2dcc3-9c31-7053-87c2-e8d0ad4a44b6','01a2dcc3-9c31-7054-b297-8e75b21f639c',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c5e-71f5-932e-b378140661f2','entry.posted',1,'entry-1',NULL,'{"id":1,"note":""}',1799000136798000,1799000136798000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c60-72da-909d-fac3aa61c0da','entry.posted',1,'entry-2',NULL,'{"id":2,"note":""}',1799000136800000,1799000136800000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c7f-76ee-9487-96dfef121130','parcel.returned',1,NULL,NULL,'{"id":1,"note":""}',1799000136831000,1799000136831000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9c99-70a9-a2e2-6049194539a0','parcel.lost',1,NULL,NULL,'{"id":1,"note":""}',1799000136857000,1799000136857000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9ca9-756a-bf9f-be7039cf4ad7','parcel.sent',1,NULL,NULL,'{"id":1,"note":""}',1799000136873000,1799000136873000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9cc9-70e1-a92f-1f202011c459','parcel.sent',1,NULL,NULL,'{"id":2,"note":""}',1799000136905000,1799000136905000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9cf1-7523-9b6c-2c347427772c','parcel.sent',1,NULL,NULL,'{"id":3,"note":""}',1799000136945000,1799000136945000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9cfe-7707-90cd-0038d6584309','parcel.sent',1,NULL,NULL,'{"id":4,"note":""}',1799000136959000,1799000136959000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9d15-71ca-a58b-919ebfe1b7f0','invoice.sent',1,NULL,NULL,'{"id":1,"note":""}',1799000136981000,1799000136981000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9d19-753f-a2bf-72308d6b0096','invoice.sent',1,NULL,NULL,'{"id":2,"note":""}',1799000136986000,1799000136986000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9d36-7792-a160-7df62b339041','user.registered (erased)',1,NULL,NULL,'null ',1799000137014000,1799000137014000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,-1,NULL);
INSERT INTO owed_events VALUES('01a2dcc3-9d50-7316-9c55-42806db22461','user.registered (erased)',1,'user-2',NULL,'null ',1799000137040000,1799000137040000,'user:2',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-5000000000,NULL);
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
INSERT INTO owed_deliveries VALUES(1,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136644000,1799000136644000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(2,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136644000,1799000136644000,1799000136690000,1799000136687000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(3,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136660761,1799000136644000,NULL,1799000136655000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#7f25528d','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":1,"worker":"old-relay#7f25528d","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:50:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)"},"sequence":1,"at":1799000136660}]');
INSERT INTO owed_deliveries VALUES(4,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136644000,1799000136644000,NULL,1799000136661000,1799000136663000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#2e49c65f',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(5,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136644000,1799000136644000,NULL,1799000136664000,1799000136667000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#ef1f4205','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#ef1f4205","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)"},"sequence":1,"at":1799000136667}]');
INSERT INTO owed_deliveries VALUES(6,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136644000,1799000136644000,NULL,1799000136689000,1799000136691000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(7,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136644000,1799000136644000,NULL,NULL,1799000136651000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(8,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',1799000136644000,1799000136644000,NULL,1799000136669000,1799000136671000,NULL,1,5,0,'dead','blocked','',X'','customer-7','old-relay#8ee53b28','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#8ee53b28","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)"},"sequence":1,"at":1799000136671}]');
INSERT INTO owed_deliveries VALUES(9,'01a2dcc3-9bc2-709b-809c-3be2f6f294fb',4102444800000000,1799000136644000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(10,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136647000,1799000136647000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(11,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136647000,1799000136647000,1799000136690000,1799000136687000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(12,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136676221,1799000136647000,NULL,1799000136673000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#1264fc25','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":1,"worker":"old-relay#1264fc25","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:50:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)"},"sequence":1,"at":1799000136676}]');
INSERT INTO owed_deliveries VALUES(13,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136647000,1799000136647000,NULL,1799000136678000,1799000136681000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#1886a09b',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(14,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136647000,1799000136647000,NULL,1799000136682000,1799000136685000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#dfa0bcff','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#dfa0bcff","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:68:13)"},"sequence":1,"at":1799000136685}]');
INSERT INTO owed_deliveries VALUES(15,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136647000,1799000136647000,NULL,1799000136689000,1799000136691000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(16,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136647000,1799000136647000,NULL,NULL,1799000136651000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(17,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',1799000136647000,1799000136647000,NULL,NULL,NULL,NULL,0,5,0,'pending','blocked','',X'','customer-7',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(18,'01a2dcc3-9bc7-73f5-869f-885aee1e50ab',4102444800000000,1799000136647000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(19,'01a2dcc3-9c0b-7221-856e-f68a727dbdea',1799000136716000,1799000136716000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(20,'01a2dcc3-9c0b-7221-856e-f68a727dbdea',1799000136716000,1799000136716000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(21,'01a2dcc3-9c0b-7221-856e-f68a727dbdea',1799000136716000,1799000136716000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.limited','',X'',NULL,'old-relay#6c2fc7e1',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(22,'01a2dcc3-9c0d-711b-996e-4804b58442a9',1799000136718000,1799000136718000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(23,'01a2dcc3-9c0d-711b-996e-4804b58442a9',1799000136718000,1799000136718000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(24,'01a2dcc3-9c0d-711b-996e-4804b58442a9',1799000136718000,1799000136718000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.limited','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(25,'01a2dcc3-9c26-77bb-a46c-00a44b132afd',1799000136743000,1799000136743000,NULL,1799000136747000,1799000136749000,NULL,1,5,0,'cancelled','controlled.remind','',X'',NULL,'old-relay#5c8ca60b',replace('NoLongerNeeded: Zoë''s "gift" \ 東京 🎁\nsecond line','\n',char(10)),NULL,NULL);
INSERT INTO owed_deliveries VALUES(26,'01a2dcc3-9c31-7054-b297-8e75b21f639c',1799000136754000,1799000136754000,NULL,1799000136758000,1799000136773000,NULL,1,5,0,'succeeded','controlled.remind','',X'',NULL,'old-relay#f3a5c036',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(27,'01a2dcc3-9c38-765a-bf07-64b275e6488f',1799000136761000,1799000136761000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.audit','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(28,'01a2dcc3-9c5e-71f5-932e-b378140661f2',1799000136798000,1799000136798000,NULL,1799000136808000,1799000136823000,NULL,1,5,0,'cancelled','controlled.book','',X'','entry-1','old-relay#078be7a5',replace('PermanentFailure: card declined\nDismissed: Zoë''s "gift" \ 東京 🎁\nsecond line','\n',char(10)),1799000136823000,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#078be7a5","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async deliver (/tmp/pin/src/delivery/deliver_pending.ts:96:24)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/pin/tests/suite/compatibility/record.ts:155:26)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:97:9)"},"sequence":1,"at":1799000136812}]');
INSERT INTO owed_deliveries VALUES(29,'01a2dcc3-9c60-72da-909d-fac3aa61c0da',1799000136800000,1799000136800000,NULL,1799000136808000,1799000136812000,NULL,1,5,0,'dead','controlled.book','',X'','entry-2','old-relay#078be7a5','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#078be7a5","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/pin/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/pin/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/tmp/pin/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/pin/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/tmp/pin/src/delivery/scheduler/scheduler.ts:256:18)\nat #dispatch (/tmp/pin/src/delivery/scheduler/scheduler.ts:213:19)\nat #enqueue (/tmp/pin/src/delivery/scheduler/scheduler.ts:170:20)\nat async deliver (/tmp/pin/src/delivery/deliver_pending.ts:96:24)\nat async withHousekeeping (/tmp/pin/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/pin/tests/suite/compatibility/record.ts:155:26)\nat async populate (/tmp/pin/tests/suite/compatibility/record.ts:97:9)"},"sequence":1,"at":1799000136812}]');
INSERT INTO owed_deliveries VALUES(30,'01a2dcc3-9c7f-76ee-9487-96dfef121130',1799000136832000,1799000136832000,NULL,1799000136841000,1799000136843000,NULL,1,5,0,'succeeded','controlled.insure','',X'',NULL,'old-relay#60f4ceb0',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(31,'01a2dcc3-9c99-70a9-a2e2-6049194539a0',1799000136857000,1799000136857000,NULL,NULL,1799000136866000,NULL,0,5,0,'cancelled','controlled.search','',X'',NULL,NULL,'parcel found',NULL,NULL);
INSERT INTO owed_deliveries VALUES(32,'01a2dcc3-9ca9-756a-bf9f-be7039cf4ad7',1799000136873000,1799000136873000,NULL,1799000136888000,1799000136891000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#323a7d6b',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(33,'01a2dcc3-9cc9-70e1-a92f-1f202011c459',1799000136905000,1799000136905000,NULL,1799000136915000,1799000136918000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#9ff6f922',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(34,'01a2dcc3-9cf1-7523-9b6c-2c347427772c',1799000136945000,1799000136945000,NULL,1799000136973000,1799000136977000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#b0bd8ea2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(35,'01a2dcc3-9cfe-7707-90cd-0038d6584309',1799000136959000,1799000136959000,NULL,1799000136973000,1799000136977000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#b0bd8ea2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(36,'01a2dcc3-9cfe-7707-90cd-0038d6584309',1799000136959000,1799000136959000,NULL,1799000136973000,1799000136977000,NULL,1,5,0,'succeeded','controlled.track','',X'',NULL,'old-relay#b0bd8ea2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(37,'01a2dcc3-9cfe-7707-90cd-0038d6584309',1799000136959000,1799000136959000,NULL,1799000136973000,1799000136977000,NULL,1,5,0,'succeeded','controlled.archive','',X'',NULL,'old-relay#b0bd8ea2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(38,'01a2dcc3-9cfe-7707-90cd-0038d6584309',1799000136959000,1799000136959000,NULL,1799000136973000,1799000136977000,NULL,1,5,0,'succeeded','controlled.notify','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,'old-relay#b0bd8ea2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(39,'01a2dcc3-9d15-71ca-a58b-919ebfe1b7f0',1799000136981000,1799000136981000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,'old-relay#663680a2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(40,'01a2dcc3-9d15-71ca-a58b-919ebfe1b7f0',1799000136981000,1799000136981000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,'old-relay#663680a2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(41,'01a2dcc3-9d15-71ca-a58b-919ebfe1b7f0',1799000136981000,1799000136981000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(42,'01a2dcc3-9d19-753f-a2bf-72308d6b0096',1799000136986000,1799000136986000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(43,'01a2dcc3-9d19-753f-a2bf-72308d6b0096',1799000136986000,1799000136986000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(44,'01a2dcc3-9d19-753f-a2bf-72308d6b0096',1799000136986000,1799000136986000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(45,'01a2dcc3-9d36-7792-a160-7df62b339041',1799000137015000,1799000137015000,NULL,1799000137017000,1799000137024000,NULL,1,5,0,'cancelled','controlled.welcome','',X'',NULL,'old-relay#a27fd05a','The event was erased',NULL,NULL);
INSERT INTO owed_deliveries VALUES(46,'01a2dcc3-9d50-7316-9c55-42806db22461',1799000137041000,1799000137041000,1799000140042000,1799000137042000,NULL,NULL,0,5,0,'pending','controlled.welcome','',X'',NULL,'old-relay',NULL,NULL,NULL);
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
INSERT INTO owed_receivers VALUES('blocked','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('cancelled','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('claimed','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('controlled.archive','depot','',1799000136965000);
INSERT INTO owed_receivers VALUES('controlled.audit','offers','',1799000136755000);
INSERT INTO owed_receivers VALUES('controlled.book','ledger','',1799000136799000);
INSERT INTO owed_receivers VALUES('controlled.customs','depot','',1799000136965000);
INSERT INTO owed_receivers VALUES('controlled.hooks','tenants','',1799000136983000);
INSERT INTO owed_receivers VALUES('controlled.in-paused-lane','refunds','',1799000136716000);
INSERT INTO owed_receivers VALUES('controlled.insure','insurer','',1799000136833000);
INSERT INTO owed_receivers VALUES('controlled.label','depot','',1799000136965000);
INSERT INTO owed_receivers VALUES('controlled.limited','refunds','',1799000136716000);
INSERT INTO owed_receivers VALUES('controlled.notify','depot','',1799000136965000);
INSERT INTO owed_receivers VALUES('controlled.paused','refunds','',1799000136716000);
INSERT INTO owed_receivers VALUES('controlled.remind','offers','',1799000136755000);
INSERT INTO owed_receivers VALUES('controlled.restock','depot','',1799000136849000);
INSERT INTO owed_receivers VALUES('controlled.search','depot','',1799000136859000);
INSERT INTO owed_receivers VALUES('controlled.track','depot','',1799000136965000);
INSERT INTO owed_receivers VALUES('controlled.welcome','tenants','',1799000136983000);
INSERT INTO owed_receivers VALUES('dead','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('failed','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('orphaned','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('pending','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('publish.unused','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('scheduled','app','',1799000136646000);
INSERT INTO owed_receivers VALUES('succeeded','app','',1799000136646000);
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
INSERT INTO owed_inbox VALUES(1,'billing','processed',1799000136695000,1799000136695000,NULL,NULL,1799000136695000,1,1,0,'processed','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(2,'billing','parked',1799000136701000,1799000136701975,NULL,NULL,NULL,1,5,0,'parked','order.placed',1,'customer-7',NULL,'Error: gateway timed out',X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}','[{"attempt":1,"outcome":"failed","durationMs":2,"worker":"consumer vm:10289#28b30b2f","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:50:55)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/pin/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/pin/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/pin/src/consuming/execute.ts:180:26)\nat <anonymous> (/tmp/pin/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/pin/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/pin/src/firing/own_transaction.ts:68:28)\nat async holding (/tmp/pin/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/tmp/pin/src/storage/sqlite/storage.ts:82:32)\nat async commit (/tmp/pin/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/tmp/pin/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/tmp/pin/src/consuming/execute.ts:104:18)\nat async inHandlerTransaction (/tmp/pin/src/consuming/execute.ts:128:76)\nat async receiveInside (/tmp/pin/src/consuming/receive.ts:85:21)\nat async processIncoming (/tmp/pin/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1799000136701}]');
INSERT INTO owed_inbox VALUES(3,'billing','dead',1799000136704000,1799000136704000,NULL,NULL,1799000136704000,1,5,0,'dead','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"consumer vm:10289#124fe6f2","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/pin/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/pin/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/pin/src/consuming/execute.ts:180:26)\nat <anonymous> (/tmp/pin/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/pin/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/pin/src/firing/own_transaction.ts:68:28)\nat async holding (/tmp/pin/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/tmp/pin/src/storage/sqlite/storage.ts:82:32)\nat async commit (/tmp/pin/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/tmp/pin/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/tmp/pin/src/consuming/execute.ts:104:18)\nat async inHandlerTransaction (/tmp/pin/src/consuming/execute.ts:128:76)\nat async receiveInside (/tmp/pin/src/consuming/receive.ts:85:21)\nat async processIncoming (/tmp/pin/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1799000136704}]');
INSERT INTO owed_inbox VALUES(4,'billing','discarded',1799000136707000,1799000136707000,NULL,NULL,1799000136712000,1,5,0,'discarded','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"consumer vm:10289#f4cc7bf1","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/pin/tests/suite/compatibility/record.ts:49:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/pin/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/pin/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/pin/src/consuming/execute.ts:180:26)\nat <anonymous> (/tmp/pin/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/pin/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/pin/src/firing/own_transaction.ts:68:28)\nat async holding (/tmp/pin/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/tmp/pin/src/storage/sqlite/storage.ts:82:32)\nat async commit (/tmp/pin/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/tmp/pin/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/tmp/pin/src/consuming/execute.ts:104:18)\nat async inHandlerTransaction (/tmp/pin/src/consuming/execute.ts:128:76)\nat async receiveInside (/tmp/pin/src/consuming/receive.ts:85:21)\nat async processIncoming (/tmp/pin/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1799000136707}]');
INSERT INTO owed_inbox VALUES(5,'billing','stale',1799000136709000,1799000136709000,NULL,NULL,1799000136709000,1,1,0,'stale','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(6,'billing','claimed',1799000136713000,1799000136713000,1799000136714000,1799000136713000,NULL,0,5,0,'claimed','order.placed',1,'customer-7','old-consumer',NULL,X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}',NULL);
INSERT INTO owed_inbox VALUES(7,'billing','01a2dcc3-9d36-7792-a160-7df62b339041',1799000137032000,1799000137032000,NULL,NULL,1799000137037000,1,5,0,'discarded','order.placed',1,NULL,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE IF NOT EXISTS "owed_ranks" (
  consumer text not null,
  key text not null,
  rank integer not null,
  message_id text not null,
  updated_at integer not null,
  primary key (consumer, key)
) strict, without rowid;
INSERT INTO owed_ranks VALUES('billing','customer-7',5,'processed',1799000136696000);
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
INSERT INTO owed_dead_messages VALUES(1,'billing','dead','order.placed',1,'customer-7','permanent','PermanentFailure: card declined',1,1799000136704000,1799000136704000,X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
CREATE TABLE IF NOT EXISTS "owed_consumers_seen" (
  consumer text not null,
  topic text not null,
  version integer not null,
  last_seen integer not null,
  primary key (consumer, topic, version)
) strict, without rowid;
INSERT INTO owed_consumers_seen VALUES('billing','order.placed',1,1799000136714000);
CREATE TABLE IF NOT EXISTS "owed_receiver_limits" (
  receiver_key text primary key,
  version integer not null,
  holders text not null,
  starts text not null
, expires_at_ms integer) strict;
INSERT INTO owed_receiver_limits VALUES('controlled.limited',1,'["21"]','[[4102444800000,1]]',NULL);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',2194419847666254,'["39"]','[[4102444800000,1]]',4102448400000);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',669258091103025,'["40"]','[[4102444800000,1]]',4102448400000);
CREATE TABLE IF NOT EXISTS "owed_pauses" (
  scope text not null,
  name text not null,
  version integer not null,
  state text not null,
  primary key (scope, name)
) strict;
INSERT INTO owed_pauses VALUES('receiver','controlled.paused',1,'{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1799000136719,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('lane','bulk',1,'{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1799000136724,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('receiver','controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',1,'{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1799000136989,"untilMs":null,"isResumed":false,"earlier":[]}');
CREATE TABLE IF NOT EXISTS "owed_heartbeats" (
  worker text primary key,
  seen_at integer not null,
  report text not null
) strict;
INSERT INTO owed_heartbeats VALUES('old-consumer#366834c1',1799000077046000,'{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.7.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[],"staleStatements":[]}');
INSERT INTO owed_heartbeats VALUES('old-relay#ff04e874',4102444800000000,'{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.7.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"targetOutages":[],"heldTargets":[],"unhandled":[],"staleStatements":["controlled.welcome"],"untakenTasks":[],"isPartial":false}');
CREATE TABLE IF NOT EXISTS "owed_declarations" (
  app text not null,
  kind text not null,
  name text not null,
  last_seen integer not null,
  definition text not null,
  primary key (app, kind, name)
) strict;
INSERT INTO owed_declarations VALUES('app','fires','67395c8d9c774c6c64b36c368f3a83a79de9c0aceb4f2c7774d5a742faf4b40b',1799000136649000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.placed","order.shipped"],"receivers":[{"key":"blocked","events":["order.placed"]},{"key":"cancelled","events":["order.placed"]},{"key":"claimed","events":["order.placed"]},{"key":"dead","events":["order.placed"]},{"key":"failed","events":["order.placed"]},{"key":"orphaned","events":["order.placed"]},{"key":"pending","events":["order.placed"]},{"key":"publish.unused","events":["order.shipped"]},{"key":"scheduled","events":["order.placed"]},{"key":"succeeded","events":["order.placed"]}]}');
INSERT INTO owed_declarations VALUES('app','event fires 67395c8d9c774c6c','order.placed',1799000136649000,'{}');
INSERT INTO owed_declarations VALUES('app','event fires 67395c8d9c774c6c','order.shipped',1799000136649000,'{}');
INSERT INTO owed_declarations VALUES('app','ordered','blocked',1799000136649000,'{"onDead":"block"}');
INSERT INTO owed_declarations VALUES('app','route','7c4a3ff94e280e9e0cdbf4a0152b172b02dafaf72618dd2ce2810026a0c61874',1799000136649000,'{"eventName":"order.placed","receiverKeys":["blocked","cancelled","claimed","dead","failed","orphaned","pending","scheduled","succeeded"]}');
INSERT INTO owed_declarations VALUES('app','route','1e0d37fe5384f948de6dcc98829080fe67a50317ee9c092e2352c78b03b00b8b',1799000136649000,'{"eventName":"order.shipped","receiverKeys":["publish.unused"]}');
INSERT INTO owed_declarations VALUES('refunds','fires','',1799000136718000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed_declarations VALUES('refunds','event fires','order.refunded',1799000136718000,'{}');
INSERT INTO owed_declarations VALUES('refunds','route','0001fcb364080adc3dcc8ef20f0595cf6d94b90101b5fe6efa0892280f77f27d',1799000136718000,'{"eventName":"order.refunded","receiverKeys":["controlled.in-paused-lane","controlled.limited","controlled.paused"]}');
INSERT INTO owed_declarations VALUES('refunds','delivers','',1799000136728000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed_declarations VALUES('refunds','event delivers','order.refunded',1799000136728000,'{}');
INSERT INTO owed_declarations VALUES('refunds','listing','35a98cf26bd73e4ba4bfeda50c9eca3d30b3a279d0163d1cd159b21e871231e1',1799000136728000,'{"receiverKey":"controlled.in-paused-lane","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed_declarations VALUES('refunds','listing','caff49aa7008ba3174a388c162c661e8a1e1f341e1c1518154725219093c5a5b',1799000136728000,'{"receiverKey":"controlled.limited","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed_declarations VALUES('refunds','listing','62734292ef12c475271221635210fd9f93744fee7100efd706d8a696cee00036',1799000136728000,'{"receiverKey":"controlled.paused","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed_declarations VALUES('refunds','missed events','',1799000136741000,'{"searchedTo":"01a2dcc3-9c22-0000-0000-000000000000","rereadTo":"01a2dc8c-ada2-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('offers','delivers','',1799000136756000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed_declarations VALUES('offers','event delivers','offer.made',1799000136756000,'{}');
INSERT INTO owed_declarations VALUES('offers','event delivers','reminder.sent',1799000136756000,'{}');
INSERT INTO owed_declarations VALUES('offers','listing','f65884c964a421e6023a660baedcfb887e6b7a6dd3a90cee07768492d4bf8983',1799000136745000,'{"receiverKey":"controlled.audit","eventName":"reminder.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('offers','listing','def0f61a36f54929cac988387d8154050872ddc2260f54de261053d57e9b8af7',1799000136745000,'{"receiverKey":"controlled.remind","eventName":"offer.made","hasTargets":false}');
INSERT INTO owed_declarations VALUES('offers','fires','',1799000136757000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed_declarations VALUES('offers','event fires','offer.made',1799000136757000,'{}');
INSERT INTO owed_declarations VALUES('offers','event fires','reminder.sent',1799000136757000,'{}');
INSERT INTO owed_declarations VALUES('offers','route','e357f5369f790a1430c7a4279e514d55354768f9b15f81152b040fe32b8aa2ad',1799000136757000,'{"eventName":"offer.made","receiverKeys":["controlled.remind"]}');
INSERT INTO owed_declarations VALUES('offers','route','d2e39a7b52f142cb002c2d478a7f05d5a76d62cc2866b0b1a65c836362444960',1799000136757000,'{"eventName":"reminder.sent","receiverKeys":["controlled.audit"]}');
INSERT INTO owed_declarations VALUES('offers','missed events','',1799000136778000,'{"searchedTo":"01a2dcc3-9c48-0000-0000-000000000000","rereadTo":"01a2dc8c-adc8-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('ledger','fires','',1799000136802000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed_declarations VALUES('ledger','event fires','entry.posted',1799000136802000,'{}');
INSERT INTO owed_declarations VALUES('ledger','ordered','controlled.book',1799000136803000,'{"onDead":"continue"}');
INSERT INTO owed_declarations VALUES('ledger','route','b05948aa1f1b558bd727eb6150fd189d05dbb1dc3b9bb7baa1daa152d6beca83',1799000136802000,'{"eventName":"entry.posted","receiverKeys":["controlled.book"]}');
INSERT INTO owed_declarations VALUES('ledger','delivers','',1799000136803000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed_declarations VALUES('ledger','event delivers','entry.posted',1799000136803000,'{}');
INSERT INTO owed_declarations VALUES('ledger','listing','3fbfe6917f9f936429ca3c6de3b7a80ef0b8da7c846770d135f0d88065fa6de9',1799000136803000,'{"receiverKey":"controlled.book","eventName":"entry.posted","hasTargets":false}');
INSERT INTO owed_declarations VALUES('ledger','missed events','',1799000136819000,'{"searchedTo":"01a2dcc3-9c71-0000-0000-000000000000","rereadTo":"01a2dc8c-adf1-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('insurer','fires','',1799000136834000,'{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed_declarations VALUES('insurer','event fires','parcel.lost',1799000136834000,'{}');
INSERT INTO owed_declarations VALUES('insurer','event fires','parcel.returned',1799000136834000,'{}');
INSERT INTO owed_declarations VALUES('insurer','route','4d4abc6dd48921fae54b4623d4953faec2ba4f76952372d6916832bfed11e4cd',1799000136834000,'{"eventName":"parcel.lost","receiverKeys":["controlled.insure"]}');
INSERT INTO owed_declarations VALUES('insurer','route','9f0dc2c1429f35f3908b2627161ee86a89aab1fc16c8f4b757259dcfba813fb7',1799000136834000,'{"eventName":"parcel.returned","receiverKeys":["controlled.insure"]}');
INSERT INTO owed_declarations VALUES('insurer','delivers','',1799000136840000,'{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed_declarations VALUES('insurer','event delivers','parcel.lost',1799000136840000,'{}');
INSERT INTO owed_declarations VALUES('insurer','event delivers','parcel.returned',1799000136840000,'{}');
INSERT INTO owed_declarations VALUES('insurer','listing','b149f3f6a2176167d1c3d1b7894a608ed25919b898624e9d25fd8cc65be109ce',1799000136840000,'{"receiverKey":"controlled.insure","eventName":"parcel.lost","hasTargets":false}');
INSERT INTO owed_declarations VALUES('insurer','listing','f5815ce88ae33bae1828ad957eaf01c648c836882be2b40383d81712b1c0f4e1',1799000136840000,'{"receiverKey":"controlled.insure","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed_declarations VALUES('insurer','missed events','',1799000136847000,'{"searchedTo":"01a2dcc3-9c8d-0000-0000-000000000000","rereadTo":"01a2dc8c-ae0d-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('depot','delivers','',1799000136913000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed_declarations VALUES('depot','event delivers','parcel.returned',1799000136849000,'{}');
INSERT INTO owed_declarations VALUES('depot','listing','d591dda024ce96e83784794a6d1c7897baa35ef681088e1ad67d4eccf10e6ba2',1799000136849000,'{"receiverKey":"controlled.restock","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','fires','',1799000136965000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed_declarations VALUES('depot','event fires','parcel.lost',1799000136860000,'{}');
INSERT INTO owed_declarations VALUES('depot','route','b1b6fcd63595ea4963f54a6ac2269f3b1e72c9b59294bac115f83e596e08ed36',1799000136860000,'{"eventName":"parcel.lost","receiverKeys":["controlled.search"]}');
INSERT INTO owed_declarations VALUES('depot','event fires','parcel.sent',1799000136965000,'{}');
INSERT INTO owed_declarations VALUES('depot','route','9a4efe37b7a29fa59ea2d27a24dea689f2bdee2771629777aa19b5169396c3bb',1799000136875000,'{"eventName":"parcel.sent","receiverKeys":["controlled.label"]}');
INSERT INTO owed_declarations VALUES('depot','event delivers','parcel.sent',1799000136913000,'{}');
INSERT INTO owed_declarations VALUES('depot','listing','4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a',1799000136884000,'{"receiverKey":"controlled.archive","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','deletes successes','controlled.archive',1799000136884000,'{}');
INSERT INTO owed_declarations VALUES('depot','listing','c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8',1799000136887000,'{"receiverKey":"controlled.customs","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed_declarations VALUES('depot','listing','cbd4f68bba89b81d91a71e6f2160cee28679744df6d639002eae975301c6676c',1799000136887000,'{"receiverKey":"controlled.label","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','listing','b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3',1799000136887000,'{"receiverKey":"controlled.notify","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed_declarations VALUES('depot','listing','3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d',1799000136887000,'{"receiverKey":"controlled.track","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','missed events','',1799000136926000,'{"searchedTo":"01a2dcc3-9cd8-0000-0000-000000000000","rereadTo":"01a2dc8c-ae58-0000-0000-000000000000","gaps":{"3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d 1799000136887000 certain":{"above":"01a2dcc3-9cc9-0000-0000-000000000000","below":"01a2dcc3-9cca-0000-0000-000000000000","count":1,"isPartial":false},"4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a 1799000136884000 deleted successes":{"above":"01a2dcc3-9cc9-0000-0000-000000000000","below":"01a2dcc3-9cca-0000-0000-000000000000","count":1,"isPartial":false},"b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3 1799000136887000 no targets":{"above":"01a2dcc3-9cc9-0000-0000-000000000000","below":"01a2dcc3-9cca-0000-0000-000000000000","count":1,"isPartial":false},"c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8 1799000136887000 no targets":{"above":"01a2dcc3-9cc9-0000-0000-000000000000","below":"01a2dcc3-9cca-0000-0000-000000000000","count":1,"isPartial":false}}}');
INSERT INTO owed_declarations VALUES('depot','backfilled','c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8',1799000136939000,'{"upTo":"01a2dcc3-9cc9-70e1-a92f-1f202011c459"}');
INSERT INTO owed_declarations VALUES('depot','route','792763d2366fa6e7dd852da56e4e52fae7ee9d3d7d4320d54046d7fb5f36821c',1799000136965000,'{"eventName":"parcel.sent","receiverKeys":["controlled.archive","controlled.customs","controlled.label","controlled.notify","controlled.track"]}');
INSERT INTO owed_declarations VALUES('tenants','fires','',1799000136987000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed_declarations VALUES('tenants','event fires','invoice.sent',1799000136987000,'{}');
INSERT INTO owed_declarations VALUES('tenants','event fires','user.registered',1799000136987000,'{}');
INSERT INTO owed_declarations VALUES('tenants','route','f5f41d08c9bbe3362a83fbd0ad2aaf4615b3fe7ea0f9f4b4be01abef82833ae2',1799000136987000,'{"eventName":"invoice.sent","receiverKeys":["controlled.hooks"]}');
INSERT INTO owed_declarations VALUES('tenants','route','cfafb8532d9dd963455525e5078f61b2177ef0afdff108c155897fdd7e1bfb5c',1799000136987000,'{"eventName":"user.registered","receiverKeys":["controlled.welcome"]}');
INSERT INTO owed_declarations VALUES('tenants','delivers','',1799000136992000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed_declarations VALUES('tenants','event delivers','invoice.sent',1799000136992000,'{}');
INSERT INTO owed_declarations VALUES('tenants','event delivers','user.registered',1799000136992000,'{}');
INSERT INTO owed_declarations VALUES('tenants','listing','a07295b0ac9a755c745f793d3e7a15de5624828182fe0c688a51ff991d1d4b2f',1799000136992000,'{"receiverKey":"controlled.hooks","eventName":"invoice.sent","hasTargets":true}');
INSERT INTO owed_declarations VALUES('tenants','listing','43f42c34ab3e178a290ec1ef5dfa668da2fd8efe3892477ee4f4d5124704c91a',1799000136992000,'{"receiverKey":"controlled.welcome","eventName":"user.registered","hasTargets":false}');
INSERT INTO owed_declarations VALUES('tenants','missed events','',1799000137013000,'{"searchedTo":"01a2dcc3-9d34-0000-0000-000000000000","rereadTo":"01a2dc8c-aeb4-0000-0000-000000000000","gaps":{}}');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('owed_deliveries',46);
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
