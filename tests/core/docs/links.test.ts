import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { posix } from "node:path";
import { describe, it } from "node:test";
import { readText, sourceFiles } from "../../support/source_files.ts";
import { anchors, findPages, localLinks, root } from "../../support/doc_pages.ts";

function resolves(page: string, link: string): boolean {
  const [file, anchor] = decodeURI(link).split("#");
  const target = file ? posix.join(posix.dirname(page), file) : page;
  if (!existsSync(root + target)) return false;
  return anchor === undefined || !target.endsWith(".md") || anchors(readText(target)).has(anchor);
}

describe("documentation links", () => {
  it("point to existing files and headings", () => {
    const pages = findPages("*.md", "docs/**/*.md", "bench/*.md", "tests/*.md", "examples/*.md", "examples/*/*.md");
    assert.ok(pages.includes("docs/operations/troubleshooting.md"));
    const broken = pages.flatMap((page) =>
      localLinks(readText(page)).filter((link) => !resolves(page, link)).map((link) => `${page}: ${link}`)
    );
    assert.deepEqual(broken, []);
  });

  it("in source comments and messages point to existing pages", () => {
    const broken = sourceFiles("mod.ts", "relay.ts", "src", "examples").flatMap(({ path, text }) =>
      [...text.matchAll(/(?<![\w/])docs\/[\w/-]+\.md(?:#[\w-]+)?/g)]
        .filter(([link]) => !resolves("README.md", link)).map(([link]) => `${path}: ${link}`)
    );
    assert.deepEqual(broken, []);
  });

  it("are read from prose and not from code", () => {
    const page = "[`a`](a.md#x) ![b](b.png) [c](https://c.example) `d[0](e)`\n```ts\nf[0](g)\n```\n[h]: h.md";
    assert.deepEqual(localLinks(page), ["a.md#x", "b.png", "h.md"]);
  });

  it("use GitHub's anchors", () => {
    const page = '# W001: `ctx.fail`\n## Limits\n```sh\n# comment\n```\n## Limits\n<a id="old"></a>';
    assert.deepEqual([...anchors(page)], ["w001-ctxfail", "limits", "limits-1", "old"]);
  });
});
