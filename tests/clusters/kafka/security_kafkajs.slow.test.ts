import { kafkajs } from "./clients.ts";
import { securitySuite } from "./security_suite.ts";

securitySuite(kafkajs);
