import assert from "node:assert/strict";
import { it } from "node:test";
import { examples } from "../../support/doc_examples.ts";
import { startProcess } from "../../support/processes.ts";
import { readText } from "../../support/source_files.ts";

it("the projection guide shows the demo's receiver", () => {
  const { code } = examples().find(({ title }) => title.startsWith("docs/guides/projections.md"))!;
  assert.ok(readText("examples/projection/balances.ts").endsWith(code));
});

it("the projection demo repairs its table", async () => {
  await using demo = startProcess(new URL("../../../examples/projection/demo.ts", import.meta.url));
  assert.equal((await demo.exited).code, 0, demo.stderr.join("\n"));
  // The runtimes lay out arrays differently.
  assert.equal(demo.stdout.join("").replace(/\s/g, ""), '[[1,"pro",500],[2,"free",0]][[1,"pro",520]]');
});
