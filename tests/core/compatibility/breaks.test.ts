import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { faultyBreaks, presence, unlistedFailures } from "../../suite/compatibility/documented/verdict.ts";
import { BASELINE } from "../../suite/compatibility/releases.ts";

const results = presence(["owed quiet", "owed quiet --within", "owed quietly", "owed run"], ["owed run"]);
const removal = { changelog: "`owed quiet` is gone. Use `owed status`.", subjects: ["owed quiet"] };
const changelog = `# Changelog

## Unreleased

- \`owed quiet\` is gone. Use
  \`owed status\`.

## ${BASELINE.release}

- An earlier change.
`;

describe("the list of deliberate breaks", () => {
  const subjectsIn = (faults: string[]) => faults.map((fault) => fault.split('"')[1]);

  it("is named in each failure, and a removed command's flags are not reported too", () => {
    const faults = unlistedFailures(results, []);
    assert.deepEqual(subjectsIn(faults), ["owed quiet", "owed quietly"]);
    assert.match(faults[0]!, /no longer exists.*CHANGELOG\.md.*breaks\.ts/s);
  });

  it("excuses only what it names", () => {
    assert.deepEqual(subjectsIn(unlistedFailures(results, [removal])), ["owed quietly"]);
  });

  it("accepts a changelog entry however its lines are wrapped", () => {
    assert.deepEqual(faultyBreaks(results, [removal], changelog), []);
  });

  it("refuses an entry that is missing, empty or not after the baseline", () => {
    for (const entry of ["Something else.", " ", "An earlier change."]) {
      assert.match(faultyBreaks(results, [{ ...removal, changelog: entry }], changelog).join(), /CHANGELOG\.md lacks/);
    }
  });

  it("refuses a break that breaks nothing", () => {
    for (const subjects of [["owed run"], ["owed misspelt"], []]) {
      assert.match(faultyBreaks(results, [{ ...removal, subjects }], changelog).join(), /Remove it from/);
    }
  });
});
