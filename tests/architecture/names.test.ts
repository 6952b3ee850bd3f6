import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sourceFiles } from "./source_files.ts";

// Option types of methods and client factories, which have no matching exported function.
const OF_OTHERS = [
  "TransactionOptions",
  "PostgresClientOptions",
  "MysqlPoolOptions",
  "MysqlPoolOptions",
  "SendOptions",
  "SubscriptionRunOptions",
];
const DECLARED = /^export (?:async )?(?:abstract )?(interface|type|class|function|const) (\w+)/gm;

const declared = sourceFiles("src").flatMap(({ path, text }) =>
  [...text.matchAll(DECLARED)].map(({ 1: kind, 2: name, index }) => ({ path, kind: kind!, name: name!, index }))
);
const isType = (kind: string) => ["interface", "type", "class"].includes(kind);

describe("names", () => {
  it("an options type precedes and is named after its function or class", () => {
    const options = declared.filter(({ kind, name }) => isType(kind) && /^[A-Z]\w*Options$/.test(name));
    const homeless = options.filter(({ path, name, index }) => {
      const owner = name.replace(/^Resolved/, "").slice(0, -"Options".length).toLowerCase();
      // Some functions validate their options in a separate file.
      const isRoom = path.endsWith("options.ts");
      const room = path.slice(0, path.lastIndexOf("/") + 1);
      return !declared.some((one) =>
        one.name.toLowerCase() === owner && (one.kind === "function" || one.kind === "class") &&
        (isRoom ? one.path.startsWith(room) : one.path === path && one.index > index)
      );
    });
    const names = homeless.map(({ name }) => name).filter((name) => !OF_OTHERS.includes(name));
    assert.deepEqual(names, []);
    assert.ok(options.length > 25, `${options.length} types of options`);
  });

  it("type names are unique, except between backends", () => {
    const places = new Map<string, string[]>();
    for (const { path, kind, name } of declared) {
      if (isType(kind)) {
        places.set(name, [...places.get(name) ?? [], path.replace(/^src\/storage\/(postgres|sqlite|mysql)\//, "")]);
      }
    }
    const shared = [...places].filter(([, paths]) => new Set(paths).size > 1);
    assert.deepEqual(shared, []);
  });
});
