import assert from "node:assert/strict";
import { it } from "node:test";
import { printed } from "./printed.ts";

it("does not take a second cycle of receivers for a repeat of the first", async () => {
  const lines = (await printed("cycles")).filter((line) => line.includes("cycle of receivers"));
  const named = lines.map((line) => /^owed (\w+): .*?event "(\w+)"/.exec(line)?.slice(1).join(" "));
  assert.deepEqual(named, ["error first", "error second"]);
});
