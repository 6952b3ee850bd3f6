/** Evaluates the dashboard and the alerts of `examples/monitoring`. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { monitoringFile, type Prometheus } from "./prometheus.ts";
import { waitFor } from "./wait_for.ts";

interface Dashboard {
  readonly panels: { title: string; targets: { expr: string; legendFormat: string }[] }[];
  readonly templating: { list: { name: string; type: string; query: string }[] };
}

export const dashboard: Dashboard = JSON.parse(readFileSync(monitoringFile("grafana.json"), "utf8"));

/** Fills in Grafana's variables. */
export function interpolate(query: string, outbox = ".*"): string {
  return query.replaceAll("$job", ".*").replaceAll("$outbox", outbox).replace(/\$__(range|rate_interval)/g, "1h");
}

/** Waits until exactly these alerts are pending or firing. promtool's tests cover the time between the two. */
export async function expectAlerts(prometheus: Prometheus, expected: string[]): Promise<void> {
  let active: string[] = [];
  const matches = async (): Promise<boolean> => {
    active = (await prometheus.query("ALERTS"))
      .map(({ labels: { alertname, outbox, lane } }) => [alertname, outbox, lane].filter(Boolean).join(" ")).sort();
    return isDeepStrictEqual(active, expected);
  };
  await waitFor(matches, { what: "the alerts", everyMs: 200 }).catch(() => assert.deepEqual(active, expected));
}
