import { kafkaBrokerSuite } from "./broker_suite.ts";
import { confluent } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { lossyTopicsSuite } from "./lossy_topics_suite.ts";
import { offlineSuite } from "./offline_suite.ts";
import { replicasSuite } from "./replicas_suite.ts";

const cluster = sharedKraft();
kafkaBrokerSuite(confluent, cluster);
lossyTopicsSuite(confluent, cluster);
replicasSuite(confluent, cluster);
offlineSuite(confluent, cluster);
