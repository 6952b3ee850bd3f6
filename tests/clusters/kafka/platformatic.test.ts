import { kafkaBrokerSuite } from "./broker_suite.ts";
import { platformatic } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";

kafkaBrokerSuite(platformatic, sharedKraft());
