import { EVENT_WORKLOADS } from "./events.ts";
import { OPERATION_WORKLOADS } from "./operations.ts";
import { PAYLOAD_WORKLOADS } from "./payloads.ts";
import type { Workload } from "./workload.ts";

export const WORKLOADS: readonly Workload[] = [...EVENT_WORKLOADS, ...PAYLOAD_WORKLOADS, ...OPERATION_WORKLOADS];
