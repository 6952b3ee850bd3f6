import { platformatic } from "./clients.ts";
import { consoleSuite } from "./console_suite.ts";

consoleSuite(platformatic);
