import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import { isListed, MATRIX_ONLY, ONLY_UNDER, QUICK, runsByDefault, SLOWEST, UNDER_NODE } from "../support/selection.ts";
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

  it("lists only prefixes that match a test file", () => {
    const prefixes = [...ONLY_UNDER.deno, ...ONLY_UNDER.bun, ...MATRIX_ONLY, ...QUICK, ...SLOWEST, ...UNDER_NODE];
    assert.deepEqual(prefixes.filter((prefix) => !files.some((file) => file.startsWith(prefix))), []);
  });

  it("runs every file by default unless it is explicitly excluded", () => {
    const omitted = files.filter((file) => !runsByDefault(file, "deno") && !runsByDefault(file, "bun"));
    assert.deepEqual(omitted, files.filter((file) => isListed(file, MATRIX_ONLY)));
  });
});
