import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { routeOf } from "../../src/storage/postgres/routes.ts";
import { statementsOf } from "../../src/storage/postgres/statements/statements.ts";
import type { Queries } from "../../src/storage/sql/queries.ts";
import { namesOf } from "../../src/storage/sqlite/identifiers.ts";
import { statementsFor } from "../../src/storage/sqlite/statements/statements.ts";
import { readText } from "./source_files.ts";

// The compiler checks each backend against `Queries`, but Bun and Node run without it.
const QUERIES = [...readText("src/storage/sql/queries.ts").matchAll(/^export interface \w+[^{]*\{\n([^]*?)^\}/gm)]
  .flatMap(([, members]) => members!.match(/(?<=^ {2})\w+(?=: )/gm) ?? []) as (keyof Queries)[];

describe("the statements of the backends", () => {
  const postgres = statementsOf("owed");

  it("include every shared query", () => {
    assert.ok(QUERIES.length > 80, `${QUERIES.length} queries`);
    for (const statements of [postgres, statementsFor(namesOf("owed_"))]) {
      assert.deepEqual(QUERIES.filter((name) => statements[name] === undefined), []);
    }
  });

  it("run in one transaction on Postgres if a query has several", () => {
    const lists = QUERIES.filter((name) => Array.isArray(postgres[name]));
    assert.deepEqual(new Set(lists.map((name) => routeOf(name, []))), new Set(["byIndexes"]));
  });

  it("are prepared under their source names", () => {
    const misnamed = Object.entries(postgres).flatMap(([name, statement]) => {
      // The steps of a list have names of their own.
      if (typeof statement === "function" || Array.isArray(statement)) return [];
      const made = "text" in statement ? [statement] : Object.values(statement);
      const verb = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      return made.filter((one) => !one.name.startsWith(`owed_${verb}_`)).map((one) => one.name);
    });
    assert.deepEqual(misnamed, []);
  });
});
