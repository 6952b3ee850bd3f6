import { kafkajs } from "./clients.ts";
import { singleNodeSuites } from "./single_node_suites.ts";

singleNodeSuites(kafkajs);
