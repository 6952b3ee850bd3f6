import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MOVES } from "../../../src/storage/contract/states.ts";
import { stateChart, withStateChart } from "../../../tools/state_chart.ts";
import { readText } from "../../support/source_files.ts";

describe("the state chart", () => {
  it("in docs/concepts.md matches src/storage/contract/states.ts", () => {
    const page = readText("docs/concepts.md");
    assert.equal(page, withStateChart(page), "Run `deno run -A tools/state_chart.ts`");
  });

  it("shows every transition", () => {
    const chart = stateChart();
    for (const { from, action, to } of MOVES) {
      const arrow = `${from === "(none)" ? "[*]" : from} --> ${to}: `;
      assert.ok(
        chart.split("\n").some((line) => line.trim().startsWith(arrow) && line.includes(action)),
        `${arrow}${action}`,
      );
    }
  });

  it("replaces what was between the markers, and nothing else", () => {
    const once = withStateChart("# A\n\n<!-- states -->\nold\n<!-- /states -->\n\nB\n");
    assert.ok(once.startsWith("# A\n\n<!-- states -->\n\n```mermaid\nstateDiagram-v2\n  [*] --> pending: fire\n"));
    assert.ok(once.endsWith("\n```\n\n<!-- /states -->\n\nB\n"));
    assert.ok(!once.includes("old"));
    assert.equal(withStateChart(once), once);
  });

  it("refuses a document without the markers", () => {
    for (
      const text of [
        "",
        "<!-- states -->",
        "<!-- /states --> <!-- states -->",
        "<!-- states --><!-- states --><!-- /states -->",
      ]
    ) {
      assert.throws(() => withStateChart(text), /Cannot write the chart: the document must have/);
    }
  });
});
