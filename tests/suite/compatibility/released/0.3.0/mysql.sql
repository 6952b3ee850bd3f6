SET foreign_key_checks = 0;
CREATE TABLE `owed_consumers_seen` (
  `consumer` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `topic` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `version` int NOT NULL,
  `last_seen` bigint NOT NULL,
  PRIMARY KEY (`consumer`,`topic`,`version`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_consumers_seen (`consumer`, `topic`, `version`, `last_seen`) VALUES ('billing', 'order.placed', 1, 1798279698538908);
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
INSERT INTO owed_dead_messages (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `reason`, `error`, `attempts`, `received_at`, `died_at`, `body`, `headers`) VALUES (1, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'permanent', 'PermanentFailure: card declined', 1, 1798279698337281, 1798279698337281, X'7b226576656e745f6964223a2264656164222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{\"tenant\":\"acme\"}');
CREATE TABLE `owed_dedupe_keys` (
  `digest` binary(32) NOT NULL,
  `slot` varbinary(40) NOT NULL,
  `event_id` varchar(36) COLLATE utf8mb4_0900_bin NOT NULL,
  PRIMARY KEY (`digest`,`slot`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_dedupe_keys (`digest`, `slot`, `event_id`) VALUES (X'45c09654f2a1ed0143fab2736b45cc7f6689650770fc332c396041bc0ca31f02', X'01', '01a2b1d2-9355-7639-9320-b1e5673868f2');
INSERT INTO owed_dedupe_keys (`digest`, `slot`, `event_id`) VALUES (X'd66b950bc6ca80a58862304e695378513e9c54b438f1aac0074fe4644f8bb1d7', X'01', '01a2b1d2-9392-778c-b7cd-155d2e13585c');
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
) ENGINE=InnoDB AUTO_INCREMENT=45 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (1, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'pending', '', '', NULL, 'pending', 0, 5, 0, 1798279697250320, 1798279697250320, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (2, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'claimed', '', '', NULL, 'pending', 0, 5, 0, 1798279697250320, 1798279697250320, NULL, 'old-relay', 1798279698054678, 1798279698065878, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (3, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'failed', '', '', NULL, 'failed', 1, 5, 0, 1798279697461941, 1798279697250320, NULL, 'old-relay#7f8bad85', 1798279697412018, NULL, NULL, NULL, 'Error: gateway timed out', '[{\"attempt\":1,\"outcome\":\"failed\",\"durationMs\":6,\"worker\":\"old-relay#7f8bad85\",\"error\":{\"name\":\"Error\",\"message\":\"gateway timed out\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:40:55)\\nat run (node:async_hooks:144:29)\\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)\"},\"sequence\":1,\"at\":1798279697461}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (4, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'succeeded', '', '', NULL, 'succeeded', 1, 5, 0, 1798279697250320, 1798279697250320, NULL, 'old-relay#b525ea59', 1798279697505164, NULL, 1798279697525490, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (5, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'dead', '', '', NULL, 'dead', 1, 5, 0, 1798279697250320, 1798279697250320, NULL, 'old-relay#f69b2c92', 1798279697547902, NULL, 1798279697563922, NULL, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":0,\"worker\":\"old-relay#f69b2c92\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\\nat run (node:async_hooks:144:29)\\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)\"},\"sequence\":1,\"at\":1798279697563}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (6, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'orphaned', '', '', NULL, 'orphaned', 0, 5, 0, 1798279697250320, 1798279697250320, NULL, 'old-relay', 1798279698113503, NULL, 1798279698137582, NULL, 'receiver removed', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (7, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'cancelled', '', '', NULL, 'cancelled', 0, 5, 0, 1798279697250320, 1798279697250320, NULL, NULL, NULL, NULL, 1798279697349962, NULL, 'order withdrawn', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (8, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'blocked', '', '', 'customer-7', 'dead', 1, 5, 0, 1798279697250320, 1798279697250320, NULL, 'old-relay#cb414ed0', 1798279697612849, NULL, 1798279697657065, NULL, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":8,\"worker\":\"old-relay#cb414ed0\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\\nat run (node:async_hooks:144:29)\\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)\"},\"sequence\":1,\"at\":1798279697657}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (9, '01a2b1d2-9355-7639-9320-b1e5673868f2', 'scheduled', 'eu', '4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, 'pending', 0, 5, 0, 4102444800000000, 1798279697250320, 4102444800000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (16, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'pending', '', '', NULL, 'pending', 0, 5, 0, 1798279697314757, 1798279697314757, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (17, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'claimed', '', '', NULL, 'pending', 0, 5, 0, 1798279697314757, 1798279697314757, NULL, 'old-relay', 1798279698054678, 1798279698065878, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (18, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'failed', '', '', NULL, 'failed', 1, 5, 0, 1798279697716236, 1798279697314757, NULL, 'old-relay#faf5ea1a', 1798279697688374, NULL, NULL, NULL, 'Error: gateway timed out', '[{\"attempt\":1,\"outcome\":\"failed\",\"durationMs\":0,\"worker\":\"old-relay#faf5ea1a\",\"error\":{\"name\":\"Error\",\"message\":\"gateway timed out\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:40:55)\\nat run (node:async_hooks:144:29)\\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)\"},\"sequence\":1,\"at\":1798279697715}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (19, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'succeeded', '', '', NULL, 'succeeded', 1, 5, 0, 1798279697314757, 1798279697314757, NULL, 'old-relay#41647cbc', 1798279697730163, NULL, 1798279697747774, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (20, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'dead', '', '', NULL, 'dead', 1, 5, 0, 1798279697314757, 1798279697314757, NULL, 'old-relay#7768ddb1', 1798279697832972, NULL, 1798279697937148, NULL, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":0,\"worker\":\"old-relay#7768ddb1\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\\nat run (node:async_hooks:144:29)\\nat runHandler (/var/tmp/wt/release/src/delivery/executor/run_handler.ts:17:29)\\nat tryFastPath (/var/tmp/wt/release/src/delivery/executor/executor.ts:78:5)\\nat #execute (/var/tmp/wt/release/src/delivery/pipeline.ts:145:40)\\nat runInAsyncScope (node:async_hooks:207:23)\\nat #startNext (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:262:18)\\nat #dispatch (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:198:19)\\nat #enqueue (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:165:20)\\nat schedule (/var/tmp/wt/release/src/delivery/scheduler/scheduler.ts:118:25)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:58:13)\"},\"sequence\":1,\"at\":1798279697937}]');
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (21, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'orphaned', '', '', NULL, 'orphaned', 0, 5, 0, 1798279697314757, 1798279697314757, NULL, 'old-relay', 1798279698113503, NULL, 1798279698137582, NULL, 'receiver removed', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (22, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'cancelled', '', '', NULL, 'cancelled', 0, 5, 0, 1798279697314757, 1798279697314757, NULL, NULL, NULL, NULL, 1798279697349962, NULL, 'order withdrawn', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (23, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'blocked', '', '', 'customer-7', 'pending', 0, 5, 0, 1798279697314757, 1798279697314757, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (24, '01a2b1d2-9392-778c-b7cd-155d2e13585c', 'scheduled', 'eu', '4d0282941aaf2d694ddaa24fca75e503c73ab16fff3884cac12f39f882bc60cb', NULL, 'pending', 0, 5, 0, 4102444800000000, 1798279697314757, 4102444800000000, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (31, '01a2b1d2-986e-7403-bdc0-00bd0c0aaa7a', 'controlled.paused', '', '', NULL, 'pending', 0, 5, 0, 1798279698542602, 1798279698542602, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (32, '01a2b1d2-986e-7403-bdc0-00bd0c0aaa7a', 'controlled.in-paused-lane', '', '', NULL, 'pending', 0, 5, 0, 1798279698542602, 1798279698542602, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (33, '01a2b1d2-986e-7403-bdc0-00bd0c0aaa7a', 'controlled.limited', '', '', NULL, 'succeeded', 1, 5, 0, 1798279698542602, 1798279698542602, NULL, 'old-relay#dd4c2f37', 4102444800000000, NULL, 4102444800000000, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (34, '01a2b1d2-987a-7039-8aac-03b768b20943', 'controlled.paused', '', '', NULL, 'pending', 0, 5, 0, 1798279698555537, 1798279698555537, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (35, '01a2b1d2-987a-7039-8aac-03b768b20943', 'controlled.in-paused-lane', '', '', NULL, 'pending', 0, 5, 0, 1798279698555537, 1798279698555537, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (36, '01a2b1d2-987a-7039-8aac-03b768b20943', 'controlled.limited', '', '', NULL, 'pending', 0, 5, 0, 1798279698555537, 1798279698555537, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (37, '01a2b1d2-98fd-70e5-81de-c90b9b982cf2', 'controlled.hooks', 'acme', '822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'succeeded', 1, 5, 0, 1798279698685758, 1798279698685758, NULL, 'old-relay#0c79dd5e', 4102444800000000, NULL, 4102444800000000, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (38, '01a2b1d2-98fd-70e5-81de-c90b9b982cf2', 'controlled.hooks', 'globex', '5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'succeeded', 1, 5, 0, 1798279698685758, 1798279698685758, NULL, 'old-relay#0c79dd5e', 4102444800000000, NULL, 4102444800000000, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (39, '01a2b1d2-98fd-70e5-81de-c90b9b982cf2', 'controlled.hooks', 'Zoë\'s \"東京\"', 'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, 'pending', 0, 5, 0, 1798279698685758, 1798279698685758, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (40, '01a2b1d2-9902-757d-8b9b-87340d173d38', 'controlled.hooks', 'acme', '822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', NULL, 'pending', 0, 5, 0, 1798279698692758, 1798279698692758, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (41, '01a2b1d2-9902-757d-8b9b-87340d173d38', 'controlled.hooks', 'globex', '5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', NULL, 'pending', 0, 5, 0, 1798279698692758, 1798279698692758, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (42, '01a2b1d2-9902-757d-8b9b-87340d173d38', 'controlled.hooks', 'Zoë\'s \"東京\"', 'e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', NULL, 'pending', 0, 5, 0, 1798279698692758, 1798279698692758, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (43, '01a2b1d2-99e3-72ee-98df-36cd746167e5', 'controlled.welcome', '', '', NULL, 'cancelled', 1, 5, 0, 1798279698920551, 1798279698920551, NULL, 'old-relay#24463dc0', 1798279698985705, NULL, 1798279698996709, NULL, 'The event was erased', NULL);
INSERT INTO owed_deliveries (`id`, `event_id`, `receiver_key`, `target`, `target_digest`, `order_key`, `status`, `attempts`, `max_attempts`, `lapses`, `available_at`, `owed_since`, `due_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `passed_at`, `last_error`, `failures`) VALUES (44, '01a2b1d2-9acb-7362-a640-1c4086a1289d', 'controlled.welcome', '', '', NULL, 'pending', 0, 5, 0, 1798279699151660, 1798279699151660, NULL, 'old-relay', 1798279699160612, 1798279702162202, NULL, NULL, NULL, NULL);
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
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-9355-7639-9320-b1e5673868f2', 'order.placed', 1, 'customer-7', NULL, '{\"id\":1,\"note\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\"}', 1580702706789000, 1798279697250320, 'user:7', NULL, NULL, '01a2b1d2-9348-7496-85c7-cfde9c60976b', NULL, NULL, 'order-1', NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-9392-778c-b7cd-155d2e13585c', 'order.placed', 1, 'customer-7', NULL, '{\"id\":2,\"note\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\"}', 1580702706789000, 1798279697314757, 'user:7', NULL, NULL, '01a2b1d2-9385-733b-9213-79ef6b5fb719', NULL, NULL, 'order-2', NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-986e-7403-bdc0-00bd0c0aaa7a', 'order.refunded', 1, NULL, NULL, '{\"id\":1,\"note\":\"\"}', 1798279698542602, 1798279698542602, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-987a-7039-8aac-03b768b20943', 'order.refunded', 1, NULL, NULL, '{\"id\":2,\"note\":\"\"}', 1798279698555537, 1798279698555537, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-98fd-70e5-81de-c90b9b982cf2', 'invoice.sent', 1, NULL, NULL, '{\"id\":1,\"note\":\"\"}', 1798279698685758, 1798279698685758, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-9902-757d-8b9b-87340d173d38', 'invoice.sent', 1, NULL, NULL, '{\"id\":2,\"note\":\"\"}', 1798279698692758, 1798279698692758, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-99e3-72ee-98df-36cd746167e5', 'user.registered (erased)', 1, NULL, NULL, 'null ', 1798279698920551, 1798279698920551, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, -1, NULL);
INSERT INTO owed_events (`id`, `name`, `version`, `key`, `topic`, `payload`, `occurred_at`, `recorded_at`, `actor`, `actor_label`, `scope`, `correlation_id`, `causation_id`, `trace`, `dedupe_key`, `suppressed_reason`, `retention_seconds`, `delete_when`) VALUES ('01a2b1d2-9acb-7362-a640-1c4086a1289d', 'user.registered (erased)', 1, 'user-2', NULL, 'null ', 1798279699151660, 1798279699151660, 'user:2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, -5000000000, NULL);
CREATE TABLE `owed_heartbeats` (
  `worker` varchar(700) COLLATE utf8mb4_0900_bin NOT NULL,
  `seen_at` bigint NOT NULL,
  `report` longtext COLLATE utf8mb4_0900_bin NOT NULL,
  PRIMARY KEY (`worker`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_heartbeats (`worker`, `seen_at`, `report`) VALUES ('old-consumer#46182e46', 1798279639198000, '{\"kind\":\"consumer\",\"host\":\"vm\",\"app\":\"tenants\",\"release\":\"\",\"version\":\"0.3.0\",\"slots\":10,\"busySlots\":0,\"consumer\":\"billing\",\"topics\":[\"order.placed\"]}');
INSERT INTO owed_heartbeats (`worker`, `seen_at`, `report`) VALUES ('old-relay#50260616', 4102444800000000, '{\"kind\":\"relay\",\"host\":\"vm\",\"app\":\"tenants\",\"release\":\"\",\"version\":\"0.3.0\",\"slots\":10,\"busySlots\":0,\"lanes\":[\"default\"],\"receivers\":[\"controlled.hooks\",\"controlled.welcome\"],\"running\":[],\"isMonitoring\":true,\"waits\":[],\"suspended\":[],\"heldTargets\":[],\"isPartial\":false}');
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
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (1, 'billing', 'processed', 'order.placed', 1, 'customer-7', 'processed', 1, 1, 0, 1798279698181561, 1798279698181561, NULL, NULL, NULL, 1798279698181561, NULL, NULL, NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (3, 'billing', 'parked', 'order.placed', 1, 'customer-7', 'parked', 1, 5, 0, 1798279698282141, 1798279698283036, NULL, NULL, NULL, NULL, 'Error: gateway timed out', '[{\"attempt\":1,\"outcome\":\"failed\",\"durationMs\":50,\"worker\":\"consumer vm:23457#19efb2b7\",\"error\":{\"name\":\"Error\",\"message\":\"gateway timed out\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:40:55)\\nat run (node:async_hooks:144:29)\\nat <anonymous> (/var/tmp/wt/release/src/consuming/timeout.ts:55:26)\\nat runWithTimeout (/var/tmp/wt/release/src/consuming/timeout.ts:61:32)\\nat runHandler (/var/tmp/wt/release/src/consuming/execute.ts:119:9)\\nat <anonymous> (/var/tmp/wt/release/src/consuming/receive.ts:103:15)\\nat async runScope (/var/tmp/wt/release/src/firing/transaction.ts:198:26)\\nat async <anonymous> (/var/tmp/wt/release/src/firing/own_transaction.ts:39:28)\\nat async run (/var/tmp/wt/release/src/storage/mysql/transaction.ts:56:28)\\nat async commit (/var/tmp/wt/release/src/firing/own_transaction.ts:37:31)\\nat async ownTransaction (/var/tmp/wt/release/src/firing/own_transaction.ts:14:35)\\nat async inTransaction (/var/tmp/wt/release/src/consuming/execute.ts:60:40)\\nat async receiveInside (/var/tmp/wt/release/src/consuming/receive.ts:93:21)\\nat async processIncoming (/var/tmp/wt/release/src/consuming/receive.ts:75:13)\\nat async receiveMessage (/var/tmp/wt/release/src/consuming/receive_message.ts:61:18)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:70:72)\\nat processTicksAndRejections (native:7:39)\"},\"sequence\":1,\"at\":1798279698282}]', X'7b226576656e745f6964223a227061726b6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{\"tenant\":\"acme\"}');
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (5, 'billing', 'dead', 'order.placed', 1, 'customer-7', 'dead', 1, 5, 0, 1798279698337281, 1798279698337281, NULL, NULL, NULL, 1798279698337281, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":28,\"worker\":\"consumer vm:23457#d2a064ba\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\\nat run (node:async_hooks:144:29)\\nat <anonymous> (/var/tmp/wt/release/src/consuming/timeout.ts:55:26)\\nat runWithTimeout (/var/tmp/wt/release/src/consuming/timeout.ts:61:32)\\nat runHandler (/var/tmp/wt/release/src/consuming/execute.ts:119:9)\\nat <anonymous> (/var/tmp/wt/release/src/consuming/receive.ts:103:15)\\nat async runScope (/var/tmp/wt/release/src/firing/transaction.ts:198:26)\\nat async <anonymous> (/var/tmp/wt/release/src/firing/own_transaction.ts:39:28)\\nat async run (/var/tmp/wt/release/src/storage/mysql/transaction.ts:56:28)\\nat async commit (/var/tmp/wt/release/src/firing/own_transaction.ts:37:31)\\nat async ownTransaction (/var/tmp/wt/release/src/firing/own_transaction.ts:14:35)\\nat async inTransaction (/var/tmp/wt/release/src/consuming/execute.ts:60:40)\\nat async receiveInside (/var/tmp/wt/release/src/consuming/receive.ts:93:21)\\nat async processIncoming (/var/tmp/wt/release/src/consuming/receive.ts:75:13)\\nat async receiveMessage (/var/tmp/wt/release/src/consuming/receive_message.ts:61:18)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:70:72)\\nat processTicksAndRejections (native:7:39)\"},\"sequence\":1,\"at\":1798279698337}]', NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (7, 'billing', 'discarded', 'order.placed', 1, 'customer-7', 'discarded', 1, 5, 0, 1798279698420353, 1798279698420353, NULL, NULL, NULL, 1798279698512892, 'PermanentFailure: card declined', '[{\"attempt\":1,\"outcome\":\"dead\",\"durationMs\":48,\"worker\":\"consumer vm:23457#8bf026dc\",\"error\":{\"name\":\"PermanentFailure\",\"message\":\"card declined\",\"stack\":\"at failAs (/var/tmp/wt/release/tests/compatibility/record.ts:39:67)\\nat run (node:async_hooks:144:29)\\nat <anonymous> (/var/tmp/wt/release/src/consuming/timeout.ts:55:26)\\nat runWithTimeout (/var/tmp/wt/release/src/consuming/timeout.ts:61:32)\\nat runHandler (/var/tmp/wt/release/src/consuming/execute.ts:119:9)\\nat <anonymous> (/var/tmp/wt/release/src/consuming/receive.ts:103:15)\\nat async runScope (/var/tmp/wt/release/src/firing/transaction.ts:198:26)\\nat async <anonymous> (/var/tmp/wt/release/src/firing/own_transaction.ts:39:28)\\nat async run (/var/tmp/wt/release/src/storage/mysql/transaction.ts:56:28)\\nat async commit (/var/tmp/wt/release/src/firing/own_transaction.ts:37:31)\\nat async ownTransaction (/var/tmp/wt/release/src/firing/own_transaction.ts:14:35)\\nat async inTransaction (/var/tmp/wt/release/src/consuming/execute.ts:60:40)\\nat async receiveInside (/var/tmp/wt/release/src/consuming/receive.ts:93:21)\\nat async processIncoming (/var/tmp/wt/release/src/consuming/receive.ts:75:13)\\nat async receiveMessage (/var/tmp/wt/release/src/consuming/receive_message.ts:61:18)\\nat async populate (/var/tmp/wt/release/tests/compatibility/record.ts:70:72)\\nat processTicksAndRejections (native:7:39)\"},\"sequence\":1,\"at\":1798279698420}]', NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (8, 'billing', 'stale', 'order.placed', 1, 'customer-7', 'stale', 1, 1, 0, 1798279698497109, 1798279698497109, NULL, NULL, NULL, 1798279698500930, NULL, NULL, NULL, NULL);
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (9, 'billing', 'claimed', 'order.placed', 1, 'customer-7', 'claimed', 0, 5, 0, 1798279698526594, 1798279698526594, 'old-consumer', 1798279698526594, 1798279698527594, NULL, NULL, NULL, X'7b226576656e745f6964223a22636c61696d6564222c22746f706963223a226f726465722e706c61636564222c2276657273696f6e223a312c226167677265676174655f6964223a22637573746f6d65722d37222c227061796c6f6164223a7b226964223a352c226e6f7465223a225a6fc3ab2773205c22676966745c22205c5c20e69db1e4baac20f09f8e815c6e7365636f6e64206c696e65227d7d', '{\"tenant\":\"acme\"}');
INSERT INTO owed_inbox (`id`, `consumer`, `message_id`, `topic`, `version`, `key`, `status`, `attempts`, `max_attempts`, `lapses`, `received_at`, `available_at`, `claimed_by`, `claimed_at`, `leased_until`, `completed_at`, `last_error`, `failures`, `body`, `headers`) VALUES (11, 'billing', '01a2b1d2-99e3-72ee-98df-36cd746167e5', 'order.placed', 1, NULL, 'discarded', 1, 5, 0, 1798279699039423, 1798279699039423, NULL, NULL, NULL, 1798279699103601, NULL, NULL, NULL, NULL);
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
INSERT INTO owed_migrations (`version`, `name`, `checksum`, `applied_at`) VALUES (1, 'tables', 'd21739cda0b0c0c88283cf30627dcdf5e3173b92ad5fea0a77df1230ef6382c5', 1798279697211821);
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
INSERT INTO owed_pauses (`scope`, `name`, `version`, `state`) VALUES ('lane', 'bulk', 1, '{\"receivers\":[\"controlled.in-paused-lane\"],\"reason\":null,\"actor\":null,\"sinceMs\":1798279698577,\"untilMs\":4102531200000,\"isResumed\":false,\"earlier\":[]}');
INSERT INTO owed_pauses (`scope`, `name`, `version`, `state`) VALUES ('receiver', 'controlled.hooks#e9768cae1ce9e7e6d889157fb6be139b350cc645a1bcdaee01d0af7c9662d1b9', 1, '{\"target\":{\"receiverKey\":\"controlled.hooks\",\"name\":\"Zoë\'s \\\"東京\\\"\"},\"receivers\":[],\"reason\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\",\"actor\":null,\"sinceMs\":1798279698722,\"untilMs\":null,\"isResumed\":false,\"earlier\":[]}');
INSERT INTO owed_pauses (`scope`, `name`, `version`, `state`) VALUES ('receiver', 'controlled.paused', 1, '{\"receivers\":[\"controlled.paused\"],\"reason\":\"Zoë\'s \\\"gift\\\" \\\\ 東京 🎁\\nsecond line\",\"actor\":\"user:7\",\"sinceMs\":1798279698560,\"untilMs\":null,\"isResumed\":false,\"earlier\":[]}');
CREATE TABLE `owed_ranks` (
  `consumer` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `key` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `rank` bigint NOT NULL,
  `message_id` varchar(255) COLLATE utf8mb4_0900_bin NOT NULL,
  `updated_at` bigint NOT NULL,
  PRIMARY KEY (`key`,`consumer`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_ranks (`consumer`, `key`, `rank`, `message_id`, `updated_at`) VALUES ('billing', 'customer-7', 5, 'processed', 1798279698196562);
CREATE TABLE `owed_receiver_limits` (
  `receiver_key` varchar(320) COLLATE utf8mb4_0900_bin NOT NULL,
  `version` bigint NOT NULL,
  `holders` mediumtext COLLATE utf8mb4_0900_bin NOT NULL,
  `starts` mediumtext COLLATE utf8mb4_0900_bin NOT NULL,
  `expires_at_ms` bigint DEFAULT NULL,
  PRIMARY KEY (`receiver_key`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin ROW_FORMAT=DYNAMIC;
INSERT INTO owed_receiver_limits (`receiver_key`, `version`, `holders`, `starts`, `expires_at_ms`) VALUES ('controlled.hooks#5bc1a08d28e40fe79ca3ecb077b3bd14ff00df9bad0c4a0d74ecd0805ecf0b1f', 1798279698859932, '[\"38\"]', '[[4102444800000,1]]', 4102448400000);
INSERT INTO owed_receiver_limits (`receiver_key`, `version`, `holders`, `starts`, `expires_at_ms`) VALUES ('controlled.hooks#822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757', 1798279698822067, '[\"37\"]', '[[4102444800000,1]]', 4102448400000);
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
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('blocked', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('cancelled', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('claimed', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.hooks', 'tenants', '', 1798279698690637);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.in-paused-lane', 'refunds', '', 1798279698554194);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.limited', 'refunds', '', 1798279698554194);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.paused', 'refunds', '', 1798279698554194);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('controlled.welcome', 'tenants', '', 1798279698690637);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('dead', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('failed', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('orphaned', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('pending', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('publish.unused', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('scheduled', 'app', '', 1798279697298559);
INSERT INTO owed_receivers (`receiver_key`, `app`, `release`, `last_seen`) VALUES ('succeeded', 'app', '', 1798279697298559);
