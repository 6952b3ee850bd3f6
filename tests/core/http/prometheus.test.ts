import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Histogram, NumberMetric } from "../../../src/http/prometheus.ts";

describe("Prometheus's text format", () => {
  it("has a line per series, with escaped labels", () => {
    const metric = new NumberMetric("jobs_total", "counter", "Jobs.", ["name", "version"]);
    metric.inc({ name: 'a"\\\n', version: 2 });
    metric.inc({ version: 2, name: 'a"\\\n' }, 2);
    const header = "# HELP jobs_total Jobs.\n# TYPE jobs_total counter\n";
    assert.equal(metric.text(), `${header}jobs_total{name="a\\"\\\\\\n",version="2"} 3\n`);
    metric.reset();
    assert.equal(metric.text(), header);
  });

  it("has no braces for a metric without labels", () => {
    const metric = new NumberMetric("up", "gauge", "Up.", []);
    metric.set({}, 0.5);
    assert.equal(metric.text(), "# HELP up Up.\n# TYPE up gauge\nup 0.5\n");
  });

  it("has cumulative buckets that include their upper bound", () => {
    const histogram = new Histogram("wait", "Waits.", ["lane"], [1, 2]);
    const series = histogram.add({ lane: "mail" });
    for (const value of [0, 1, 1.5, 9]) series.observe(value);
    assert.deepEqual(histogram.text().split("\n").slice(1), [
      "# TYPE wait histogram",
      'wait_bucket{le="1",lane="mail"} 2',
      'wait_bucket{le="2",lane="mail"} 3',
      'wait_bucket{le="+Inf",lane="mail"} 4',
      'wait_sum{lane="mail"} 11.5',
      'wait_count{lane="mail"} 4',
      "",
    ]);
  });
});
