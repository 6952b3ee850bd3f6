PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE IF NOT EXISTS "owed_migrations" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations VALUES(1,'tables','676fe7784fdf1bdbb186b55fcc2d438dd9a4368541ba2d477a7ffed2f06651c7',1799367633369000);
INSERT INTO owed_migrations VALUES(2,'ordered','3711ee381bc3f791cda232cf9c7487e7bc8589125888c8b5a263d044d8936386',1799367633370000);
CREATE TABLE IF NOT EXISTS "owed_migrations_additive" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations_additive VALUES(3,'receiver_limits','1482d11afa81ca84a211bba4f403a2c935a14d2bbae664360c881d7921554587',1799367633370000);
INSERT INTO owed_migrations_additive VALUES(4,'attempt_history','fad87218f9a3f20aca701796a7a8d8cff47b327707011246534f562432410ea7',1799367633371000);
INSERT INTO owed_migrations_additive VALUES(5,'pauses','9490da6bb5ac9d20a4d7e9036a649ffab5a011a2f4eb19d08728383031010505',1799367633371000);
INSERT INTO owed_migrations_additive VALUES(6,'inbox_prune','9fb3d5020465401cf6fbf471c773858b67fde543173d019563a8b16f443c6a55',1799367633372000);
INSERT INTO owed_migrations_additive VALUES(7,'targets','44d967b89797ff32e0ff25bf61e373c83462fec8d8304f1743d590659ebd1f69',1799367633372000);
INSERT INTO owed_migrations_additive VALUES(8,'heartbeats','b7cc9ce1cca242fca671b3fa2a149ac097e6070799c8f5c396ff0a4e88d24d06',1799367633373000);
INSERT INTO owed_migrations_additive VALUES(9,'latency_index','e80d8fa832c19df9162571c954dbce32dab2fc8a5d13c101cdb413e172c84f2c',1799367633373000);
INSERT INTO owed_migrations_additive VALUES(10,'declarations','828672cea60283d66eb719feac08e59000900e9e3a56d9d45a2c8074cbae2238',1799367633373000);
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
INSERT INTO owed_events VALUES('01a2f2ab-29e4-7189-a89e-f6384a1d17df','order.placed',1,'customer-7',NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1799367633383000,'user:7',NULL,NULL,'01a2f2ab-29e2-7686-b620-c50bd1b84c1e',NULL,NULL,'order-1',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-29eb-740a-862c-571f69ac513f','order.placed',1,'customer-7',NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1799367633388000,'user:7',NULL,NULL,'01a2f2ab-29e9-727e-92f1-d1edd089f8c0',NULL,NULL,'order-2',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2a4f-748f-8df9-53b65549cd79','order.refunded',1,NULL,NULL,'{"id":1,"note":""}',1799367633488000,1799367633488000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2a52-7394-b447-67186ab61113','order.refunded',1,NULL,NULL,'{"id":2,"note":""}',1799367633490000,1799367633490000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2a70-75a9-83e9-77856353473a','offer.made',1,'offer-1',NULL,'{"id":1,"note":""}',1799367633520000,1799367633520000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2a7c-74cf-8333-098f73593681','offer.made (erased)',1,'[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964',NULL,'null ',1799367633532000,1799367633532000,'[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-4000000000,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2a82-75e0-ad85-6b2210da0502','reminder.sent',1,NULL,NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1799367633540000,1799367633540000,NULL,NULL,NULL,'01a2f2ab-2a7c-74ce-aba2-1bd4a93a75bf','01a2f2ab-2a7c-74cf-8333-098f73593681',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2aa2-70b9-96ec-286bdba1578b','entry.posted',1,'entry-1',NULL,'{"id":1,"note":""}',1799367633571000,1799367633571000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2aa5-74ca-9d44-36e58053e6c7','entry.posted',1,'entry-2',NULL,'{"id":2,"note":""}',1799367633573000,1799367633573000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2abe-74c3-b080-46f1859014e4','parcel.returned',1,NULL,NULL,'{"id":1,"note":""}',1799367633599000,1799367633599000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2ad9-7510-93d6-ee3ecd0de698','parcel.lost',1,NULL,NULL,'{"id":1,"note":""}',1799367633626000,1799367633626000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2ae9-7158-93d8-d96384ecf27a','parcel.sent',1,NULL,NULL,'{"id":1,"note":""}',1799367633642000,1799367633642000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2b08-7762-92a9-09229a072956','parcel.sent',1,NULL,NULL,'{"id":2,"note":""}',1799367633672000,1799367633672000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2b3c-74f1-9119-488ae8ae1e60','parcel.sent',1,NULL,NULL,'{"id":3,"note":""}',1799367633724000,1799367633724000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2b49-71f9-83b8-f6494a02af9c','parcel.sent',1,NULL,NULL,'{"id":4,"note":""}',1799367633738000,1799367633738000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2b62-7595-b66a-ef8f84dec0c5','ticket.opened',1,NULL,NULL,'{"id":1,"note":""}',1799367633762000,1799367633762000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2b7b-7341-9d0f-4872f6f3343e','contact.changed',1,NULL,NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1799367633788000,1799367633788000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2b8d-7454-9d7e-5f6d1e98bf36','invoice.sent',1,NULL,NULL,'{"id":1,"note":""}',1799367633806000,1799367633806000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2b90-7252-aaee-390a8b9694e2','invoice.sent',1,NULL,NULL,'{"id":2,"note":""}',1799367633808000,1799367633808000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2bad-7576-98b5-d8dba34671d4','user.registered (erased)',1,NULL,NULL,'null ',1799367633837000,1799367633837000,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,-1,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2bc0-7019-b35c-5fdc0d9fad76','user.registered (erased)',1,'user-2',NULL,'null ',1799367633856000,1799367633856000,'user:2',NULL,NULL,NULL,NULL,NULL,NULL,NULL,-5000000000,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2bcf-7368-99a9-3cd648c4555a','sale.made',1,'till-1',NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1799367633873000,'user:7',NULL,NULL,'01a2f2ab-2bcd-7383-9ec2-ebb6c0a79bb8',NULL,NULL,'sale-1',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2f2ab-2bd2-762f-b810-fd8eaaf4ab0d','sale.made',1,'till-1',NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1799367633874000,'user:7',NULL,NULL,'01a2f2ab-2bd2-762e-954b-35d75653f731',NULL,NULL,'sale-2',NULL,NULL,NULL);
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
INSERT INTO owed_deliveries VALUES(1,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633383000,1799367633383000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(2,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633383000,1799367633383000,1799367633449000,1799367633445000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(3,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633408164,1799367633383000,NULL,1799367633401000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#4ac6fe26','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":1,"worker":"old-relay#4ac6fe26","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:49:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)"},"sequence":1,"at":1799367633408}]');
INSERT INTO owed_deliveries VALUES(4,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633383000,1799367633383000,NULL,1799367633411000,1799367633415000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#003dc87c',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(5,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633383000,1799367633383000,NULL,1799367633416000,1799367633420000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#c3f15102','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"old-relay#c3f15102","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)"},"sequence":1,"at":1799367633420}]');
INSERT INTO owed_deliveries VALUES(6,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633383000,1799367633383000,NULL,1799367633447000,1799367633450000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(7,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633383000,1799367633383000,NULL,NULL,1799367633394000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(8,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',1799367633383000,1799367633383000,NULL,1799367633424000,1799367633426000,NULL,1,5,0,'dead','blocked','',X'','customer-7','old-relay#4025cb18','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#4025cb18","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)"},"sequence":1,"at":1799367633426}]');
INSERT INTO owed_deliveries VALUES(9,'01a2f2ab-29e4-7189-a89e-f6384a1d17df',4102444800000000,1799367633383000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(10,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633388000,1799367633388000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(11,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633388000,1799367633388000,1799367633449000,1799367633445000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(12,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633432383,1799367633388000,NULL,1799367633428000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#58d67ab1','Error: gateway timed out',NULL,'[{"attempt":1,"outcome":"failed","durationMs":0,"worker":"old-relay#58d67ab1","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:49:55)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)"},"sequence":1,"at":1799367633432}]');
INSERT INTO owed_deliveries VALUES(13,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633388000,1799367633388000,NULL,1799367633434000,1799367633436000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#a9ce8ae2',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(14,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633388000,1799367633388000,NULL,1799367633438000,1799367633441000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#0385d93c','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#0385d93c","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:67:13)"},"sequence":1,"at":1799367633441}]');
INSERT INTO owed_deliveries VALUES(15,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633388000,1799367633388000,NULL,1799367633447000,1799367633450000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL,NULL);
INSERT INTO owed_deliveries VALUES(16,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633388000,1799367633388000,NULL,NULL,1799367633394000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL,NULL);
INSERT INTO owed_deliveries VALUES(17,'01a2f2ab-29eb-740a-862c-571f69ac513f',1799367633388000,1799367633388000,NULL,NULL,NULL,NULL,0,5,0,'pending','blocked','',X'','customer-7',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(18,'01a2f2ab-29eb-740a-862c-571f69ac513f',4102444800000000,1799367633388000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(19,'01a2f2ab-2a4f-748f-8df9-53b65549cd79',1799367633488000,1799367633488000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(20,'01a2f2ab-2a4f-748f-8df9-53b65549cd79',1799367633488000,1799367633488000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(21,'01a2f2ab-2a4f-748f-8df9-53b65549cd79',1799367633488000,1799367633488000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.limited','',X'',NULL,'old-relay#806de8b5',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(22,'01a2f2ab-2a52-7394-b447-67186ab61113',1799367633491000,1799367633491000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.paused','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(23,'01a2f2ab-2a52-7394-b447-67186ab61113',1799367633491000,1799367633491000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.in-paused-lane','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(24,'01a2f2ab-2a52-7394-b447-67186ab61113',1799367633491000,1799367633491000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.limited','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(25,'01a2f2ab-2a70-75a9-83e9-77856353473a',1799367633521000,1799367633521000,NULL,1799367633525000,1799367633528000,NULL,1,5,0,'cancelled','controlled.remind','',X'',NULL,'old-relay#e848f086',replace('NoLongerNeeded: Zoë''s "gift" \ 東京 🎁\nsecond line','\n',char(10)),NULL,NULL);
INSERT INTO owed_deliveries VALUES(26,'01a2f2ab-2a7c-74cf-8333-098f73593681',1799367633533000,1799367633533000,NULL,1799367633536000,1799367633554000,NULL,1,5,0,'succeeded','controlled.remind','',X'',NULL,'old-relay#66951cce',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(27,'01a2f2ab-2a82-75e0-ad85-6b2210da0502',1799367633540000,1799367633540000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.audit','',X'',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(28,'01a2f2ab-2aa2-70b9-96ec-286bdba1578b',1799367633571000,1799367633571000,NULL,1799367633579000,1799367633591000,NULL,1,5,0,'cancelled','controlled.book','',X'','entry-1','old-relay#1b01667a',replace('PermanentFailure: card declined\nDismissed: Zoë''s "gift" \ 東京 🎁\nsecond line','\n',char(10)),1799367633591000,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#1b01667a","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliverDue (/tmp/rel090/src/delivery/deliver_pending.ts:102:60)\nat async deliver (/tmp/rel090/src/delivery/deliver_pending.ts:90:24)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/rel090/tests/suite/compatibility/record.ts:156:26)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:96:9)"},"sequence":1,"at":1799367633582}]');
INSERT INTO owed_deliveries VALUES(29,'01a2f2ab-2aa5-74ca-9d44-36e58053e6c7',1799367633573000,1799367633573000,NULL,1799367633579000,1799367633582000,NULL,1,5,0,'dead','controlled.book','',X'','entry-2','old-relay#1b01667a','PermanentFailure: card declined',NULL,'[{"attempt":1,"outcome":"dead","durationMs":0,"worker":"old-relay#1b01667a","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliverDue (/tmp/rel090/src/delivery/deliver_pending.ts:102:60)\nat async deliver (/tmp/rel090/src/delivery/deliver_pending.ts:90:24)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async populateLedger (/tmp/rel090/tests/suite/compatibility/record.ts:156:26)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:96:9)"},"sequence":1,"at":1799367633582}]');
INSERT INTO owed_deliveries VALUES(30,'01a2f2ab-2abe-74c3-b080-46f1859014e4',1799367633599000,1799367633599000,NULL,1799367633609000,1799367633611000,NULL,1,5,0,'succeeded','controlled.insure','',X'',NULL,'old-relay#79c1c726',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(31,'01a2f2ab-2ad9-7510-93d6-ee3ecd0de698',1799367633626000,1799367633626000,NULL,NULL,1799367633634000,NULL,0,5,0,'cancelled','controlled.search','',X'',NULL,NULL,'parcel found',NULL,NULL);
INSERT INTO owed_deliveries VALUES(32,'01a2f2ab-2ae9-7158-93d8-d96384ecf27a',1799367633642000,1799367633642000,NULL,1799367633658000,1799367633660000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#f8833319',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(33,'01a2f2ab-2b08-7762-92a9-09229a072956',1799367633672000,1799367633672000,NULL,1799367633687000,1799367633690000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#7341a0d1',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(34,'01a2f2ab-2b3c-74f1-9119-488ae8ae1e60',1799367633725000,1799367633725000,NULL,1799367633747000,1799367633751000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#b43d795f',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(35,'01a2f2ab-2b49-71f9-83b8-f6494a02af9c',1799367633738000,1799367633738000,NULL,1799367633747000,1799367633751000,NULL,1,5,0,'succeeded','controlled.label','',X'',NULL,'old-relay#b43d795f',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(36,'01a2f2ab-2b49-71f9-83b8-f6494a02af9c',1799367633738000,1799367633738000,NULL,1799367633747000,1799367633751000,NULL,1,5,0,'succeeded','controlled.track','',X'',NULL,'old-relay#b43d795f',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(37,'01a2f2ab-2b49-71f9-83b8-f6494a02af9c',1799367633738000,1799367633738000,NULL,1799367633747000,1799367633751000,NULL,1,5,0,'succeeded','controlled.archive','',X'',NULL,'old-relay#b43d795f',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(38,'01a2f2ab-2b49-71f9-83b8-f6494a02af9c',1799367633738000,1799367633738000,NULL,1799367633747000,1799367633751000,NULL,1,5,0,'succeeded','controlled.notify','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,'old-relay#b43d795f',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(39,'01a2f2ab-2b62-7595-b66a-ef8f84dec0c5',1799367633762000,1799367633762000,NULL,1799367633774000,1799367633776000,NULL,1,5,0,'succeeded','controlled.assign','',X'',NULL,'old-relay#817ec154',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(40,'01a2f2ab-2b7b-7341-9d0f-4872f6f3343e',1799372164688858,1799367633788000,NULL,1799367633797000,NULL,NULL,0,5,0,'failed','controlled.sync','',X'',NULL,'old-relay#38c7a82d','RetryAfter: asked to be retried after 3600 seconds',NULL,'[{"attempt":1,"outcome":"deferred","durationMs":1,"worker":"old-relay#38c7a82d","error":{"name":"RetryAfter","message":"asked to be retried after 3600 seconds","stack":"at <anonymous> (/tmp/rel090/tests/suite/compatibility/record.ts:220:15)\nat run (node:async_hooks:145:78)\nat callHandler (/tmp/rel090/src/delivery/executor/call_handler.ts:25:29)\nat #callAndRecord (/tmp/rel090/src/delivery/attempt_runner.ts:173:27)\nat <anonymous> (/tmp/rel090/src/delivery/attempt_runner.ts:159:18)\nat runInAsyncScope (node:async_hooks:210:23)\nat start (/tmp/rel090/src/delivery/attempt_runner.ts:133:20)\nat #startNext (/tmp/rel090/src/delivery/scheduler/scheduler.ts:260:18)\nat #dispatch (/tmp/rel090/src/delivery/scheduler/scheduler.ts:216:19)\nat #enqueue (/tmp/rel090/src/delivery/scheduler/scheduler.ts:173:20)\nat async deliverDue (/tmp/rel090/src/delivery/deliver_pending.ts:102:60)\nat async deliver (/tmp/rel090/src/delivery/deliver_pending.ts:90:24)\nat async withHousekeeping (/tmp/rel090/src/firing/keep_alive.ts:44:18)\nat async runPass (/tmp/rel090/tests/suite/compatibility/record.ts:171:9)\nat async populateDeferral (/tmp/rel090/tests/suite/compatibility/record.ts:223:9)\nat async populate (/tmp/rel090/tests/suite/compatibility/record.ts:100:9)"},"sequence":1,"at":1799367633800}]');
INSERT INTO owed_deliveries VALUES(41,'01a2f2ab-2b8d-7454-9d7e-5f6d1e98bf36',1799367633806000,1799367633806000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,'old-relay#cea31e44',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(42,'01a2f2ab-2b8d-7454-9d7e-5f6d1e98bf36',1799367633806000,1799367633806000,NULL,4102444800000000,4102444800000000,NULL,1,5,0,'succeeded','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,'old-relay#cea31e44',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(43,'01a2f2ab-2b8d-7454-9d7e-5f6d1e98bf36',1799367633806000,1799367633806000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(44,'01a2f2ab-2b90-7252-aaee-390a8b9694e2',1799367633808000,1799367633808000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(45,'01a2f2ab-2b90-7252-aaee-390a8b9694e2',1799367633808000,1799367633808000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','globex',X'5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(46,'01a2f2ab-2b90-7252-aaee-390a8b9694e2',1799367633808000,1799367633808000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.hooks','Zoë''s "東京"',X'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(47,'01a2f2ab-2bad-7576-98b5-d8dba34671d4',1799367633837000,1799367633837000,NULL,1799367633840000,1799367633844000,NULL,1,5,0,'cancelled','controlled.welcome','',X'',NULL,'old-relay#df01fda5','The event was erased',NULL,NULL);
INSERT INTO owed_deliveries VALUES(48,'01a2f2ab-2bc0-7019-b35c-5fdc0d9fad76',1799367633856000,1799367633856000,1799367636858000,1799367633858000,NULL,NULL,0,5,0,'pending','controlled.welcome','',X'',NULL,'old-relay',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(49,'01a2f2ab-2bcf-7368-99a9-3cd648c4555a',1799367633873000,1799367633873000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.receipt','',X'','till-1',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(50,'01a2f2ab-2bd2-762f-b810-fd8eaaf4ab0d',1799367633874000,1799367633874000,NULL,NULL,NULL,NULL,0,5,0,'pending','controlled.receipt','',X'','till-1',NULL,NULL,NULL,NULL);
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
INSERT INTO owed_receivers VALUES('blocked','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('cancelled','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('claimed','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('controlled.acknowledge','helpdesk','',1799367633772000);
INSERT INTO owed_receivers VALUES('controlled.archive','depot','',1799367633739000);
INSERT INTO owed_receivers VALUES('controlled.assign','helpdesk','',1799367633772000);
INSERT INTO owed_receivers VALUES('controlled.audit','offers','',1799367633533000);
INSERT INTO owed_receivers VALUES('controlled.book','ledger','',1799367633572000);
INSERT INTO owed_receivers VALUES('controlled.customs','depot','',1799367633739000);
INSERT INTO owed_receivers VALUES('controlled.hooks','tenants','',1799367633807000);
INSERT INTO owed_receivers VALUES('controlled.in-paused-lane','refunds','',1799367633489000);
INSERT INTO owed_receivers VALUES('controlled.insure','insurer','',1799367633600000);
INSERT INTO owed_receivers VALUES('controlled.label','depot','',1799367633739000);
INSERT INTO owed_receivers VALUES('controlled.limited','refunds','',1799367633489000);
INSERT INTO owed_receivers VALUES('controlled.notify','depot','',1799367633739000);
INSERT INTO owed_receivers VALUES('controlled.paused','refunds','',1799367633489000);
INSERT INTO owed_receivers VALUES('controlled.receipt','till','',1799367633880000);
INSERT INTO owed_receivers VALUES('controlled.remind','offers','',1799367633533000);
INSERT INTO owed_receivers VALUES('controlled.restock','depot','',1799367633617000);
INSERT INTO owed_receivers VALUES('controlled.search','depot','',1799367633627000);
INSERT INTO owed_receivers VALUES('controlled.sync','crm','',1799367633789000);
INSERT INTO owed_receivers VALUES('controlled.track','depot','',1799367633739000);
INSERT INTO owed_receivers VALUES('controlled.welcome','tenants','',1799367633807000);
INSERT INTO owed_receivers VALUES('dead','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('failed','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('orphaned','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('pending','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('publish.unused','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('scheduled','app','',1799367633386000);
INSERT INTO owed_receivers VALUES('succeeded','app','',1799367633386000);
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
INSERT INTO owed_inbox VALUES(1,'billing','processed',1799367633457000,1799367633457000,NULL,NULL,1799367633457000,1,1,0,'processed','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(2,'billing','parked',1799367633466000,1799367633466807,NULL,NULL,NULL,1,5,0,'parked','order.placed',1,'customer-7',NULL,'Error: gateway timed out',X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}','[{"attempt":1,"outcome":"failed","durationMs":4,"worker":"consumer vm:12913#2230be97","error":{"name":"Error","message":"gateway timed out","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:49:55)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/rel090/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/rel090/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/rel090/src/consuming/execute.ts:182:26)\nat <anonymous> (/tmp/rel090/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/rel090/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/rel090/src/firing/own_transaction.ts:68:28)\nat async holding (/tmp/rel090/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/tmp/rel090/src/storage/sqlite/storage.ts:82:32)\nat async commit (/tmp/rel090/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/tmp/rel090/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/tmp/rel090/src/consuming/execute.ts:106:34)\nat async inHandlerTransaction (/tmp/rel090/src/consuming/execute.ts:130:76)\nat async receiveInside (/tmp/rel090/src/consuming/receive.ts:85:21)\nat async processIncoming (/tmp/rel090/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1799367633466}]');
INSERT INTO owed_inbox VALUES(3,'billing','dead',1799367633472000,1799367633472000,NULL,NULL,1799367633472000,1,5,0,'dead','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":2,"worker":"consumer vm:12913#d1fc634c","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/rel090/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/rel090/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/rel090/src/consuming/execute.ts:182:26)\nat <anonymous> (/tmp/rel090/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/rel090/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/rel090/src/firing/own_transaction.ts:68:28)\nat async holding (/tmp/rel090/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/tmp/rel090/src/storage/sqlite/storage.ts:82:32)\nat async commit (/tmp/rel090/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/tmp/rel090/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/tmp/rel090/src/consuming/execute.ts:106:34)\nat async inHandlerTransaction (/tmp/rel090/src/consuming/execute.ts:130:76)\nat async receiveInside (/tmp/rel090/src/consuming/receive.ts:85:21)\nat async processIncoming (/tmp/rel090/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1799367633472}]');
INSERT INTO owed_inbox VALUES(4,'billing','discarded',1799367633476000,1799367633476000,NULL,NULL,1799367633482000,1,5,0,'discarded','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL,'[{"attempt":1,"outcome":"dead","durationMs":1,"worker":"consumer vm:12913#48e6cb09","error":{"name":"PermanentFailure","message":"card declined","stack":"at failAs (/tmp/rel090/tests/suite/compatibility/record.ts:48:67)\nat run (node:async_hooks:145:48)\nat <anonymous> (/tmp/rel090/src/consuming/timeout.ts:55:26)\nat runWithTimeout (/tmp/rel090/src/consuming/timeout.ts:61:32)\nat runHandler (/tmp/rel090/src/consuming/execute.ts:182:26)\nat <anonymous> (/tmp/rel090/src/consuming/receive.ts:95:34)\nat async runScope (/tmp/rel090/src/firing/transaction.ts:226:26)\nat async <anonymous> (/tmp/rel090/src/firing/own_transaction.ts:68:28)\nat async holding (/tmp/rel090/src/storage/sqlite/connection/write_queue.ts:88:33)\nat async transaction (/tmp/rel090/src/storage/sqlite/storage.ts:82:32)\nat async commit (/tmp/rel090/src/firing/own_transaction.ts:65:31)\nat async commitAndFollowUp (/tmp/rel090/src/firing/own_transaction.ts:38:35)\nat async inTransaction (/tmp/rel090/src/consuming/execute.ts:106:34)\nat async inHandlerTransaction (/tmp/rel090/src/consuming/execute.ts:130:76)\nat async receiveInside (/tmp/rel090/src/consuming/receive.ts:85:21)\nat async processIncoming (/tmp/rel090/src/consuming/receive.ts:71:78)"},"sequence":1,"at":1799367633476}]');
INSERT INTO owed_inbox VALUES(5,'billing','stale',1799367633478000,1799367633478000,NULL,NULL,1799367633478000,1,1,0,'stale','order.placed',1,'customer-7',NULL,NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(6,'billing','claimed',1799367633484000,1799367633484000,1799367633485000,1799367633484000,NULL,0,5,0,'claimed','order.placed',1,'customer-7','old-consumer',NULL,X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}',NULL);
INSERT INTO owed_inbox VALUES(7,'billing','01a2f2ab-2bad-7576-98b5-d8dba34671d4',1799367633849000,1799367633849000,NULL,NULL,1799367633853000,1,5,0,'discarded','order.placed',1,NULL,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE IF NOT EXISTS "owed_ranks" (
  consumer text not null,
  key text not null,
  rank integer not null,
  message_id text not null,
  updated_at integer not null,
  primary key (consumer, key)
) strict, without rowid;
INSERT INTO owed_ranks VALUES('billing','customer-7',5,'processed',1799367633458000);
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
INSERT INTO owed_dead_messages VALUES(1,'billing','dead','order.placed',1,'customer-7','permanent','PermanentFailure: card declined',1,1799367633472000,1799367633472000,X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
CREATE TABLE IF NOT EXISTS "owed_consumers_seen" (
  consumer text not null,
  topic text not null,
  version integer not null,
  last_seen integer not null,
  primary key (consumer, topic, version)
) strict, without rowid;
INSERT INTO owed_consumers_seen VALUES('billing','order.placed',1,1799367633485000);
CREATE TABLE IF NOT EXISTS "owed_receiver_limits" (
  receiver_key text primary key,
  version integer not null,
  holders text not null,
  starts text not null
, expires_at_ms integer) strict;
INSERT INTO owed_receiver_limits VALUES('controlled.limited',1,'["21"]','[[4102444800000,1]]',NULL);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757',1377986614345599,'["41"]','[[4102444800000,1]]',4102448400000);
INSERT INTO owed_receiver_limits VALUES('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f',1717914153717982,'["42"]','[[4102444800000,1]]',4102448400000);
CREATE TABLE IF NOT EXISTS "owed_pauses" (
  scope text not null,
  name text not null,
  version integer not null,
  state text not null,
  primary key (scope, name)
) strict;
INSERT INTO owed_pauses VALUES('receiver','controlled.paused',1,'{"receivers":["controlled.paused"],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":"user:7","sinceMs":1799367633493,"untilMs":null,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('lane','bulk',1,'{"receivers":["controlled.in-paused-lane"],"reason":null,"actor":null,"sinceMs":1799367633500,"untilMs":4102531200000,"isResumed":false,"earlier":[]}');
INSERT INTO owed_pauses VALUES('receiver','controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9',1,'{"target":{"receiverKey":"controlled.hooks","name":"Zoë''s \"東京\""},"receivers":[],"reason":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line","actor":null,"sinceMs":1799367633810,"untilMs":null,"isResumed":false,"earlier":[]}');
CREATE TABLE IF NOT EXISTS "owed_heartbeats" (
  worker text primary key,
  seen_at integer not null,
  report text not null
) strict;
INSERT INTO owed_heartbeats VALUES('old-consumer#66b1eabb',1799367573862000,'{"kind":"consumer","host":"vm","app":"tenants","release":"","version":"0.9.0","slots":10,"busySlots":0,"consumer":"billing","topics":["order.placed"],"outages":[],"staleStatements":[]}');
INSERT INTO owed_heartbeats VALUES('old-relay#7e3f9971',4102444800000000,'{"kind":"relay","host":"vm","app":"tenants","release":"","version":"0.9.0","slots":10,"busySlots":0,"publishing":0,"lanes":["default"],"receivers":["controlled.hooks","controlled.welcome"],"receiverCount":2,"running":[],"isMonitoring":true,"waits":[],"suspended":[],"suspensions":[],"outages":[],"targetOutages":[],"heldTargets":[],"unhandled":[],"staleStatements":["controlled.welcome"],"untakenTasks":[],"isPartial":false}');
CREATE TABLE IF NOT EXISTS "owed_declarations" (
  app text not null,
  kind text not null,
  name text not null,
  last_seen integer not null,
  definition text not null,
  primary key (app, kind, name)
) strict;
INSERT INTO owed_declarations VALUES('app','fires','67395c8d9c774c6c64b36c368f3a83a79de9c0aceb4f2c7774d5a742faf4b40b',1799367633390000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.placed","order.shipped"],"receivers":[{"key":"blocked","events":["order.placed"]},{"key":"cancelled","events":["order.placed"]},{"key":"claimed","events":["order.placed"]},{"key":"dead","events":["order.placed"]},{"key":"failed","events":["order.placed"]},{"key":"orphaned","events":["order.placed"]},{"key":"pending","events":["order.placed"]},{"key":"publish.unused","events":["order.shipped"]},{"key":"scheduled","events":["order.placed"]},{"key":"succeeded","events":["order.placed"]}]}');
INSERT INTO owed_declarations VALUES('app','event fires 67395c8d9c774c6c','order.placed',1799367633390000,'{}');
INSERT INTO owed_declarations VALUES('app','event fires 67395c8d9c774c6c','order.shipped',1799367633390000,'{}');
INSERT INTO owed_declarations VALUES('app','ordered','blocked',1799367633390000,'{"onDead":"block"}');
INSERT INTO owed_declarations VALUES('app','route','689e9bd36c6f0d559ef09674676135894139d84785f105a5c3821eac1436af6c',1799367633390000,'{"eventName":"order.placed","receiverKeys":["blocked","cancelled","claimed","dead","failed","orphaned","pending","scheduled","succeeded"],"variants":[{"key":"scheduled","mode":"targets"}]}');
INSERT INTO owed_declarations VALUES('app','route','1e0d37fe5384f948de6dcc98829080fe67a50317ee9c092e2352c78b03b00b8b',1799367633390000,'{"eventName":"order.shipped","receiverKeys":["publish.unused"]}');
INSERT INTO owed_declarations VALUES('refunds','fires','',1799367633492000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed_declarations VALUES('refunds','event fires','order.refunded',1799367633492000,'{}');
INSERT INTO owed_declarations VALUES('refunds','route','0001fcb364080adc3dcc8ef20f0595cf6d94b90101b5fe6efa0892280f77f27d',1799367633492000,'{"eventName":"order.refunded","receiverKeys":["controlled.in-paused-lane","controlled.limited","controlled.paused"]}');
INSERT INTO owed_declarations VALUES('refunds','delivers','',1799367633505000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["order.refunded"],"receivers":[{"key":"controlled.in-paused-lane","events":["order.refunded"]},{"key":"controlled.limited","events":["order.refunded"]},{"key":"controlled.paused","events":["order.refunded"]}]}');
INSERT INTO owed_declarations VALUES('refunds','event delivers','order.refunded',1799367633505000,'{}');
INSERT INTO owed_declarations VALUES('refunds','listing','35a98cf26bd73e4ba4bfeda50c9eca3d30b3a279d0163d1cd159b21e871231e1',1799367633505000,'{"receiverKey":"controlled.in-paused-lane","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed_declarations VALUES('refunds','listing','caff49aa7008ba3174a388c162c661e8a1e1f341e1c1518154725219093c5a5b',1799367633505000,'{"receiverKey":"controlled.limited","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed_declarations VALUES('refunds','listing','62734292ef12c475271221635210fd9f93744fee7100efd706d8a696cee00036',1799367633505000,'{"receiverKey":"controlled.paused","eventName":"order.refunded","hasTargets":false}');
INSERT INTO owed_declarations VALUES('refunds','missed events','',1799367633518000,'{"searchedTo":"01a2f2ab-2a6c-0000-0000-000000000000","rereadTo":"01a2f274-3bec-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('offers','delivers','',1799367633535000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed_declarations VALUES('offers','event delivers','offer.made',1799367633523000,'{}');
INSERT INTO owed_declarations VALUES('offers','event delivers','reminder.sent',1799367633523000,'{}');
INSERT INTO owed_declarations VALUES('offers','listing','f65884c964a421e6023a660baedcfb887e6b7a6dd3a90cee07768492d4bf8983',1799367633523000,'{"receiverKey":"controlled.audit","eventName":"reminder.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('offers','listing','def0f61a36f54929cac988387d8154050872ddc2260f54de261053d57e9b8af7',1799367633523000,'{"receiverKey":"controlled.remind","eventName":"offer.made","hasTargets":false}');
INSERT INTO owed_declarations VALUES('offers','fires','',1799367633536000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["offer.made","reminder.sent"],"receivers":[{"key":"controlled.audit","events":["reminder.sent"]},{"key":"controlled.remind","events":["offer.made"]}]}');
INSERT INTO owed_declarations VALUES('offers','event fires','offer.made',1799367633525000,'{}');
INSERT INTO owed_declarations VALUES('offers','event fires','reminder.sent',1799367633525000,'{}');
INSERT INTO owed_declarations VALUES('offers','route','e357f5369f790a1430c7a4279e514d55354768f9b15f81152b040fe32b8aa2ad',1799367633536000,'{"eventName":"offer.made","receiverKeys":["controlled.remind"]}');
INSERT INTO owed_declarations VALUES('offers','route','d2e39a7b52f142cb002c2d478a7f05d5a76d62cc2866b0b1a65c836362444960',1799367633536000,'{"eventName":"reminder.sent","receiverKeys":["controlled.audit"]}');
INSERT INTO owed_declarations VALUES('offers','missed events','',1799367633557000,'{"searchedTo":"01a2f2ab-2a94-0000-0000-000000000000","rereadTo":"01a2f274-3c14-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('ledger','fires','',1799367633574000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed_declarations VALUES('ledger','event fires','entry.posted',1799367633574000,'{}');
INSERT INTO owed_declarations VALUES('ledger','ordered','controlled.book',1799367633575000,'{"onDead":"continue"}');
INSERT INTO owed_declarations VALUES('ledger','route','b05948aa1f1b558bd727eb6150fd189d05dbb1dc3b9bb7baa1daa152d6beca83',1799367633574000,'{"eventName":"entry.posted","receiverKeys":["controlled.book"]}');
INSERT INTO owed_declarations VALUES('ledger','delivers','',1799367633575000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["entry.posted"],"receivers":[{"key":"controlled.book","events":["entry.posted"]}]}');
INSERT INTO owed_declarations VALUES('ledger','event delivers','entry.posted',1799367633575000,'{}');
INSERT INTO owed_declarations VALUES('ledger','listing','3fbfe6917f9f936429ca3c6de3b7a80ef0b8da7c846770d135f0d88065fa6de9',1799367633575000,'{"receiverKey":"controlled.book","eventName":"entry.posted","hasTargets":false}');
INSERT INTO owed_declarations VALUES('ledger','missed events','',1799367633587000,'{"searchedTo":"01a2f2ab-2ab2-0000-0000-000000000000","rereadTo":"01a2f274-3c32-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('insurer','fires','',1799367633601000,'{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed_declarations VALUES('insurer','event fires','parcel.lost',1799367633601000,'{}');
INSERT INTO owed_declarations VALUES('insurer','event fires','parcel.returned',1799367633601000,'{}');
INSERT INTO owed_declarations VALUES('insurer','route','4d4abc6dd48921fae54b4623d4953faec2ba4f76952372d6916832bfed11e4cd',1799367633601000,'{"eventName":"parcel.lost","receiverKeys":["controlled.insure"]}');
INSERT INTO owed_declarations VALUES('insurer','route','9f0dc2c1429f35f3908b2627161ee86a89aab1fc16c8f4b757259dcfba813fb7',1799367633601000,'{"eventName":"parcel.returned","receiverKeys":["controlled.insure"]}');
INSERT INTO owed_declarations VALUES('insurer','delivers','',1799367633608000,'{"retentionMs":86400000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.lost","parcel.returned"],"receivers":[{"key":"controlled.insure","events":["parcel.lost","parcel.returned"]}]}');
INSERT INTO owed_declarations VALUES('insurer','event delivers','parcel.lost',1799367633608000,'{}');
INSERT INTO owed_declarations VALUES('insurer','event delivers','parcel.returned',1799367633608000,'{}');
INSERT INTO owed_declarations VALUES('insurer','listing','b149f3f6a2176167d1c3d1b7894a608ed25919b898624e9d25fd8cc65be109ce',1799367633608000,'{"receiverKey":"controlled.insure","eventName":"parcel.lost","hasTargets":false}');
INSERT INTO owed_declarations VALUES('insurer','listing','f5815ce88ae33bae1828ad957eaf01c648c836882be2b40383d81712b1c0f4e1',1799367633608000,'{"receiverKey":"controlled.insure","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed_declarations VALUES('insurer','missed events','',1799367633615000,'{"searchedTo":"01a2f2ab-2acd-0000-0000-000000000000","rereadTo":"01a2f274-3c4d-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('depot','delivers','',1799367633686000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed_declarations VALUES('depot','event delivers','parcel.returned',1799367633618000,'{}');
INSERT INTO owed_declarations VALUES('depot','listing','d591dda024ce96e83784794a6d1c7897baa35ef681088e1ad67d4eccf10e6ba2',1799367633618000,'{"receiverKey":"controlled.restock","eventName":"parcel.returned","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','fires','',1799367633740000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["parcel.sent"],"receivers":[{"key":"controlled.archive","events":["parcel.sent"]},{"key":"controlled.customs","events":["parcel.sent"]},{"key":"controlled.label","events":["parcel.sent"]},{"key":"controlled.notify","events":["parcel.sent"]},{"key":"controlled.track","events":["parcel.sent"]}]}');
INSERT INTO owed_declarations VALUES('depot','event fires','parcel.lost',1799367633628000,'{}');
INSERT INTO owed_declarations VALUES('depot','route','b1b6fcd63595ea4963f54a6ac2269f3b1e72c9b59294bac115f83e596e08ed36',1799367633628000,'{"eventName":"parcel.lost","receiverKeys":["controlled.search"]}');
INSERT INTO owed_declarations VALUES('depot','event fires','parcel.sent',1799367633644000,'{}');
INSERT INTO owed_declarations VALUES('depot','route','9a4efe37b7a29fa59ea2d27a24dea689f2bdee2771629777aa19b5169396c3bb',1799367633644000,'{"eventName":"parcel.sent","receiverKeys":["controlled.label"]}');
INSERT INTO owed_declarations VALUES('depot','event delivers','parcel.sent',1799367633653000,'{}');
INSERT INTO owed_declarations VALUES('depot','listing','4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a',1799367633653000,'{"receiverKey":"controlled.archive","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','deletes successes','controlled.archive',1799367633653000,'{}');
INSERT INTO owed_declarations VALUES('depot','listing','c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8',1799367633657000,'{"receiverKey":"controlled.customs","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed_declarations VALUES('depot','listing','cbd4f68bba89b81d91a71e6f2160cee28679744df6d639002eae975301c6676c',1799367633657000,'{"receiverKey":"controlled.label","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','listing','b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3',1799367633657000,'{"receiverKey":"controlled.notify","eventName":"parcel.sent","hasTargets":true}');
INSERT INTO owed_declarations VALUES('depot','listing','3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d',1799367633657000,'{"receiverKey":"controlled.track","eventName":"parcel.sent","hasTargets":false}');
INSERT INTO owed_declarations VALUES('depot','missed events','',1799367633706000,'{"searchedTo":"01a2f2ab-2b1d-0000-0000-000000000000","rereadTo":"01a2f274-3c9d-0000-0000-000000000000","gaps":{"3a3ab0c0c9823acd9a3ac94c0ba1c196c92e7b0fb7d130a653b6e8fe55200e3d 1799367633657000 certain":{"above":"01a2f2ab-2b08-0000-0000-000000000000","below":"01a2f2ab-2b09-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"4d0bca5739eb4361afb9191ffd513016af97e8a5d24ea825303ace330e876c0a 1799367633653000 deleted successes":{"above":"01a2f2ab-2b08-0000-0000-000000000000","below":"01a2f2ab-2b09-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"b1624f4502d5eb0a6cd439020e98094bb73462609a86238b7a05b592ff0e5de3 1799367633657000 no targets":{"above":"01a2f2ab-2b08-0000-0000-000000000000","below":"01a2f2ab-2b09-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]},"c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8 1799367633657000 no targets":{"above":"01a2f2ab-2b08-0000-0000-000000000000","below":"01a2f2ab-2b09-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.label","hasTargets":false}]}}}');
INSERT INTO owed_declarations VALUES('depot','backfilled','c11092461c5e3928e1ae84cb0e58d6b353afe6a48d5d20e0a0682495d4b2c6f8',1799367633718000,'{"upTo":"01a2f2ab-2b08-7762-92a9-09229a072956"}');
INSERT INTO owed_declarations VALUES('depot','route','837a46970ef984085a1da55b10fb0639c5ba8bad08827fb946e6abfcf4c7b200',1799367633740000,'{"eventName":"parcel.sent","receiverKeys":["controlled.archive","controlled.customs","controlled.label","controlled.notify","controlled.track"],"variants":[{"key":"controlled.customs","mode":"targets"},{"key":"controlled.notify","mode":"targets"}]}');
INSERT INTO owed_declarations VALUES('helpdesk','delivers','',1799367633774000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["ticket.opened"],"receivers":[{"key":"controlled.acknowledge","events":["ticket.opened"]},{"key":"controlled.assign","events":["ticket.opened"]}]}');
INSERT INTO owed_declarations VALUES('helpdesk','event delivers','ticket.opened',1799367633755000,'{}');
INSERT INTO owed_declarations VALUES('helpdesk','listing','dff88bcfd71ebfe4bd582a741eb0fd68cdc2469d6e159d2a88cec3be9187c379',1799367633755000,'{"receiverKey":"controlled.acknowledge","eventName":"ticket.opened","hasTargets":false}');
INSERT INTO owed_declarations VALUES('helpdesk','listing','a6d1290352859d629e94e2c20e8fe8c089e4cef908044468e82b2e9908fd1554',1799367633755000,'{"receiverKey":"controlled.assign","eventName":"ticket.opened","hasTargets":false}');
INSERT INTO owed_declarations VALUES('helpdesk','fires','',1799367633766000,'{"retentionMs":1728000000000,"isRetentionSet":true,"keepsEvents":false,"events":["ticket.opened"],"receivers":[{"key":"controlled.assign","events":["ticket.opened"]}]}');
INSERT INTO owed_declarations VALUES('helpdesk','event fires','ticket.opened',1799367633766000,'{}');
INSERT INTO owed_declarations VALUES('helpdesk','route','e5e4b5016c2dd69eb476b38fb6c894cca2ea24e53c0796aaf93f98a196427422',1799367633766000,'{"eventName":"ticket.opened","receiverKeys":["controlled.assign"],"variants":[{"key":"controlled.acknowledge","mode":"on-commit"}]}');
INSERT INTO owed_declarations VALUES('helpdesk','missed events','',1799367633781000,'{"searchedTo":"01a2f2ab-2b72-0000-0000-000000000000","rereadTo":"01a2f274-3cf2-0000-0000-000000000000","gaps":{"dff88bcfd71ebfe4bd582a741eb0fd68cdc2469d6e159d2a88cec3be9187c379 1799367633755000 certain":{"above":"01a2f2ab-2b62-0000-0000-000000000000","below":"01a2f2ab-2b63-0000-0000-000000000000","count":1,"isPartial":false,"recipients":[{"key":"controlled.assign","hasTargets":false}]}}}');
INSERT INTO owed_declarations VALUES('crm','fires','',1799367633790000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["contact.changed"],"receivers":[{"key":"controlled.sync","events":["contact.changed"]}]}');
INSERT INTO owed_declarations VALUES('crm','event fires','contact.changed',1799367633790000,'{}');
INSERT INTO owed_declarations VALUES('crm','route','e828e223c31b9d9d61a4136ec352fbb81d8eb55e5b353539d73123108128b873',1799367633790000,'{"eventName":"contact.changed","receiverKeys":["controlled.sync"]}');
INSERT INTO owed_declarations VALUES('crm','delivers','',1799367633796000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["contact.changed"],"receivers":[{"key":"controlled.sync","events":["contact.changed"]}]}');
INSERT INTO owed_declarations VALUES('crm','event delivers','contact.changed',1799367633796000,'{}');
INSERT INTO owed_declarations VALUES('crm','listing','ca11afa6a5701f7f0774691160fbbd8bfa7277f5952a354a24dcb971a181d786',1799367633796000,'{"receiverKey":"controlled.sync","eventName":"contact.changed","hasTargets":false}');
INSERT INTO owed_declarations VALUES('crm','missed events','',1799367633804000,'{"searchedTo":"01a2f2ab-2b8b-0000-0000-000000000000","rereadTo":"01a2f274-3d0b-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('tenants','fires','',1799367633809000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed_declarations VALUES('tenants','event fires','invoice.sent',1799367633809000,'{}');
INSERT INTO owed_declarations VALUES('tenants','event fires','user.registered',1799367633809000,'{}');
INSERT INTO owed_declarations VALUES('tenants','route','12b7367edc291f4edbbd0d651258c2a9299f7bf71042443fd9822ffd4792260d',1799367633809000,'{"eventName":"invoice.sent","receiverKeys":["controlled.hooks"],"variants":[{"key":"controlled.hooks","mode":"targets"}]}');
INSERT INTO owed_declarations VALUES('tenants','route','cfafb8532d9dd963455525e5078f61b2177ef0afdff108c155897fdd7e1bfb5c',1799367633809000,'{"eventName":"user.registered","receiverKeys":["controlled.welcome"]}');
INSERT INTO owed_declarations VALUES('tenants','delivers','',1799367633813000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["invoice.sent","user.registered"],"receivers":[{"key":"controlled.hooks","events":["invoice.sent"]},{"key":"controlled.welcome","events":["user.registered"]}]}');
INSERT INTO owed_declarations VALUES('tenants','event delivers','invoice.sent',1799367633813000,'{}');
INSERT INTO owed_declarations VALUES('tenants','event delivers','user.registered',1799367633813000,'{}');
INSERT INTO owed_declarations VALUES('tenants','listing','a07295b0ac9a755c745f793d3e7a15de5624828182fe0c688a51ff991d1d4b2f',1799367633813000,'{"receiverKey":"controlled.hooks","eventName":"invoice.sent","hasTargets":true}');
INSERT INTO owed_declarations VALUES('tenants','listing','43f42c34ab3e178a290ec1ef5dfa668da2fd8efe3892477ee4f4d5124704c91a',1799367633813000,'{"receiverKey":"controlled.welcome","eventName":"user.registered","hasTargets":false}');
INSERT INTO owed_declarations VALUES('tenants','missed events','',1799367633835000,'{"searchedTo":"01a2f2ab-2baa-0000-0000-000000000000","rereadTo":"01a2f274-3d2a-0000-0000-000000000000","gaps":{}}');
INSERT INTO owed_declarations VALUES('till','fires','',1799367633882000,'{"retentionMs":7776000000,"isRetentionSet":false,"keepsEvents":true,"events":["sale.made"],"receivers":[{"key":"controlled.receipt","events":["sale.made"]}]}');
INSERT INTO owed_declarations VALUES('till','event fires','sale.made',1799367633882000,'{}');
INSERT INTO owed_declarations VALUES('till','ordered','controlled.receipt',1799367633882000,'{"onDead":"continue"}');
INSERT INTO owed_declarations VALUES('till','route','c4dcbee8c9cda2c000d3eeb7fba6afc5140c5803a3e7c8b54dcdc98fd8cd28ff',1799367633882000,'{"eventName":"sale.made","receiverKeys":["controlled.receipt"]}');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('owed_deliveries',50);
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
