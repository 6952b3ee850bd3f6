import { confluent } from "./clients.ts";
import { securitySuite } from "./security_suite.ts";

securitySuite(confluent);
