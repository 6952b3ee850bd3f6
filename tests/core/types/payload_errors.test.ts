import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import ts from "@typescript/typescript6";
import { temporaryFile } from "../../support/databases.ts";

it("the compile error for a non-JSON payload says what to use instead", async () => {
  await using file = temporaryFile("payloads.ts");
  const module = fileURLToPath(new URL("../../../src/declaration/event.ts", import.meta.url));
  writeFileSync(
    file.path,
    `import { event } from ${JSON.stringify(module)};
    event<{ at: Date }>("a")({ at: new Date() });
    event<{ lines: { at?: Date | null }[] }>("b")({ lines: [{ at: new Date() }] });
    event<{ total: bigint }>("c")({ total: 1n });
    event<{ tags: Set<string> }>("d")({ tags: new Set<string>() });`,
  );
  const program = ts.createProgram([file.path], {
    strict: true,
    allowImportingTsExtensions: true,
    module: ts.ModuleKind.Preserve,
    lib: ["lib.es2020.d.ts"],
    types: [],
  });
  const advice = program.getSemanticDiagnostics(program.getSourceFile(file.path))
    .map(({ messageText }) => /NotJson<"(.*?)">/.exec(ts.flattenDiagnosticMessageText(messageText, " "))?.[1]);
  assert.deepEqual(advice, [
    "declare this Date as a string and pass date.toISOString()",
    "declare this Date as a string and pass date.toISOString()",
    "declare this bigint as a string",
    "declare this Map or Set as an object or array",
  ]);
});
