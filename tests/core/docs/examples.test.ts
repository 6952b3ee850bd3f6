/** Checks which examples exist. tests/install/examples.slow.test.ts compiles and runs them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sourceFiles } from "../../support/source_files.ts";
import { commentOf, examples } from "../../support/doc_examples.ts";

const all = examples();

describe("documentation examples", () => {
  it("are found", () => {
    for (const place of ["src/", "README.md", "docs/operations/", "tools/site/home.md"]) {
      assert.ok(all.some(({ title }) => title.startsWith(place)), place);
    }
  });

  it("are rarely compile-only", () => {
    const few = all.filter(({ onlyChecked }) => onlyChecked).map(({ title }) => title);
    assert.ok(few.length <= all.length / 3, few.join("\n"));
  });

  it("show every function of mod.ts, each under a title", () => {
    const lists = sourceFiles("mod.ts", "src/api").map(({ text }) => text).join("");
    const exported = [...lists.matchAll(/^export \{([^}]+)\}/gm)].flatMap(([, names]) =>
      names!.split(",").map((name) => name.trim()).filter((name) => /^[a-z]/.test(name))
    );
    assert.ok(exported.includes("fire"));
    const without = exported.filter((name) => !/^ \* @example \S.*\n \* ```ts/m.test(commentOf(name) ?? ""));
    assert.deepEqual(without, []);
  });
});
