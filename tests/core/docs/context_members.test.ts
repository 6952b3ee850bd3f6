import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readText, sourceFiles } from "../../support/source_files.ts";

const source = sourceFiles("src/declaration", "src/consuming").map(({ text }) => text).join("\n");

/** The members of an exported interface, including those that it inherits. */
function declaredMembers(name: string): string[] {
  const declaration = new RegExp(`^export interface ${name}\\b([^{]*)\\{(.*?)^}`, "ms").exec(source);
  assert.ok(declaration, `Cannot find the interface ${name}`);
  const [, header, body] = declaration;
  const parents = header!.replace(/<.*?>|\bextends\b/g, "").match(/\w+/g) ?? [];
  const own = [...body!.matchAll(/^ {2}(?:readonly )?(\w+)\??[:(<]/gm)].map(([, member]) => member!);
  return [...new Set([...own, ...parents.flatMap(declaredMembers)])];
}

/** The names in the first column of the table under a heading. */
function documentedMembers(heading: string): string[] {
  const section = readText("docs/api.md").split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`));
  assert.ok(section, `Add a section "${heading}"`);
  const firstColumn = section.match(/^\|[^|]+/gm) ?? [];
  return [...firstColumn.join().matchAll(/`(\w+)[^`]*`/g)].map(([, member]) => member!);
}

describe("docs/api.md", () => {
  const headings = { DeliveryContext: "The context", BatchContext: "Batch receivers", ConsumerContext: "Consumers" };

  for (const [name, heading] of Object.entries(headings)) {
    it(`lists exactly the members of ${name}`, () => {
      assert.deepEqual(documentedMembers(heading).sort(), declaredMembers(name).sort());
    });
  }
});
