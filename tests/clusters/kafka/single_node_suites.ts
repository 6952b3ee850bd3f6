import type { KafkaClient } from "./clients.ts";
import { groupsSuite } from "./groups_suite.ts";
import { sharedKraft } from "./kraft.ts";
import { missingTopicSuite } from "./missing_topic_suite.ts";
import { recordsSuite } from "./records_suite.ts";
import { retentionSuite } from "./retention_suite.ts";

/** The tests for which one node suffices. It creates no topics by itself. */
export function singleNodeSuites(client: KafkaClient): void {
  const cluster = sharedKraft({
    size: 1,
    settings: {
      "auto.create.topics.enable": false,
      "log.cleaner.backoff.ms": 200,
      "group.consumer.min.heartbeat.interval.ms": 500,
      "group.consumer.heartbeat.interval.ms": 500,
    },
  });
  missingTopicSuite(client, cluster);
  recordsSuite(client, cluster);
  groupsSuite(client, cluster);
  retentionSuite(client, cluster);
}
