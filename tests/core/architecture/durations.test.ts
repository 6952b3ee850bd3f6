import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sourceFiles } from "../../support/source_files.ts";

/** Files that read a stopwatch, each with the reason why a slow machine cannot make them fail. */
const STOPWATCHES: Readonly<Record<string, string>> = {
  "tests/core/delivery/": "its time is virtual",
  "tests/core/publishing/stall_watch.test.ts": "its clock is stopped",
  "tests/core/storage/connection/session_watch.test.ts": "its time is virtual",
  "tests/processes/e2e/restarting.slow.test.ts": "a slower run may log more lines",
  "tests/proof/prove": "it prints how long a proof took",
  "tests/support/": "it controls time, or prints how long a file took",
};

describe("no test asserts a duration", () => {
  const tests = sourceFiles("tests").filter(({ path }) => !path.startsWith("tests/core/architecture/"));
  const matching = (pattern: RegExp, files = tests) =>
    files.flatMap(({ path, lines }) => lines.flatMap((line, i) => pattern.test(line) ? [`${path}:${i + 1}`] : []));

  it("by a stopwatch", () => {
    const others = tests.filter(({ path }) => !Object.keys(STOPWATCHES).some((prefix) => path.startsWith(prefix)));
    assert.deepEqual(matching(/performance\.now\(|hrtime/, others), [], "Use tests/support/virtual_time.ts");
  });

  it("by a difference from the current time", () => {
    const difference = /assert.*(- Date\.now\(\)|Date\.now\(\)( \/ 1000)? - [A-Za-z])/;
    assert.deepEqual(matching(difference), [], "Use tests/support/assert_now.ts");
  });
});
