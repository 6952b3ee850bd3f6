import assert from "node:assert/strict";
import { it } from "node:test";
import { sourceFiles } from "../../support/source_files.ts";

it("no log message prints a duration as a bare number and a unit", () => {
  // A placeholder such as "{wait} ms", also where the string continues on the next line.
  const placeholderWithUnit = /(?<!\$)\{\w+\} ?(?:["`] \+\s+["`])?(?:ms|s|milliseconds|seconds|minutes)\b/g;
  const found = sourceFiles("src").flatMap(({ path, text }) =>
    [...text.matchAll(placeholderWithUnit)].map(([match]) => `${path}: ${match}`)
  );
  assert.deepEqual(found, [], "Use describeDuration from src/util/duration.ts");
});
