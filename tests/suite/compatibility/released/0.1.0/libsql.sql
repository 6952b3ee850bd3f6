PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE IF NOT EXISTS "owed_migrations" (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict;
INSERT INTO owed_migrations VALUES(1,'tables','676fe7784fdf1bdbb186b55fcc2d438dd9a4368541ba2d477a7ffed2f06651c7',1798170028279000);
INSERT INTO owed_migrations VALUES(2,'ordered','3711ee381bc3f791cda232cf9c7487e7bc8589125888c8b5a263d044d8936386',1798170028279000);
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
INSERT INTO owed_events VALUES('01a2ab49-2961-7309-8b46-82d11d75309d','order.placed',1,'customer-7',NULL,'{"id":1,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798170028401000,'user:7',NULL,NULL,'01a2ab49-2928-7578-bd34-11f0f2fb2b9c',NULL,NULL,'order-1',NULL,NULL,NULL);
INSERT INTO owed_events VALUES('01a2ab49-29b5-74a4-bf95-5b6e5b00729d','order.placed',1,'customer-7',NULL,'{"id":2,"note":"Zoë''s \"gift\" \\ 東京 🎁\nsecond line"}',1580702706789000,1798170028469000,'user:7',NULL,NULL,'01a2ab49-2980-7717-a59f-d6f56199bd6b',NULL,NULL,'order-2',NULL,NULL,NULL);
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
  last_error text, passed_at integer,
  check ((completed_at is null) = (status in ('pending', 'failed')))
) strict;
INSERT INTO owed_deliveries VALUES(1,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028401000,1798170028401000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(2,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028401000,1798170028401000,1798170028910000,1798170028898000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL);
INSERT INTO owed_deliveries VALUES(3,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028776798,1798170028401000,NULL,1798170028650000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#b034ad3c','Error: gateway timed out',NULL);
INSERT INTO owed_deliveries VALUES(4,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028401000,1798170028401000,NULL,1798170028794000,1798170028802000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#9f76a4de',NULL,NULL);
INSERT INTO owed_deliveries VALUES(5,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028401000,1798170028401000,NULL,1798170028811000,1798170028813000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#bcc7a620','PermanentFailure: card declined',NULL);
INSERT INTO owed_deliveries VALUES(6,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028401000,1798170028401000,NULL,1798170028907000,1798170028911000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL);
INSERT INTO owed_deliveries VALUES(7,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028401000,1798170028401000,NULL,NULL,1798170028567000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL);
INSERT INTO owed_deliveries VALUES(8,'01a2ab49-2961-7309-8b46-82d11d75309d',1798170028401000,1798170028401000,NULL,1798170028821000,1798170028825000,NULL,1,5,0,'dead','blocked','',X'','customer-7','old-relay#6140512b','PermanentFailure: card declined',NULL);
INSERT INTO owed_deliveries VALUES(9,'01a2ab49-2961-7309-8b46-82d11d75309d',4102444800000000,1798170028401000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(10,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028470000,1798170028470000,NULL,NULL,NULL,NULL,0,5,0,'pending','pending','',X'',NULL,NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(11,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028470000,1798170028470000,1798170028910000,1798170028898000,NULL,NULL,0,5,0,'pending','claimed','',X'',NULL,'old-relay',NULL,NULL);
INSERT INTO owed_deliveries VALUES(12,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028844124,1798170028470000,NULL,1798170028827000,NULL,NULL,1,5,0,'failed','failed','',X'',NULL,'old-relay#b723b3d0','Error: gateway timed out',NULL);
INSERT INTO owed_deliveries VALUES(13,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028470000,1798170028470000,NULL,1798170028866000,1798170028877000,NULL,1,5,0,'succeeded','succeeded','',X'',NULL,'old-relay#0631524b',NULL,NULL);
INSERT INTO owed_deliveries VALUES(14,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028470000,1798170028470000,NULL,1798170028878000,1798170028895000,NULL,1,5,0,'dead','dead','',X'',NULL,'old-relay#e63bb30c','PermanentFailure: card declined',NULL);
INSERT INTO owed_deliveries VALUES(15,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028470000,1798170028470000,NULL,1798170028907000,1798170028911000,NULL,0,5,0,'orphaned','orphaned','',X'',NULL,'old-relay','receiver removed',NULL);
INSERT INTO owed_deliveries VALUES(16,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028470000,1798170028470000,NULL,NULL,1798170028567000,NULL,0,5,0,'cancelled','cancelled','',X'',NULL,NULL,'order withdrawn',NULL);
INSERT INTO owed_deliveries VALUES(17,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',1798170028470000,1798170028470000,NULL,NULL,NULL,NULL,0,5,0,'pending','blocked','',X'','customer-7',NULL,NULL,NULL);
INSERT INTO owed_deliveries VALUES(18,'01a2ab49-29b5-74a4-bf95-5b6e5b00729d',4102444800000000,1798170028470000,NULL,NULL,NULL,4102444800000000,0,5,0,'pending','scheduled','eu',X'4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb',NULL,NULL,NULL,NULL);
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
INSERT INTO owed_receivers VALUES('blocked','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('cancelled','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('claimed','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('dead','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('failed','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('orphaned','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('pending','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('publish.unused','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('scheduled','app','',1798170028416000);
INSERT INTO owed_receivers VALUES('succeeded','app','',1798170028416000);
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
  headers text,
  unique (consumer, message_id)
) strict;
INSERT INTO owed_inbox VALUES(1,'billing','processed',1798170028922000,1798170028922000,NULL,NULL,1798170028922000,1,1,0,'processed','order.placed',1,'customer-7',NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(2,'billing','parked',1798170028950000,1798170028950200,NULL,NULL,NULL,1,5,0,'parked','order.placed',1,'customer-7',NULL,'Error: gateway timed out',X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
INSERT INTO owed_inbox VALUES(3,'billing','dead',1798170028959000,1798170028959000,NULL,NULL,1798170028959000,1,5,0,'dead','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL);
INSERT INTO owed_inbox VALUES(4,'billing','discarded',1798170028972000,1798170028972000,NULL,NULL,1798170028981000,1,5,0,'discarded','order.placed',1,'customer-7',NULL,'PermanentFailure: card declined',NULL,NULL);
INSERT INTO owed_inbox VALUES(5,'billing','stale',1798170028976000,1798170028976000,NULL,NULL,1798170028976000,1,1,0,'stale','order.placed',1,'customer-7',NULL,NULL,NULL,NULL);
INSERT INTO owed_inbox VALUES(6,'billing','claimed',1798170029001000,1798170029001000,1798170029002000,1798170029001000,NULL,0,5,0,'claimed','order.placed',1,'customer-7','old-consumer',NULL,X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
CREATE TABLE IF NOT EXISTS "owed_ranks" (
  consumer text not null,
  key text not null,
  rank integer not null,
  message_id text not null,
  updated_at integer not null,
  primary key (consumer, key)
) strict, without rowid;
INSERT INTO owed_ranks VALUES('billing','customer-7',5,'processed',1798170028930000);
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
INSERT INTO owed_dead_messages VALUES(1,'billing','dead','order.placed',1,'customer-7','permanent','PermanentFailure: card declined',1,1798170028959000,1798170028959000,X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d','{"tenant":"acme"}');
CREATE TABLE IF NOT EXISTS "owed_consumers_seen" (
  consumer text not null,
  topic text not null,
  version integer not null,
  last_seen integer not null,
  primary key (consumer, topic, version)
) strict, without rowid;
INSERT INTO owed_consumers_seen VALUES('billing','order.placed',1,1798170029013000);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('owed_deliveries',18);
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
CREATE INDEX "owed_inbox_completed" on "owed_inbox" (completed_at) where completed_at is not null;
CREATE INDEX "owed_dead_messages_consumer" on "owed_dead_messages" (consumer, reason, died_at);
CREATE INDEX "owed_dead_messages_message" on "owed_dead_messages" (consumer, message_id);
CREATE INDEX "owed_deliveries_running" on "owed_deliveries" (receiver_key, order_key) where order_key is not null and leased_until is not null and completed_at is null;
CREATE INDEX "owed_deliveries_blocking" on "owed_deliveries" (receiver_key, order_key, id) where status = 'dead' and order_key is not null and passed_at is null;
COMMIT;
