import { kafkaBrokerSuite } from "./broker_suite.ts";
import { kafkajs } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { replicasSuite } from "./replicas_suite.ts";

const cluster = sharedKraft();
kafkaBrokerSuite(kafkajs, cluster);
replicasSuite(kafkajs, cluster);
