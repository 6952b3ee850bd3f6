SET foreign_key_checks = 0;
CREATE TABLE `owed_consumers_seen` (
  `consumer` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `topic` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `version` int NOT NULL,
  `last_seen` bigint NOT NULL,
  PRIMARY KEY (`consumer`,`topic`,`version`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_consumers_seen (`consumer`, `topic`, `version`, `last_seen`) VALUES ('billing', 'order.placed', 1, 1798739210851289);
CREATE TABLE `owed_dead_messages` (
  `id` bigint NOT NULL AUTO_INCREMENT,
  `consumer` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `message_id` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `topic` text COLLATE utf8mb4_0900_bin,
  `version` int DEFAULT NULL,
  `key` text COLLATE utf8mb4_0900_bin,
  `reason` varchar(32) COLLATE utf8mb4_0900_bin NOT NULL,
  `error` mediumtext COLLATE utf8mb4_0900_bin,
  `attempts` int NOT NULL,
  `received_at` bigint NOT NULL,
  `died_at` bigint NOT NULL,
  `body` longblob,
  `headers` longtext COLLATE utf8mb4_0900_bin,
  PRIMARY KEY (`id`),
  KEY `consumer` (`consumer`,`reason`,`died_at`),
  KEY `message` (`message_id`,`consumer`)
) ENGINE=InnoDB AUTO_INCREMENT=4 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_dead_messages (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `reason`, `error`, `attempts`, `received_at`, `died_at`, `body`, `headers`) VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, 1798739210784700, 1798739210784700, X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{\"tenant\":\"acme\"}');
CREATE TABLE `owed_dedupe_keys` (
  `digest` binary(32) NOT NULL,
  `slot` varbinary(40) NOT NULL,
  `event_id` varchar(36) COLLATE utf8mb4_0900_bin NOT NULL,
  PRIMARY KEY (`digest`,`slot`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_dedupe_keys (`digest`, `slot`, `event_id`) VALUES (X'45c09654f2a1ed0143fab2736b45cc7f6689650770fc332c396041bc0ca31f02', X'01', '01a2cd36-3047-7783-8429-e04d7c691e75');
INSERT INTO owed_dedupe_keys (`digest`, `slot`, `event_id`) VALUES (X'd66b950bc6ca80a58862304e695378513e9c54b438f1aac0074fe4644f8bb1d7', X'01', '01a2cd36-3087-71fb-88b2-2e6c27c60bbd');
CREATE TABLE `owed_deliveries` (
  `id` bigint NOT NULL AUTO_INCREMENT,
  `event_id` varchar(36) COLLATE utf8mb4_0900_bin NOT NULL,
  `receiver_key` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `target` longtext COLLATE utf8mb4_0900_bin NOT NULL,
  `target_digest` varchar(64) COLLATE utf8mb4_0900_bin NOT NULL,
  `order_key` varchar(320) COLLATE utf8mb4_0900_bin DEFAULT NULL,
  `status` varchar(9) COLLATE utf8mb4_0900_bin NOT NULL DEFAULT 'pending',
  `attempts` int NOT NULL DEFAULT '0',
  `max_attempts` int NOT NULL,
  `lapses` int NOT NULL DEFAULT '0',
  `available_at` bigint NOT NULL,
  `owed_since` bigint NOT NULL,
  `due_at` bigint DEFAULT NULL,
  `claimed_by` text COLLATE utf8mb4_0900_bin,
  `claimed_at` bigint DEFAULT NULL,
  `leased_until` bigint DEFAULT NULL,
  `completed_at` bigint DEFAULT NULL,
  `passed_at` bigint DEFAULT NULL,
  `last_error` mediumtext COLLATE utf8mb4_0900_bin,
  `failures` mediumtext COLLATE utf8mb4_0900_bin,
  `phase` varchar(9) COLLATE utf8mb4_0900_bin GENERATED ALWAYS AS (if((`completed_at` is null),_utf8mb4'owed',`status`)) STORED,
  `queue_at` bigint GENERATED ALWAYS AS (if((`completed_at` is null),`available_at`,if((`status` = _utf8mb4'succeeded'),`completed_at`,0))) STORED,
  `order_phase` varchar(8) COLLATE utf8mb4_0900_bin GENERATED ALWAYS AS ((case when (`order_key` is null) then NULL when (`completed_at` is null) then _utf8mb4'owed' when ((`status` = _utf8mb4'dead') and (`passed_at` is null)) then _utf8mb4'blocking' end)) STORED,
  `queue_key` varchar(320) COLLATE utf8mb4_0900_bin GENERATED ALWAYS AS (if((`order_phase` is null),NULL,`order_key`)) STORED,
  `is_waiting` tinyint GENERATED ALWAYS AS (((`order_key` is null) or (`leased_until` is null))) STORED,
  `owed_target` varchar(64) COLLATE utf8mb4_0900_bin GENERATED ALWAYS AS (if(((`completed_at` is null) and (`target_digest` <> _utf8mb4'')),`target_digest`,NULL)) STORED,
  `target_at` bigint GENERATED ALWAYS AS (if(((`completed_at` is null) and (`target_digest` <> _utf8mb4'')),`available_at`,NULL)) STORED,
  `target_key` varchar(320) COLLATE utf8mb4_0900_bin GENERATED ALWAYS AS (if((`owed_target` is null),NULL,`order_key`)) STORED,
  PRIMARY KEY (`id`),
  KEY `event` (`event_id`),
  KEY `queue` (`phase`,`receiver_key`,`queue_at`,`id`),
  KEY `ordered` (`order_phase`,`receiver_key`,`queue_key`,`is_waiting`,`id`),
  KEY `target` (`receiver_key`,`owed_target`,`target_at`,`id`),
  KEY `target_ordered` (`receiver_key`,`owed_target`,`target_key`)
) ENGINE=InnoDB AUTO_INCREMENT=48 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (1, '01a2cd36-3047-7783-8429-e04d7c691e75', 'pending', '', '', NULL, 'pending', 0, 5, 0, 1798739210330488, 1798739210330488, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (2, '01a2cd36-3047-7783-8429-e04d7c691e75', 'claimed', '', '', NULL, 'pending', 0, 5, 0, 1798739210330488, 1798739210330488, NULL, 'old-relay', 1798739210717446, 1798739210724236, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (3, '01a2cd36-3047-7783-8429-e04d7c691e75', 'failed', '', '', NULL, 'failed', 1, 5, 0, 1798739210457779, 1798739210330488, NULL, 'old-relay#ac235b06', 1798739210438859, NULL, NULL, NULL, 'Error: gateway timed out', '[{\"attempt\":1,\"outcome\":\"failed\",\"durationMs\":1,\"worker\":\"old-relay#ac235b06\",\"error\":{\"name\":\"Error\",\"message\":\"gateway timed out\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\\nat run (node:async_hooks:144:29)\\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)\"},\"sequence\":1,\"at\":1798739210457}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (4, '01a2cd36-3047-7783-8429-e04d7c691e75', 'succeeded', '', '', NULL, 'succeeded', 1, 5, 0, 1798739210330488, 1798739210330488, NULL, 'old-relay#a700d628', 1798739210468406, NULL, 1798739210477970, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (5, '01a2cd36-3047-7783-8429-e04d7c691e75', 'dead', '', '', NULL, 'dead', 1, 5, 0, 1798739210330488, 1798739210330488, NULL, 'old-relay#8c0e6811', 1798739210484605, NULL, 1798739210493823, NULL, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":0,\"worker\":\"old-relay#8c0e6811\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\\nat run (node:async_hooks:144:29)\\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)\"},\"sequence\":1,\"at\":1798739210493}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (6, '01a2cd36-3047-7783-8429-e04d7c691e75', 'orphaned', '', '', NULL, 'orphaned', 0, 5, 0, 1798739210330488, 1798739210330488, NULL, 'old-relay', 1798739210730076, NULL, 1798739210735595, NULL, 'receiver removed', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (7, '01a2cd36-3047-7783-8429-e04d7c691e75', 'cancelled', '', '', NULL, 'cancelled', 0, 5, 0, 1798739210330488, 1798739210330488, NULL, NULL, NULL, NULL, 1798739210408936, NULL, 'order withdrawn', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (8, '01a2cd36-3047-7783-8429-e04d7c691e75', 'blocked', '', '', 'customer-7', 'dead', 1, 5, 0, 1798739210330488, 1798739210330488, NULL, 'old-relay#8b4c2490', 1798739210523301, NULL, 1798739210573024, NULL, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":1,\"worker\":\"old-relay#8b4c2490\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\\nat run (node:async_hooks:144:29)\\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)\"},\"sequence\":1,\"at\":1798739210573}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (9, '01a2cd36-3047-7783-8429-e04d7c691e75', 'scheduled', 'eu', '4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, 'pending', 0, 5, 0, 4102444800000000, 1798739210330488, 4102444800000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (16, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'pending', '', '', NULL, 'pending', 0, 5, 0, 1798739210383771, 1798739210383771, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (17, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'claimed', '', '', NULL, 'pending', 0, 5, 0, 1798739210383771, 1798739210383771, NULL, 'old-relay', 1798739210717446, 1798739210724236, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (18, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'failed', '', '', NULL, 'failed', 1, 5, 0, 1798739210619854, 1798739210383771, NULL, 'old-relay#5b5f7ed3', 1798739210597188, NULL, NULL, NULL, 'Error: gateway timed out', '[{\"attempt\":1,\"outcome\":\"failed\",\"durationMs\":0,\"worker\":\"old-relay#5b5f7ed3\",\"error\":{\"name\":\"Error\",\"message\":\"gateway timed out\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\\nat run (node:async_hooks:144:29)\\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)\"},\"sequence\":1,\"at\":1798739210619}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (19, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'succeeded', '', '', NULL, 'succeeded', 1, 5, 0, 1798739210383771, 1798739210383771, NULL, 'old-relay#9a87a065', 1798739210642677, NULL, 1798739210663739, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (20, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'dead', '', '', NULL, 'dead', 1, 5, 0, 1798739210383771, 1798739210383771, NULL, 'old-relay#4b80fe14', 1798739210679122, NULL, 1798739210692557, NULL, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":0,\"worker\":\"old-relay#4b80fe14\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\\nat run (node:async_hooks:144:29)\\nat callHandler (/var/tmp/release-rec/src/delivery/executor/call_handler.ts:23:29)\\nat #callAndRecord (/var/tmp/release-rec/src/delivery/attempt_runner.ts:169:27)\\nat <anonymous> (/var/tmp/release-rec/src/delivery/attempt_runner.ts:155:18)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat start (/var/tmp/release-rec/src/delivery/attempt_runner.ts:129:20)\\nat #startNext (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:254:18)\\nat #dispatch (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:214:19)\\nat #enqueue (/var/tmp/release-rec/src/delivery/scheduler/scheduler.ts:171:20)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:59:13)\"},\"sequence\":1,\"at\":1798739210692}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (21, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'orphaned', '', '', NULL, 'orphaned', 0, 5, 0, 1798739210383771, 1798739210383771, NULL, 'old-relay', 1798739210730076, NULL, 1798739210735595, NULL, 'receiver removed', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (22, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'cancelled', '', '', NULL, 'cancelled', 0, 5, 0, 1798739210383771, 1798739210383771, NULL, NULL, NULL, NULL, 1798739210408936, NULL, 'order withdrawn', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (23, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'blocked', '', '', 'customer-7', 'pending', 0, 5, 0, 1798739210383771, 1798739210383771, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (24, '01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'scheduled', 'eu', '4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, 'pending', 0, 5, 0, 4102444800000000, 1798739210383771, 4102444800000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (31, '01a2cd36-326c-74a4-b8d4-bef7140855fc', 'controlled.paused', '', '', NULL, 'pending', 0, 5, 0, 1798739210860674, 1798739210860674, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (32, '01a2cd36-326c-74a4-b8d4-bef7140855fc', 'controlled.in-paused-lane', '', '', NULL, 'pending', 0, 5, 0, 1798739210860674, 1798739210860674, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (33, '01a2cd36-326c-74a4-b8d4-bef7140855fc', 'controlled.limited', '', '', NULL, 'succeeded', 1, 5, 0, 1798739210860674, 1798739210860674, NULL, 'old-relay#68eb051e', 4102444800000000, NULL, 4102444800000000, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (34, '01a2cd36-327a-7753-89fb-08d5a195a6f8', 'controlled.paused', '', '', NULL, 'pending', 0, 5, 0, 1798739210874717, 1798739210874717, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (35, '01a2cd36-327a-7753-89fb-08d5a195a6f8', 'controlled.in-paused-lane', '', '', NULL, 'pending', 0, 5, 0, 1798739210874717, 1798739210874717, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (36, '01a2cd36-327a-7753-89fb-08d5a195a6f8', 'controlled.limited', '', '', NULL, 'pending', 0, 5, 0, 1798739210874717, 1798739210874717, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (37, '01a2cd36-32fa-72aa-8db0-f3c7b19194f4', 'controlled.remind', '', '', NULL, 'cancelled', 1, 5, 0, 1798739211002759, 1798739211002759, NULL, 'old-relay#152ed5d6', 1798739211013752, NULL, 1798739211026328, NULL, 'NoLongerNeeded: Zoë\'s \"gift\" \\ 東京 🎁\nsecond line', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (38, '01a2cd36-3326-75ee-957e-7ae482158d75', 'controlled.remind', '', '', NULL, 'succeeded', 1, 5, 0, 1798739211049444, 1798739211049444, NULL, 'old-relay#18a2207a', 1798739211070316, NULL, 1798739211132803, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (39, '01a2cd36-3348-77d9-b2b2-dbaacd19249e', 'controlled.audit', '', '', NULL, 'pending', 0, 5, 0, 1798739211080752, 1798739211080752, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (40, '01a2cd36-33b5-739d-8d6a-54f1fda27ad3', 'controlled.hooks', 'acme', '822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'succeeded', 1, 5, 0, 1798739211190491, 1798739211190491, NULL, 'old-relay#47a9811f', 4102444800000000, NULL, 4102444800000000, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (41, '01a2cd36-33b5-739d-8d6a-54f1fda27ad3', 'controlled.hooks', 'globex', '5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'succeeded', 1, 5, 0, 1798739211190491, 1798739211190491, NULL, 'old-relay#47a9811f', 4102444800000000, NULL, 4102444800000000, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (42, '01a2cd36-33b5-739d-8d6a-54f1fda27ad3', 'controlled.hooks', 'Zoë\'s \"東京\"', 'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, 'pending', 0, 5, 0, 1798739211190491, 1798739211190491, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (43, '01a2cd36-33bb-72c9-b690-61dd43e331d3', 'controlled.hooks', 'acme', '822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'pending', 0, 5, 0, 1798739211196562, 1798739211196562, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (44, '01a2cd36-33bb-72c9-b690-61dd43e331d3', 'controlled.hooks', 'globex', '5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'pending', 0, 5, 0, 1798739211196562, 1798739211196562, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (45, '01a2cd36-33bb-72c9-b690-61dd43e331d3', 'controlled.hooks', 'Zoë\'s \"東京\"', 'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, 'pending', 0, 5, 0, 1798739211196562, 1798739211196562, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (46, '01a2cd36-340e-73bd-a43e-d2d0f5c828de', 'controlled.welcome', '', '', NULL, 'cancelled', 1, 5, 0, 1798739211281182, 1798739211281182, NULL, 'old-relay#cf415e04', 1798739211290341, NULL, 1798739211302532, NULL, 'The event was erased', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (47, '01a2cd36-3471-70a8-afab-3c27b0a4a014', 'controlled.welcome', '', '', NULL, 'pending', 0, 5, 0, 1798739211379747, 1798739211379747, NULL, 'old-relay', 1798739211384855, 1798739214386999, NULL, NULL, NULL, NULL);
CREATE TABLE `owed_events` (
  `id` varchar(36) COLLATE utf8mb4_0900_bin NOT NULL,
  `name` varchar(300) COLLATE utf8mb4_0900_bin NOT NULL,
  `version` int NOT NULL,
  `key` text COLLATE utf8mb4_0900_bin,
  `topic` text COLLATE utf8mb4_0900_bin,
  `payload` longtext COLLATE utf8mb4_0900_bin NOT NULL,
  `occurred_at` bigint NOT NULL,
  `recorded_at` bigint NOT NULL,
  `actor` text COLLATE utf8mb4_0900_bin,
  `actor_label` text COLLATE utf8mb4_0900_bin,
  `scope` longtext COLLATE utf8mb4_0900_bin,
  `correlation_id` varchar(255) COLLATE utf8mb4_0900_bin DEFAULT NULL,
  `causation_id` varchar(255) COLLATE utf8mb4_0900_bin DEFAULT NULL,
  `trace` longtext COLLATE utf8mb4_0900_bin,
  `dedupe_key` text COLLATE utf8mb4_0900_bin,
  `suppressed_reason` longtext COLLATE utf8mb4_0900_bin,
  `retention_seconds` bigint DEFAULT NULL,
  `delete_when` varchar(9) COLLATE utf8mb4_0900_bin DEFAULT NULL,
  `payload_bytes` int unsigned GENERATED ALWAYS AS (length(`payload`)) STORED,
  `has_retention` tinyint GENERATED ALWAYS AS ((`retention_seconds` is not null)) STORED,
  `expires_at` bigint GENERATED ALWAYS AS ((`recorded_at` + (least(coalesce(`retention_seconds`,0),1000000000000) * 1000000))) STORED,
  PRIMARY KEY (`id`),
  KEY `correlation` (`correlation_id`),
  KEY `causation` (`causation_id`),
  KEY `retention` (`has_retention`,`expires_at`),
  KEY `policy` (`delete_when`,`recorded_at`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-3047-7783-8429-e04d7c691e75', 'order.placed', 1, 'customer-7', NULL, '{\"id\":1,\"note\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\"}', 1580702706789000, 1798739210330488, 'user:7', NULL, NULL, '01a2cd36-3040-76fe-b686-bc3db78d84fa', NULL, NULL, 'order-1', NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-3087-71fb-88b2-2e6c27c60bbd', 'order.placed', 1, 'customer-7', NULL, '{\"id\":2,\"note\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\"}', 1580702706789000, 1798739210383771, 'user:7', NULL, NULL, '01a2cd36-306b-71b6-b7dc-065930dfae7a', NULL, NULL, 'order-2', NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-326c-74a4-b8d4-bef7140855fc', 'order.refunded', 1, NULL, NULL, '{\"id\":1,\"note\":\"\"}', 1798739210860674, 1798739210860674, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-327a-7753-89fb-08d5a195a6f8', 'order.refunded', 1, NULL, NULL, '{\"id\":2,\"note\":\"\"}', 1798739210874717, 1798739210874717, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-32fa-72aa-8db0-f3c7b19194f4', 'offer.made', 1, 'offer-1', NULL, '{\"id\":1,\"note\":\"\"}', 1798739211002759, 1798739211002759, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-3326-75ee-957e-7ae482158d75', 'offer.made (erased)', 1, '[erased] 9a2b5bda38a01131e1e9b6794d36bf8f038d18b1b8cca4122c4d211f54b08964', NULL, 'null ', 1798739211049444, 1798739211049444, '[erased] 5ecb4f39e5e4c141aa081ab0553353c61a9059ebf1b3e0330507a22960e090ae', NULL, NULL, NULL, NULL, NULL, NULL, NULL, -4000000000, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-3348-77d9-b2b2-dbaacd19249e', 'reminder.sent', 1, NULL, NULL, '{\"id\":2,\"note\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\"}', 1798739211080752, 1798739211080752, NULL, NULL, NULL, '01a2cd36-331e-7174-97c6-584e7fed823a', '01a2cd36-3326-75ee-957e-7ae482158d75', NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-33b5-739d-8d6a-54f1fda27ad3', 'invoice.sent', 1, NULL, NULL, '{\"id\":1,\"note\":\"\"}', 1798739211190491, 1798739211190491, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-33bb-72c9-b690-61dd43e331d3', 'invoice.sent', 1, NULL, NULL, '{\"id\":2,\"note\":\"\"}', 1798739211196562, 1798739211196562, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-340e-73bd-a43e-d2d0f5c828de', 'user.registered (erased)', 1, NULL, NULL, 'null ', 1798739211281182, 1798739211281182, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, -1, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2cd36-3471-70a8-afab-3c27b0a4a014', 'user.registered (erased)', 1, 'user-2', NULL, 'null ', 1798739211379747, 1798739211379747, 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, -5000000000, NULL);
CREATE TABLE `owed_heartbeats` (
  `worker` varchar(700) COLLATE utf8mb4_0900_bin NOT NULL,
  `seen_at` bigint NOT NULL,
  `report` longtext COLLATE utf8mb4_0900_bin NOT NULL,
  PRIMARY KEY (`worker`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_heartbeats (`worker`, `seen_at`, `report`) VALUES ('old-consumer#3189de15', 1798739151413000, '{\"kind\":\"consumer\",\"host\":\"vm\",\"app\":\"tenants\",\"release\":\"\",\"version\":\"0.5.0\",\"slots\":10,\"busySlots\":0,\"consumer\":\"billing\",\"topics\":[\"order.placed\"],\"outages\":[]}');
INSERT INTO owed_heartbeats (`worker`, `seen_at`, `report`) VALUES ('old-relay#e3cd1361', 4102444800000000, '{\"kind\":\"relay\",\"host\":\"vm\",\"app\":\"tenants\",\"release\":\"\",\"version\":\"0.5.0\",\"slots\":10,\"busySlots\":0,\"publishing\":0,\"lanes\":[\"default\"],\"receivers\":[\"controlled.hooks\",\"controlled.welcome\"],\"receiverCount\":2,\"running\":[],\"isMonitoring\":true,\"waits\":[],\"suspended\":[],\"suspensions\":[],\"outages\":[],\"heldTargets\":[],\"isPartial\":false}');
CREATE TABLE `owed_inbox` (
  `id` bigint NOT NULL AUTO_INCREMENT,
  `consumer` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `message_id` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `topic` text COLLATE utf8mb4_0900_bin,
  `version` int DEFAULT NULL,
  `key` text COLLATE utf8mb4_0900_bin,
  `status` varchar(9) COLLATE utf8mb4_0900_bin NOT NULL,
  `attempts` int NOT NULL DEFAULT '0',
  `max_attempts` int NOT NULL,
  `lapses` int NOT NULL DEFAULT '0',
  `received_at` bigint NOT NULL,
  `available_at` bigint NOT NULL,
  `claimed_by` text COLLATE utf8mb4_0900_bin,
  `claimed_at` bigint DEFAULT NULL,
  `leased_until` bigint DEFAULT NULL,
  `completed_at` bigint DEFAULT NULL,
  `last_error` mediumtext COLLATE utf8mb4_0900_bin,
  `failures` mediumtext COLLATE utf8mb4_0900_bin,
  `body` longblob,
  `headers` longtext COLLATE utf8mb4_0900_bin,
  `phase` varchar(8) COLLATE utf8mb4_0900_bin GENERATED ALWAYS AS (if((`completed_at` is null),_utf8mb4'owed',if((`status` = _utf8mb4'dead'),_utf8mb4'dead',_utf8mb4'finished'))) STORED,
  `queue_at` bigint GENERATED ALWAYS AS (coalesce(`completed_at`,`available_at`)) STORED,
  PRIMARY KEY (`id`),
  UNIQUE KEY `message` (`message_id`,`consumer`),
  KEY `queue` (`phase`,`consumer`,`queue_at`,`id`)
) ENGINE=InnoDB AUTO_INCREMENT=12 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (1, 'billing', 'processed', 'order.placed', 1, 'customer-7', 'processed', 1, 1, 0, 1798739210749503, 1798739210749503, NULL, NULL, NULL, 1798739210749503, NULL, NULL, NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (3, 'billing', 'parked', 'order.placed', 1, 'customer-7', 'parked', 1, 5, 0, 1798739210771045, 1798739210771343, NULL, NULL, NULL, NULL, 'Error: gateway timed out', '[{\"attempt\":1,\"outcome\":\"failed\",\"durationMs\":11,\"worker\":\"consumer vm:9888#289b496f\",\"error\":{\"name\":\"Error\",\"message\":\"gateway timed out\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:41:55)\\nat run (node:async_hooks:144:29)\\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\\nat async run (/var/tmp/release-rec/src/storage/mysql/transaction.ts:67:28)\\nat async commit (/var/tmp/release-rec/src/firing/own_transaction.ts:44:31)\\nat async ownTransaction (/var/tmp/release-rec/src/firing/own_transaction.ts:19:35)\\nat async inHandlerTransaction (/var/tmp/release-rec/src/consuming/execute.ts:112:76)\\nat async receiveInside (/var/tmp/release-rec/src/consuming/receive.ts:84:21)\\nat async processIncoming (/var/tmp/release-rec/src/consuming/receive.ts:71:78)\\nat async receiveMessage (/var/tmp/release-rec/src/consuming/receive_message.ts:62:18)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:71:72)\\nat processTicksAndRejections (native:7:39)\"},\"sequence\":1,\"at\":1798739210771}]', X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{\"tenant\":\"acme\"}');
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (5, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'dead', 1, 5, 0, 1798739210784700, 1798739210784700, NULL, NULL, NULL, 1798739210784700, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":7,\"worker\":\"consumer vm:9888#dfdddcd0\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\\nat run (node:async_hooks:144:29)\\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\\nat async run (/var/tmp/release-rec/src/storage/mysql/transaction.ts:67:28)\\nat async commit (/var/tmp/release-rec/src/firing/own_transaction.ts:44:31)\\nat async ownTransaction (/var/tmp/release-rec/src/firing/own_transaction.ts:19:35)\\nat async inHandlerTransaction (/var/tmp/release-rec/src/consuming/execute.ts:112:76)\\nat async receiveInside (/var/tmp/release-rec/src/consuming/receive.ts:84:21)\\nat async processIncoming (/var/tmp/release-rec/src/consuming/receive.ts:71:78)\\nat async receiveMessage (/var/tmp/release-rec/src/consuming/receive_message.ts:62:18)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:71:72)\\nat processTicksAndRejections (native:7:39)\"},\"sequence\":1,\"at\":1798739210784}]', NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (7, 'billing', 'discarded', 'order.placed', 1, 'customer-7', 'discarded', 1, 5, 0, 1798739210799072, 1798739210799072, NULL, NULL, NULL, 1798739210830288, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":7,\"worker\":\"consumer vm:9888#38f2d6cb\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/release-rec/tests/suite/compatibility/record.ts:40:67)\\nat run (node:async_hooks:144:29)\\nat <anonymous> (/var/tmp/release-rec/src/consuming/timeout.ts:55:26)\\nat runWithTimeout (/var/tmp/release-rec/src/consuming/timeout.ts:61:32)\\nat runHandler (/var/tmp/release-rec/src/consuming/execute.ts:162:9)\\nat <anonymous> (/var/tmp/release-rec/src/consuming/receive.ts:94:34)\\nat async runScope (/var/tmp/release-rec/src/firing/transaction.ts:218:26)\\nat async <anonymous> (/var/tmp/release-rec/src/firing/own_transaction.ts:46:28)\\nat async run (/var/tmp/release-rec/src/storage/mysql/transaction.ts:67:28)\\nat async commit (/var/tmp/release-rec/src/firing/own_transaction.ts:44:31)\\nat async ownTransaction (/var/tmp/release-rec/src/firing/own_transaction.ts:19:35)\\nat async inHandlerTransaction (/var/tmp/release-rec/src/consuming/execute.ts:112:76)\\nat async receiveInside (/var/tmp/release-rec/src/consuming/receive.ts:84:21)\\nat async processIncoming (/var/tmp/release-rec/src/consuming/receive.ts:71:78)\\nat async receiveMessage (/var/tmp/release-rec/src/consuming/receive_message.ts:62:18)\\nat async populate (/var/tmp/release-rec/tests/suite/compatibility/record.ts:71:72)\\nat processTicksAndRejections (native:7:39)\"},\"sequence\":1,\"at\":1798739210799}]', NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (8, 'billing', 'stale', 'order.placed', 1, 'customer-7', 'stale', 1, 1, 0, 1798739210813842, 1798739210813842, NULL, NULL, NULL, 1798739210816107, NULL, NULL, NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (9, 'billing', 'claimed', 'order.placed', 1, 'customer-7', 'claimed', 0, 5, 0, 1798739210841115, 1798739210841115, 'old-consumer', 1798739210841115, 1798739210842115, NULL, NULL, NULL, X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{\"tenant\":\"acme\"}');
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (11, 'billing', '01a2cd36-340e-73bd-a43e-d2d0f5c828de', 'order.placed', 1, NULL, 'discarded', 1, 5, 0, 1798739211320807, 1798739211320807, NULL, NULL, NULL, 1798739211350112, NULL, NULL, NULL, NULL);
CREATE TABLE `owed_locks` (
  `digest` binary(32) NOT NULL,
  `slot` varbinary(40) NOT NULL,
  `used_at` bigint NOT NULL,
  PRIMARY KEY (`digest`,`slot`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
CREATE TABLE `owed_migrations` (
  `version` int NOT NULL,
  `name` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `checksum` varchar(64) COLLATE utf8mb4_0900_bin NOT NULL,
  `applied_at` bigint NOT NULL,
  PRIMARY KEY (`version`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin;
INSERT INTO owed_migrations (`version`, `name`, `checksum`, `applied_at`) VALUES (1, 'tables', 'd21739cda0b0c0c88283cf30627dcdf5e3173b92ad5fea0a77df1230ef6382c5', 1798739210275674);
CREATE TABLE `owed_migrations_additive` (
  `version` int NOT NULL,
  `name` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `checksum` varchar(64) COLLATE utf8mb4_0900_bin NOT NULL,
  `applied_at` bigint NOT NULL,
  PRIMARY KEY (`version`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin;
CREATE TABLE `owed_ordered_turns` (
  `receiver_key` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  PRIMARY KEY (`receiver_key`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_ordered_turns (`receiver_key`) VALUES ('blocked');
CREATE TABLE `owed_pauses` (
  `scope` varchar(8) COLLATE utf8mb4_0900_bin NOT NULL,
  `name` varchar(320) COLLATE utf8mb4_0900_bin NOT NULL,
  `version` bigint NOT NULL,
  `state` longtext COLLATE utf8mb4_0900_bin NOT NULL,
  PRIMARY KEY (`scope`,`name`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_pauses (`scope`, `name`, `version`, `state`) VALUES ('lane', 'bulk', 1, '{\"receivers\":[\"controlled.in-paused-lane\"],\"reason\":null,\"actor\":null,\"sinceMs\":1798739210912,\"untilMs\":4102531200000,\"isResumed\":false,\"earlier\":[]}');
INSERT INTO owed_pauses (`scope`, `name`, `version`, `state`) VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{\"target\":{\"receiverKey\":\"controlled.hooks\",\"name\":\"Zoë\'s \\\"東京\\\"\"},\"receivers\":[],\"reason\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\",\"actor\":null,\"sinceMs\":1798739211201,\"untilMs\":null,\"isResumed\":false,\"earlier\":[]}');
INSERT INTO owed_pauses (`scope`, `name`, `version`, `state`) VALUES ('receiver', 'controlled.paused', 1, '{\"receivers\":[\"controlled.paused\"],\"reason\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\",\"actor\":\"user:7\",\"sinceMs\":1798739210883,\"untilMs\":null,\"isResumed\":false,\"earlier\":[]}');
CREATE TABLE `owed_ranks` (
  `consumer` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `key` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `rank` bigint NOT NULL,
  `message_id` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `updated_at` bigint NOT NULL,
  PRIMARY KEY (`key`,`consumer`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_ranks (`consumer`, `key`, `rank`, `message_id`, `updated_at`) VALUES ('billing', 'customer-7', 5, 'processed', 1798739210754479);
CREATE TABLE `owed_receiver_limits` (
  `receiver_key` varchar(320) COLLATE utf8mb4_0900_bin NOT NULL,
  `version` bigint NOT NULL,
  `holders` mediumtext COLLATE utf8mb4_0900_bin NOT NULL,
  `starts` mediumtext COLLATE utf8mb4_0900_bin NOT NULL,
  `expires_at_ms` bigint DEFAULT NULL,
  PRIMARY KEY (`receiver_key`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_receiver_limits (`receiver_key`, `version`, `holders`, `starts`, `expires_at_ms`) VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1798739211259531, '[\"41\"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed_receiver_limits (`receiver_key`, `version`, `holders`, `starts`, `expires_at_ms`) VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1798739211230937, '[\"40\"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed_receiver_limits (`receiver_key`, `version`, `holders`, `starts`, `expires_at_ms`) VALUES ('controlled.limited', 1, '[\"33\"]', '[[4102444800000,1]]', NULL);
CREATE TABLE `owed_receiver_successes` (
  `receiver_key` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `last_succeeded_at` bigint NOT NULL,
  PRIMARY KEY (`receiver_key`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
CREATE TABLE `owed_receivers` (
  `receiver_key` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `app` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `release` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `last_seen` bigint NOT NULL,
  PRIMARY KEY (`receiver_key`,`app`,`release`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('blocked', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('cancelled', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('claimed', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.audit', 'offers', '', 1798739211061102);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.hooks', 'tenants', '', 1798739211194797);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.in-paused-lane', 'refunds', '', 1798739210870780);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.limited', 'refunds', '', 1798739210870780);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.paused', 'refunds', '', 1798739210870780);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.remind', 'offers', '', 1798739211061102);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.welcome', 'tenants', '', 1798739211194797);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('dead', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('failed', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('orphaned', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('pending', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('publish.unused', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('scheduled', 'app', '', 1798739210352406);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('succeeded', 'app', '', 1798739210352406);
