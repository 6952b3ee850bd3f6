import { kafkaBrokerSuite } from "./broker_suite.ts";
import { confluent } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { replicasSuite } from "./replicas_suite.ts";

const cluster = sharedKraft();
kafkaBrokerSuite(confluent, cluster);
replicasSuite(confluent, cluster);
