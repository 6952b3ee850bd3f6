import { coreOf, type Outbox } from "../core.ts";
import { deliveryStateOf } from "../delivery/state.ts";
import { gaugeSnapshot, isReadOnly, pendingMigrations } from "../operations/monitor/monitoring.ts";
import { missingPrivileges } from "../operations/monitor/privileges.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { CachedQuery } from "./cached_query.ts";
import { deliver } from "./deliver.ts";
import { metricsOf } from "./metrics.ts";
import { type CreateHealthAppOptions, resolveCreateHealthAppOptions } from "./options.ts";
import { checkLiveness, checkReadiness, findDatabaseProblem, type ProbeResult } from "./probes.ts";
import type { LabelledMetrics, MetricLabels } from "./prometheus.ts";

// Privileges rarely change.
const PRIVILEGES_MAX_AGE_MS = 5_000;

/** One outbox's answers to the health app's requests. */
export interface OutboxEndpoints {
  readonly name: string | undefined;
  live(): ProbeResult;
  ready(): Promise<ProbeResult>;
  metrics(): Promise<LabelledMetrics>;
  /** @param deadlineMs undefined for the option `deadline` */
  deliver(deadlineMs: number | undefined): Promise<ProbeResult<object>>;
}

/** @throws {TypeError | RangeError} for an invalid option */
export function endpointsOf(outbox: Outbox, options: CreateHealthAppOptions): OutboxEndpoints {
  const core = coreOf(outbox, "make the health app");
  const { name } = core;
  const resolved = resolveCreateHealthAppOptions(core.settings, options);
  const { signal, livenessTimeoutMs, timeoutMs, maxAgeMs, token } = resolved;
  const metrics = metricsOf(core);
  const labels: MetricLabels = name === undefined ? {} : { outbox: name };
  const cached = <T>(query: () => Promise<T>, maxAgeMs: number) =>
    new CachedQuery(() => withOutboxName(name, query), { timeoutMs, maxAgeMs });
  const queries = {
    schema: cached(() => pendingMigrations(core.storage), 0),
    readOnly: cached(() => isReadOnly(core.storage), 0),
    rights: cached(() => missingPrivileges(core), PRIVILEGES_MAX_AGE_MS),
  };
  const gauges = cached(() => gaugeSnapshot(core), maxAgeMs);
  // `POST /deliver` uses receivers' recent durations to decide what fits its deadline. Start recording them now, so
  // that the first request can use those measured by a relay.
  if (token !== undefined) deliveryStateOf(core).trackDurations();
  return {
    name,
    live: () => checkLiveness(core, livenessTimeoutMs),
    ready: () => checkReadiness(core, queries, signal),
    metrics: async () => ({ labels, all: await metrics.collect(gauges) }),
    deliver: (deadlineMs = resolved.deadlineMs) =>
      withOutboxName(
        name,
        () => deliver(outbox, { ...resolved, deadlineMs }, () => findDatabaseProblem(queries, true)),
      ),
  };
}
