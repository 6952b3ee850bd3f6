import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import { topics as consumingTopics } from "../suite/consuming/topics.ts";
import { DRIVER_SENSITIVE } from "../suite/driver_sensitive.ts";
import { topics } from "../suite/outbox/topics.ts";
import { verbs } from "../suite/storage/suite.ts";
import * as selection from "../support/selection.ts";
import { readText, sourceFiles } from "./source_files.ts";

describe("pages about the tests", () => {
  for (const page of ["tests/conformance.md", "docs/internals/verification.md", "CONTRIBUTING.md"]) {
    it(`${page} names existing test files and tasks`, () => {
      const text = readText(page);
      const paths = text.match(/(?<=`)tests\/[^`]+/g) ?? [];
      const tasks = text.match(/(?<=deno task )[\w:]+/g) ?? [];
      assert.ok(paths.length > 0 && tasks.length > 0);
      assert.deepEqual(paths.filter((path) => !existsSync(new URL(`../../${path}`, import.meta.url))), []);
      const defined = JSON.parse(readText("deno.json")).tasks;
      assert.deepEqual(tasks.filter((task) => !(task in defined)), []);
    });
  }
});

describe("test selection", () => {
  const files = sourceFiles("tests").map(({ path }) => path).filter((path) => path.endsWith(".test.ts"));

  const { FILES, isListed, MATRIX_ONLY, ON_EVERY_DATABASE, ONLY_UNDER, runtimesOf, SLOWEST, suitesOf, UNDER_NODE } =
    selection;

  it("lists only prefixes that match a test file", () => {
    const lists = [
      ...Object.values(FILES),
      ...Object.values(ONLY_UNDER),
      ON_EVERY_DATABASE,
      MATRIX_ONLY,
      SLOWEST,
      UNDER_NODE,
    ];
    assert.deepEqual(lists.flat().filter((prefix) => !files.some((file) => isListed(file, [prefix]))), []);
  });

  it("runs every file in CI unless it is explicitly excluded", () => {
    const tasks = readText(".ci/run").match(/\btest:\w+/g) ?? [];
    const inCi = (suite: selection.Suite) => suite === "core" || tasks.some((task) => task === `test:${suite}`);
    const isRun = (file: string) =>
      suitesOf(file).every((suite) => inCi(suite) && runtimesOf(file, suite, false).length > 0);
    assert.deepEqual(files.filter((file) => !isRun(file)), files.filter((file) => isListed(file, MATRIX_ONLY)));
  });

  it("names only existing topics as driver-sensitive", () => {
    const known = { outbox: topics, consuming: consumingTopics, storage: verbs };
    for (const suite of ["outbox", "consuming", "storage"] as const) {
      assert.deepEqual(DRIVER_SENSITIVE[suite].filter((topic) => !(topic in known[suite])), []);
    }
  });
});
