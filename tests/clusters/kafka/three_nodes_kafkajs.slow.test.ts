import { kafkaBrokerSuite } from "./broker_suite.ts";
import { kafkajs } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { lossyTopicsSuite } from "./lossy_topics_suite.ts";
import { offlineSuite } from "./offline_suite.ts";
import { replicasSuite } from "./replicas_suite.ts";

const cluster = sharedKraft();
kafkaBrokerSuite(kafkajs, cluster);
lossyTopicsSuite(kafkajs, cluster);
replicasSuite(kafkajs, cluster);
offlineSuite(kafkajs, cluster);
