import assert from "node:assert/strict";
import { describe, it } from "node:test";
import ts from "@typescript/typescript6";
import { sourceFiles } from "../../support/source_files.ts";

/** The calls in a file, each with its place as `path:line`. */
function callsIn({ path, text }: { path: string; text: string }): { call: ts.CallExpression; place: string }[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const calls: ts.CallExpression[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node)) calls.push(node);
    ts.forEachChild(node, visit);
  };
  visit(file);
  return calls.map((call) => ({
    call,
    place: `${path}:${file.getLineAndCharacterOfPosition(call.getStart()).line + 1}`,
  }));
}

function acceptsAnyError(call: ts.CallExpression): boolean {
  // The shared cases' `rejection` returns the error, for its caller to check.
  if (call.expression.getText() === "rejection") {
    return ts.isAwaitExpression(call.parent) && ts.isExpressionStatement(call.parent.parent);
  }
  if (!/^(assert\.)?(rejects|throws)$/.test(call.expression.getText())) return false;
  // A string in this position is the assertion's own message, and is not compared with the error.
  return /^(undefined$|Error$|["`'])/.test(call.arguments[1]?.getText() ?? "undefined");
}

/** Deno reports no failure of `afterEach`, or of an `after` outside `describe`, and never runs `t.after`. */
function assertsInCleanup(call: ts.CallExpression): boolean {
  return /^(t\.)?after(Each)?$/.test(call.expression.getText()) && /\bassert/.test(call.getText());
}

const RULES = [
  {
    title: "rejects and throws name the error that they expect",
    isFault: acceptsAnyError,
    candidates: /\b(rejects|rejection|throws)\(/,
    wrong: [
      "assert.rejects(p)",
      "throws(f, `why ${n}`)",
      'assert.throws(f, undefined, "why")',
      "rejects(p, Error)",
      "await rejection(p)",
    ],
    right: ['assert.rejects(p, /ended/, "why")', "assert.throws(f, TypeError)", "const error = await rejection(p)"],
  },
  {
    title: "after and afterEach hold no assertion",
    isFault: assertsInCleanup,
    candidates: /\bafter(Each)?\(/,
    wrong: ["afterEach(() => assert.ok(done))", "after(assertClosed)"],
    right: ["afterEach(() => pool.end())"],
  },
];

describe("assertions can fail", () => {
  const files = sourceFiles("tests", "examples");
  for (const { title, isFault, candidates, wrong, right } of RULES) {
    it(title, () => {
      const faultsIn = (path: string, text: string): string[] =>
        candidates.test(text)
          ? callsIn({ path, text }).filter(({ call }) => isFault(call)).map(({ place }) => place)
          : [];
      assert.deepEqual([...wrong, ...right].filter((text) => faultsIn("sample.ts", text).length > 0), wrong);
      assert.deepEqual(files.flatMap(({ path, text }) => faultsIn(path, text)), []);
    });
  }
});
