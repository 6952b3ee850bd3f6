import assert from "node:assert/strict";
import { it } from "node:test";
import { fire } from "../../../mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { dashboard, expectAlerts, interpolate } from "../../support/monitoring.ts";
import { startRelayProcess } from "../../support/processes.ts";
import { monitoringFile, type Prometheus, startPrometheus } from "../../support/prometheus.ts";
import { waitFor } from "../../support/wait_for.ts";
import { open, Placed } from "./app.ts";

async function assertRulesEvaluate(prometheus: Prometheus): Promise<void> {
  type Rules = { groups: { rules: { name: string; query: string; health: string }[] }[] };
  const scraped = await prometheus.api<string[]>("label/__name__/values");
  for (const { name, query, health } of (await prometheus.api<Rules>("rules")).groups.flatMap(({ rules }) => rules)) {
    assert.equal(health, "ok", name);
    for (const metric of query.match(/owed_\w+/g)!) assert.ok(scraped.includes(metric), `${name} reads ${metric}`);
  }
}

async function assertPanelsShow(prometheus: Prometheus, outbox: string): Promise<void> {
  for (const { expr, legendFormat } of dashboard.panels.flatMap(({ targets }) => targets)) {
    const samples = await waitFor(async () => {
      const samples = await prometheus.query(interpolate(expr, outbox));
      return samples.some(({ value }) => Number.isFinite(value)) ? samples : undefined;
    }, { what: `a value of ${expr}`, everyMs: 200 });
    const legendLabels = legendFormat.match(/(?<={{)\w+/g)!.sort();
    for (const { labels } of samples) {
      assert.deepEqual([labels.outbox, Object.keys(labels).sort()], [outbox, legendLabels], expr);
    }
  }
}

function variableValues(prometheus: Prometheus, variable: string): Promise<string[]> {
  const { query } = dashboard.templating.list.find(({ name }) => name === variable)!;
  const [, selector, label] = /^label_values\((.+), (\w+)\)$/.exec(interpolate(query))!;
  return prometheus.api(`label/${label}/values`, { "match[]": selector! });
}

it("the rules and the dashboard work on a Prometheus that scrapes a relay", async () => {
  await using database = await freshDatabase();
  await using eu = open("eu", database.url);
  await using us = open("us", database.url);
  const startRelay = (...args: string[]) =>
    startRelayProcess({
      outboxes: ["eu"],
      args: [new URL("app.ts", import.meta.url).pathname, ...args],
      env: { MONITORED_URL: database.url },
    });
  await eu.storage.migrate();
  await using relay = await startRelay("--port", "0");
  const [address] = /127\.0\.0\.1:\d+/.exec(await relay.line("probes and metrics at"))!;
  await using prometheus = await startPrometheus([address], monitoringFile("alerts.yml"));
  await expectAlerts(prometheus, ["OwedGaugesMissing us", "OwedRelayGone eu slow"]);

  await us.storage.migrate();
  await using _slowLane = await startRelay("--lane", "slow", "--no-http");
  await expectAlerts(prometheus, []);

  await eu.transaction((tx) => fire(tx, Placed(1)));
  await expectAlerts(prometheus, ["OwedDead eu", "OwedMessagesDead eu"]);
  await assertRulesEvaluate(prometheus);
  await assertPanelsShow(prometheus, "eu");
  assert.deepEqual(await variableValues(prometheus, "job"), ["owed"]);
  assert.deepEqual(await variableValues(prometheus, "outbox"), ["eu", "us"]);

  relay.kill("SIGKILL");
  await expectAlerts(prometheus, ["OwedMetricsMissing", "OwedOutboxGone eu", "OwedOutboxGone us", "OwedProcessDown"]);
  const readable = dashboard.panels.find(({ title }) => title === "Database readable")!.targets[0]!.expr;
  assert.deepEqual((await prometheus.query(interpolate(readable))).map(({ value }) => value), [0, 0]);
});
