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

/** The functions that run a property for another file. */
const IMPORTED_RUNNERS = new Set(["fc.assert", "fc.sample", "fc.statistics", "proveModel"]);

/**
 * A property that nobody awaits checks nothing, and the types allow that. So the call must be awaited where it stands,
 * in a function that is awaited in turn. The same goes for each call of a function in that file which leads to it.
 */
function dropsProperty(call: ts.CallExpression): boolean {
  if (!runsProperty(call.expression)) return false;
  const enclosing = ts.findAncestor(call, ts.isFunctionLike);
  return !ts.isAwaitExpression(call.parent) || (enclosing !== undefined && !isAwaitedByCaller(enclosing));
}

/** Whether this is a test, a shared case, a function whose calls this rule sees, or the callback of such a function. */
function isAwaitedByCaller(enclosing: ts.SignatureDeclaration): boolean {
  const { parent } = enclosing;
  if (ts.isCallExpression(parent)) return parent.expression.getText() === "it" || runsProperty(parent.expression);
  if (ts.isPropertyAssignment(parent)) return ts.isStringLiteral(parent.name);
  const declaration = ts.isFunctionDeclaration(enclosing) ? enclosing : parent;
  if (!ts.isFunctionDeclaration(declaration) && !ts.isVariableDeclaration(declaration)) return false;
  const isExported = (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Export) !== 0;
  const name = declaration.name!.getText();
  return (!isExported || IMPORTED_RUNNERS.has(name)) && !isPassedOn(name, enclosing.getSourceFile());
}

/** Whether a function is handed to code that may not await it, as by `cases.forEach(holds)` or `export { holds }`. */
function isPassedOn(name: string, node: ts.Node): boolean {
  if (!ts.isIdentifier(node)) return ts.forEachChild(node, (child) => isPassedOn(name, child)) === true;
  if (node.text !== name) return false;
  const { parent } = node;
  if (ts.isCallExpression(parent)) return parent.expression !== node && parent.expression.getText() !== "it";
  return !((ts.isFunctionDeclaration(parent) || ts.isVariableDeclaration(parent)) && parent.name === node);
}

/** Whether this expression names a function that runs a property, itself or through others in its file. */
function runsProperty(expression: ts.Expression, entered = new Set<ts.Node>()): boolean {
  const name = expression.getText();
  if (IMPORTED_RUNNERS.has(name)) return true;
  const named = ts.isIdentifier(expression) ? functionNamed(name, expression.getSourceFile()) : undefined;
  if (named === undefined || entered.has(named)) return false;
  entered.add(named);
  const callsRunner = (node: ts.Node): boolean =>
    (ts.isCallExpression(node) && runsProperty(node.expression, entered)) ||
    ts.forEachChild(node, callsRunner) === true;
  return callsRunner(named);
}

/** The async function of this name, at any depth. */
function functionNamed(name: string, node: ts.Node): ts.Node | undefined {
  const value = ts.isVariableDeclaration(node) ? node.initializer : ts.isFunctionDeclaration(node) ? node : undefined;
  const isAsync = value !== undefined && ts.isFunctionLike(value) &&
    (ts.getCombinedModifierFlags(value) & ts.ModifierFlags.Async) !== 0;
  if (isAsync && (node as ts.NamedDeclaration).name?.getText() === name) return value;
  return ts.forEachChild(node, (child) => functionNamed(name, child));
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
  {
    title: "properties are awaited",
    isFault: dropsProperty,
    candidates: /\b(fc\.|proveModel\()/,
    wrong: [
      "fc.assert(property)",
      "void fc.assert(property)",
      "cases.forEach(() => fc.assert(property))",
      "cases.forEach(async () => await fc.assert(property))",
      "const holds = async () => await fc.assert(property); cases.forEach(holds)",
      "const checks = { holds: async () => await fc.assert(property) }",
      "export async function holds() { await fc.assert(property) }",
      "async function holds() { await fc.assert(property) } export { holds }",
      "proveModel(database, options)",
      "const values = fc.sample(anyText)",
      "async function holds() { await fc.assert(property) } holds()",
      "const holds = async () => await fc.assert(property); async function all() { await holds() } all()",
    ],
    right: ["await fc.assert(fc.property(anyText, f))", "async function holds() { await fc.assert(p) } await holds()"],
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

  it("fast-check is imported only as fc, the name that these rules know", () => {
    const imports = files.flatMap(({ text }) => text.match(/^.*\bfrom "fast-check";$/gm) ?? []);
    assert.deepEqual(new Set(imports), new Set(['import * as fc from "fast-check";']));
  });
});
