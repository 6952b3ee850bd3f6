import assert from "node:assert/strict";
import { it } from "node:test";
import { readRecording, releases } from "./releases.ts";
import { breakingChanges, type Shape } from "./type_shapes.ts";

for (const release of releases) {
  it(`the types of ${release} keep their members, and those that users supply gain no required member`, () => {
    const lines = readRecording(release, "types.jsonl").trim().split("\n");
    assert.deepEqual(breakingChanges(new Map<string, Shape>(lines.map((line) => JSON.parse(line)))), []);
  });
}
