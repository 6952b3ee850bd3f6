import { confluent } from "./clients.ts";
import { singleNodeSuites } from "./single_node_suites.ts";

singleNodeSuites(confluent);
