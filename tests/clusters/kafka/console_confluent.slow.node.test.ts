import { confluent } from "./clients.ts";
import { consoleSuite } from "./console_suite.ts";

consoleSuite(confluent);
