import { platformatic } from "./clients.ts";
import { securitySuite } from "./security_suite.ts";

securitySuite(platformatic);
