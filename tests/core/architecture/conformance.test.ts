import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import { topics as consumingTopics } from "../../suite/consuming/topics.ts";
import { DRIVER_SENSITIVE } from "../../suite/driver_sensitive.ts";
import { topics } from "../../suite/outbox/topics.ts";
import { verbs } from "../../suite/storage/suite.ts";
import { suiteOf, SUITES } from "../../support/selection.ts";
import { readText, sourceFiles } from "../../support/source_files.ts";

describe("pages about the tests", () => {
  for (const page of ["tests/conformance.md", "docs/contributing/verification.md", "CONTRIBUTING.md"]) {
    it(`${page} names existing test files and tasks`, () => {
      const text = readText(page);
      const paths = text.match(/(?<=`)tests\/[^`]+/g) ?? [];
      const tasks = text.match(/(?<=deno task )[\w:]+/g) ?? [];
      assert.ok(paths.length > 0 && tasks.length > 0);
      assert.deepEqual(paths.filter((path) => !existsSync(new URL(`../../../${path}`, import.meta.url))), []);
      const defined = JSON.parse(readText("deno.json")).tasks;
      assert.deepEqual(tasks.filter((task) => !(task in defined)), []);
    });
  }
});

describe("test selection", () => {
  const files = sourceFiles("tests").map(({ path }) => path).filter((path) => path.endsWith(".test.ts"));

  it("has every test file in a suite's folder", () => {
    assert.deepEqual(files.filter((file) => suiteOf(file) === undefined), []);
  });

  it("runs every suite whole before a release", () => {
    const release = /--release\)(.+?);;/s.exec(readText(".ci/run"))![1]!;
    const tasks = SUITES.map((suite) => suite === "core" ? "test" : `test:${suite}`);
    assert.deepEqual(tasks.filter((task) => !release.includes(`"${task} --all"`)), []);
  });

  it("names only existing topics as driver-sensitive", () => {
    const known = { outbox: topics, consuming: consumingTopics, storage: verbs };
    for (const suite of ["outbox", "consuming", "storage"] as const) {
      assert.deepEqual(DRIVER_SENSITIVE[suite].filter((topic) => !(topic in known[suite])), []);
    }
  });
});
