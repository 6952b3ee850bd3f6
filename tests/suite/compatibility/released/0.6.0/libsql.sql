PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE IF NOT EXISTS "owed_migrations" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations VALUES(1,'tables','676fe7784fdf1bdbb186b55fcc2d438dd9a4368541ba2d477a7ffed2f06651c7',1798886337904000);
INSERT INTO owed_migrations VALUES(2,'ordered','3711ee381bc3f791cda232cf9c7487e7bc8589125888c8b5a263d044d8936386',1798886337905000);
CREATE TABLE IF NOT EXISTS "owed_migrations_additive" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations_additive VALUES(3,'receiver_limits','1482d11afa81ca84a211bba4f403a2c935a14d2bbae664360c881d7921554587',1798886337906000);
INSERT INTO owed_migrations_additive VALUES(4,'attempt_history','fad87218f9a3f20aca701796a7a8d8cff47b327707011246534f562432410ea7',1798886337907000);
INSERT INTO owed_migrations_additive VALUES(5,'pauses','9490da6bb5ac9d20a4d7e9036a649ffab5a011a2f4eb19d08728383031010505',1798886337908000);
INSERT INTO owed_migrations_additive VALUES(6,'inbox_prune','9fb3d5020465401cf6fbf471c773858b67fde543173d019563a8b16f443c6a55',1798886337908000);
INSERT INTO owed_migrations_additive VALUES(7,'targets','44d967b89797ff32e0ff25bf61e373c83462fec8d8304f1743d590659ebd1f69',1798886337909000);
INSERT INTO owed_migrations_additive VALUES(8,'heartbeats','b7cc9ce1cca242fca671b3fa2a149ac097e6070799c8f5c396ff0a4e88d24d06',1798886337910000);
INSERT INTO owed_migrations_additive VALUES(9,'latency_index','e80d8fa832c19df9162571c954dbce32dab2fc8a5d13c101cdb413e172c84f2c',1798886337910000);
INSERT INTO owed_migrations_additive VALUES(10,'declarations','828672cea60283d66eb719feac08e59000900e9e3a56d9d45a2c8074cbae2238',1798886337910000);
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
INSERT INTO owed_events VALUES('01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e','order.placed',1,'customer-7',NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798886337932000,'user:7',NULL,NULL,'01a2d5fb-2d7c-70f0-acf3-e4e56c43d155',NULL,NULL,'order-1',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2d92-74bd-b346-337cf345f010','order.placed',1,'customer-7',NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798886337939000,'user:7',NULL,NULL,'01a2d5fb-2d90-7104-b86f-5bd89df53682',NULL,NULL,'order-2',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2e1b-72ca-b91a-3face2638a85','order.refunded',1,NULL,NULL,'{"id":1,"note":""}',1798886338076000,1798886338076000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2e1f-77b1-baea-446524fdfe77','order.refunded',1,NULL,NULL,'{"id":2,"note":""}',1798886338080000,1798886338080000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2e46-758e-9e65-b862fbdc246f','offer.made',1,'offer-1',NULL,'{"id":1,"note":""}',1798886338119000,1798886338119000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2e56-7113-a231-87e158928a97','offer.made (erased)',1,'[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964',NULL,'null ',1798886338135000,1798886338135000,'[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-4000000000,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2e60-7562-ae1b-5fceda3fe86f','reminder.sent',1,NULL,NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1798886338145000,1798886338145000,NULL,NULL,NULL,'01a2d5fb-2e56-7112-b7cf-7acba5a0cdc7','01a2d5fb-2e56-7113-a231-87e158928a97',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2e89-7146-97f9-91b3d021d14e','entry.posted',1,'entry-1',NULL,'{"id":1,"note":""}',1798886338186000,1798886338186000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2e8d-77b1-911f-b88d913af6bc','entry.posted',1,'entry-2',NULL,'{"id":2,"note":""}',1798886338189000,1798886338189000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2eaa-7364-8095-ebd78142895e','invoice.sent',1,NULL,NULL,'{"id":1,"note":""}',1798886338219000,1798886338219000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2eaf-7502-8224-8bf5c8467017','invoice.sent',1,NULL,NULL,'{"id":2,"note":""}',1798886338223000,1798886338223000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2eda-72a1-954d-391f79fed29f','user.registered (erased)',1,NULL,NULL,'null ',1798886338266000,1798886338266000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,-1,NULL);
INSERT INTO owed_events VALUES('01a2d5fb-2ef9-75c6-af59-2a7e1fd63128','user.registered (erased)',1,'user-2',NULL,'null ',1798886338298000,1798886338298000,'user:2',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-5000000000,NULL);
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
INSERT INTO owed_deliveries VALUES(1,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337932000,1798886337932000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(2,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337932000,1798886337932000,1798886338032000,1798886338026000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(3,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337974096,1798886337932000,NULL,1798886337954000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#cca29e90','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":4,"worker":"old-relay#cca29e90","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:42:55)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)"},"sequence":1,"at":1798886337974}]');
INSERT INTO owed_deliveries VALUES(4,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337932000,1798886337932000,NULL,1798886337984000,1798886337989000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#83ba72d1',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(5,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337932000,1798886337932000,NULL,1798886337991000,1798886337996000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#ece26253','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"old-relay#ece26253","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)"},"sequence":1,"at":1798886337996}]');
INSERT INTO owed_deliveries VALUES(6,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337932000,1798886337932000,NULL,1798886338029000,1798886338033000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(7,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337932000,1798886337932000,NULL,NULL,1798886337946000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(8,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',1798886337932000,1798886337932000,NULL,1798886338000000,1798886338003000,NULL,1,5,0,'dead','blocked','',X'','customer-7','old-relay#95a8d40d','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#95a8d40d","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)"},"sequence":1,"at":1798886338003}]');
INSERT INTO owed_deliveries VALUES(9,'01a2d5fb-2d86-73b4-b4e9-ac1e9334ec5e',4102444800000000,1798886337932000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(10,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886337939000,1798886337939000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(11,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886337939000,1798886337939000,1798886338032000,1798886338026000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(12,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886338010478,1798886337939000,NULL,1798886338006000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#a46b37e0','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":0,"worker":"old-relay#a46b37e0","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:42:55)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)"},"sequence":1,"at":1798886338010}]');
INSERT INTO owed_deliveries VALUES(13,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886337939000,1798886337939000,NULL,1798886338012000,1798886338016000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#c4907166',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(14,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886337939000,1798886337939000,NULL,1798886338017000,1798886338022000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#5e926d1a','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#5e926d1a","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)\nat #enqueue (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:172:20)\nat async withHousekeeping (/var/tmp/pin06/src/firing/keep_alive.ts:44:18)\nat async populate (/var/tmp/pin06/tests/suite/compatibility/record.ts:60:13)"},"sequence":1,"at":1798886338022}]');
INSERT INTO owed_deliveries VALUES(15,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886337939000,1798886337939000,NULL,1798886338029000,1798886338033000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(16,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886337939000,1798886337939000,NULL,NULL,1798886337946000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(17,'01a2d5fb-2d92-74bd-b346-337cf345f010',1798886337939000,1798886337939000,NULL,NULL,NULL,NULL,0,5,0,'pending','blocked','',X'','customer-7',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(18,'01a2d5fb-2d92-74bd-b346-337cf345f010',4102444800000000,1798886337939000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(19,'01a2d5fb-2e1b-72ca-b91a-3face2638a85',1798886338077000,1798886338077000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(20,'01a2d5fb-2e1b-72ca-b91a-3face2638a85',1798886338077000,1798886338077000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(21,'01a2d5fb-2e1b-72ca-b91a-3face2638a85',1798886338077000,1798886338077000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.limited','',X'',NULL,'old-relay#f594c8c2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(22,'01a2d5fb-2e1f-77b1-baea-446524fdfe77',1798886338080000,1798886338080000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(23,'01a2d5fb-2e1f-77b1-baea-446524fdfe77',1798886338080000,1798886338080000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(24,'01a2d5fb-2e1f-77b1-baea-446524fdfe77',1798886338080000,1798886338080000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.limited','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(25,'01a2d5fb-2e46-758e-9e65-b862fbdc246f',1798886338119000,1798886338119000,NULL,1798886338125000,1798886338130000,NULL,1,5,0,'cancelled','controlled.remind','',X'',NULL,'old-relay#61e2272b',replace('NoLongerNeeded: Zoë''s "gift" \ 東京 🎁\nsecond line','\n',char(10)),NULL,NULL);
INSERT INTO owed_deliveries VALUES(26,'01a2d5fb-2e56-7113-a231-87e158928a97',1798886338135000,1798886338135000,NULL,1798886338141000,1798886338160000,NULL,1,5,0,'succeeded','controlled.remind','',X'',NULL,'old-relay#babb5dd9',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(27,'01a2d5fb-2e60-7562-ae1b-5fceda3fe86f',1798886338145000,1798886338145000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.audit','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(28,'01a2d5fb-2e89-7146-97f9-91b3d021d14e',1798886338186000,1798886338186000,NULL,1798886338200000,1798886338215000,NULL,1,5,0,'cancelled','controlled.book','',X'','entry-1','old-relay#8e76b232',replace('PermanentFailure: card declined\nDismissed: Zoë''s "gift" \ 東京 🎁\nsecond line','\n',char(10)),1798886338215000,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#8e76b232","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)"},"sequence":1,"at":1798886338204}]');
INSERT INTO owed_deliveries VALUES(29,'01a2d5fb-2e8d-77b1-911f-b88d913af6bc',1798886338189000,1798886338189000,NULL,1798886338200000,1798886338204000,NULL,1,5,0,'dead','controlled.book','',X'','entry-2','old-relay#8e76b232','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#8e76b232","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:78)\nat callHandler (/var/tmp/pin06/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/var/tmp/pin06/src/delivery/attempt_runner.ts:171:27)\nat <anonymous> (/var/tmp/pin06/src/delivery/attempt_runner.ts:157:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/var/tmp/pin06/src/delivery/attempt_runner.ts:131:20)\nat #startNext (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:261:18)\nat #dispatch (/var/tmp/pin06/src/delivery/scheduler/scheduler.ts:215:19)"},"sequence":1,"at":1798886338204}]');
INSERT INTO owed_deliveries VALUES(30,'01a2d5fb-2eaa-7364-8095-ebd78142895e',1798886338220000,1798886338220000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,'old-relay#779605c9',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(31,'01a2d5fb-2eaa-7364-8095-ebd78142895e',1798886338220000,1798886338220000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,'old-relay#779605c9',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(32,'01a2d5fb-2eaa-7364-8095-ebd78142895e',1798886338220000,1798886338220000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(33,'01a2d5fb-2eaf-7502-8224-8bf5c8467017',1798886338223000,1798886338223000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(34,'01a2d5fb-2eaf-7502-8224-8bf5c8467017',1798886338223000,1798886338223000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(35,'01a2d5fb-2eaf-7502-8224-8bf5c8467017',1798886338223000,1798886338223000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(36,'01a2d5fb-2eda-72a1-954d-391f79fed29f',1798886338267000,1798886338267000,NULL,1798886338271000,1798886338277000,NULL,1,5,0,'cancelled','controlled.welcome','',X'',NULL,'old-relay#91fd2010','The event was erased',NULL,NULL);
INSERT INTO owed_deliveries VALUES(37,'01a2d5fb-2ef9-75c6-af59-2a7e1fd63128',1798886338298000,1798886338298000,1798886341300000,1798886338299000,NULL,NULL,0,5,0,'pending','controlled.welcome','',X'',NULL,'old-relay',NULL,NULL,NULL);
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
INSERT INTO owed_receivers VALUES('blocked','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('cancelled','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('claimed','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('controlled.audit','offers','',1798886338137000);
INSERT INTO owed_receivers VALUES('controlled.book','ledger','',1798886338188000);
INSERT INTO owed_receivers VALUES('controlled.hooks','tenants','',1798886338221000);
INSERT INTO owed_receivers VALUES('controlled.in-paused-lane','refunds','',1798886338078000);
INSERT INTO owed_receivers VALUES('controlled.limited','refunds','',1798886338078000);
INSERT INTO owed_receivers VALUES('controlled.paused','refunds','',1798886338078000);
INSERT INTO owed_receivers VALUES('controlled.remind','offers','',1798886338137000);
INSERT INTO owed_receivers VALUES('controlled.welcome','tenants','',1798886338221000);
INSERT INTO owed_receivers VALUES('dead','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('failed','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('orphaned','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('pending','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('publish.unused','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('scheduled','app','',1798886337936000);
INSERT INTO owed_receivers VALUES('succeeded','app','',1798886337936000);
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
INSERT INTO owed_inbox VALUES(1,'billing','processed',1798886338041000,1798886338041000,NULL,NULL,1798886338041000,1,1,0,'processed','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(2,'billing','parked',1798886338052000,1798886338052936,NULL,NULL,NULL,1,5,0,'parked','order.placed',1,'customer-7',NULL,'Error: gateway timed out',X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}','[{"attempt":1,"outcome":"failed","durationMs":5,"worker":"consumer vm:9454#6db7eae8","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:42:55)\nat run (node:async_hooks:145:48)\nat <anonymous> (/var/tmp/pin06/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/pin06/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/pin06/src/consuming/execute.ts:180:26)\nat <anonymous> (/var/tmp/pin06/src/consuming/receive.ts:95:34)\nat async runScope (/var/tmp/pin06/src/firing/transaction.ts:220:26)\nat async <anonymous> (/var/tmp/pin06/src/firing/own_transaction.ts:68:28)\nat async holding (/var/tmp/pin06/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/var/tmp/pin06/src/storage/sqlite/storage.ts:82:32)\nat async commit (/var/tmp/pin06/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/var/tmp/pin06/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/var/tmp/pin06/src/consuming/execute.ts:104:18)\nat async inHandlerTransaction (/var/tmp/pin06/src/consuming/execute.ts:128:76)\nat async receiveInside (/var/tmp/pin06/src/consuming/receive.ts:85:21)\nat async processIncoming (/var/tmp/pin06/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1798886338052}]');
INSERT INTO owed_inbox VALUES(3,'billing','dead',1798886338057000,1798886338057000,NULL,NULL,1798886338057000,1,5,0,'dead','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":2,"worker":"consumer vm:9454#1a2a833d","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/var/tmp/pin06/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/pin06/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/pin06/src/consuming/execute.ts:180:26)\nat <anonymous> (/var/tmp/pin06/src/consuming/receive.ts:95:34)\nat async runScope (/var/tmp/pin06/src/firing/transaction.ts:220:26)\nat async <anonymous> (/var/tmp/pin06/src/firing/own_transaction.ts:68:28)\nat async holding (/var/tmp/pin06/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/var/tmp/pin06/src/storage/sqlite/storage.ts:82:32)\nat async commit (/var/tmp/pin06/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/var/tmp/pin06/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/var/tmp/pin06/src/consuming/execute.ts:104:18)\nat async inHandlerTransaction (/var/tmp/pin06/src/consuming/execute.ts:128:76)\nat async receiveInside (/var/tmp/pin06/src/consuming/receive.ts:85:21)\nat async processIncoming (/var/tmp/pin06/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1798886338057}]');
INSERT INTO owed_inbox VALUES(4,'billing','discarded',1798886338061000,1798886338061000,NULL,NULL,1798886338069000,1,5,0,'discarded','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":2,"worker":"consumer vm:9454#442195bf","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/var/tmp/pin06/tests/suite/compatibility/record.ts:41:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/var/tmp/pin06/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/var/tmp/pin06/src/consuming/timeout.ts:61:32)\nat runHandler (/var/tmp/pin06/src/consuming/execute.ts:180:26)\nat <anonymous> (/var/tmp/pin06/src/consuming/receive.ts:95:34)\nat async runScope (/var/tmp/pin06/src/firing/transaction.ts:220:26)\nat async <anonymous> (/var/tmp/pin06/src/firing/own_transaction.ts:68:28)\nat async holding (/var/tmp/pin06/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/var/tmp/pin06/src/storage/sqlite/storage.ts:82:32)\nat async commit (/var/tmp/pin06/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/var/tmp/pin06/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/var/tmp/pin06/src/consuming/execute.ts:104:18)\nat async inHandlerTransaction (/var/tmp/pin06/src/consuming/execute.ts:128:76)\nat async receiveInside (/var/tmp/pin06/src/consuming/receive.ts:85:21)\nat async processIncoming (/var/tmp/pin06/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1798886338061}]');
INSERT INTO owed_inbox VALUES(5,'billing','stale',1798886338063000,1798886338063000,NULL,NULL,1798886338064000,1,1,0,'stale','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(6,'billing','claimed',1798886338072000,1798886338072000,1798886338073000,1798886338072000,NULL,0,5,0,'claimed','order.placed',1,'customer-7','old-consumer',NULL,X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}',NULL);
INSERT INTO owed_inbox VALUES(7,'billing','01a2d5fb-2eda-72a1-954d-391f79fed29f',1798886338285000,1798886338285000,NULL,NULL,1798886338292000,1,5,0,'discarded','order.placed',1,NULL,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE IF NOT EXISTS "owed_ranks" (
  consumer text not null,
  key text not null,
  rank integer not null,
  message_id text not null,
  updated_at integer not null,
  primary key (consumer, key)
) strict, without rowid;
INSERT INTO owed_ranks VALUES('billing','customer-7',5,'processed',1798886338042000);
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
INSERT INTO owed_dead_messages VALUES(1,'billing','dead','order.placed',1,'customer-7','permanent','PermanentFailure: card declined',1,1798886338057000,1798886338057000,X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
CREATE TABLE IF NOT EXISTS "owed_consumers_seen" (
  consumer text not null,
  topic text not null,
  version integer not null,
  last_seen integer not null,
  primary key (consumer, topic, version)
) strict, without rowid;
INSERT INTO owed_consumers_seen VALUES('billing','order.placed',1,1798886338073000);
CREATE TABLE IF NOT EXISTS "owed_receiver_limits" (
  receiver_key text primary key,
  version integer not null,
  holders text not null,
  starts text not null
, expires_at_ms integer) strict;
INSERT INTO owed_receiver_limits VALUES('controlled.limited',1,'["21"]','[[4102444800000,1]]',NULL);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',546737285661556,'["30"]','[[4102444800000,1]]',4102448400000);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',2246222176474424,'["31"]','[[4102444800000,1]]',4102448400000);
CREATE TABLE IF NOT EXISTS "owed_pauses" (
  scope text not null,
  name text not null,
  version integer not null,
  state text not null,
  primary key (scope, name)
) strict;
INSERT INTO owed_pauses VALUES('receiver','controlled.paused',1,'{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1798886338083,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('lane','bulk',1,'{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1798886338093,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('receiver','controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',1,'{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1798886338226,"untilMs":null,"isResumed":false,"earlier":[]}');
CREATE TABLE IF NOT EXISTS "owed_heartbeats" (
  worker text primary key,
  seen_at integer not null,
  report text not null
) strict;
INSERT INTO owed_heartbeats VALUES('old-consumer#7a4edb95',1798886278307000,'{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.6.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[]}');
INSERT INTO owed_heartbeats VALUES('old-relay#ccd93710',4102444800000000,'{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.6.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"targetOutages":[],"heldTargets":[],"unhandled":[],"untakenTasks":[],"isPartial":false}');
CREATE TABLE IF NOT EXISTS "owed_declarations" (
  app text not null,
  kind text not null,
  name text not null,
  last_seen integer not null,
  definition text not null,
  primary key (app, kind, name)
) strict;
INSERT INTO owed_declarations VALUES('app','fires','67395c8d9c774c6c64b36c368f3a83a79de9c0aceb4f2c7774d5a742faf4b40b',1798886337941000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.placed","order.shipped"],"receivers":[{"key":"blocked","events":["order.placed"]},{"key":"cancelled","events":["order.placed"]},{"key":"claimed","events":["order.placed"]},{"key":"dead","events":["order.placed"]},{"key":"failed","events":["order.placed"]},{"key":"orphaned","events":["order.placed"]},{"key":"pending","events":["order.placed"]},{"key":"publish.unused","events":["order.shipped"]},{"key":"scheduled","events":["order.placed"]},{"key":"succeeded","events":["order.placed"]}]}');
INSERT INTO owed_declarations VALUES('app','ordered','blocked',1798886337941000,'{"onDead":"block"}');
INSERT INTO owed_declarations VALUES('refunds','fires','',1798886338081000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed_declarations VALUES('refunds','delivers','',1798886338101000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed_declarations VALUES('offers','delivers','',1798886338138000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed_declarations VALUES('offers','fires','',1798886338140000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed_declarations VALUES('ledger','fires','',1798886338191000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed_declarations VALUES('ledger','delivers','',1798886338193000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed_declarations VALUES('ledger','ordered','controlled.book',1798886338193000,'{"onDead":"continue"}');
INSERT INTO owed_declarations VALUES('tenants','fires','',1798886338225000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed_declarations VALUES('tenants','delivers','',1798886338230000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('owed_deliveries',37);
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
